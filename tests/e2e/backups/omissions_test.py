"""A tool does its whole job or fails, and destroys nothing that it cannot give back."""
# Test group: everyday

import contextlib
import os
import pathlib
import shlex
import shutil
import subprocess
import tempfile
import unittest

from harness import BINARY, ROOT, Cluster, ClusterTest, encode, run, wait_for
from backups.import_test import rdb_file
from redis_source import send_all

ORDERS = "KV.KEYSPACE CREATE orders id=30; SELECT orders; "
CARTS = "KV.KEYSPACE CREATE carts leaderless conflict=siblings w=3; SELECT carts; "
SIBLINGS = CARTS + "SET k 1; KV.CONTEXT CONTEXT SET k 2; KV.CONTEXT CONTEXT SET k 3"
FEED = ORDERS + "KV.FEED CREATE changes; SET k v"
IDMP = ORDERS + "XADD s IDMP p m * f v"
RELEASED = (ORDERS + "XADD s 1 f v; XGROUP CREATE s g 0; XREADGROUP GROUP g c STREAMS s >; "
            "XNACK s g FAIL IDS 1 1")
EXPORT_ORDERS = "export OUT --map-db orders=5"
RESTORE_ORDERS = "import BACKUP --only-db orders --replace"

# What is left out, the commands that prepare it, the command line, its exit code and its message.
# BACKUP takes a backup among those commands, and names it on the command line.
WITH_ALL_NODES = [
    ("nothing", "SET k v", "export OUT", 0, "Exported 1 key"),
    ("an empty keyspace", ORDERS + "SET k v; DEL k", "export OUT", 0, "Exported 0 keys"),
    ("an emptied leaderless keyspace", CARTS + "SET k v; DEL k", "export OUT", 0, "Exported 0"),
    ("users, policies and limits, which no RDB file has",
     ORDERS + "KV.POLICY SET orders a lease; KV.KEYSPACE ALTER orders maxmemory=1mb; "
     "ACL SETUSER ann", EXPORT_ORDERS, 0, "Exported 0 keys"),
    ("a named keyspace", ORDERS + "SET k v", "export OUT", 1,
     "not exported: keyspace 'orders'; to include it, add --map-db orders=NUMBER"),
    ("a leaderless keyspace", CARTS + "SET k v", "export OUT", 1, "add --map-db carts=NUMBER"),
    ("no mapped keyspace", ORDERS + "SET k v EX 900", EXPORT_ORDERS, 0, "Exported 1 key"),
    ("siblings", SIBLINGS, "export OUT --map-db carts=5", 1, "'carts' has 1 key with siblings"),
    ("a feed", FEED, EXPORT_ORDERS, 1, "not exported: feed 'changes'"),
    ("message IDs", IDMP, EXPORT_ORDERS, 1, "stream s has XADD IDMP message IDs"),
    ("released entries", RELEASED, EXPORT_ORDERS, 1, "XNACK of entries of stream s"),
    ("memcached flags", "SET k v TAG 7", "export OUT", 1, "the memcached flags"),
    ("leaderless flags", CARTS + "SET k v TAG 7", "export OUT --map-db carts=5", 1,
     "the memcached flags"),

    ("other keyspaces, by option", ORDERS + "SET k v; SELECT 0; SET k v; BACKUP", RESTORE_ORDERS, 0,
     "Imported 1 key"),
    ("all keyspaces but one", "SET k v; BACKUP", "import BACKUP", 2, "--only-db"),
    ("siblings", SIBLINGS + "; BACKUP", "import BACKUP --only-db carts --replace", 1,
     "1 key with siblings"),
    ("a feed", FEED + "; BACKUP", RESTORE_ORDERS, 1, "consumer groups of feed 'changes'"),
    ("message IDs", IDMP + "; BACKUP", RESTORE_ORDERS, 1, "only kvorum restore keeps"),
    ("a policy", ORDERS + "SET k v; KV.POLICY SET orders a: lease; BACKUP; KV.POLICY DEL orders a:",
     RESTORE_ORDERS, 1, "set it with KV.POLICY SET orders a: lease"),
    ("a level", ORDERS + "SET k v; KV.KEYSPACE ALTER orders level=lease; BACKUP; "
     "KV.KEYSPACE ALTER orders level=default", RESTORE_ORDERS, 1, "ALTER orders level=lease"),
    ("a limit", ORDERS + "SET k v; KV.KEYSPACE ALTER orders maxmemory=1mb; BACKUP; "
     "KV.KEYSPACE ALTER orders maxmemory=shared", RESTORE_ORDERS, 1, "orders maxmemory=1048576"),
    ("no setting that the destination has", ORDERS + "SET k v; KV.POLICY SET orders a: lease; "
     "KV.KEYSPACE ALTER orders level=lease maxmemory=1mb; BACKUP", RESTORE_ORDERS, 0, "Imported"),
    ("a database above 15", "", "import high.rdb", 2, "--map-db 20=NAME"),
    ("a type", "", "import array.rdb", 1, "does not support the array type"),
    ("an unknown type", "", "import unknown.rdb", 1, "record type 33 is unknown"),
    ("TTLs of members", "", "import members.rdb", 1, "the TTLs of its members"),
    ("a library", "", "import library.rdb", 1, "not imported: the library"),
    ("a user", "", "import empty.rdb --acl-file users.acl", 1, "not imported: the user ann"),
    ("the end of a log", "", "import cut.aof", 1, "an incomplete command"),
    ("no TTL of a log", "", "import ttl.aof", 0, "If it is killed, run kvorum import --finish"),

    ("everything", "BACKUP", "restore BACKUP -h 127.0.0.1 --only-db 0", 2,
     "kvorum import FILE --only-db"),
    ("a write", "", "cli --record OUT mset k v", 1, "this MSET is not recorded"),
]

