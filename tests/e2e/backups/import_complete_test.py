"""kvorum import copies everything, or says what it has not copied."""
# Test group: processes

import gzip
import os
import pathlib
import re
import signal
import socketserver
import string
import subprocess
import tempfile
import threading
import unittest

from harness import BINARY, Cluster, RespError, encode, free_base_port, run, wait_for
from backups.import_files_test import aof
from backups.import_test import ImportTest, rdb_file, read_raw
from redis_source import Redis, send_all

PAST, FUTURE = 1_000_000, 1 << 42
PAGE = pathlib.Path(__file__).resolve().parents[3] / "docs/operating/import.md"


def short(text):
    """An RDB string of less than 64 bytes."""
    return bytes([len(text)]) + text.encode()


def key(name, value="v"):
    return b"\0" + short(name) + short(value)


def aux_field(name, value):
    return b"\xfa" + short(name) + short(value)


def module_record(name, fields):
    number = 0
    for letter in name:
        number = number << 6 | (string.ascii_uppercase + string.ascii_lowercase + string.digits
                                + "-_").index(letter)
    return b"\xf7\x81" + (number << 10).to_bytes(8, "big") + b"\2\1" + fields + b"\0"


def library(result):
    code = f"#!lua name=lib\nredis.register_function('f', function() return {result} end)"
    return b"\xf5" + (0x4000 | len(code)).to_bytes(2, "big") + code.encode()


def payload(value, version=12):
    """Without a checksum."""
    return value + version.to_bytes(2, "little") + bytes(8)


class CompleteTest(ImportTest):
    def setUp(self):
        super().setUp()
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def write(self, name, content):
        path = self.folder / name
        path.parent.mkdir(exist_ok=True)
        path.write_bytes(content)
        return path


