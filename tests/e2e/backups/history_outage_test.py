"""The follower keeps recording while a node is frozen or down."""
# Test group: processes

import signal
import unittest

from harness import wait_for
from history_harness import Follower, ordered_cluster


class Outage(unittest.TestCase):
    def setUp(self):
        self.cluster = ordered_cluster(3)
        self.addCleanup(self.cluster.destroy)
        self.follower = Follower(self.cluster)
        self.addCleanup(self.follower.kill)

    def test_the_follower_leaves_a_frozen_node(self):
        self.follower.start()
        self.follower.catch_up()
        self.cluster.signal(1, signal.SIGSTOP)
        self.addCleanup(self.cluster.signal, 1, signal.SIGCONT)
        self.follower.catch_up()
        self.assertEqual(len(self.follower.periods()), 1)

    def test_an_incomplete_base_restores_the_ordered_keyspaces(self):
        self.cluster.ask(1, "KV.KEYSPACE", "CREATE", "carts", "leaderless", "n=3", "w=1")
        self.cluster.kill(3)
        wait_for(lambda: self.cluster.ask(1, "SET", "k", "v"), "a leader")
        self.follower.start()
        self.follower.catch_up()
        self.assertTrue(list(self.follower.path.glob("base-*.backup.incomplete")))
        past = self.follower.path.with_name("past.backup")
        self.assertIn("1 key", self.follower.replay(None, past, "--only-db", 0).stderr)
        done = self.follower.replay(None, past, check=False)
        self.assertEqual(done.returncode, 1, done.stderr)
        self.assertIn("'carts' may lack writes", done.stderr)


if __name__ == "__main__":
    unittest.main(verbosity=2)
