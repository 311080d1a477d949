"""Stock clients in cluster mode continue when a leader fails, and lose no acknowledged write."""
# Test group: processes

import os
import subprocess
import unittest
from unittest import mock

from harness import wait_for
from queue_harness import ApplicationTest
from redis_cluster_harness import CLIENTS, ListWriter, PartitionedCluster
from sentinel_harness import NODES, others


class OnePartition(ApplicationTest):
    partitions = 1

    def start_servers(self):
        self.cluster = PartitionedCluster(self.partitions)
        self.addCleanup(self.cluster.destroy)
        self.cluster.owners()
        self.ports = [self.cluster.cluster_port(node) for node in NODES]

    def start(self, name):
        writer = ListWriter(self.cluster, name)
        self.addCleanup(writer.close)
        writer.await_progress()
        return writer

    def check(self, writers, node):
        for writer in writers:
            writer.await_recovery()
            self.assertEqual(writer.lost_writes(node), set(), writer.name)

    def benchmark(self, among):
        """redis-benchmark exits at a failure, so it runs after one. Its cluster mode refuses a
        single master."""
        mode = ["--cluster"] if self.partitions > 1 else []

        def completes():
            port = self.cluster.cluster_port(self.cluster.owners(among)[0])
            done = subprocess.run(
                ["redis-benchmark", *mode, "-p", str(port), "-t", "set,get,mset", "-n", "600",
                 "-c", "6", "-P", "4", "--csv"], capture_output=True, text=True, timeout=120)
            if done.returncode != 0:
                raise OSError(done.stdout + done.stderr)
            return done.stdout
        self.assertIn('"MSET', wait_for(completes, "redis-benchmark"))

    def continue_through(self, fault, repair):
        writers = [self.start(name) for name in CLIENTS]
        for _ in range(2):
            victim = self.cluster.owners()[0]
            fault(victim)
            self.check(writers, self.cluster.owners(others(victim))[0])
            self.benchmark(others(victim))
            repair(victim)
            self.check(writers, victim)

    def test_a_leader_is_killed(self):
        self.continue_through(self.cluster.crash, self.cluster.revive)

    def test_a_leader_is_isolated(self):
        self.continue_through(self.cluster.isolate, self.cluster.heal)

    def test_redis_benchmark(self):
        self.benchmark(NODES)

    def test_bullmq(self):
        with mock.patch.dict(os.environ, CLUSTER_MODE="1"):
            self.run_queue("bullmq.js", 500)


class TwelvePartitions(OnePartition):
    partitions = 12


if __name__ == "__main__":
    unittest.main(verbosity=2)