class Files(CompleteTest):
    def test_a_record_is_a_loss_only_if_it_holds_data(self):
        harmless = (aux_field("ctime", "1") + module_record("scdtype00", b"")
                    + module_record("ft_index0", b"\2\0") + key("k") + aux_field("lua", "return 1")
                    + aux_field("mvcc-tstamp", "5") + aux_field("empty", ""))
        self.file.write_bytes(rdb_file(harmless))
        self.expect(0, "no differences", self.file, "--verify")
        self.file.write_bytes(rdb_file(aux_field("new-header", "1") + harmless))
        self.expect(0, "note: the auxiliary field new-header", self.file, "--replace")
        for record, text in (
                (module_record("ft_index0", b"\2\1"), "the data of the module ft_index0"),
                (module_record("ft_index0", b"\2\0\5\1x"), "the data of the module ft_index0"),
                (aux_field("keydb-subexpire-key", "m") + aux_field("keydb-subexpire-when", "9"),
                 "key k: the TTLs of its members"),
                (aux_field("search-index", "idx"), "the search-index idx"),
                (aux_field("%kvorum-warning", "node 3 was down"), "may lack: node 3 was down")):
            self.file.write_bytes(rdb_file(harmless + record))
            self.assertIn("1 item listed", self.expect(1, text, self.file, "--replace").stderr)
            self.assertEqual(self.kvorum.ask("GET", "k"), "v")
            self.expect(1, text, self.file, "--verify-only")

    def test_the_type_of_a_fork_is_not_read_as_that_of_a_later_redis(self):
        self.file.write_bytes(rdb_file(b"\x16\1h\1\0\1f\1v", b"0009"))
        self.expect_nothing_written(1, "key h of database 0: record type 22 is unknown", self.file)
        self.file.write_bytes(rdb_file(b"\xf3\0\x16\1h\1\0\1f\1v", b"0012"))  # no metadata
        self.expect(0, "Imported 1 key", self.file)

    def test_a_directory_is_not_imported_from_its_older_files(self):
        manifest = self.write("appendonlydir/a.manifest", b"file a.1.base.rdb seq 1 type b\n"
                              b"file a.1.incr.aof seq 1 type i\n")
        base = self.write("appendonlydir/a.1.base.rdb", rdb_file(aux_field("ctime", "1000")))
        log = self.write("appendonlydir/a.1.incr.aof", aof("SET from aof"))
        # When the snapshot was created; then the modification times of base, log and snapshot.
        for created, *times, is_newer in ((2000, 1000, 1500, 2000, False),
                                          (2000, 9001, 9005, 9000, False),  # a copy
                                          (2000, 1000, 1500, 1200, False),
                                          (2000, 1000, 2500, 2000, True),
                                          (900, 9000, 9000, 9005, True)):
            snapshot = self.write("dump.rdb", rdb_file(aux_field("ctime", str(created))))
            for file, time in zip((base, log, snapshot), times):
                os.utime(file, (time, time))
            for source in (self.folder, manifest.parent):
                if is_newer:
                    self.expect(0, "dump.rdb, which is older", source)
                    self.assertEqual(self.kvorum.ask("GETDEL", "from"), "aof")
                else:
                    self.expect_nothing_written(2, "dump.rdb may be newer than the", source)
            self.expect(0, "Replayed 1 write", manifest)
            self.assertEqual(self.kvorum.ask("GETDEL", "from"), "aof")
        snapshot.unlink()
        manifest.unlink()
        self.expect_nothing_written(2, "appendonlydir is not an .rdb file", self.folder)

    def test_a_manifest_must_list_the_files_with_later_writes(self) -> None:
        self.write("a.3.base.rdb", rdb_file(key("k")))
        self.write("a.8.incr.aof", aof("SET k history"))
        self.write("a.9.incr.aof", aof("SET k listed"))
        later = self.write("a.10.incr.aof", aof("SET k later"))
        base = b"file a.3.base.rdb seq 3 type b\n"
        for lines in (base, base + b"file a.9.incr.aof seq 9 type i\n"):
            for source in (self.write("a.manifest", lines), self.folder):
                self.expect_nothing_written(1, "does not list a.10.incr.aof", source)
        later.write_bytes(b"")
        self.expect(0, "Replayed 1 write", self.folder)
        self.assertEqual(self.kvorum.ask("GET", "k"), "listed")

    def test_the_files_of_several_shards_go_into_one_cluster(self):
        files = [self.write("1.rdb", rdb_file(library(1) + key("a"))),
                 self.write("2.rdb.gz", gzip.compress(rdb_file(library(1) + key("b")))),
                 self.write("3.rdb", rdb_file(key("c") + b"\xfe\2" + key("a")))]
        self.write("README.txt", b"An export")
        self.write("temp-1.rdb", b"REDIS00")
        for sources in (files, [self.folder]):
            self.expect(0, "Imported 4 keys and 1 function library from 3 files", *sources,
                        "--replace", "--verify")
            self.assertEqual(sorted(self.kvorum.ask("KEYS", "*")), ["a", "b", "c"])
        self.kvorum.ask("FLUSHALL")
        self.expect_nothing_written(2, "log has the commands of an append-only file", files[0],
                                    self.write("log", aof("FLUSHALL")))
        self.expect(2, "a URL must be the only SOURCE", files[0], "redis://127.0.0.1:1")
        for name, content, code in (("4.rdb", rdb_file(key("d"))[:-12], 1), ("4.rdb", b"", 1),
                                    ("4.bak", rdb_file(key("d")), 2), ("4.aof", aof("DEL a"), 2)):
            other = self.write(name, content)
            self.expect_nothing_written(code, name, self.folder)
            other.unlink()

    def test_what_occurs_twice_is_listed_and_not_merged(self):
        self.write("1.rdb", rdb_file(library(1) + b"\1\1l\1\1x" + key("s", "1") + key("s", "2")))
        self.write("2.rdb", rdb_file(library(2) + b"\1\1l\1\1y" + key("t")))
        errors = self.expect(1, "3 items listed", self.folder).stderr
        self.assertRegex(errors, r"key l in \S+2.rdb: the key occurs twice; .* in \S+1.rdb")
        self.assertRegex(errors, r"key s in \S+1.rdb: the key occurs twice")
        self.assertRegex(errors, r"the library lib in \S+2.rdb")
        self.assertEqual(self.kvorum.ask("LRANGE", "l", 0, -1), ["x"])
        self.assertEqual(self.kvorum.ask("MGET", "s", "t"), ["1", "v"])
        self.assertEqual(self.kvorum.ask("FCALL", "f", 0), 1)

    def test_a_payload_needs_no_checksum_and_its_ttls_can_be_renewed(self):
        fields = payload(b"\x18" + PAST.to_bytes(8, "little") + b"\2\1\1f\1v\1\1g\1v")
        self.file.write_bytes(
            aof("SET h old") + encode("RESTORE", "h", 0, fields, "REPLACE")
            + encode("RESTORE", "l", PAST, payload(b"\1\2\1a\1b"), "ABSTTL")
            + encode("RESTORE", "expired", PAST, payload(b"\0\1v"), "ABSTTL")
            + aof(f"HPEXPIREAT h {FUTURE} FIELDS 1 f", "RPUSH l c", f"PEXPIREAT l {FUTURE}"))
        self.expect(0, "Replayed 7 writes", self.file)
        self.assertEqual(self.kvorum.ask("HPEXPIRETIME", "h", "FIELDS", 2, "f", "g"), [FUTURE, -2])
        self.assertEqual(self.kvorum.ask("LRANGE", "l", 0, -1), ["a", "b", "c"])
        self.assertEqual(self.kvorum.ask("EXISTS", "expired"), 0)
        for damaged in (payload(b"\0\1v")[:-1] + b"\1", payload(b"\0\2v"), payload(b"c\1v", 99)):
            self.file.write_bytes(encode("RESTORE", "bad", 0, damaged))
            self.expect(1, "command RESTORE bad: ERR", self.file, "--replace")

    def test_a_script_that_may_have_other_effects_is_listed(self):
        self.file.write_bytes(encode("EVAL", "redis.call('INCR', KEYS[1])", 1, "n")
                              + aof("RPUSH l 2 1", "SORT l STORE sorted"))
        self.assertIn("1 item listed", self.expect(1, "exact result of SORT l", self.file).stderr)
        for code, *more in (("redis.call('SET', KEYS[1], math.random(9))",),
                            ('redis.call("SET", KEYS[1], redis.call("Time")[1])',),
                            ("redis.call(ARGV[1], KEYS[1], 1)", "EXPIRE")):
            self.file.write_bytes(encode("EVAL", code, 1, "n", *more))
            self.expect(1, "the exact effects of the script", self.file, "--replace")

    def test_commands_above_the_request_limits_are_replayed(self):
        large = b"x" * ((16 << 20) + 1)
        self.file.write_bytes(
            aof("SADD set keep 0 last") + encode("SREM", "set", *[b"0"] * (1 << 20), "last")
            + encode("MSET", "small", 1, "large", large) + encode("APPEND", "large", large))
        self.expect(0, "Replayed 4 writes", self.file)
        self.assertEqual(self.kvorum.ask("SMEMBERS", "set"), ["keep"])
        self.assertEqual(self.kvorum.ask("STRLEN", "large"), 2 * len(large))
        self.assertEqual(self.kvorum.ask("GET", "small"), "1")