LEADERLESS = "KV.KEYSPACE CREATE carts leaderless {}; SELECT carts; KV.AT all SET k v"
MAY_LACK = "keyspace 'carts' may lack writes that only node 3 had"
UNCHECKED = "keyspace 'fast' may lack writes that only node 3 had"
# Node 3 is killed after the commands.
WITHOUT_A_NODE = [
    ("first writes", "SET k v", "backup OUT", 1, UNCHECKED),
    ("first writes", "SET k v", "export OUT --map-db fast=5", 1, UNCHECKED),
    ("no write with W=2", "KV.KEYSPACE DROP fast; " + LEADERLESS.format("w=2"), "backup OUT", 0,
     "Backed up 1 key"),
    ("no write at quorum", LEADERLESS.format("level=quorum"), "backup OUT", 0, "Backed up 1 key"),
    ("writes with W=1", LEADERLESS.format("w=1"), "backup OUT", 1, MAY_LACK),
    ("writes of a weaker policy", LEADERLESS.format("level=quorum") + "; KV.POLICY SET carts a w=1",
     "backup OUT", 1, MAY_LACK),
    ("writes with W=1", LEADERLESS.format("w=1"), "export OUT --map-db carts=5", 1, MAY_LACK),
]

FILES = {
    "empty.rdb": rdb_file(b""),
    "high.rdb": rdb_file(b"\xfe\x14\0\1k\1v"),
    "array.rdb": rdb_file(b"\x1c\1k\0\0", b"0014"),
    "unknown.rdb": rdb_file(b"\x21\1k", b"0015"),
    "members.rdb": rdb_file(b"\2\1k\1\1m\xfa\x13keydb-subexpire-key\1m"),
    "library.rdb": rdb_file(b"\xf5\x0d#!js name=lib"),
    "users.acl": b"user ann on +no-such-command\n",
    "cut.aof": encode("SET", "k", "v") + b"*3\r\n",
    "ttl.aof": encode("SET", "k", "v", "EX", 900),
}


