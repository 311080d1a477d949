"""Stock clients (redis-cli, redis-benchmark, redis-py, ioredis, node-redis) on a real cluster."""
# Test group: everyday

import os
import subprocess
import threading
import unittest

from audit_harness import Audited
from harness import BINARY, ClusterTest, node_clients

import django.conf  # where the harness told Python to look, as the next ones
import limits
import limits.strategies
import redis


class StockClients(Audited, ClusterTest):
    def test_all_of_them(self):
        ports = ",".join(str(self.cluster.port(node)) for node in (1, 2, 3))
        done = subprocess.run(["npm", "test", "--silent"], cwd=node_clients(), text=True,
                              capture_output=True, timeout=300,
                              env={**os.environ, "KVORUM_PORTS": ports})
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertIn("# fail 0", done.stdout)

    def test_redis_pys_pipeline_is_done_as_a_whole(self):
        client = redis.Redis(port=self.cluster.port(2))
        client.delete("count", "other")
        self.assertEqual(client.pipeline().incr("count").incr("other").get("count").execute(),
                         [1, 1, b"1"])
        with self.assertRaisesRegex(redis.ResponseError, "not an integer"):
            client.pipeline().set("count", "x").incr("count").execute()
        self.assertEqual(client.get("count"), b"x")
        self.assertEqual(client.pipeline().execute(), [])

    def test_watching_loses_no_increment(self):
        ports = [self.cluster.port(node) for node in (1, 2, 3)]
        redis.Redis(port=ports[0]).set("watched", 0)
        retries = []

        def add(port):
            client = redis.Redis(port=port)

            def step(pipe):
                retries.append(1)
                value = int(pipe.get("watched"))
                pipe.multi()
                pipe.set("watched", value + 1)

            for _ in range(30):
                client.transaction(step, "watched")

        threads = [threading.Thread(target=add, args=(port,)) for port in ports]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        self.assertEqual(redis.Redis(port=ports[0]).get("watched"), b"90")
        self.assertGreaterEqual(len(retries), 90)

    def test_redis_pys_lock_is_one_for_all_nodes(self):
        ours, theirs = (redis.Redis(port=self.cluster.port(node)).lock("lock", timeout=60)
                        for node in (1, 2))
        self.assertTrue(ours.acquire())
        self.assertFalse(theirs.acquire(blocking=False))
        self.assertTrue(ours.extend(60))
        ours.release()
        self.assertTrue(theirs.acquire(blocking=False))
        with self.assertRaises(redis.exceptions.LockError):
            ours.release()
        theirs.release()

    def test_djangos_cache_counts_each_increment(self):
        django.conf.settings.configure(CACHES={"default": {
            "BACKEND": "django_redis.cache.RedisCache",
            "LOCATION": f"redis://127.0.0.1:{self.cluster.port(2)}/0"}})
        from django.core.cache import cache  # reads the settings
        cache.set_many({"a": 1, "b": [2]}, timeout=60)
        self.assertEqual(cache.get_many(["a", "b"]), {"a": 1, "b": [2]})
        cache.set("count", 0)

        def add():
            for _ in range(50):
                cache.incr("count")

        threads = [threading.Thread(target=add) for _ in range(4)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        self.assertEqual(cache.get("count"), 200)
        with cache.lock("lock", timeout=60):
            self.assertFalse(cache.lock("lock").acquire(blocking=False))
        self.assertEqual(cache.delete_pattern("*"), 3)

    def test_limits_of_all_nodes_together(self):
        stores = [limits.storage.storage_from_string(f"redis://127.0.0.1:{self.cluster.port(node)}")
                  for node in (1, 2, 3)]
        for strategy in (limits.strategies.FixedWindowRateLimiter,
                         limits.strategies.MovingWindowRateLimiter):
            with self.subTest(strategy=strategy.__name__):
                limit = limits.parse("10/hour")
                hits = [strategy(stores[i % 3]).hit(limit, strategy.__name__) for i in range(15)]
                self.assertEqual(hits, 10 * [True] + 5 * [False])


class Databases(ClusterTest):
    """As applications of Redis are set up: one database for the cache, one for the queue, ..."""

    extra = ("--databases", 16)

    def test_each_number_is_a_database_of_its_own(self):
        databases = [redis.Redis(port=self.cluster.port(1 + i % 3), db=i) for i in range(16)]
        for i, database in enumerate(databases):
            self.addCleanup(database.close)
            self.assertEqual(database.incr("counter", i + 1), i + 1)
        self.assertEqual(databases[15].info("keyspace")["db15"]["keys"], 1)
        databases[3].flushdb()
        self.assertEqual([int(one.get("counter") or 0) for one in databases],
                         [1, 2, 3, 0] + list(range(5, 17)))
        databases[7].flushall()
        self.assertEqual([one.dbsize() for one in databases], [0] * 16)


class RollingRestart(Audited, ClusterTest):
    extra = ("--databases", 2)

    def test_node_redis_keeps_its_database_subscriptions_and_cache(self):
        self.cluster.ask(1, "CONFIG", "SET", "maint_notifications", "yes")
        ports = [str(self.cluster.port(node)) for node in (1, 2, 3)]
        done = subprocess.run(
            ["node", "rolling_restart.js", os.path.abspath(BINARY), self.cluster.data, *ports],
            cwd=node_clients(), text=True, capture_output=True, timeout=300)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)


if __name__ == "__main__":
    unittest.main(verbosity=2)