class Databases(CompleteTest):
    def keys_of(self, database):
        self.kvorum.ask("SELECT", database)
        return sorted(self.kvorum.ask("KEYS", "*"))

    def test_databases_are_created_or_mapped(self):
        self.kvorum.ask("KV.KEYSPACE", "CREATE", "orders")
        self.file.write_bytes(rdb_file(b"\xfe\7" + key("a") + b"\xfe\x14" + key("b") + b"\xfe\x15"
                                       + key("c")))
        for text, *maps in (("--map-db 20=NAME",), ("no keyspace absent", "20=absent"),
                            ("map database 7 too", "20=7", "21=2"), ("leaderless", "20=fast"),
                            ("the same destination", "20=main", "21=0")):
            self.expect_nothing_written(2, text, self.file, *(f"--map-db={one}" for one in maps))
        for malformed in ("20", "20=", "x=1"):
            self.expect(2, "must have the form FROM=TO", self.file, "--map-db", malformed)
        maps = ("--map-db", "20=8", "--map-db", "21=orders")
        self.expect_nothing_written(2, "which the target lacks", *maps, self.file, "--verify-only")
        self.assertNotIn("db7", self.kvorum.ask("KV.KEYSPACE", "LIST"))
        self.expect(0, "Created database 7", *maps, self.file, "--verify")
        self.assertEqual([self.keys_of(name) for name in (7, 8, "orders")], [["a"], ["b"], ["c"]])

    def test_later_writes_follow_the_mapping(self):
        redis = Redis(self, "--databases", 32)
        send_all(redis.client, [("SELECT", 30), ("SET", "flushed", 1)])
        process = self.follow(redis, "--map-db", "30=10", "--map-db", "31=11", "--verify")
        send_all(redis.client, [("FLUSHDB",), ("SET", "a", 1, "EX", 3600), ("SET", "b", 1),
                                ("MOVE", "b", 31), ("SELECT", 12), ("SET", "c", 1)])
        self.assertNotIn("Compared", self.finish(process, 0, "no differences"))
        self.assertEqual([self.keys_of(number) for number in (10, 11, 12)], [["a"], ["b"], ["c"]])

    def test_commands_for_all_databases_may_come_from_one_without_a_destination(self):
        code = "#!lua name=lib\nredis.register_function('f', function() return 1 end)"
        self.file.write_bytes(aof("SELECT 20", "SET gone 1", "SELECT 0", "FLUSHALL", "SELECT 20",
                                  "SET kept 1", "SELECT 0", "FLUSHDB")
                              + encode("FUNCTION", "LOAD", code))
        self.expect(0, "Replayed 5 writes", self.file, "--map-db", "20=0")
        self.assertEqual(self.keys_of(0), ["kept"])
        self.assertEqual(self.kvorum.ask("FCALL", "f", 0), 1)

    def test_a_database_that_is_mapped_away_keeps_its_keys(self):
        self.kvorum.ask("SET", "theirs", 1)
        redis = Redis(self)
        send_all(redis.client, [("SET", "flushed", 1)])
        process = self.follow(redis, "--map-db", "0=10", "--replace", "--verify")
        send_all(redis.client, [("FLUSHALL",), ("SET", "a", 1)])
        self.finish(process, 0, "no differences")
        self.assertEqual([self.keys_of(number) for number in (0, 10)], [["theirs"], ["a"]])


