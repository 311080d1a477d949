"""kvorum import --match, --missing-only and --overwrite."""
# Test group: processes

import contextlib
import re
import socket
import subprocess
import threading
import unittest

from harness import RespError, run, wait_for
from backups.import_complete_test import FUTURE, PAST, key, library, short
from backups.import_connections_test import Proxy
from backups.import_database_test import DatabaseTest
from backups.import_files_test import aof
from backups.import_test import rdb_file
from redis_source import fill, read_value, send_all

# With this command_memory_bytes, a string of TOO_LARGE bytes exceeds the limit of RESTORE.
COMMAND_MEMORY, TOO_LARGE = "64mb", 23_000_000


def one_element_list(name):
    return b"\1" + short(name) + b"\1" + short("old")


def listed(prefix, output):
    return sorted(re.findall(rf"^{prefix}: database \d+, key ([\w:]+?)(?:: .*)?$", output, re.M))


class InterruptingProxy(Proxy):
    """Calls `interrupt` once a connection has passed on half of TOO_LARGE bytes."""

    def __init__(self, port, interrupt):
        super().__init__(port, lambda number: True)
        self.interrupt = interrupt

    def pump(self, source, sink):
        passed = 0
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 16):
                sink.sendall(data)
                if passed < TOO_LARGE // 2 <= passed + len(data):
                    self.interrupt()
                passed += len(data)
            sink.shutdown(socket.SHUT_WR)


