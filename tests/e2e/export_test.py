"""The way back to Redis: DUMP, RESTORE, redis-cli --rdb and kvorum export."""

import os
import pathlib
import subprocess
import unittest

from harness import ClusterTest, RespError, encode, run, wait_for
from redis_source import LIBRARY, Redis, differences, fill, send_all


def copy_keys(source, target):
    for database in (2, 0):
        source.ask("SELECT", database)
        target.ask("SELECT", database)
        for key in source.ask("KEYS", "*"):
            ttl = max(source.ask("PTTL", key), 0)
            target.ask("RESTORE", key, ttl, source.ask("DUMP", key), "REPLACE")


class Export(ClusterTest):
    extra = ("--databases", 3)

    def setUp(self):
        super().setUp()
        self.kvorum = self.enterContext(self.cluster.connect(1))

    def test_dump_and_restore_exchange_every_type_with_redis(self):
        redis = Redis(self)
        fill(redis.client, redis.has("HEXPIRE"))
        copy_keys(redis.client, self.kvorum)
        self.assertEqual(differences(redis.client, self.kvorum), [])

        redis.ask("FLUSHALL")
        self.kvorum.ask("FLUSHALL")
        fill(self.kvorum, redis.reads_our_field_ttls())
        copy_keys(self.kvorum, redis.client)
        self.assertEqual(differences(redis.client, self.kvorum), [])

        send_all(self.kvorum, [("HSET", "big", i, bytes(1 << 20)) for i in range(17)])
        self.kvorum.ask("RESTORE", "copy", 0, self.kvorum.ask("DUMP", "big"))
        self.assertEqual(self.cluster.ask(3, "HLEN", "copy"), 17)

    def test_redis_loads_the_file_that_redis_cli_gets(self):
        fill(self.kvorum, Redis(self).reads_our_field_ttls())
        send_all(self.kvorum, [("SET", "long", os.urandom(2 << 20)), ("FUNCTION", "LOAD", LIBRARY),
                               ("SELECT", "fast"), ("SET", "leaderless", 1), ("SELECT", 0)])
        file = os.path.join(self.cluster.dir, "export.rdb")
        done = subprocess.run(["redis-cli", "-p", str(self.cluster.port(2)), "--rdb", file],
                              capture_output=True, text=True, check=True)
        self.assertNotIn("error", done.stderr.lower())
        redis = Redis(self, snapshot=file)
        self.assertEqual(differences(redis.client, self.kvorum), [])
        self.assertEqual(redis.ask("INFO", "keyspace").count("keys="), 2)
        self.assertEqual(redis.ask("FCALL", "hello", 0), "hi")
        self.assertEqual(redis.ask("PEXPIRETIME", "list"), self.kvorum.ask("PEXPIRETIME", "list"))

        with self.assertRaisesRegex(RespError, "no Redis replicas"):
            self.kvorum.ask("SYNC")
        send_all(self.kvorum, [("SET", i, bytes(4 << 20)) for i in range(5)])
        with self.cluster.connect(2) as stalled:
            stalled.send_raw(encode("REPLCONF", "rdb-only", 1) + encode("SYNC"))
            self.assertEqual(stalled.file.read(10), b"+OK\r\n$EOF:")
            with self.assertRaisesRegex(RespError, "already taking a backup"):
                self.cluster.ask(2, "KV.BACKUP", "START")
        wait_for(lambda: self.cluster.ask(2, "KV.BACKUP", "START"), "the export to be cancelled")

    def test_export_writes_field_ttls_for_redis_or_valkey(self):
        file = pathlib.Path(self.cluster.dir) / "export.rdb"
        port = ("-p", self.cluster.port(2))
        fill(self.kvorum)
        self.kvorum.ask("FUNCTION", "LOAD", LIBRARY)
        self.assertIn("Exported 40 keys", run("export", file, "--for", "valkey", *port).stderr)
        self.assertEqual(differences(Redis(self, snapshot=file).client, self.kvorum), [])

        send_all(self.kvorum, [("HSET", "ttl", "f", "v", "g", "w"),
                               ("HPEXPIREAT", "ttl", 1 << 45, "FIELDS", 1, "f")])
        for server, signature, record in (("redis", b"REDIS", b"\x18\3ttl"),
                                          ("valkey", b"VALKEY080", b"\x16\3ttl\2")):
            run("export", file, "--for", server, *port)
            self.assertTrue(file.read_bytes().startswith(signature))
            self.assertIn(record, file.read_bytes())
            self.assertIn("41 keys: no differences",
                          run("import", file, "--verify-only", *port).stdout)
        self.assertIn(b"\1f\1v" + (1 << 45).to_bytes(8, "little"), file.read_bytes())
        self.assertIn(b"\1g\1w" + b"\xff" * 8, file.read_bytes())
        if "valkey_version" in Redis(self).ask("INFO", "server"):
            self.assertEqual(differences(Redis(self, snapshot=file).client, self.kvorum), [])
        self.assertEqual(run("export", file / "below", *port, check=False).returncode, 2)


if __name__ == "__main__":
    unittest.main(verbosity=2)