class ClusterNode(socketserver.StreamRequestHandler):
    """Answers with the server's `nodes` and `snapshot`."""

    def handle(self):
        while request := read_raw(self.rfile):
            if b"NODES" in request:
                self.wfile.write(b"$%d\r\n%s\r\n" % (len(self.server.nodes), self.server.nodes))
            elif b"PSYNC" in request:
                snapshot = self.server.snapshot
                self.wfile.write(b"+FULLRESYNC id 0\r\n$%d\r\n%s" % (len(snapshot), snapshot))
            else:
                self.wfile.write(b"+OK\r\n")


class Servers(CompleteTest):
    def test_the_cutover_waits_for_a_replica_that_has_lost_its_primary(self):
        primary = Redis(self, "--repl-ping-replica-period", 1)
        replica = Redis(self, "--replicaof", "127.0.0.1", primary.port)
        wait_for(lambda: "link_status:up" in replica.ask("INFO", "replication"), "the replica")
        process = self.follow(replica)
        send_all(primary.client, [("ACL", "SETUSER", "default", "-psync", "-sync"),
                                  ("CLIENT", "KILL", "TYPE", "replica"), ("SET", "last", 1)])
        wait_for(lambda: "link_status:down" in replica.ask("INFO", "replication"), "the break")
        self.expect(1, "This replica has lost its primary", replica.url)
        process.send_signal(signal.SIGTERM)
        self.await_line(process, "a replica that has lost its primary")
        primary.ask("ACL", "SETUSER", "default", "+@all")
        self.finish(process, 0, "the cutover is complete", None)
        self.assertEqual(self.kvorum.ask("GET", "last"), "1")

    def test_the_cutover_waits_for_a_replica_whose_primary_is_silent(self):
        primary = Redis(self, "--repl-ping-replica-period", 3600)
        replica = Redis(self, "--replicaof", "127.0.0.1", primary.port)
        wait_for(lambda: "link_status:up" in replica.ask("INFO", "replication"), "the replica")
        process = self.follow(replica)
        process.send_signal(signal.SIGTERM)
        self.await_line(process, "waits for the next heartbeat")
        send_all(primary.client, [("SET", "last", 1),
                                  ("CONFIG", "SET", "repl-ping-replica-period", 1)])
        self.finish(process, 0, "Applied 1 later write; the cutover is complete", None)

    def test_a_shard_is_reached_by_its_host_name(self):
        servers = [self.enterContext(socketserver.ThreadingTCPServer(("127.0.0.1", 0), ClusterNode))
                   for _ in range(2)]
        # Nothing listens on the announced address.
        lines = [f"{i} 127.0.0.2:{server.server_address[1]}@1,localhost {{}}master - 0 0 1 "
                 f"connected {slots}\n" for i, (server, slots)
                 in enumerate(zip(servers, ("0-8191", "8192-16383")))]
        for server, name, flags in zip(servers, "ba", (("myself,", ""), ("", "myself,"))):
            server.nodes = "".join(lines).format(*flags).encode()
            server.snapshot = rdb_file(key(name))
            threading.Thread(target=server.serve_forever, daemon=True).start()
            self.addCleanup(server.shutdown)
        self.expect(0, "Imported 2 keys from 2 shards",
                    f"redis://127.0.0.1:{servers[0].server_address[1]}")


