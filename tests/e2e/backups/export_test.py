"""The way back to Redis: DUMP, RESTORE, redis-cli --rdb and kvorum export."""
# Test group: everyday

import os
import pathlib
import re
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
        send_all(self.kvorum, [("SET", "long", os.urandom(2 << 20)), ("FUNCTION", "LOAD", LIBRARY)])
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

    def test_redis_cli_gets_an_error_instead_of_a_file_that_lacks_a_keyspace(self):
        file = pathlib.Path(self.cluster.dir) / "export.rdb"
        command = ["redis-cli", "-p", str(self.cluster.port(1)), "--rdb", file]
        self.kvorum.ask("KV.KEYSPACE", "CREATE", "orders")
        for name in ("orders", "fast"):
            file.write_bytes(b"older")
            send_all(self.kvorum, [("SELECT", name), ("SET", "k", "v")])
            done = subprocess.run(command, capture_output=True, text=True, check=False)
            self.assertRegex(done.stderr, f"use kvorum export.* add --map-db {name}=NUMBER")
            self.assertEqual((done.returncode, file.read_bytes()), (1, b"older"))
            self.kvorum.ask("DEL", "k")
            subprocess.run(command, capture_output=True, check=True)
            self.assertTrue(file.read_bytes().startswith(b"REDIS"))

    def test_an_export_during_an_import_is_incomplete(self):
        export = ("export", os.path.join(self.cluster.dir, "x.rdb"), "-p", self.cluster.port(1))
        wait_for(lambda: self.kvorum.ask("KV.KEYSPACE", "IMPORT", "main", "BEGIN"), "the mark")
        done = run(*export, check=False)
        self.assertIn("keyspace 'main' has an unfinished import", done.stderr)
        self.assertEqual(done.returncode, 1)
        self.kvorum.ask("KV.KEYSPACE", "IMPORT", "main", "END")
        run(*export)

    def test_redis_cli_fails_whenever_an_export_is_incomplete(self):
        folder = pathlib.Path(self.cluster.dir)
        file, port = folder / "export.rdb", str(self.cluster.port(1))
        command = ["redis-cli", "-p", port, "--rdb", file]
        self.kvorum.ask("KV.KEYSPACE", "CREATE", "db5", "leaderless", "conflict=merge", "w=3")
        # Other keys surround the one that matters, and their values look like an omission.
        send_all(self.kvorum, [("SET", i, b"\xfa\x0f%kvorum-warning\1x") for i in range(1000)])
        for omission, database, commands in (
                ("the memcached flags", 0, "SET k v TAG 7"),
                ("the memcached flags", 5, "SET k v TAG 7"),
                ("stream k has XADD IDMP", 0, "XADD k IDMP p m * f v"),
                ("the release by XNACK", 0, "XADD k 1 f v; XGROUP CREATE k g 0; "
                 "XREADGROUP GROUP g c STREAMS k >; XNACK k g FAIL IDS 1 1")):
            with self.subTest(omission, database=database):
                self.kvorum.ask("SELECT", database)
                send_all(self.kvorum, [one.split() for one in commands.split("; ")])
                self.assertIn(omission, run("export", file, "-p", port, check=False).stderr)
                log = pathlib.Path(self.cluster.data, "node1.log")
                before = log.read_text().count(f"Not exported: {omission}")
                done = subprocess.run(command, capture_output=True, text=True, check=False)
                self.assertEqual(done.returncode, 1)
                self.assertIn(f"Not exported: {omission}", done.stderr)
                wait_for(lambda: log.read_text().count(f"Not exported: {omission}") > before,
                         "the reason in the log")
                self.kvorum.ask("DEL", "k")
                subprocess.run(command, capture_output=True, check=True)

        # An omission after the first 4 MiB leaves a file that loads.
        send_all(self.kvorum, [("SELECT", 0), ("SET", "long", bytes(5 << 20)),
                               ("SELECT", 5), ("SET", "k", "v", "TAG", 7)])
        self.assertEqual(subprocess.run(command, capture_output=True, check=False).returncode, 1)
        self.assertEqual(Redis(self, snapshot=file).ask("STRLEN", "long"), 5 << 20)
        self.kvorum.ask("DEL", "k")

        before = file.read_bytes()
        send_all(self.kvorum, [("SELECT", 0), ("KV.FEED", "CREATE", "changes")])
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 1)
        if 1 in self.cluster.replicas():  # another node learns of the feed only in the transfer
            self.assertIn("Not exported: feed 'changes'", done.stderr)
            self.assertEqual(file.read_bytes(), before)

    def test_redis_cli_keeps_its_file_if_only_a_stopped_node_may_have_a_write(self):
        file = pathlib.Path(self.cluster.dir) / "export.rdb"
        command = ["redis-cli", "-p", str(self.cluster.port(1)), "--rdb", file]
        self.kvorum.ask("KV.KEYSPACE", "CREATE", "db5", "leaderless", "conflict=merge", "w=1")
        send_all(self.kvorum, [("SELECT", 5), ("SET", "k", "v")])
        wait_for(lambda: subprocess.run(command, capture_output=True, check=False).returncode == 0,
                 "a complete file")
        before = file.read_bytes()
        self.cluster.kill(3)
        wait_for(lambda: self.cluster.pid(3) is None, "the node's exit")
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        self.assertIn("'db5' may lack writes that only node 3 had", done.stderr)
        self.assertEqual((done.returncode, file.read_bytes()), (1, before))

    def test_export_names_omitted_keyspaces_and_includes_mapped_ones(self):
        file = pathlib.Path(self.cluster.dir) / "export.rdb"
        port = ("-p", self.cluster.port(1))
        options = {"orders": ("partitions=2",), "counts": ("leaderless", "conflict=merge"),
                   "carts": ("leaderless", "conflict=siblings")}
        for name, more in options.items():
            self.kvorum.ask("KV.KEYSPACE", "CREATE", name, *more)
        for name in ("main", "db2", "fast", *options):
            self.kvorum.ask("SELECT", name)
            self.kvorum.ask("SET", "k", name, "PXAT", 1 << 45)
        _, fields = self.kvorum.ask("KV.RECEIPT", "GET", "k")
        for value in ("sibling", "newer"):
            self.kvorum.ask("KV.CONTEXT", fields[fields.index("context") + 1],
                            "SET", "k", value, "PXAT", 1 << 45)

        incomplete = file.with_name("export.rdb.incomplete")
        said = run("export", file, *port, check=False).stderr
        self.assertEqual(set(re.findall(r"exported: keyspace '(\w+)'", said)), {"fast", *options})
        self.assertIn(f"use {incomplete}, which has 2 keys", said)
        self.assertIn("no differences", run("import", incomplete, "--verify-only", *port).stdout)
        self.assertEqual(Redis(self, snapshot=incomplete).ask("GET", "k"), "main")

        def export(*mappings, **more):
            return run("export", file, *port, *(f"--map-db={one}" for one in mappings), **more)

        # db1 is empty, so it yields its number.
        said = export("orders=1", "db2=7", "counts=2", "fast=3", "carts=4", check=False).stderr
        self.assertNotIn("--map-db", said)
        self.assertIn("'carts' has 1 key with siblings", said)
        redis = Redis(self, snapshot=incomplete)
        for number, value in ((0, "main"), (1, "orders"), (2, "counts"), (3, "fast"), (4, "newer"),
                              (7, "db2")):
            redis.ask("SELECT", number)
            self.assertEqual((redis.ask("GET", "k"), redis.ask("PEXPIRETIME", "k")),
                             (value, 1 << 45))

        before = incomplete.read_bytes()
        for mappings, code, error in ((["orders=2"], 1, "database 2 is in use by 'db2'"),
                                      (["orders=5", "fast=5"], 1, "both mapped to database 5"),
                                      (["orders=5", "orders=6"], 1, "mapped twice"),
                                      (["nothing=5"], 1, "no keyspace nothing"),
                                      (["orders"], 2, "KEYSPACE=NUMBER"),
                                      (["orders=-1"], 2, "KEYSPACE=NUMBER")):
            done = export(*mappings, check=False)
            self.assertEqual(done.returncode, code, mappings)
            self.assertIn(error, done.stderr)
        self.assertEqual(incomplete.read_bytes(), before)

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
