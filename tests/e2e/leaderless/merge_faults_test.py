"""Keyspaces with conflict=merge under partitions, crashes, membership changes and cold data."""
# Test group: processes

import collections
import os
import shutil
import threading
import unittest

from harness import RespError, encode, run, wait_for
from resources.memory_test import NODES, Memory, key, value
from merge_harness import Merging, ask_all

INCREMENTS = 100_000
# A small record travels whole, and a large one as deltas.
COUNTERS = (("INCR", "n"), ("HINCRBY", "large", "n", 1))
FIELDS = " ".join(f"field{i} v" for i in range(200))


class Incrementer(threading.Thread):
    """Sends pipelines of increments to one node, and reconnects when it can."""

    def __init__(self, cluster, node, keyspace):
        super().__init__(daemon=True)
        self.cluster, self.node, self.keyspace = cluster, node, keyspace
        self.attempted = collections.Counter()
        self.acknowledged = collections.Counter(dict.fromkeys(COUNTERS, 0))
        self.ending = threading.Event()

    def run(self):
        while not self.ending.wait(0.02):
            try:
                with self.cluster.connect(self.node) as connection:
                    connection.ask("SELECT", self.keyspace)
                    while not self.ending.is_set():
                        self.send_pipeline(connection)
            except (OSError, RespError):
                pass

    def send_pipeline(self, connection):
        pipeline = COUNTERS * 25
        self.attempted.update(pipeline)
        connection.send_raw(b"".join(encode(*command) for command in pipeline))
        for command in pipeline:
            reply = connection.read()
            if isinstance(reply, int):
                self.acknowledged[command] += 1
            elif not str(reply).startswith("UNKNOWN"):
                self.attempted[command] -= 1  # other errors are definite

    def stop(self):
        self.ending.set()
        self.join()


class Faults(Merging):
    options = ("durability=fsync",)

    def test_each_increment_counts_once_through_partitions_and_crashes(self):
        self.write_everywhere(1, f"HSET large {FIELDS}")
        clients = [Incrementer(self.cluster, node, self.keyspace) for node in NODES]
        for client in clients:
            client.start()
            self.addCleanup(client.stop)

        def advance(among):
            goals = {one: one.acknowledged.total() + INCREMENTS // 32 for one in among}
            for one, goal in goals.items():
                wait_for(lambda: one.acknowledged.total() >= goal, f"increments at node {one.node}")

        for node in NODES:
            with self.isolated(node):
                advance(clients)
            advance(clients)
            self.cluster.kill(node)
            advance([one for one in clients if one.node != node])
            self.cluster.restart(node)
            advance(clients)
        for client in clients:
            client.stop()
        self.assertGreaterEqual(sum(one.acknowledged.total() for one in clients), INCREMENTS)
        self.wait_equal()
        [totals] = {tuple(ask_all(node, "GET n", "HGET large n")) for node in self.every()}
        for command, total in zip(COUNTERS, map(int, totals)):
            self.assertGreaterEqual(total, sum(one.acknowledged[command] for one in clients))
            self.assertLessEqual(total, sum(one.attempted[command] for one in clients))

    def count_at(self, nodes):
        """Each node adds 1 to counters in every partition, and itself to a large hash."""
        for node in nodes:
            self.write_everywhere(node, *(f"INCR n{i}" for i in range(50)), "HINCRBY large n 1",
                                  f"HSET large node{node} v")

    def expect_counts(self, nodes, total, fields):
        for node in nodes:
            self.assertEqual(
                ask_all(self.open(node), *(f"GET n{i}" for i in range(50)), "HGET large n",
                        "HLEN large"), [str(total)] * 51 + [fields])

    def test_counts_follow_a_node_that_joins_and_outlive_one_that_leaves(self):
        self.write_everywhere(1, f"HSET large {FIELDS}")
        self.count_at(NODES)
        self.cluster.nodes = 4
        run("cluster", "add", "--data", self.cluster.data)
        self.count_at((1, 2, 3, 4))
        self.expect_counts((1, 2, 3, 4), 7, 205)
        run("cluster", "remove", 2, "--data", self.cluster.data)
        self.count_at((1, 3, 4))
        self.expect_counts((1, 3, 4), 10, 205)
        self.cluster.stop()
        run("cluster", "start", "--data", self.cluster.data, "--detach")
        self.expect_counts((1, 3, 4), 10, 205)

    def test_counts_survive_the_recovery_from_a_lost_majority(self):
        self.write_everywhere(1, f"HSET large {FIELDS}")
        self.count_at(NODES)
        for node in (2, 3):
            self.cluster.kill(node)
            shutil.rmtree(os.path.join(self.cluster.data, f"node{node}"))
        run("recover", "-p", self.cluster.port(1), "--yes")
        self.expect_counts([1], 3, 204)
        self.cluster.nodes = 4
        run("cluster", "add", "--data", self.cluster.data)
        self.count_at((1, 4))
        self.expect_counts((1, 4), 5, 205)


class Cold(Merging, Memory):
    rows = 10_000

    def increment_all(self, node, total):
        replies = self.pipelined(node, [("HINCRBY", key(i), "n", 1) for i in range(self.rows)])
        self.assertEqual(set(replies), {total})

    def wait_cold(self):
        self.digests()
        for node in NODES:
            wait_for(lambda at=node: self.memory(at)["cold_rows"] > self.rows // 2, "cold records")

    def test_cold_records_merge_and_survive_a_restart(self):
        self.every()
        sets = [("HSET", key(i), "text", value(i, 1), "n", 0) for i in range(self.rows)]
        self.assertEqual(set(self.pipelined(1, sets)), {2})
        self.wait_cold()
        self.cluster.kill(3)
        self.increment_all(2, 1)
        self.cluster.restart(3)
        self.every()
        self.wait_cold()
        self.increment_all(3, 2)
        self.digests()
        self.cluster.stop()
        self.cluster.start()
        self.every()
        self.wait_cold()
        for node in NODES:
            reads = [("HMGET", key(i), "n", "text") for i in range(self.rows)]
            wrong = [i for i, reply in enumerate(self.pipelined(node, reads))
                     if reply != ["2", value(i, 1)]]
            self.assertEqual(wrong, [])


if __name__ == "__main__":
    unittest.main(verbosity=2)
