"""Scripts as applications run them: their sizes, names and reply types."""
# Test group: everyday

import resource
import unittest

from harness import CLUSTER_VERSION, ClusterTest, RespError, wait_for


class RealScripts(ClusterTest):
    def setUp(self):
        super().setUp()
        self.node = self.cluster.leader() % 3 + 1
        wait_for(lambda: self.cluster.status(self.node)["cluster-version"] == CLUSTER_VERSION,
                 "the version")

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
        self.assertEqual(len(self.cluster.digests()), 1)

    def test_a_bitmap_of_512_mib_takes_only_its_touched_pages(self):
        self.addCleanup(self.cluster.ask, self.node, "DEL", "wide")
        self.run_script("redis.call('SETRANGE', 'wide', 300000000, 'a')")
        self.assertEqual(self.cluster.ask(self.node, "SETBIT", "wide", 2**32 - 1, 1), 0)
        with self.assertRaisesRegex(RespError, "undo"):
            self.run_script("redis.call('SETBIT', 'wide', 7, 1) error('undo')")
        self.assertEqual(self.cluster.ask(self.node, "BITCOUNT", "wide"), 4)
        self.assertEqual(self.cluster.ask(self.node, "STRLEN", "wide"), 512 << 20)
        self.assertLess(self.cluster.ask(self.node, "MEMORY", "USAGE", "wide"), 10000)

    def test_resp3_types_survive_forwarding_transactions_and_retries(self):
        text = ("redis.setresp(3) return {true, false, {big_number = '7'}, "
                "{verbatim_string = {format = 'txt', string = 'hi'}}}")
        for protocol, expected in ((2, b"*4\r\n:1\r\n:0\r\n$1\r\n7\r\n$2\r\nhi\r\n"),
                                   (3, b"*4\r\n#t\r\n#f\r\n(7\r\n=6\r\ntxt:hi\r\n")):
            once = ("KV.ONCE", self.cluster.ask(self.node, "KV.ONCE", "OPEN"), 1, "EVAL", text, 0)
            with self.cluster.connect(self.node) as client:
                for line in (("HELLO", protocol), ("EVAL", text, 0), ("EVAL_RO", text, 0), once,
                             once, ("MULTI",), ("EVAL", text, 0), ("EXEC",), ("QUIT",)):
                    client.send(*line)
                self.assertEqual(client.file.read().count(expected), 5)

    def test_function_and_library_names(self):
        def ask(*args):
            return self.cluster.ask(self.node, *args)

        for header, name in (('name="Quoted"', "Quoted"), ("name=windows\r", "windows")):
            text = f"#!lua {header}\nserver.register_function('{name}', function() return 1 end)"
            self.assertEqual(ask("FUNCTION", "LOAD", text), name)
            self.assertEqual(ask("FUNCTION", "LOAD", "REPLACE", text), name)
            self.assertEqual(ask("FCALL", name.swapcase(), 0), 1)
            self.assertEqual(ask("FUNCTION", "LIST", "LIBRARYNAME", name.upper())[0][1], name)
        ask("FUNCTION", "LOAD",
            "#!lua name=other\nredis.register_function('quoted', function() return 2 end)")
        self.assertEqual([ask("FCALL", name, 0) for name in ("Quoted", "quoted")], [1, 2])
        with self.assertRaisesRegex(RespError, "Function not found"):
            ask("FCALL", "quote", 0)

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
