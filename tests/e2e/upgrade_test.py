"""A rolling change from an older program to this one and back, under load.

Needs the older program: KVORUM_RELEASED=path/to/kvorum. Without it there is nothing to test.
"""

import os
import shutil
import subprocess
import unittest

from cluster_test import Writer
from harness import BINARY, Cluster, wait_for

RELEASED = os.environ.get("KVORUM_RELEASED")


@unittest.skipUnless(RELEASED, "KVORUM_RELEASED names no older program")
class Upgrade(unittest.TestCase):
    def cluster_command(self, program, *words):
        done = subprocess.run([program, "cluster", *map(str, words), "--data", self.cluster.data],
                              capture_output=True, text=True, timeout=120)
        self.assertEqual(done.returncode, 0, done.stderr)

    def setUp(self):
        self.cluster = Cluster()
        self.addCleanup(self.cluster.destroy)
        self.cluster.stop()
        for node in (1, 2, 3):
            shutil.rmtree(os.path.join(self.cluster.data, f"node{node}"))
        os.remove(os.path.join(self.cluster.data, "formed"))
        self.cluster_command(RELEASED, "start", "--detach")
        self.writers = [Writer(self.cluster, node, f"w{node}") for node in (1, 2, 3)]
        for writer in self.writers:
            writer.start()

    def change(self, node, program):
        self.cluster_command(program, "restart", node)
        before = {w: len(w.acknowledged) for w in self.writers}
        wait_for(lambda: all(len(w.acknowledged) > before[w] + 100 for w in self.writers),
                 "writes at all nodes")

    def check(self):
        for writer in self.writers:
            writer.stop()
        for node in (1, 2, 3):
            with self.cluster.connect(node) as connection:
                lost = [key for writer in self.writers for key, value in writer.acknowledged.items()
                        if connection.ask("GET", key) != value]
            self.assertEqual(lost, [])

    def test_there_and_back_and_there_again(self):
        for node in (1, 2):
            self.change(node, BINARY)
        self.assertEqual(self.cluster.status(1)["cluster-version"], "1")
        for node in (2, 1):
            self.change(node, RELEASED)
        for node in (3, 1, 2):
            self.change(node, BINARY)
        wait_for(lambda: self.cluster.status(3)["cluster-version"] == "6", "the newer version")
        self.change(1, BINARY)
        self.check()
        self.cluster_command(RELEASED, "restart", 3)
        with open(os.path.join(self.cluster.data, "node1.log"), encoding="utf-8") as log:
            wait_for(lambda: "its program reads version 1, and the cluster's is 5" in log.read(),
                     "the older program to be refused")


if __name__ == "__main__":
    unittest.main(verbosity=2)