class Users(CompleteTest):
    def tearDown(self):
        self.kvorum.ask("ACL", "DELUSER", "shop", "watch", "odd")

    def users(self):
        return [line for line in self.kvorum.ask("ACL", "LIST") if "user default" not in line]

    def test_the_users_of_a_server_arrive_as_they_are_at_the_cutover(self):
        redis = Redis(self)
        rules = [*(f"+{name}" for name in redis.ask("COMMAND", "LIST")),
                 *(f"-@{name}" for name in redis.ask("ACL", "CAT"))]
        redis.ask("ACL", "SETUSER", "shop", "on", ">pw", "%R~a*", "&c", *rules, "(+get ~b*)")
        process = self.follow(redis, "--users")
        redis.ask("ACL", "SETUSER", "watch", *rules)
        self.assertIn("default is not copied", self.finish(process, 0, "Imported 2 users"))
        with self.cluster.connect(3) as shop:
            shop.ask("AUTH", "shop", "pw")
            self.assertIsNone(shop.ask("GET", "b"))
            with self.assertRaisesRegex(RespError, "NOPERM"):
                shop.ask("GET", "c")
        redis.ask("ACL", "SETUSER", "default", "-acl|list")
        self.expect_nothing_written(1, "ACL LIST", redis.url, "--users")

    def test_the_databases_of_a_user_follow_the_mapping(self):
        self.kvorum.ask("KV.KEYSPACE", "CREATE", "carts")
        self.file.write_bytes(rdb_file(key("k")))
        lines = ("\ufeff# As Valkey 9.1 lists them", "",
                 "user default on nopass sanitize-payload ~* &* alldbs +@all",
                 "user shop on nopass sanitize-payload ~* &* db=1,20,21 +@all",
                 "user watch off resetchannels resetdbs -@all (~* resetchannels db=20 -@all +get)")
        acl = self.write("users.acl", "\r\n".join(lines).encode())
        flags = (self.file, "--acl-file", acl, "--map-db", "20=2", "--map-db", "21=carts")
        self.expect(0, "Imported 2 users", *flags)
        self.assertEqual(self.users(), ["user shop on nopass ~* &* db=1,2,carts +@all",
                                        lines[-1].replace("db=20", "db=2")])
        self.kvorum.ask("FLUSHALL")
        acl.write_text("user shop db=1,2,16,30\nuser odd on >private +nonsense\n")
        self.expect_nothing_written(2, "has the user shop with other rules", *flags)
        errors = self.expect(1, "4 items listed", *flags, "--replace").stderr
        self.assertIn("the access of the user shop to database 2", errors)
        self.assertIn("the user odd: Error in ACL SETUSER modifier '+nonsense'", errors)
        self.assertEqual(self.users()[0], "user shop off resetchannels db=1 -@all")

    def import_acl(self, code: int, text: str, lines: str, *flags: str) -> None:
        self.file.write_bytes(rdb_file(b""))
        self.expect(code, text, self.file, "--acl-file", self.write("users.acl", lines.encode()),
                    *flags)

    def test_a_user_gets_no_access_to_the_other_data_of_the_target(self) -> None:
        self.file.write_bytes(rdb_file(b"\xfe\1" + key("k") + library(1)))
        acl = self.write("users.acl", b"user shop on >pw ~* +@all (~* +get)\nuser watch db=0")
        flags = (self.file, "--acl-file", acl, "--replace", "--map-db", "5=2")
        self.expect(0, "Imported 2 users", *flags)
        self.assertNotIn("db=", self.users()[0])
        for keyspace in ("main", "fast"):
            self.kvorum.ask("SELECT", keyspace)
            self.kvorum.ask("SET", "secret", "v")
            if keyspace == "main":  # it had that access before
                self.expect(0, "Imported 2 users", *flags)
                self.kvorum.ask("ACL", "DELUSER", "shop")
            self.expect(1, f"shop to all databases: the keyspace {keyspace} may have", *flags)
            self.assertEqual(re.findall(r"db=\S+", " ".join(self.users())),
                             ["db=1,2", "db=1,2", "db=0"])
            with self.cluster.connect(2) as shop:
                shop.ask("AUTH", "shop", "pw")
                with self.assertRaisesRegex(RespError, "NOPERM"):
                    shop.ask("SELECT", keyspace)
                    shop.ask("GET", "secret")
                shop.ask("SELECT", 1)
                self.assertEqual(shop.ask("GET", "k"), "v")
            self.kvorum.ask("DEL", "secret")

    def test_an_empty_database_of_a_user_is_created(self) -> None:
        self.import_acl(0, "Created database 9", "user shop on >pw ~* db=9 +@all")
        with self.cluster.connect(2) as shop:
            shop.ask("AUTH", "shop", "pw")
            self.assertEqual(shop.ask("SELECT", 9), "OK")

    def test_rules_for_select_follow_the_mapping(self) -> None:
        self.import_acl(1, "the access of the user shop to database 2",
                        "user shop +select|1 +select|2 (+SELECT|1) (+get +select|2) (+select|2)",
                        "--map-db", "1=2")
        self.assertEqual([rule for rule in self.users()[0].split() if "+" in rule],
                         ["+select|2", "+select|2)", "+get)"])

    def test_a_named_destination_can_be_selected_by_number_and_name(self) -> None:
        self.kvorum.ask("KV.KEYSPACE", "CREATE", "web", "id=20")
        self.import_acl(0, "user", "user shop on >pw +select|3", "--map-db", "3=web")
        with self.cluster.connect(2) as shop:
            shop.ask("AUTH", "shop", "pw")
            self.assertEqual([shop.ask("SELECT", one) for one in (20, "web")], ["OK", "OK"])

    def test_restrictions_of_default_are_listed_if_the_target_lacks_them(self) -> None:
        for rules in ("off", "on >pw ~* &* +@all"):
            self.import_acl(1, "the login of the user default", f"user default {rules}")
        restricted = "user default on nopass ~* &* +@all -keys"
        self.import_acl(1, "the permissions of the user default", restricted)
        self.addCleanup(self.kvorum.ask, "ACL", "SETUSER", "default", "nopass", "+@all")
        self.kvorum.ask("ACL", "SETUSER", "default", "-keys")
        self.import_acl(0, "default is not copied", restricted)

    def test_an_acl_file_may_mix_line_endings(self) -> None:
        self.import_acl(0, "Imported 3 users", "# users\nuser shop\r\nuser watch\nuser odd\r")

    def test_a_malformed_acl_file_changes_nothing(self):
        self.file.write_bytes(rdb_file(key("k")))
        for content, text in ((b"user shop on\n>private", "line 2 does not begin with 'user'"),
                              (b"user shop\nuser shop", "line 2 repeats the user shop"),
                              ("user shop".encode("utf-16"), "not UTF-8"), (b"", "has no users")):
            acl = self.write("users.acl", content)
            self.expect_nothing_written(1, text, self.file, "--acl-file", acl)
        for path in (self.folder, self.folder / "absent"):
            self.expect_nothing_written(2, str(path), self.file, "--acl-file", path)
        self.expect(2, "--users needs a URL", self.file, "--users")
        self.assertEqual(self.users(), [])


