"""Splits of a keyspace that is in use, and the requests for one that are refused."""
# Test group: check

import unittest

from harness import ClusterTest, RespError, run, wait_for
from redis_cluster_harness import key_per_partition
from split_harness import (SPLIT, Appender, Contents, await_switch, check_layout, describe, plan,
                           split, start)

NODES = (1, 2, 3)


class Split(ClusterTest):
    def test_one_partition_becomes_4_and_12_under_writes_and_survives_a_restart(self):
        cluster = self.cluster
        writers = [Appender(self, cluster, node) for node in NODES]
        parts = [Contents(cluster), *writers]
        for partitions in (4, 12):
            for writer in writers:
                writer.await_progress()
            plan(cluster, partitions)
            with cluster.connect(1) as connection:
                # check_layout() counts the stored keys, so the children must delete these.
                for key in key_per_partition("brief", partitions):
                    connection.ask("SET", key, "v", "PX", 2000)
            start(cluster)
            run("members", "-p", cluster.port(1), "wait")
            self.assertEqual(describe(cluster)["partitions"], partitions)
            for writer in writers:
                writer.await_progress()
            check_layout(cluster, partitions, parts)
        for writer in writers:
            writer.stop()
            self.assertEqual(writer.errors, [])

        first, second = key_per_partition("string", 2)
        self.assertEqual(describe(cluster)["scope"], "transaction")
        self.assertEqual(cluster.ask(2, "EXISTS", first, second), 2)
        self.assertRaisesRegex(RespError, "^CROSSSLOT", cluster.ask, 2, "RENAME", first, second)
        digests = wait_for(lambda: len(found := cluster.digests()) == 1 and found, "equal digests")
        for node in NODES:
            cluster.kill(node)
        cluster.start()
        check_layout(cluster, 12, parts)
        self.assertEqual(cluster.digests(), digests)

    def expect_refusal(self, pattern, keyspace, *arguments):
        def layout():
            fields = describe(self.cluster, 1, keyspace)
            return list(map(fields.get, ("partitions", "scope", "split", "split-partitions")))

        before = layout()
        with self.assertRaisesRegex(RespError, pattern):
            self.cluster.ask(1, "KV.KEYSPACE", "SPLIT", keyspace, *arguments)
        self.assertEqual(layout(), before)

    def test_an_impossible_split_gets_a_clear_error_and_changes_nothing(self):
        cluster = self.cluster
        cluster.ask(1, "MSET", "a", 1, "b", 2)
        split(cluster, 2)
        self.expect_refusal("must be a multiple of the current 2", "main", "PLAN", "partitions=5")
        self.expect_refusal("'fast' is leaderless, and only ordered keyspaces can be split", "fast",
                            "PLAN", f"partitions={2 * describe(cluster, 1, 'fast')['partitions']}")

        cluster.ask(1, "KV.FEED", "CREATE", "changes", "PARTITION")
        cluster.ask(1, *SPLIT, "PLAN", "partitions=4")
        self.expect_refusal("has a change feed.*KV.FEED DROP", "main", "START", "FORCE")
        self.assertTrue(cluster.ask(1, "KV.FEED", "INFO"))
        cluster.ask(1, "KV.FEED", "DROP", "changes")

        cluster.kill(3)
        wait_for(lambda: "link:down" in cluster.ask(1, "KV.STATUS"), "the lost link")
        wait_for(lambda: cluster.ask(1, *SPLIT, "PLAN", "partitions=4"), "a plan with two nodes")
        self.expect_refusal("needs every member, and node 3 is unreachable", "main", "START",
                            "FORCE")
        cluster.restart(3)

        start(cluster)
        await_switch(cluster, 4)
        self.assertEqual(wait_for(lambda: cluster.ask(3, "MGET", "a", "b"), "the keys"), ["1", "2"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
