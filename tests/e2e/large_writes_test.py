"""Scripts and transactions whose writes and replies span many log entries."""

import unittest

from harness import ClusterTest, wait_for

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
        wait_for(lambda: self.cluster.status(self.node)["cluster-version"] == "7", "the version")

    def assert_replicas_agree(self):
        self.assertEqual(len({self.cluster.ask(node, "KV.DIGEST") for node in (1, 2, 3)}), 1)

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


if __name__ == "__main__":
    unittest.main(verbosity=2)
