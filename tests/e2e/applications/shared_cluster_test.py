"""A cache (db1), a BullMQ queue (db2) and a session store (main) share nodes with 256 MB."""
# Test group: processes

import pathlib
import re
import subprocess
import tempfile
import unittest

from audit_harness import audited
from full_queue_harness import is_accepted
from harness import wait_for
from resources.memory_limit_test import peak_megabytes
from resources.memory_share_test import MB, LimitedCluster, unenforced_limit
from resources.neighbours_test import SHARE, pipeline
from placement_harness import place
from queue_harness import command_for

CACHE_LIMIT = 8 * MB
ENTRY_BYTES = 16_000  # large keys and values reach a limit with few requests
BATCH = 32


def info(client, name):
    return int(re.search(rf"^{name}:(\d+)", client.ask("INFO", "memory"), re.M)[1])


class SharedCluster(unittest.TestCase):
    def start(self, nodes):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.cluster = LimitedCluster(unenforced_limit(folder, nodes * SHARE), nodes, databases=3)
        self.addCleanup(self.cluster.destroy)
        self.written = 0

    def connect(self, node, keyspace):
        client = self.enterContext(self.cluster.connect(node))
        client.ask("SELECT", keyspace)
        return client

    def alter(self, *words):
        wait_for(lambda: self.cluster.ask(1, "KV.KEYSPACE", "ALTER", *words), "the limit")

    def start_queue(self, scenario):
        self.enterContext(audited(self, self.cluster))
        self.queue = self.enterContext(subprocess.Popen(
            [*command_for("shared_queue.js"), scenario, str(self.cluster.port(1))],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        self.addCleanup(self.queue.kill)
        self.assertEqual(self.queue.stdout.readline(), "ready\n")

    def finish_queue(self):
        output, _ = self.queue.communicate(timeout=60)
        self.assertEqual(self.queue.returncode, 0)
        return output

    def write_batch(self, client, key_bytes):
        self.written += BATCH
        pipeline(client, [("SET", str(number).zfill(key_bytes), "v" * (ENTRY_BYTES - key_bytes))
                          for number in range(self.written - BATCH, self.written)])


class BusyCache(SharedCluster):
    def check(self):
        nodes = range(1, self.cluster.nodes + 1)
        self.alter("db1", f"maxmemory={CACHE_LIMIT}", "maxmemory-policy=allkeys-lru")
        caches = [self.connect(node, "db1") for node in nodes]
        store = self.connect(2, "main")
        sessions = []
        self.start_queue("steady")

        def write(total_bytes, key_bytes):
            for step in range(total_bytes // (BATCH * ENTRY_BYTES) + 1):
                self.write_batch(caches[step % len(caches)], key_bytes)
                sessions.append(f"session:{len(sessions)}")
                store.ask("SET", sessions[-1], sessions[-1], "EX", 3600)

        write(10 * CACHE_LIMIT, 10)
        wait_for(lambda: CACHE_LIMIT / 2 < info(caches[0], "used_memory") <= CACHE_LIMIT,
                 "a cache at its limit")
        self.alter("db1", "maxmemory=1gb")
        key_limit = info(store, "key_memory_limit")
        write(2 * key_limit, ENTRY_BYTES)
        wait_for(lambda: key_limit / 2 < info(caches[0], "used_memory") < key_limit + CACHE_LIMIT,
                 "a cache at the limit for keys")

        self.assertGreater(int(self.finish_queue()), 0)
        self.assertEqual(store.ask("MGET", *sessions), sessions)
        peaks = [peak_megabytes(self.cluster, node) for node in nodes]
        print("peak memory in MB:", *peaks)
        self.assertLess(max(peaks), SHARE // MB)

    def test_disturbs_nobody_when_unplaced(self):
        self.start(3)
        self.check()

    def test_disturbs_nobody_when_placed(self):
        self.start(4)
        place(self.cluster, "main", "db1", "db2")
        self.check()


class FullQueue(SharedCluster):
    """The database exceeds the producers' share of the reserve by more than the queues can free."""

    def setUp(self):
        self.start(1)
        self.start_queue("full")
        self.client = self.connect(1, "db2")

    def fill(self, field, limit, key_bytes):
        while info(self.client, field) < limit - 2 * BATCH * ENTRY_BYTES:
            self.write_batch(self.client, key_bytes)
        while is_accepted(self.client, "RPUSH", self.long_key(), 1):  # as the worker's address
            self.assertLess(info(self.client, field), 1.1 * limit)
        self.client.ask("MSET", *[word for _ in range(4) for word in (self.long_key(), "")])

    def long_key(self):
        self.written += 1
        return str(self.written).ljust(ENTRY_BYTES)

    def test_is_emptied_at_the_limit_for_keys(self):
        self.fill("used_memory_keys", info(self.client, "key_memory_limit"), ENTRY_BYTES)
        self.finish_queue()

    def test_is_emptied_at_its_own_maxmemory(self):
        self.alter("db2", f"maxmemory={CACHE_LIMIT}")
        self.fill("used_memory", CACHE_LIMIT, 10)
        self.finish_queue()


if __name__ == "__main__":
    unittest.main(verbosity=2)
