"""Scripts of the size that applications run."""

import resource
import unittest

from harness import ClusterTest, RespError, wait_for


class RealScripts(ClusterTest):
    def setUp(self):
        super().setUp()
        self.node = self.cluster.leader() % 3 + 1
        wait_for(lambda: self.cluster.status(self.node)["cluster-version"] == "7", "the version")

    def run_script(self, text):
        return self.cluster.ask(self.node, "EVAL", text, 0)

    def test_scripts_on_much_data(self):
        self.run_script("""local data = string.rep('x', 20000)
            for i = 1, 1000 do
              redis.call('HSET', 'job:' .. i, 'data', data, 'delay', 5)
              redis.call('ZADD', 'due', i, i)
            end
            redis.call('SETBIT', 'bloom', 20000000, 1)""")
        counts = self.run_script("""
            for _, id in ipairs(redis.call('ZRANGE', 'due', 0, -1)) do
              redis.call('HSET', 'job:' .. id, 'delay', 0)
              redis.call('LPUSH', 'waiting', id)
              redis.call('SETBIT', 'bloom', id * 9973, 1)
            end
            return {redis.call('LLEN', 'waiting'), redis.call('BITCOUNT', 'bloom')}""")
        self.assertEqual(counts, [1000, 1001])
        self.assertEqual(len({self.cluster.ask(node, "KV.DIGEST") for node in (1, 2, 3)}), 1)

    def test_a_bitmap_of_512_mib_takes_only_its_touched_pages(self):
        self.addCleanup(self.cluster.ask, self.node, "DEL", "wide")
        self.run_script("redis.call('SETRANGE', 'wide', 300000000, 'a')")
        self.assertEqual(self.cluster.ask(self.node, "SETBIT", "wide", 2**32 - 1, 1), 0)
        with self.assertRaisesRegex(RespError, "undo"):
            self.run_script("redis.call('SETBIT', 'wide', 7, 1) error('undo')")
        self.assertEqual(self.cluster.ask(self.node, "BITCOUNT", "wide"), 4)
        self.assertEqual(self.cluster.ask(self.node, "STRLEN", "wide"), 512 << 20)
        self.assertLess(self.cluster.ask(self.node, "MEMORY", "USAGE", "wide"), 10000)

    def test_a_limit_on_address_space_is_enough(self):
        for node in (1, 2, 3):
            resource.prlimit(self.cluster.pid(node), resource.RLIMIT_AS, (8 << 30, 8 << 30))
        self.cluster.ask(self.node, "SADD", "s", "x" * 10000)
        with self.assertRaisesRegex(RespError, "memory"):
            self.run_script("return #redis.call('SRANDMEMBER', 's', -1000000)")
        self.assertEqual(
            self.run_script("local s = '' for i = 1, 2600 do s = s .. '0123456789' end return #s"),
            26000)


if __name__ == "__main__":
    unittest.main(verbosity=2)
