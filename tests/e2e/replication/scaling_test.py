"""Ordinary clients on six nodes: placed databases, a partitioned cache, and Sentinel."""
# Test group: processes

import subprocess
import unittest

from audit_harness import audited
from harness import ClusterTest, RespError, run, wait_for
from placement_harness import place, placement, stored_keys
from queue_harness import command_for
from redis_cluster_harness import key_per_partition
from sentinel_harness import SentinelCluster, Writer

import redis

NODES = tuple(range(1, 7))


class SixNodes(ClusterTest):
    nodes = len(NODES)

    def fullest_share(self, keys):
        def share():
            stored = [stored_keys(self.cluster, node) for node in NODES]
            return sum(stored) == 3 * keys and max(stored) / keys
        return wait_for(share, "three replicas of each key")


class Databases(SixNodes):
    extra = ("--databases", 12)

    def client(self, node, database):
        return self.enterContext(
            redis.Redis(port=self.cluster.port(node), db=database, decode_responses=True))

    def test_twelve_equal_databases_spread_evenly(self):
        keys = [f"key{number}" for number in range(200)]
        for database in range(12):
            self.client(1, database).mset(dict.fromkeys(keys, f"{database:01000}"))
        place(self.cluster, "main", *(f"db{database}" for database in range(1, 12)))
        share = self.fullest_share(12 * len(keys))
        print(f"the fullest of 6 nodes: {share:.0%} of the keys")
        self.assertLess(share, 0.6)
        for node in NODES:
            for database in range(12):
                self.assertEqual(set(self.client(node, database).mget(keys)), {f"{database:01000}"})
        self.cluster.ask(1, "FLUSHALL")
        self.assertEqual([self.client(2, database).dbsize() for database in range(12)], [0] * 12)


class Cache(SixNodes):
    extra = ("--partitions", 12)

    def django(self, node, step):
        return subprocess.run(
            [*command_for("django_cache.py"), f"redis://127.0.0.1:{self.cluster.port(node)}", step],
            capture_output=True, text=True, timeout=120)

    def expect_django(self, node, step):
        done = self.django(node, step)
        self.assertEqual(done.returncode, 0, done.stderr)

    def test_django_runs_unchanged(self):
        cluster = self.cluster
        place(cluster)
        self.enterContext(audited(self, self.cluster))
        self.assertIn("hash to the same partition", self.django(1, "fill").stderr)
        cluster.ask(1, "KV.KEYSPACE", "ALTER", "main", "scope=partition")
        self.expect_django(1, "fill")
        self.assertLess(self.fullest_share(cluster.ask(2, "DBSIZE")), 0.6)
        cluster.stop()
        cluster.start()
        self.expect_django(6, "use")
        first, second = key_per_partition("key", 2)
        for command in (("RENAME", first, second), ("MSETNX", first, 1, second, 2)):
            self.assertRaisesRegex(RespError, "^CROSSSLOT", cluster.ask, 1, *command)

    def test_the_shell_writes_across_partitions(self):
        def shell(*lines):
            return run("cli", "-p", self.cluster.port(1), input="\n".join(lines), check=False)

        transaction = ("MULTI", "INCR a", "INCR b", "EXEC")
        writes = ("MSET a 1 b 2 c 3 d 4", "KV.RECEIPT DEL c d", *transaction)
        self.assertEqual(shell(*writes).stderr.count("CROSSSLOT"), 3)
        self.cluster.ask(1, "KV.KEYSPACE", "ALTER", "main", "scope=partition")
        self.assertEqual(shell(*writes).stderr, "")
        self.assertIn("CROSSSLOT", shell("WATCH a", *transaction).stderr)
        self.assertEqual(self.cluster.ask(2, "MGET", *"abcd"), ["2", "3", None, None])

    def test_the_shell_writes_while_another_partition_is_down(self):
        cluster = self.cluster
        place(cluster)
        holders = list(placement(cluster.ask(1, "INFO", "topology")).values())
        key, alive = next((key, nodes) for key, nodes in zip(key_per_partition("key", 12), holders)
                          if len(holders[0] - nodes) >= 2)
        for node in sorted(holders[0] - alive)[:2]:
            cluster.kill(node)
        run("cli", "-p", cluster.port(min(alive)), input=f"SET {key} 1\nMULTI\nINCR {key}\nEXEC\n")
        self.assertEqual(cluster.ask(max(alive), "GET", key), "2")


class Sentinel(SixNodes):
    cluster_type = SentinelCluster

    def test_the_primary_has_a_replica(self):
        cluster = self.cluster
        place(cluster)
        (holders,) = placement(cluster.ask(1, "INFO", "topology")).values()
        writer = Writer(cluster, "redis-py")
        self.addCleanup(writer.close)
        for _ in range(3):
            wait_for(lambda: cluster.primary(NODES) in holders, "a primary with a replica")
            old = cluster.primary(NODES)
            writer.await_progress()
            cluster.kill(old)
            writer.await_progress()
            self.assertIn(cluster.primary(tuple(set(NODES) - {old})), holders - {old})
            cluster.restart(old)
        counts = list(writer.counts)
        self.assertEqual(counts, sorted(set(counts)), "an increment was lost")

    def test_each_placed_database_is_a_master_name(self):
        cluster = self.cluster
        cluster.ask(1, "KV.KEYSPACE", "CREATE", "db2")
        place(cluster, "main", "db2")
        sentinel = redis.Sentinel([("127.0.0.1", cluster.sentinel_port(1))])
        wait_for(lambda: "db2" in sentinel.sentinels[0].sentinel_masters(), "the master name")
        self.enterContext(sentinel.master_for("db2", db=2)).set("k", "v")
        nodes = {cluster.port(node): node for node in NODES}
        wait_for(lambda: stored_keys(cluster, nodes[sentinel.discover_master("db2")[1]]),
                 "a primary that has the key")


if __name__ == "__main__":
    unittest.main(verbosity=2)
