"""kvorum import --only-db: one database of a backup or of any other source."""
# Test group: processes

import gzip
import os
import subprocess
import time
import unittest

from harness import encode, run, wait_for
from backups.import_complete_test import FUTURE, PAST, CompleteTest, key, library
from backups.import_files_test import aof
from backups.import_test import rdb_file
from placement_harness import place
from redis_source import LIBRARY, Redis, fill, read_value, send_all


class DatabaseTest(CompleteTest):
    """Every test ends with a check that database 1 and the functions are unchanged."""

    def setUp(self):
        super().setUp()
        self.database(1).ask("SET", "theirs", 1)
        self.kvorum.ask("FUNCTION", "LOAD", LIBRARY)

    def tearDown(self):
        self.assertEqual(self.keys(1), ["theirs"])
        self.assertEqual(len(self.kvorum.ask("FUNCTION", "LIST")), 1)
        self.assertEqual(self.kvorum.ask("FCALL", "hello", 0), "hi")

    def database(self, name):
        client = self.enterContext(self.cluster.connect(1))
        send_all(client, [("SELECT", name), ("KV.LEVEL", "quorum")])
        return client

    def keys(self, name):
        return sorted(self.database(name).ask("KEYS", "*"))


class Backups(DatabaseTest):
    nodes = 4

    def create(self, name, *options):
        self.kvorum.ask("KV.KEYSPACE", "CREATE", name, *options)
        self.addCleanup(self.kvorum.ask, "KV.KEYSPACE", "DROP", name)
        return self.database(name)

    def back_up(self):
        file = self.folder / "today.backup"
        run("backup", "-p", self.cluster.port(3), "--out", file)
        return file

    def contents(self, name):
        client = self.database(name)
        return {one: (read_value(client, one), client.ask("PEXPIRETIME", one))
                for one in client.ask("KEYS", "*")}

    def test_every_type_returns_from_and_to_placed_partitions(self):
        fill(self.create("orders", "partitions=4", "scope=partition"), True)
        place(self.cluster, "orders")
        before = self.contents("orders")
        self.database(1).ask("SET", "deleted", 1)
        self.kvorum.ask("ACL", "SETUSER", "deleted")
        file = self.back_up()
        self.database(1).ask("DEL", "deleted")
        self.kvorum.ask("ACL", "DELUSER", "deleted")
        self.expect(2, "the target is not empty", file, "--only-db=orders")
        self.expect(0, "Created database 15", file, "--only-db=orders", "--map-db=orders=15")
        self.assertEqual(self.contents(15), before)
        send_all(self.database("orders"), [("FLUSHDB",), ("SET", "later", 1)])
        self.expect(1, "differences", file, "--only-db=orders", "--verify-only")
        self.expect(0, "no differences", file, "--only-db=orders", "--replace", "--verify")
        self.assertEqual(self.contents("orders"), before)
        self.assertEqual(self.kvorum.ask("ACL", "USERS"), ["default"])

    def test_long_strings_and_field_ttls_arrive_through_a_pipe(self):
        send_all(self.kvorum, [("SETRANGE", "long", 20_000_000, "end"),
                               ("HSETEX", "hash", "PXAT", FUTURE, "FIELDS", 1, "f", "v"),
                               *(("SET", i, os.urandom(900_000)) for i in range(3))])
        file = self.write("backup.gz", gzip.compress(self.back_up().read_bytes(), 1))
        temporary = self.folder / "tmp"
        temporary.mkdir()
        with subprocess.Popen(["cat", file], stdout=subprocess.PIPE) as cat:
            self.expect(0, "Verified 5 keys", "-", "--only-db=0", "--map-db=0=2", "--verify",
                        stdin=cat.stdout, env={**os.environ, "TMPDIR": str(temporary)})
        self.assertEqual(list(temporary.iterdir()), [])
        for command in (("GETRANGE", "long", 19_999_999, -1), ("GET", 2),
                        ("HPEXPIRETIME", "hash", "FIELDS", 1, "f")):
            self.assertEqual(self.database(2).ask(*command), self.kvorum.ask(*command))

    def test_each_type_of_keyspace_keeps_deadlines_and_memcached_flags(self):
        options = {"plain": (), "lww": ("leaderless",), "merged": ("leaderless", "conflict=merge"),
                   "forked": ("leaderless", "conflict=siblings")}
        deadline = int(time.time() + 3600) * 1000
        for name, words in options.items():
            send_all(self.create(name, *words), [("SET", "tagged", 1, "TAG", 16, "PXAT", deadline),
                                                 *(("SET", i, i) for i in range(20))])
        self.database("merged").ask("HSET", "hash", "f", "v")
        file = self.back_up()
        for name in options:
            with self.subTest(name):
                before, client = self.contents(name), self.database(name)
                send_all(client, [("DEL", "tagged"), ("SET", "later", 1)])
                self.expect(2, "not empty", file, "--only-db", name)
                self.expect(0, "no differences", file, "--only-db", name, "--replace", "--verify")
                self.assertEqual(self.contents(name), before)
                self.assertRegex(str(client.ask("KV.RECEIPT", "GET", "tagged")), r"tag\W+16")
                for i in range(20):
                    self.assertNotRegex(str(client.ask("KV.RECEIPT", "GET", i)), r"tag\W+16")
        self.expect(1, "holds only strings", file, "--only-db=merged", "--map-db=merged=lww",
                    "--replace")

    def test_a_leaderless_keyspace_is_counted_in_steps_that_cannot_time_out(self):
        client = self.create("large", "leaderless", "conflict=merge")
        send_all(client, [("SET", i, i) for i in range(5000)])
        file = self.back_up()
        target = self.enterContext(self.cluster.connect(2))
        target.ask("CONFIG", "RESETSTAT")
        self.expect(2, "has 5,000 keys", file, "--only-db=large")
        self.expect(0, "no differences", file, "--only-db=large", "--replace", "--verify")
        commands = target.ask("INFO", "commandstats")
        self.assertIn("cmdstat_scan", commands)
        self.assertNotIn("cmdstat_dbsize", commands)

    def test_siblings_that_are_left_out_are_listed(self):
        client = self.create("carts", "leaderless", "conflict=siblings")
        _, fields = client.ask("KV.RECEIPT", "GET", "cart")
        for value in ("milk", "eggs"):
            client.ask("KV.CONTEXT", fields[fields.index("context") + 1], "SET", "cart", value)
        self.expect(1, "1 key with siblings", self.back_up(), "--only-db=carts", "--map-db=carts=2")
        self.assertEqual(self.keys(2), ["cart"])

    def test_streams_that_lose_their_idempotency_are_counted(self):
        send_all(self.create("events"), [("XADD", "ids", "IDMP", "p", "m", "*", "f", "v"),
                                         ("XADD", "limits", "*", "f", "v"),
                                         ("XCFGSET", "limits", "IDMP-MAXSIZE", 6),
                                         ("XADD", "plain", "*", "f", "v"),
                                         ("XGROUP", "CREATE", "plain", "g", 0)])
        self.expect(1, "stream limits has XADD IDMP", self.back_up(), "--only-db=events",
                    "--map-db=events=2")
        self.assertEqual(self.keys(2), ["ids", "limits", "plain"])

    def test_a_keyspace_that_took_the_number_is_not_overwritten(self):
        self.kvorum.ask("KV.KEYSPACE", "CREATE", "old", "id=40")
        self.database("old").ask("SET", "old", 1)
        file = self.back_up()
        self.kvorum.ask("KV.KEYSPACE", "DROP", "old")
        self.create("new", "id=40").ask("SET", "new", 1)
        self.expect_nothing_written(2, "no keyspace old", file, "--only-db=40", "--replace")
        self.assertEqual(self.keys("new"), ["new"])

    def test_bad_input_deletes_nothing(self):
        self.database(1).ask("SET", "deleted", 1)
        self.database(2).ask("SADD", "later", "another database")
        file = self.back_up()
        self.database(1).ask("DEL", "deleted")
        intact = file.read_bytes()
        for text, content in (("incomplete", intact[:-1]), ("incomplete", intact[:30]),
                              ("damaged", intact.replace(b"another data", b"Another data")),
                              ("other data follows", intact + b"\n"),
                              ("truncated", gzip.compress(intact)[:-9])):
            self.expect_nothing_written(1, text, self.write("bad", content), "--only-db=1",
                                        "--replace")
        for text, *flags in (("with --only-db (main, db1",),
                             ("no database 77; it has main", "--only-db=77", "--map-db=77=1"),
                             ("no keys in database 0", "--only-db=0", "--map-db=0=1"),
                             ("only strings", "--only-db=2", "--map-db=2=fast"),
                             ("2 is not imported", "--only-db=1", "--map-db=2=1"),
                             ("mapped twice", "--only-db=2", "--map-db=2=0", "--map-db=db2=1"),
                             ("the only SOURCE", file, "--only-db=1")):
            self.expect_nothing_written(2, text, file, *flags, "--replace")
        self.expect(2, "--only-db", file, "--only-db=1", "--only-db=2")
        self.expect(2, "--only-db", file, "--only-db=1", "--acl-file", file)
        self.expect(1, "set TMPDIR", file, "--only-db=1", "--replace",
                    env={**os.environ, "TMPDIR": str(self.folder / "absent")})

    def test_a_user_of_one_database_can_restore_it(self):
        self.database(2).ask("SET", "mine", 1)
        self.kvorum.ask("ACL", "SETUSER", "shop", "on", ">pw", "~*", "+@all", "db=2")
        self.addCleanup(self.kvorum.ask, "ACL", "DELUSER", "shop")
        command = ("import", self.back_up(), "--only-db=2", "--replace", "--verify",
                   "-u", f"redis://shop:pw@127.0.0.1:{self.cluster.port(2)}")
        self.assertIn("Verified 1 key", run(*command).stdout)
        self.assertRegex(run(*command, "--map-db=2=1", check=False).stderr,
                         "NOPERM.*Nothing was written")


