"""The shell, `kvorum members` and the key list on six nodes that share two partitions."""
# Test group: processes

import json
import re
import unittest
import urllib.request

from harness import run, wait_for
from hosts import fields
from placement_harness import PlacedCluster, place
from redis_cluster_harness import key_per_partition
from utilities.shell_test import Shell

KEYS = key_per_partition("key", 2)
WRITES = 30  # if each waited for the request timeout, they would miss the harness's deadline


class PlacedTools(unittest.TestCase):
    def setUp(self):
        self.cluster = PlacedCluster(2, 6)
        self.addCleanup(self.cluster.destroy)
        place(self.cluster)
        self.first, self.second = (self.where(1, key)["nodes"] for key in KEYS)
        self.assertEqual(sorted(self.first + self.second), [1, 2, 3, 4, 5, 6])

    def where(self, node, key):
        return fields(self.cluster.ask(node, "KV.WHERE", key))

    def once_calls(self, node):
        found = re.search(r"cmdstat_kv\.once:calls=(\d+)",
                          self.cluster.ask(node, "INFO", "commandstats"))
        return int(found[1]) if found else 0

    def test_members_reports_the_vote_of_the_learner(self):
        shown = run("members", "-p", self.cluster.port(1)).stdout
        (learner,) = re.findall(r"(?m)^(\d) .* learner ", shown)
        self.assertRegex(shown, rf"(?m)^node {learner} .* a voter of 1 of 2 placed partitions$")

    def test_the_second_partition_stays_usable_while_the_first_is_down(self):
        cluster = self.cluster
        node, *stopped = self.first
        for victim in stopped:
            cluster.kill(victim)
        wait_for(lambda: self.where(node, KEYS[0])["leader"] == 0, "the loss of the leader")
        shell = Shell("-p", cluster.port(node))
        self.addCleanup(shell.process.kill)
        for _ in range(WRITES):
            shell.type(f"incr {KEYS[1]}")
        self.assertEqual(shell.answered(WRITES), f"(integer) {WRITES}")
        self.assertGreaterEqual(self.once_calls(node), WRITES)  # so the shell can repeat them

        url = f"http://127.0.0.1:{cluster.port(node) + 2000}/v1/keys?skip=0-8191"
        with urllib.request.urlopen(url, timeout=15) as response:
            self.assertEqual([one["key"] for one in json.load(response)["keys"]], [KEYS[1]])

        shell.type(f"incr {KEYS[0]}")
        wait_for(lambda: shell.err, "the error")
        self.assertIn("NOLEADER", shell.err[0])

        # The partition that returns does not know the shell's request id.
        cluster.revive(stopped[0])
        wait_for(lambda: cluster.ask(node, "SET", KEYS[0], 100), "the partition's return")
        shell.type(f"incr {KEYS[0]}")
        self.assertEqual(shell.answered(WRITES + 1), "(integer) 101")
        shell.end()


if __name__ == "__main__":
    unittest.main(verbosity=2)
