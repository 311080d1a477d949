"""A keyspace with replicas=3 on real processes: member changes, recovery, backup and export."""
# Test group: processes

import os
import re
import shutil
import subprocess
import unittest

from harness import BINARY,  run, wait_for
from hosts import fields
from placement_harness import (ClusterClient, PlacedCluster, Workload, add_node, place, placement,
                               settle, stored_keys)
from redis_cluster_harness import ListWriter, slot_of
from redis_source import Redis

PARTITIONS = 12
VALUES = {f"key{number}": f"{number:01000}" for number in range(1200)}


class PlacementTest(unittest.TestCase):
    def start(self, nodes):
        self.cluster = PlacedCluster(PARTITIONS, nodes)
        self.addCleanup(self.cluster.destroy)
        self.cluster.fill(VALUES)
        place(self.cluster)
        return self.cluster

    def start_writer(self, name):
        writer = ListWriter(self.cluster, name)
        self.addCleanup(writer.close)
        writer.await_progress()
        return writer

    def begin(self, *args):
        process = self.enterContext(subprocess.Popen(
            [BINARY, *map(str, args), "--data", self.cluster.data], text=True,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT))
        self.addCleanup(process.kill)
        return process

    def finish(self, process):
        output, _ = process.communicate(timeout=120)
        self.assertEqual(process.returncode, 0, output)

    def await_move(self, node):
        wait_for(lambda: any(row.get("done-bytes") for row in map(
            fields, fields(self.cluster.ask(node, "KV.MEMBERS"))["rebalancing"])), "a move")

    def addresses(self, nodes):
        return [("127.0.0.1", self.cluster.cluster_port(node)) for node in nodes]

    def client(self, nodes):
        return self.enterContext(ClusterClient(self.addresses(nodes)))

    def lost_keys(self, read):
        return [key for key, value in VALUES.items() if read("GET", key) != value]

    def stored_numbers(self, read, writer):
        return {int(number) for key in writer.keys for number in read("LRANGE", key, 0, -1)}

    def fullest_share(self, nodes):
        """Waits until each key is on exactly three nodes. No client may be adding keys."""
        def share():
            keys = sum(self.cluster.ask_cluster_port(node, "DBSIZE") for node in nodes
                       if self.cluster.ask_cluster_port(node, "ROLE")[0] == "master")
            stored = [stored_keys(self.cluster, node) for node in nodes]
            return keys and sum(stored) == 3 * keys and max(stored) / keys
        return wait_for(share, "three replicas of each key")


class MemberChanges(PlacementTest):
    def change_with_kill(self, victim, *change):
        """The low rate makes the kill happen during the moves."""
        self.cluster.ask(1, "CONFIG", "SET", "replica-move-rate", "64kb")
        process = self.begin("cluster", *change)
        self.assertIn("waiting: ", process.stdout.readline())
        self.await_move(1)
        self.cluster.crash(victim)
        self.workload.await_progress()
        if change == ("remove", victim):  # the removal can finish while its node is down
            wait_for(lambda: process.poll() is not None or run(
                "cluster", "restart", victim, "--data", self.cluster.data,
                check=False).returncode == 0, "the restart or the removal")
        else:
            self.cluster.revive(victim)
        wait_for(lambda: self.cluster.ask(1, "CONFIG", "SET", "replica-move-rate", "64mb"),
                 "the higher rate")
        self.finish(process)
        self.workload.await_progress()

    def test_three_nodes_become_six_and_three_under_kills(self):
        cluster = self.start(3)
        writers = [self.start_writer(name) for name in ("ioredis", "redis-py")]
        self.workload = Workload(self.addresses(range(1, 7)), PARTITIONS)
        self.addCleanup(self.workload.stop)
        for victim in (4, 1, 2):  # the receiver, and then senders
            cluster.nodes += 1
            self.change_with_kill(victim, "add")
        self.workload.stop()
        share = self.fullest_share(range(1, 7))
        self.assertLess(share, 0.6)
        self.workload.start()
        for leaving, victim in ((2, 2), (4, 5), (3, 1)):
            self.change_with_kill(victim, "remove", leaving)
        print(f"the fullest of 6 nodes: {share:.0%} of the keys; history: {self.workload.check()}")
        client = self.client((1, 5, 6))
        for writer in writers:
            writer.await_progress()
            writer.close()
            self.assertEqual(set(writer.counts) - self.stored_numbers(client.read, writer), set())
        self.assertEqual(self.lost_keys(client.read), [])
        self.assertEqual(self.fullest_share((1, 5, 6)), 1)

    def test_members_wait_shows_the_bytes_of_a_slow_move(self):
        cluster = self.start(4)
        cluster.ask(1, "CONFIG", "SET", "replica-move-rate", "64kb")
        run("members", "-p", cluster.port(1), "remove", 4, "--no-wait")
        shown = run("members", "-p", cluster.port(1), "wait").stderr
        done = re.findall(r"keyspace 'main': [^;\n]*?([\d.]+ ?\w*B) of [\d.]+ ?\w*B", shown)
        self.assertGreater(len(set(done)), 1, shown)
        self.assertEqual(self.fullest_share((1, 2, 3)), 1)


