"""Clients of nodes without a replica, while replicas fail, restart and move."""
# Test group: processes

import unittest

from forwarding_harness import ForwardingCluster, WithoutReplica
from harness import ClusterTest, RespError, run, wait_for
from placement_harness import DataPortWorkload, settle


class Histories(WithoutReplica, ClusterTest):
    def partition(self, workload, fault, node, others):
        """Lasts until the clients have continued, which they can without this node."""
        ids = self.cluster.ids
        for other in others:
            self.cluster.ask(node, "KV.FAULT", fault, ids[node], ids[other])
        workload.await_progress(20)
        wait_for(lambda: self.cluster.ask(node, "KV.FAULT", "HEAL"), "the end of the partition")
        workload.await_progress(20)

    def check(self, level, model):
        cluster = self.cluster
        cluster.ask(1, "KV.KEYSPACE", "ALTER", "main", f"level={level}")
        workload = DataPortWorkload([("127.0.0.1", cluster.port(node)) for node in (1, 2, 3)], 1)
        self.addCleanup(workload.stop)
        for victim in (cluster.leader, lambda: 2, cluster.leader):
            workload.await_progress(20)
            node = victim()
            cluster.kill(node)
            workload.await_progress(20)
            cluster.restart(node)
        for fault in ("CUT", "HOLD"):
            self.partition(workload, fault, cluster.leader(), (1, 2, 3))
            leader = cluster.leader()
            self.partition(workload, fault, leader, set(cluster.ids) - {leader})
        leader = cluster.leader()
        self.partition(workload, "HOLD", leader, {4, 5, 6} - {leader})
        print(f"{level}: {workload.check(model)}")

    def test_linearizable(self):
        self.check("linearizable", "linearizable")

    def test_lease(self):
        self.check("lease", "linearizable")

    def test_sequential(self):
        self.check("sequential", "sequential")

    def test_without_a_replica_errors_are_definite(self):
        cluster = self.cluster
        cluster.ask(1, "SET", "k", "old")
        for node in (4, 5, 6):
            cluster.ask(1, "KV.FAULT", "CUT", cluster.ids[1], cluster.ids[node])
        for command in (("KV.AT", "prefix", "GET", "k"), ("SET", "k", "new")):
            self.assertRaisesRegex(RespError, "^NOLEADER", cluster.ask, 1, *command)
        cluster.ask(1, "KV.FAULT", "HEAL")
        self.assertEqual(wait_for(lambda: cluster.ask(1, "GET", "k"), "a read"), "old")


class BlockedWorkers(ClusterTest):
    cluster_type = ForwardingCluster
    nodes = 6

    def block(self):
        workers = []
        for node in (1, 2, 3):
            for command in (("BLPOP", "jobs", 0), ("XREAD", "BLOCK", 0, "STREAMS", "events", "$")):
                workers.append(self.enterContext(self.cluster.connect(node)))
                workers[-1].send(*command)
            wait_for(lambda n=node: "blocked_clients:2\r" in self.cluster.ask(n, "INFO", "clients"),
                     "the blocked workers")
        return workers

    def expect_served(self, workers):
        self.cluster.ask(1, "RPUSH", "jobs", *"abcd")
        entry = self.cluster.ask(1, "XADD", "events", "*", "f", "v")
        self.assertCountEqual([worker.read() for worker in workers],
                              [["jobs", job] for job in "abc"] +
                              [[["events", [[entry, ["f", "v"]]]]]] * 3)
        self.assertEqual(self.cluster.ask(1, "LRANGE", "jobs", 0, -1), ["d"])

    def test_a_rolling_restart_of_the_replicas(self):
        workers = self.block()
        for node in (4, 5, 6):
            self.cluster.restart(node)
            run("ready", "-p", self.cluster.port(node), "--wait", "1m")
        self.assertEqual(self.cluster.replicas(), [4, 5, 6])
        self.expect_served(workers)

    def test_all_replicas_move_to_the_nodes_of_the_workers(self):
        workers = self.block()
        for node in (4, 5, 6):
            run("members", "-p", self.cluster.port(1), "remove", self.cluster.ids[node])
        settle(self.cluster)
        self.assertTrue(all(map(self.cluster.has_replica, (1, 2, 3))))
        self.expect_served(workers)


if __name__ == "__main__":
    unittest.main(verbosity=2)