class Selective(DatabaseTest):
    def setUp(self):
        super().setUp()
        self.target = self.enterContext(self.cluster.connect(2))
        self.target.ask("CONFIG", "SET", "command_memory_bytes", COMMAND_MEMORY)
        self.main = self.database(0)

    def back_up(self):
        file = self.folder / "past.backup"
        run("backup", "-p", self.cluster.port(3), "--out", file)
        return file

    def contents(self):
        return {name: (read_value(self.main, name), self.main.ask("PEXPIRETIME", name))
                for name in self.main.ask("KEYS", "*")}

    def test_keys_of_every_type_return_with_one_command_each(self):
        fill(self.main, True)
        before, file = self.contents(), self.back_up()
        self.main.ask("FLUSHDB")
        self.target.ask("CONFIG", "RESETSTAT")
        self.expect(0, f"Verified {len(before)} keys", file, "--only-db=0", "--missing-only",
                    "--verify")
        self.assertNotRegex(self.target.ask("INFO", "commandstats"),
                            "cmdstat_(rpush|sadd|zadd|hset|xadd|setrange|pexpireat|del)")
        self.assertEqual(self.contents(), before)

        send_all(self.main, [("SET", name, "later", "EX", 9999) for name in [*before, "new"]])
        self.expect(0, f"Imported {len(before)} keys", file, "--only-db=0", "--overwrite",
                    "--verify")
        self.assertEqual(self.main.ask("GETDEL", "new"), "later")
        self.assertEqual(self.contents(), before)

    def test_only_matching_keys_return_and_kept_ones_are_listed(self):
        send_all(self.main, [("SET", "user:1", "old"), ("RPUSH", "user:2", "old"),
                             ("SET", "user:visits", 500), ("SET", "order:1", "old")])
        flags = (self.back_up(), "--only-db=0", "--match=user:*")
        send_all(self.main, [("FLUSHDB",), ("INCR", "user:visits"), ("SET", "user:3", "new")])
        self.expect(2, "add --missing-only", *flags)
        done = self.expect(0, "Imported 2 keys into database 0 (main); kept 1 existing key", *flags,
                           "--missing-only", "--verify")
        self.assertEqual(listed("kept", done.stderr), ["user:visits"])
        self.assertEqual(self.keys(0), ["user:1", "user:2", "user:3", "user:visits"])
        self.assertEqual(self.main.ask("GET", "user:visits"), "1")
        self.expect(1, "found 1 difference", *flags, "--verify-only")
        self.expect(0, "Verified 3 keys", *flags, "--map-db=0=2", "--verify")
        self.assertEqual(self.keys(2), ["user:1", "user:2", "user:visits"])

    def test_keys_that_clients_create_during_the_import_survive(self):
        # The list of kept keys fills the pipe, which stops the import after it has looked up all
        # keys, and before it has written any.
        present = [f"present:{i:050}" for i in range(3000)]
        send_all(self.main, [("SET", name, "new") for name in present])
        large = b"\0" + short("large") + b"\x80" + TOO_LARGE.to_bytes(4, "big") + bytes(TOO_LARGE)
        self.file.write_bytes(rdb_file(b"".join(map(key, present)) + key("string") + large
                                       + one_element_list("list") + one_element_list("missing")))
        with subprocess.Popen(self.command(self.file, "--missing-only", "--verify"), text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
            self.await_line(process, "kept: ")
            send_all(self.main, [("SET", "string", "new"), ("SET", "large", "new"),
                                 ("RPUSH", "list", "new")])
            output = self.finish(process, 0, "Imported 1 key; kept 3,003 existing keys", None)
        self.assertEqual(listed("kept", output), sorted([*present[1:], "string", "large", "list"]))
        self.assertEqual([read_value(self.main, name)
                          for name in ("string", "large", "list", "missing", present[0])],
                         ["new", "new", ["new"], ["old"], "new"])
        self.assertEqual(listed("loading in pieces", output), ["large"])
        self.assertEqual(self.main.ask("KEYS", "kvorum-import:*"), [])

    def test_a_key_that_is_too_large_for_restore_is_loaded_in_pieces_and_listed(self):
        element = "e" * 1_000_000
        send_all(self.main, [("SETRANGE", "bitmap", TOO_LARGE, "end"),
                             ("SETRANGE", "fits", 17_000_000, "end"),
                             *[("RPUSH", "list", element)] * (TOO_LARGE // len(element)),
                             ("PEXPIREAT", "list", FUTURE)])
        file = self.back_up()
        send_all(self.main, [("FLUSHDB",), ("RPUSH", "list", "new")])
        for mode, name in (("--missing-only", ["bitmap"]), ("--overwrite", ["bitmap", "list"])):
            done = self.expect(0, "no differences", file, "--only-db=0", mode, "--verify")
            self.assertEqual(listed("loading in pieces", done.stderr), name)
        self.assertEqual(self.main.ask("LLEN", "list"), TOO_LARGE // len(element))
        self.assertEqual(self.main.ask("PEXPIRETIME", "list"), FUTURE)
        self.assertEqual(self.main.ask("PEXPIRETIME", "bitmap"), -1)
        self.assertEqual(self.main.ask("GETRANGE", "fits", -3, -1), "end")
        self.assertEqual(self.keys(0), ["bitmap", "fits", "list"])

    def test_a_key_whose_first_pieces_were_deleted_replaces_nothing(self):
        element = "e" * 1_000_000
        send_all(self.main, [("RPUSH", "list", element)] * (TOO_LARGE // len(element)))
        file = self.back_up()
        self.main.ask("SET", "list", "new")
        deleted = []

        def delete_temporary_key():
            wait_for(lambda: self.main.ask("KEYS", "kvorum-import:*"), "the temporary key")
            deleted.append(self.main.ask("DEL", *self.main.ask("KEYS", "kvorum-import:*")))
        with InterruptingProxy(self.cluster.port(2), delete_temporary_key) as proxy:
            threading.Thread(target=proxy.serve_forever).start()
            try:
                done = run("import", "-p", proxy.server_address[1], file, "--only-db=0",
                           "--overwrite", check=False)
            finally:
                proxy.shutdown()
        self.assertEqual((deleted, done.returncode), ([1], 1), done.stderr)
        self.assertIn("its temporary key was deleted or evicted", done.stdout + done.stderr)
        self.assertEqual(self.contents(), {"list": ("new", -1)})

    def test_keys_in_pieces_replace_those_of_any_partition(self):
        self.target.ask("KV.KEYSPACE", "CREATE", "sharded", "partitions=8")
        self.addCleanup(self.kvorum.ask, "KV.KEYSPACE", "DROP", "sharded")
        names = ("a", "{b}x", "{}c")
        send_all(self.target, [("SELECT", "sharded"),
                               *(("SETRANGE", name, TOO_LARGE, "end") for name in names)])
        file = self.back_up()
        send_all(self.target, [("SET", name, "new") for name in names])
        done = self.expect(0, "Verified 3 keys", file, "--only-db=sharded", "--overwrite",
                           "--verify")
        self.assertEqual(done.stderr.count("loading in pieces"), 3)
        self.assertEqual(self.target.ask("DBSIZE"), 3)

    def test_an_expired_or_empty_value_overwrites_nothing(self):
        deadline = PAST.to_bytes(8, "little")
        self.file.write_bytes(rdb_file(b"\xfc" + deadline + key("expired")
                                       + b"\x18" + short("fields") + deadline + b"\1\1\1f\1v"
                                       + b"\1" + short("empty") + b"\0", b"0012"))
        names = ("expired", "fields", "empty")
        send_all(self.main, [("SET", name, "new") for name in names])
        self.expect(0, "Imported 0 keys; 2 keys had expired", self.file, "--overwrite")
        self.assertEqual(self.contents(), dict.fromkeys(names, ("new", -1)))

    def test_memcached_flags_stay_with_their_key(self):
        for name in (0, "fast"):
            with self.subTest(name):
                send_all(self.database(name), [
                    ("SET", "a:tagged", 1, "TAG", 16), *(("SET", f"a:{i}", i) for i in range(10)),
                    *(("SET", f"b:{i}", i, "TAG", 16) for i in range(30))])
                self.database(2).ask("FLUSHDB")
                self.expect(0, "Imported 11 keys", self.back_up(), f"--only-db={name}",
                            f"--map-db={name}=2", "--match=a:*", "--missing-only")
                client = self.database(2)
                self.assertEqual([one for one in self.keys(2) if re.search(
                    r"tag\W+16", str(client.ask("KV.RECEIPT", "GET", one)))], ["a:tagged"])
        self.expect(2, "need an ordered destination", self.folder / "past.backup", "--only-db=fast",
                    "--overwrite")

    def test_only_the_missing_keys_must_fit_beside_the_present_ones(self):
        self.target.ask("KV.KEYSPACE", "CREATE", "small", "maxmemory=1mb")
        self.addCleanup(self.kvorum.ask, "KV.KEYSPACE", "DROP", "small")
        send_all(self.target, [("SELECT", "small"), *(("SET", i, "v" * 10_000) for i in range(70))])
        flags = (self.back_up(), "--only-db=small", "--missing-only")
        self.target.ask("DEL", 0, 1)
        self.expect(0, "kept 68 existing keys", *flags)
        send_all(self.target, [("RENAME", i, f"new:{i}") for i in range(70)])
        self.expect_nothing_written(2, "of the present keys", *flags)
        self.assertEqual(self.target.ask("DBSIZE"), 70)

    def test_functions_are_left_out(self):
        self.file.write_bytes(rdb_file(library(1) + key("k")))
        self.expect(0, "Imported 1 key\n", self.file, "--match=k")
        self.expect(0, "do not import the source's functions", self.file, "--overwrite")

    def test_a_failed_import_does_not_advise_replace(self):
        self.target.ask("ACL", "SETUSER", "shop", "on", ">pw", "~*", "+@all", "-restore", "db=0")
        self.addCleanup(self.target.ask, "ACL", "DELUSER", "shop")
        self.main.ask("RPUSH", "list", "new")
        self.file.write_bytes(rdb_file(one_element_list("list")))
        done = run("import", self.file, "--only-db=0", "--overwrite", "-u",
                   f"redis://shop:pw@127.0.0.1:{self.cluster.port(2)}", check=False)
        self.assertEqual(done.returncode, 1)
        self.assertRegex(done.stderr, r"NOPERM.*run the import again\.\n")
        self.assertEqual(read_value(self.main, "list"), ["new"])

    def test_the_database_of_an_unfinished_import_stays_closed(self):
        self.target.ask("KV.KEYSPACE", "IMPORT", 2, "BEGIN")
        self.addCleanup(self.kvorum.ask, "KV.KEYSPACE", "IMPORT", 2, "END")
        self.file.write_bytes(rdb_file(b"\xfe\2" + key("k")))
        self.expect_nothing_written(2, "kvorum import --finish", self.file, "--missing-only")
        self.target.ask("SELECT", 2)
        with self.assertRaisesRegex(RespError, "LOADING"):
            self.target.ask("GET", "k")

    def test_bad_input_writes_nothing(self):
        self.file.write_bytes(rdb_file(key("k")))
        self.expect_nothing_written(2, "no key of the source matches", self.file, "--match=K*")
        self.expect(2, "--overwrite", self.file, "--missing-only", "--overwrite")
        self.expect(2, "--verify-only", self.file, "--missing-only", "--verify-only")
        commands = self.write("appendonly.aof", aof("SET k v"))
        for flag in ("--match=k", "--missing-only", "--overwrite"):
            self.expect_nothing_written(2, "BGREWRITEAOF", commands, flag)
            for other in ("--replace", "--follow", "--users", f"--acl-file={self.file}"):
                self.expect(2, flag.split("=")[0], self.file, flag, other)
        self.assertEqual(self.keys(0), [])


if __name__ == "__main__":
    unittest.main(verbosity=2)
