"""Splits of a keyspace that is in use, and the requests for one that are refused."""
# Test group: check

import concurrent.futures
import contextlib
import http.client
import itertools
import threading
import unittest

from harness import ClusterTest, RespError, run, wait_for
from redis_cluster_harness import key_per_partition
from split_harness import (SPLIT, SPLIT_DEADLINE, Appender, Contents, await_switch, check_layout,
                           describe, plan, split, start)

from pymemcache.client.base import Client  # harness extends the module path

NODES = (1, 2, 3)
HTTP, MEMCACHED = 2000, 3000  # above the Redis port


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


class OtherProtocols(ClusterTest):
    extra = ("--memcached",)

    def http_client(self, node):
        connection = self.enterContext(contextlib.closing(
            http.client.HTTPConnection("127.0.0.1", self.cluster.port(node) + HTTP, timeout=20)))

        def write_and_read(key, value):
            for method, body, expected in (("PUT", value, (204, b"")), ("GET", None, (200, value))):
                connection.request(method, f"/v1/kv/{key}", body)
                response = connection.getresponse()
                self.assertEqual((response.status, response.read()), expected)
        return write_and_read

    def memcached_client(self, node):
        client = self.enterContext(contextlib.closing(
            Client(("127.0.0.1", self.cluster.port(node) + MEMCACHED), timeout=20)))

        def write_and_read(key, value):
            self.assertTrue(client.set(key, value, noreply=False))
            self.assertEqual(client.get(key), value)
        return write_and_read

    def test_http_and_memcached_clients_see_no_error(self):
        has_switched = threading.Event()

        def work(write_and_read, keys):
            for number, key in enumerate(itertools.cycle(keys)):
                write_and_read(key, b"%d" % number)
                if has_switched.is_set():
                    break
            for key in keys:
                write_and_read(key, b"last")

        plan(self.cluster, 4)
        clients = [make(node) for make in (self.http_client, self.memcached_client)
                   for node in NODES]
        for node in NODES:
            wait_for(lambda: self.cluster.ask(node, "SET", "ready", 1), f"writes at node {node}")
        with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
            results = [pool.submit(work, client, key_per_partition(f"client{i}-", 4))
                       for i, client in enumerate(clients)]
            try:
                start(self.cluster)
                for node in NODES:
                    wait_for(lambda: describe(self.cluster, node)["partitions"] == 4,
                             f"the switch at node {node}", SPLIT_DEADLINE)
            finally:
                has_switched.set()
        for result in results:
            result.result()


if __name__ == "__main__":
    unittest.main(verbosity=2)
