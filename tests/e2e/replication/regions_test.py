"""Clients in three regions share their keys, while leaders die and regions are partitioned.

The history and an audit check the reads that count their own follower, the writes that a follower
commits by an offer, and the reads from a follower's lease.
"""
# Test group: processes

import itertools
import unittest

from audit_harness import audited
from harness import ClusterTest, wait_for
from placement_harness import DataPortClient, DataPortWorkload
from sentinel_harness import NODES, FailoverCluster, others

ZONES = {1: "eu", 2: "us", 3: "ap"}
DELAYS = {(1, 2): "35ms", (1, 3): "75ms", (2, 3): "75ms"}


class RegionalCluster(FailoverCluster):
    def start(self, *extra):
        super().start("--zones", ",".join(ZONES.values()), *extra)

    def add_distances(self):
        """A restart and a heal both remove them."""
        for (one, other), delay in DELAYS.items():
            wait_for(lambda a=one, b=other, d=delay: self.ask(a, "KV.FAULT", "DELAY", a, b, d),
                     "a delay")


class RegionalWorkload(DataPortWorkload):
    """Each client stays in its region."""

    def __init__(self, cluster, reads_per_write):
        self.operations = ("append", *["get"] * reads_per_write)
        addresses = [("127.0.0.1", cluster.port(node)) for node in NODES]
        self.homes = itertools.cycle(addresses)
        super().__init__(addresses, 1)

    def connect(self):
        return DataPortClient([next(self.homes)])


class Regions(ClusterTest):
    cluster_type = RegionalCluster
    audited_share = 0.8

    def await_writes_without(self, victim):
        for node in others(victim) * 3:
            wait_for(lambda n=node: self.cluster.ask(n, "SET", "probe", 1), "a write")

    def kill(self, victim):
        self.cluster.crash(victim)
        self.await_writes_without(victim)
        self.cluster.revive(victim)

    def cut(self, victim):
        self.cluster.isolate(victim)
        self.await_writes_without(victim)
        self.cluster.heal(victim)

    def survive_faults(self, reads_per_write):
        cluster = self.cluster
        cluster.add_distances()
        with audited(self, cluster):
            workload = RegionalWorkload(cluster, reads_per_write)
            self.addCleanup(workload.stop)
            for fault, hits_leader in itertools.product((self.kill, self.cut), (True, False, True)):
                workload.await_progress(10)
                leader = cluster.leader()
                fault(leader if hits_leader else others(leader)[-1])
                cluster.add_distances()
            workload.await_progress(10)
            print(workload.check())

    def test_linearizable_reads_and_writes(self):
        self.survive_faults(reads_per_write=1)

    def test_lease_reads_at_followers(self):
        wait_for(lambda: self.cluster.ask(1, "KV.KEYSPACE", "ALTER", "main", "level=lease",
                                          "leaseholders=all"), "the option")
        self.survive_faults(reads_per_write=30)


if __name__ == "__main__":
    unittest.main(verbosity=2)