class Recovery(PlacementTest):
    def test_a_partition_is_lost_with_the_majority_of_group_0(self):
        self.lose_and_recover(lost_voters=3)

    def test_a_partition_is_lost_while_group_0_keeps_its_majority(self):
        self.lose_and_recover(lost_voters=2)

    def lose_and_recover(self, lost_voters):
        cluster = self.start(6)
        holders = placement(cluster.ask(1, "INFO", "topology"))
        voters = {row["id"] for row in map(fields, fields(cluster.ask(1, "KV.MEMBERS"))["members"])
                  if row["role"] == "voter"}
        lost = next(nodes for nodes in holders.values() if len(nodes & voters) == lost_voters)
        emptied = [slots for slots, nodes in holders.items() if nodes == lost]
        survivors = sorted(set(range(1, 7)) - lost)
        for node in lost:
            cluster.kill(node)
            shutil.rmtree(os.path.join(cluster.data, f"node{node}"))
        recover = ("recover", "--data", cluster.data, "--yes")
        refused = run(*recover, check=False)
        self.assertEqual(refused.returncode, 1, refused.stdout + refused.stderr)
        self.assertIn("--empty-lost-partitions; nothing was changed", refused.stderr)
        self.assertEqual(re.findall(r"ALL DATA of slots (\S+) of keyspace 'main'", refused.stdout),
                         [f"{slots[0]}-{slots[-1]}" for slots in emptied])
        self.assertEqual(placement(cluster.ask(survivors[0], "INFO", "topology")), holders)

        run(*recover, "--empty-lost-partitions")
        settle(cluster, survivors[0])
        client = self.client(survivors)
        gone = [key for key in VALUES if any(slot_of(key) in slots for slots in emptied)]
        self.assertEqual(self.lost_keys(client.read), gone)
        wait_for(lambda: client.ask("SET", gone[0], "new"), "a write to an emptied partition")
        self.assertEqual(self.fullest_share(survivors), 1)
        add_node(cluster)
        cluster.kill(survivors[0])
        self.assertEqual(client.read("GET", gone[0]), "new")


class Backup(PlacementTest):
    def expect_cut(self, read, writer, acknowledged):
        """The writer goes from partition to partition, so a consistent cut has no holes."""
        numbers = self.stored_numbers(read, writer)
        self.assertEqual(numbers, set(range(max(acknowledged, len(numbers)))))
        self.assertEqual(self.lost_keys(read), [])

    def restore(self, file, nodes, *flags):
        cluster = self.cluster
        cluster.stop()
        shutil.rmtree(cluster.data)
        cluster.nodes = nodes
        run("restore", file, "--data", cluster.data, "--nodes", nodes, "--base-port", cluster.base,
            "--redis-cluster", cluster.cluster_port(1), *flags)
        run("cluster", "start", "--data", cluster.data, "--detach")
        settle(cluster)

    def test_a_backup_and_an_export_during_writes_are_consistent_cuts(self):
        cluster = self.start(6)
        backup, export = (os.path.join(cluster.dir, name) for name in ("backup", "export.rdb"))
        writer = self.start_writer("redis-py")
        acknowledged = len(writer.counts)
        run("backup", "-p", cluster.port(6), "--out", backup)
        run("export", export, "-p", cluster.port(2))
        writer.await_progress()
        writer.close()
        run("backup", "--verify", backup)
        self.expect_cut(Redis(self, snapshot=export).ask, writer, acknowledged)

        for nodes, partitions, flags in ((6, 12, ()), (4, 24, ("--partitions", "main=24"))):
            self.restore(backup, nodes, *flags)
            self.expect_cut(self.client([1]).read, writer, acknowledged)
            self.assertEqual(len(placement(cluster.ask(1, "INFO", "topology"))), partitions)
            self.assertLess(self.fullest_share(range(1, nodes + 1)), 3 / nodes + 0.1)
            self.assertEqual(self.lost_keys(self.enterContext(cluster.connect(1)).ask), [])


if __name__ == "__main__":
    unittest.main(verbosity=2)
