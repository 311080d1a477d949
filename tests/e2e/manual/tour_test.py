"""The tutorial, the guides and the scenarios: the pages' commands,
and the outcomes that they state."""
# Test group: processes

import os
import re
import shlex
import tempfile
import unittest

from harness import ClusterTest, free_base_port, run
from page_runner import ROOT, PageRunner, cluster_ports, page

UNUSED_PORT = 3000  # above that of Redis clients; the harness keeps it free


class Tutorial(ClusterTest):
    extra = ("--databases", "16")  # as `./dev up` has them
    pages = {  # in reading order, each with the least number of outcomes that it states
        "getting-started/tutorial.md": 25,
        "developing/keyspaces.md": 10,
        "developing/consistency.md": 20,
        "developing/policies.md": 14,
        "developing/leaderless.md": 3,
        "developing/merging.md": 8,
        "developing/data-types.md": 8,
        "developing/transactions.md": 2,
        "developing/scripts.md": 5,
        "operating/eviction.md": 3,
        "operating/sharing.md": 9,
    }

    def test_every_step_and_then_the_guides_on_the_same_cluster(self):
        folder, base = self.cluster.dir, self.cluster.base
        os.symlink(self.cluster.data, os.path.join(folder, "kvorum-data"))
        with PageRunner(folder, base, {"8000": str(base + UNUSED_PORT)}) as reader:
            for name, outcomes in self.pages.items():
                with self.subTest(name):
                    self.assertGreaterEqual(reader.follow(name), outcomes)


class TrialClusters(unittest.TestCase):
    def test_the_guides_that_start_their_own_nodes(self):
        folder = self.enterContext(tempfile.TemporaryDirectory(prefix="kvorum-test-"))
        base = free_base_port(6)  # each page stops its nodes
        reader = self.enterContext(PageRunner(folder, base, cluster_ports(7101, base, 6)))
        self.assertGreater(reader.follow("operating/limits.md"), 12)
        self.assertGreater(reader.follow("operating/scaling.md"), 22)

    def test_the_guide_to_regions(self):
        folder = self.enterContext(tempfile.TemporaryDirectory(prefix="kvorum-test-"))
        base = free_base_port(6)
        reader = self.enterContext(PageRunner(folder, base, cluster_ports(7101, base, 6)))
        self.assertGreater(reader.follow("operating/regions.md"), 14)


class Scenarios(unittest.TestCase):
    def test_every_command_in_reading_order(self):
        folder = self.enterContext(tempfile.TemporaryDirectory(prefix="kvorum-test-"))
        base = free_base_port()  # for the Redis servers; a scenario finds its own ports
        reader = self.enterContext(PageRunner(folder, base, {
            **cluster_ports(6401, base), "mktemp -d": f"mktemp -d -p {folder}"}))
        for port in range(base, base + 3):  # as daemons, they would outlive a failed step
            self.addCleanup(reader.run_line, f"redis-cli -p {port} shutdown")
        self.assertEqual(reader.follow("getting-started/scenarios.md"), 3)

    def test_the_sample_of_a_comparison_is_what_its_command_prints(self):
        command, sample = re.search(r"`kvorum (run [^`]+)` prints [\w ]+:\n\n```\n(.*?)```",
                                    page("getting-started/scenarios.md"), re.S).groups()
        with tempfile.TemporaryDirectory() as folder:
            done = run(*shlex.split(command), "--out", folder, cwd=ROOT)
        self.assertIn(sample, done.stdout)


if __name__ == "__main__":
    unittest.main(verbosity=2)