class FencedWrites(DatabaseTest):
    def test_a_saved_file_goes_into_an_empty_database(self):
        # What a fenced replica writes in src/node/tests/leaderless/fence_test.cc.
        file = self.write("unreplicated-main-0000000000000001.rdb",
                          b"REDIS0010\xfe\0\xfa\x1a%kvorum-deleted:{k}removed\0"
                          b"\0\x0c{k}only-here\x09its-value\xff" + bytes(8))
        self.kvorum.ask("SET", "{k}removed", "later")
        self.expect(0, "no differences", file, "--only-db=0", "--map-db=0=2", "--verify")
        self.assertEqual(self.keys(2), ["{k}only-here"])
        self.assertEqual(self.database(2).ask("GET", "{k}only-here"), "its-value")
        self.assertEqual(self.keys(0), ["{k}removed"])


class IncompleteBackups(DatabaseTest):
    def test_a_warning_counts_only_for_its_keyspace(self):
        for name in (2, "fast"):
            self.database(name).ask("SET", "k", 1)
        self.cluster.kill(3)
        wait_for(lambda: "is incomplete" in run("backup", "-p", self.cluster.port(1), self.file,
                                                check=False).stderr, "a backup")
        file = f"{self.file}.incomplete"
        self.expect(0, "Imported 1 key", file, "--only-db=2", "--replace")
        self.expect(1, "only node 3 had", file, "--only-db=fast", "--map-db=fast=0")
        self.assertEqual(self.keys(0), ["k"])


