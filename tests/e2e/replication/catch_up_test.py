"""A node that catches up finishes within its memory, and sends nothing twice over a slow link."""
# Test group: processes

import contextlib
import pathlib
import re
import unittest

from harness import wait_for
from slow_link_harness import CASES, DEADLINE, LOG_MB, MB, SENDER, ProxiedCluster, measure


class SlowLinks(unittest.TestCase):
    def test_data_crosses_once_without_an_election_or_an_error(self):
        for case in CASES:
            with self.subTest(case):
                # The leader then has most of its log only on disk.
                outcome = measure(case, 10, 150, 15, 'memory_budget_bytes = "64MB"')
                self.assertLess(outcome.bytes_over_size, 1.2)
                self.assertEqual((outcome.errors, outcome.elections), ([], 0))


class Snapshots(unittest.TestCase):
    KEYS_MB = 160

    def setUp(self):
        self.cluster = self.enterContext(
            contextlib.closing(ProxiedCluster(3, 'memory_budget_bytes = "200MB"')))
        self.cluster.lead(SENDER, "main")
        with self.cluster.connect(SENDER) as connection:
            for batch in range(self.KEYS_MB):
                keys = (f"{batch}:{key}".ljust(4000, "k") for key in range(250))
                connection.ask("MSET", *(word for key in keys for word in (key, "v")))
        self.old_keys = self.cluster.ask(3, "DBSIZE")
        self.cluster.ask(3, "SAVE")
        self.peak_before = self.peak_bytes()
        self.cluster.kill(3)
        self.new_keys = self.old_keys + self.cluster.fill(SENDER, 1, LOG_MB) + 1
        for node in 1, 2:  # after a kill, either may send its checkpoint
            self.assertEqual(self.cluster.ask(node, "DBSIZE"), self.new_keys)
            self.cluster.ask(node, "SAVE")

    def peak_bytes(self):
        status = pathlib.Path(f"/proc/{self.cluster.servers[3].pid}/status").read_text()
        return int(re.search(r"VmHWM:\s*(\d+)", status)[1]) * 1024

    def await_new_state(self):
        wait_for(lambda: self.cluster.ask(3, "KV.DIGEST") == self.cluster.ask(SENDER, "KV.DIGEST"),
                 "equal digests", DEADLINE)
        self.assertIn("installed a snapshot", self.cluster.log(3))

    def keys_after_a_kill(self):
        """The node starts alone, so that it shows what its disk has."""
        for node in self.cluster.links:
            self.cluster.kill(node)
        self.cluster.start(3)
        keys = wait_for(lambda: self.cluster.ask(3, "KV.AT", "prefix", "DBSIZE"), "node 3")
        for node in 1, 2:
            self.cluster.start(node)
        return keys

    def test_a_follower_never_holds_its_keys_twice(self):
        self.cluster.start(3)
        self.await_new_state()
        self.assertLess(self.peak_bytes(), self.peak_before + self.KEYS_MB * MB / 2)

    def test_a_kill_leaves_the_old_or_the_new_state(self):
        link = self.cluster.links[3]
        link.bytes_per_second = 50 * MB
        half = link.carried + self.KEYS_MB * MB / 2
        self.cluster.start(3)
        wait_for(lambda: link.carried > half, "half of the snapshot", DEADLINE)
        self.assertEqual(self.keys_after_a_kill(), self.old_keys)
        wait_for(lambda: "installed a snapshot" in self.cluster.log(3), "the switch", DEADLINE)
        self.assertEqual(self.keys_after_a_kill(), self.new_keys)
        self.await_new_state()


if __name__ == "__main__":
    unittest.main()