class Omissions(ClusterTest):
    def setUp(self):
        super().setUp()
        self.folder = pathlib.Path(self.cluster.dir)
        self.out, self.incomplete = self.folder / "OUT", self.folder / "OUT.incomplete"
        for name, content in FILES.items():
            (self.folder / name).write_bytes(content)

    def kvorum(self, line):
        subcommand, *arguments = shlex.split(line)
        address = () if subcommand == "restore" else ("-p", self.cluster.port(1))
        return subprocess.run([os.path.abspath(BINARY), subcommand, *map(str, address), *arguments],
                              cwd=self.folder, text=True, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, timeout=120)

    def prepare(self, commands):
        context = None
        with self.cluster.connect(1, timeout=60) as client:
            for command in filter(None, commands.split("; ")):
                if command == "BACKUP":
                    self.assertEqual(self.kvorum("backup BACKUP").returncode, 0)
                    continue
                if command.startswith("KV.CONTEXT") and not context:
                    _, fields = client.ask("KV.RECEIPT", "GET", "k")
                    context = fields[fields.index("context") + 1]
                client.ask(*(context if word == "CONTEXT" else word for word in command.split()))

    @contextlib.contextmanager
    def prepared(self, commands, lacks_node):
        try:
            self.prepare(commands)
            if lacks_node:
                self.cluster.kill(3)
                wait_for(lambda: run("status", "-p", self.cluster.port(1), check=False)
                         .returncode == 0, "the elections")
            yield
        finally:
            if lacks_node:
                self.cluster.restart(3)
                run("ready", "-p", self.cluster.port(3), "--wait", "60s")
            for name in ("orders", "carts"):
                if f"CREATE {name}" in commands:
                    self.cluster.ask(1, "KV.KEYSPACE", "DROP", name)
            self.cluster.ask(1, "FLUSHALL")

    def test_each_omission_has_its_exit_code_and_message(self):
        for row in WITH_ALL_NODES + WITHOUT_A_NODE:
            omitted, commands, line, code, message = row
            with self.subTest(f"{line}: {omitted}"), self.prepared(commands, row in WITHOUT_A_NODE):
                self.out.write_text("earlier")
                done = self.kvorum(line)
                self.assertIn(message, done.stdout)
                self.assertEqual(done.returncode, code, done.stdout)
                if line.startswith(("export", "backup")):
                    self.assertEqual(self.out.read_bytes() == b"earlier", code == 1)
                    self.assertEqual(self.incomplete.exists(), code == 1)

    def test_an_incomplete_backup_records_no_time_and_can_be_restored(self):
        self.prepare(LEADERLESS.format("w=1"))
        self.cluster.kill(3)
        wait_for(lambda: MAY_LACK in self.kvorum("backup OUT").stdout, "an incomplete backup")
        self.assertFalse(self.out.exists())
        self.assertNotRegex(self.cluster.ask(1, "INFO"), r"last_backup_time:[1-9]")
        verified = self.kvorum("backup --verify OUT.incomplete")
        self.assertIn("undamaged but incomplete", verified.stdout)
        self.assertEqual(verified.returncode, 1)
        restored = self.kvorum("restore OUT.incomplete --data restored")
        self.assertIn(MAY_LACK, restored.stdout)
        self.assertIn("Restored 1 key", restored.stdout)
        self.assertEqual(restored.returncode, 0)

    def test_the_backup_jobs_keep_complete_backups_and_the_newest_incomplete_one(self):
        self.prepare(LEADERLESS.format("w=1"))
        self.cluster.kill(3)
        wait_for(lambda: MAY_LACK in self.kvorum("backup OUT").stdout, "an incomplete backup")
        wrapper = self.folder / "kvorum"
        wrapper.write_text(f'#!/bin/sh\nexec {os.path.abspath(BINARY)} "$@" '
                           f"-p {self.cluster.port(1)}\n")
        wrapper.chmod(0o755)
        for name, job in (("Someday", ("daily-backup", "absent.toml")),
                          ("kvorum-1", ("helm/kvorum/files/backup.sh", "127.0.0.1", ".", "1"))):
            kept = self.folder / name
            kept.mkdir()
            (kept / f"{name}.backup").touch()
            (kept / f"{name}.backup.incomplete").touch()
            done = subprocess.run(
                ["sh", f"{ROOT}/packaging/{job[0]}", *job[1:]], cwd=kept, capture_output=True,
                env={"PATH": f"{self.folder}:{os.environ['PATH']}", "STATE_DIRECTORY": kept})
            self.assertEqual(done.returncode, 1, done.stderr)
            [incomplete] = set(os.listdir(kept)) - {f"{name}.backup"}
            self.assertRegex(incomplete, r"(?<!Someday)(?<!-1)\.backup\.incomplete$")
            self.assertTrue((kept / f"{name}.backup").exists())


class Inputs(unittest.TestCase):
    def test_no_tool_writes_over_its_input(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in ("F", "cluster.toml"):
            (folder / name).write_text("input")
        (folder / "link").symlink_to("F")
        (folder / "run").mkdir()
        shutil.copy(f"{ROOT}/scenarios/linearizable.json", folder / "run/log.txt")
        before = {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}
        for line in ("$K check --html F F", "$K check --html link ./F", "$K check --html F - <F",
                     "$K cli --file F --record F", "$K backup F --config F",
                     "$K export cluster.toml --data .", "$K audit --out F --config link",
                     "$K bench --json F --config F", "KVORUM_PASSWORD_FILE=F $K backup --out F",
                     "$K run run/log.txt --sim --out run"):
            with self.subTest(line):
                done = subprocess.run(line, shell=True, cwd=folder, capture_output=True, text=True,
                                      env={**os.environ, "K": os.path.abspath(BINARY)})
                self.assertIn("would destroy the input", done.stderr)
                self.assertEqual(done.returncode, 2)
        self.assertEqual({path: path.read_bytes() for path in before}, before)

    def test_init_keeps_the_key_of_an_earlier_certificate_authority(self):
        key = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "authority.key")
        key.write_text("earlier")
        done = run("init", "--data", key.parent, "127.0.0.1", check=False)
        self.assertEqual((done.returncode, key.read_text()), (2, "earlier"))

    def test_a_host_is_not_taken_for_a_request_for_help(self):
        for subcommand in ("restore F", "cluster stop", "server", "init", "check F"):
            done = run(*subcommand.split(), "-h", "127.0.0.1", check=False)
            self.assertEqual((done.returncode, done.stdout), (2, ""), subcommand)
            self.assertIn("Examples", run(*subcommand.split(), "-h").stdout)


class Databases(unittest.TestCase):
    def test_all_serve_after_a_start_and_messages_name_them(self):
        cluster = Cluster(3, "--databases", 16)
        self.addCleanup(cluster.destroy)
        for node in (1, 2, 3):
            self.assertRegex(cluster.ask(node, "INFO", "health"), r"unavailable_partitions\W0")
        self.assertRegex(pathlib.Path(cluster.data, "node1.log").read_text(),
                         r"partition \d+: .* \(keyspace 'db15'\)")
        with cluster.connect(1) as client, self.assertRaisesRegex(AssertionError, "SPLIT"):
            send_all(client, [("KV.KEYSPACE", "ALTER", "db3", "partitions=10")])


if __name__ == "__main__":
    unittest.main(verbosity=2)