class OtherSources(DatabaseTest):
    FLAGS = ("--only-db=3", "--map-db=3=2", "--replace")

    def test_a_snapshot(self):
        self.file.write_bytes(rdb_file(library(1) + b"".join(
            bytes([0xfe, number]) + key(f"k{number}") for number in (1, 2, 3, 20))))
        self.expect(0, "Verified 1 key", self.file, *self.FLAGS, "--verify")
        self.assertEqual(self.keys(2), ["k3"])
        self.expect_nothing_written(2, "no keys in database 0; it uses 1, 2, 3, 20", self.file,
                                    "--only-db=0")
        self.expect_nothing_written(2, "3 belongs to the keyspace fast", self.file, "--only-db=3")
        self.expect_nothing_written(2, "must be a database number", self.file, "--only-db=orders")

    def test_expired_keys_alone_replace_nothing(self):
        expired = b"\xfe\3\xfc" + PAST.to_bytes(8, "little") + key("old")
        self.file.write_bytes(rdb_file(expired + key("live")))
        self.expect(0, "1 key into database 2 (db2); 1 key had expired", self.file, *self.FLAGS)
        self.file.write_bytes(rdb_file(expired))
        self.expect_nothing_written(2, "all have expired", self.file, *self.FLAGS)
        self.assertEqual(self.keys(2), ["live"])

    def test_an_append_only_file(self):
        commands = aof("SELECT 3", "SET flushed 1", "SELECT 1", "FLUSHALL", "FLUSHDB", "SET k 1",
                       "SORT l STORE s", "MOVE k 2", "SWAPDB 1 2", "MULTI", "SELECT 3",
                       "MSET a 1 moved 1", "EXEC", "MOVE moved 1", "COPY a c DB 1",
                       "COPY a b DB 3", "FUNCTION FLUSH")
        self.file.write_bytes(commands)
        self.expect(0, "Replayed 5 writes", self.file, *self.FLAGS)
        for crossing in (aof("MOVE k 3"), aof("COPY k k DB 3"), aof("SWAPDB 3 4"),
                         encode("EVAL", 'redis.call("SELECT", 3)', 0)):
            self.file.write_bytes(commands + aof("SELECT 2") + crossing)
            self.expect_nothing_written(2, "BGREWRITEAOF", self.file, *self.FLAGS)
        self.assertEqual(self.keys(2), ["a", "b"])

    def test_a_server(self):
        redis = Redis(self)
        send_all(redis.client, [("SET", "other", 1), ("SELECT", 3), ("SET", "flushed", 1)])
        self.expect(0, "Verified 1 key", redis.url, *self.FLAGS, "--verify")
        process = self.follow(redis, *self.FLAGS, "--verify")
        send_all(redis.client, [("FLUSHALL",), ("MSET", "a", 1, "b", 1), ("MOVE", "b", 1),
                                ("SELECT", 2), ("SET", "c", 1)])
        self.assertNotIn("Compared", self.finish(process, 0, "no differences"))
        self.assertEqual(self.keys(2), ["a"])
        process = self.follow(redis, *self.FLAGS)
        redis.ask("MOVE", "c", 3)
        self.finish(process, 0, "corrected 1")
        self.assertEqual([self.keys(0), self.keys(2)], [[], ["a", "c"]])


if __name__ == "__main__":
    unittest.main(verbosity=2)