class Manual(unittest.TestCase):
    def start_source(self, folder):
        """Has the files and the servers that the page names. Returns what replaces their names."""
        secret, certificate = folder / "key.pem", folder / "cert.pem"
        subprocess.run(["openssl", "req", "-x509", "-nodes", "-newkey", "ec", "-pkeyopt",
                        "ec_paramgen_curve:prime256v1", "-subj", "/CN=localhost", "-addext",
                        "subjectAltName=IP:127.0.0.1", "-keyout", secret, "-out", certificate],
                       check=True, capture_output=True)
        port = free_base_port(1)
        redis = Redis(self, "--appendonly", "yes", "--tls-port", port, "--tls-cert-file",
                      certificate, "--tls-key-file", secret, "--tls-auth-clients", "no")
        send_all(redis.client, [("MSET", "k", "v", "user:1", "ann"),
                                ("ACL", "SETUSER", "user", "on", ">PASSWORD",
                                 "+psync", "+replconf", "+info")])
        snapshot = redis.save().read_bytes()
        (folder / "export").mkdir()
        for name, content in (("dump.rdb", snapshot), ("dump.rdb.gz", gzip.compress(snapshot)),
                              ("export/1.rdb", snapshot), ("export/2.rdb", rdb_file(key("b"))),
                              ("users.acl", b"user shop on >pw ~* db=20 +@all\n")):
            (folder / name).write_bytes(content)
        return {"old-host:6379": f"127.0.0.1:{redis.port}", "old-host:6380": f"127.0.0.1:{port}",
                "/var/lib/redis": str(redis.folder)}

    def test_every_command_of_the_page_works_as_written(self):
        cluster = Cluster(1, "--databases", 16)
        self.addCleanup(cluster.destroy)
        folder = pathlib.Path(cluster.dir)
        names = {**self.start_source(folder), "7001": str(cluster.port(1))}
        (folder / "kvorum").symlink_to(os.path.abspath(BINARY))
        environment = {**os.environ, "PATH": f"{folder}:{os.environ['PATH']}",
                       "SSL_CERT_FILE": str(folder / "cert.pem")}
        page = PAGE.read_text()
        lines = "".join(re.findall(r"^```sh\n(.*?)^```", page, re.M | re.S)).splitlines()
        lines += re.findall(r"`(kvorum \w+ [^`]+)`", page)
        self.assertGreaterEqual(len(lines), 10)
        for line in lines:
            if "kvorum import" in line and not re.search("--finish|--match", line):
                cluster.ask(1, "FLUSHALL")
            command = re.sub("|".join(names), lambda found: names[found[0]], line)
            with self.subTest(line), subprocess.Popen(
                    ["bash", "-c", f"exec env {command}"], cwd=folder, env=environment, text=True,
                    stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
                output = ""
                for printed in process.stdout:
                    output += printed
                    if printed.startswith("Following the source"):
                        process.send_signal(signal.SIGINT)
                self.assertEqual(process.wait(), 0, output)
                self.assertEqual(cluster.ask(1, "GET", "k"), "v")
                if "kvorum export" in line:
                    run("import", folder / "dump.rdb", "--verify-only", "-p", cluster.port(1))


if __name__ == "__main__":
    unittest.main(verbosity=2)
