"""Scripts and transactions whose writes and replies span many log entries."""
# Test group: processes

import unittest

from harness import CLUSTER_VERSION, ClusterTest, wait_for

FILL = """local padding = string.rep('.', 4090)
    for i = ARGV[1], ARGV[2] do
      redis.call('ZADD', 'due', i, string.format('%06d', i) .. padding)
    end"""
RELEASE = """local jobs = redis.call('ZRANGEBYSCORE', 'due', '-inf', '+inf')
    redis.call('ZREMRANGEBYRANK', 'due', 0, #jobs - 1)
    for i = 1, #jobs, 100 do
      redis.call('RPUSH', 'ready', unpack(jobs, i, math.min(i + 99, #jobs)))
    end
    return jobs"""


class LargeWrites(ClusterTest):
    def setUp(self):
        super().setUp()
        self.node = self.cluster.leader() % 3 + 1
        wait_for(lambda: self.cluster.status(self.node)["cluster-version"] == CLUSTER_VERSION,
                 "the version")

    def assert_replicas_agree(self):
        self.assertEqual(len(self.cluster.digests()), 1)

    def test_a_script_moves_and_returns_80_mb(self):
        client = self.cluster.connect(self.node, timeout=120)
        for first in range(0, 20000, 1000):
            client.ask("EVAL", FILL, 0, first, first + 999)
        jobs = client.ask("EVAL", RELEASE, 0)
        self.assertEqual([int(job[:6]) for job in jobs], list(range(20000)))
        self.assertEqual({len(job) for job in jobs}, {4096})
        self.assertEqual([client.ask("LLEN", "ready"), client.ask("EXISTS", "due")], [20000, 0])
        self.assert_replicas_agree()

    def test_a_transaction_of_80_mb_survives_a_restart(self):
        client = self.cluster.connect(self.node, timeout=120)
        client.ask("MULTI")
        for number in range(800):
            client.ask("SET", number, "." * 100000)
        self.assertEqual(len(client.ask("EXEC")), 800)
        self.cluster.kill(self.node)
        self.cluster.restart(self.node)
        wait_for(lambda: self.cluster.ask(self.node, "DBSIZE") == 800, "the keys")
        self.assert_replicas_agree()


class VeryLargeValues(ClusterTest):
    nodes = 1

    def setUp(self):
        super().setUp()
        wait_for(lambda: self.cluster.status(1)["cluster-version"] == CLUSTER_VERSION,
                 "the version")
        self.client = self.cluster.connect(1, timeout=120)
        self.client.ask("CONFIG", "SET", "command_memory_bytes", "2gb")
        self.client.ask("CONFIG", "SET", "script_timeout_ms", 60_000)

    def test_the_effects_of_a_script_exceed_the_largest_value(self):
        script = """local value = string.rep('x', 2^23)
            for i = 1, 65 do redis.call('SET', 'k', value) end
            return redis.call('INCR', 'runs')"""
        self.client.ask("KV.ONCE", "OPEN", 7)
        self.assertEqual(self.client.ask("KV.ONCE", 7, 1, "EVAL", script, 0), 1)
        self.assertEqual(self.client.ask("STRLEN", "k"), 2**23)

    def test_a_bitmap_above_the_output_limit_is_read_whole(self):
        size = 100_000_000
        self.client.ask("SETRANGE", "b", 0, "a")
        self.client.ask("SETRANGE", "b", size - 1, "z")
        for command in ("GET", "GETDEL"):
            value = self.client.ask(command, "b")
            self.assertEqual((len(value), value[0], value[-1]), (size, "a", "z"))
            self.assertEqual(value.count("\0"), size - 2)


if __name__ == "__main__":
    unittest.main(verbosity=2)
