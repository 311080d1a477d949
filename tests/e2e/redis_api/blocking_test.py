"""Blocking commands over real connections."""
# Test group: everyday

import signal
import unittest

from harness import ClusterTest, encode, wait_for


class Blocking(ClusterTest):
    def wait_blocked(self, node, count):
        wait_for(lambda: f"blocked_clients:{count}\r" in self.cluster.ask(node, "INFO", "clients"),
                 f"{count} blocked clients")

    def send(self, node, *args):
        connection = self.cluster.connect(node)
        self.addCleanup(connection.close)
        connection.send(*args)
        return connection

    def test_clients_that_vanish_take_nothing(self):
        gone = [self.send(2, "BLPOP", "q", 0) for _ in range(200)]
        gone[0].send_raw(encode("PING") * 100)  # more than the node parses ahead
        self.wait_blocked(2, len(gone))
        last = self.send(3, "BLPOP", "q", 0)
        for connection in gone:
            connection.close()
        self.wait_blocked(2, 0)
        self.cluster.ask(1, "RPUSH", "q", "a", "b")
        self.assertEqual(last.read(), ["q", "a"])
        self.assertEqual(self.cluster.ask(1, "LRANGE", "q", 0, -1), ["b"])

    def test_scripts_do_not_block_and_wake_waiters(self):
        waiter = self.send(2, "XREAD", "BLOCK", 0, "STREAMS", "s", "$")
        self.wait_blocked(2, 1)
        script = "redis.call('XADD', 's', 1, 'f', 'v') return redis.call('BLPOP', 'q', 0)"
        self.assertIsNone(self.cluster.ask(3, "EVAL", script, 0))
        self.assertEqual(waiter.read(), [["s", [["1-0", ["f", "v"]]]]])

    def test_waiters_outlive_an_orderly_stop_of_the_leader(self):
        leader = self.cluster.leader()
        follower = leader % 3 + 1
        closed, served = (self.send(node, "BZPOPMIN", "z", 0) for node in (leader, follower))
        for node in (leader, follower):
            self.wait_blocked(node, 1)
        self.cluster.signal(leader, signal.SIGTERM)
        self.assertRaisesRegex(OSError, "closed", closed.read)
        self.cluster.ask(follower, "ZADD", "z", 1, "a")
        self.assertEqual(served.read(), ["z", "a", "1"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
