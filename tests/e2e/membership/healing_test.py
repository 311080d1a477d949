"""Nine nodes in three zones rebuild the replicas of dead nodes, with nobody acting."""
# Test group: processes

import itertools
import unittest

from harness import ClusterTest, run, wait_for
from hosts import fields
from placement_harness import DataPortWorkload, place, placement, settle, stored_keys

PARTITIONS = 3  # so that each node has one replica
MAX_GAP_SECONDS = 3


class Healing(ClusterTest):
    nodes = 9
    extra = ("--zones", "a,b,c", "--partitions", PARTITIONS)

    def holders(self):
        return list(placement(self.cluster.ask(self.witness, "INFO", "topology")).values())

    def members(self):
        reply = fields(self.cluster.ask(self.witness, "KV.MEMBERS"))
        return {member["id"]: member for member in map(fields, reply["members"])}

    def away(self):
        return {node for node, member in self.members().items() if member.get("away")}

    def is_spread_over(self, nodes):
        members = self.members()
        return all(held <= nodes and sorted(members[node]["zone"] for node in held) == list("abc")
                   for held in self.holders())

    def test_a_database_outlives_all_its_original_replicas(self):
        cluster, self.witness = self.cluster, 1
        everyone = set(range(1, self.nodes + 1))
        place(cluster)
        cluster.ask(1, "CONFIG", "SET", "replace-replicas-after", "4s")
        wait_for(lambda: self.is_spread_over(everyone), "the first placement")
        originals, alive = self.holders()[0], set(everyone)
        self.witness = min(everyone - originals)
        values = {f"key{number}": f"{number:01000}" for number in range(300)}
        for key, value in values.items():
            wait_for(lambda k=key, v=value: cluster.ask(1, "SET", k, v), "a write")
        workload = DataPortWorkload(
            [("127.0.0.1", cluster.port(node)) for node in everyone - originals], PARTITIONS)
        self.addCleanup(workload.stop)
        workload.await_progress()

        for node in sorted(originals):
            cluster.kill(node)
            alive.remove(node)
            wait_for(lambda: self.is_spread_over(alive), f"the replacement of node {node}")
            workload.await_progress()
        self.assertEqual(self.away(), originals)
        self.assertEqual(set(self.members()), everyone)
        self.assertIn(" away ", run("members", "-p", cluster.port(self.witness)).stdout)
        healed = self.holders()

        for node in originals:
            cluster.restart(node)
        wait_for(lambda: not self.away(), "the end of the marks")
        wait_for(lambda: not any(stored_keys(cluster, node) for node in originals),
                 "the deletion of the old replicas")
        settle(cluster, self.witness)
        self.assertEqual(self.holders(), healed)

        place(cluster)
        wait_for(lambda: set().union(*self.holders()) == everyone and self.is_spread_over(everyone),
                 "a replica on every node")
        workload.await_progress()
        print(f"history: {workload.check()}")
        self.assertEqual({key: cluster.ask(1, "GET", key) for key in values}, values)
        gap = max(end - start for times in workload.successes
                  for start, end in itertools.pairwise(times))
        print(f"the longest gap: {gap:.2f} s (the goal is {MAX_GAP_SECONDS} s)")


if __name__ == "__main__":
    unittest.main()
