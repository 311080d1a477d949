"""Damage to a table file gives each reader of a partition a whole result or a loud failure."""
# Test group: processes

import collections
import contextlib
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

from harness import BINARY, Connection, free_base_port, run, wait_for

# More than one table of 64 MiB holds. RocksDB 7.8 reports no error if a scan cannot read the first
# block of the next table in a level.
KEYS = 8000
VALUE_BYTES = 10_000
LEADERLESS_KEYS = 1000


def data_bytes(table):
    """The size of the data blocks, with which the file begins, from the table's properties."""
    content = table.read_bytes()
    size = 0
    for shift, byte in enumerate(content[content.rindex(b"data.size") + 9:][:10]):
        size |= (byte & 127) << 7 * shift
        if byte < 128:
            break
    return size


def flip_bytes(file, offset):
    original = os.pread(file.fileno(), 4, offset)
    os.pwrite(file.fileno(), bytes(255 - byte for byte in original), offset)


class Node:
    """A server process with its own configuration and log."""

    def __init__(self, folder, number, port, *flags):
        self.port = port
        self.log = folder / f"{number}.log"
        config = folder / f"{number}.toml"
        config.write_text('cluster = "da3a6ed"\ndatabases = 2\nmemory_budget_bytes = "512MB"\n'
                          f"[[node]]\nid = {number}\nresp_port = {port}\n"
                          f"peer_port = {port + 1000}\n")
        with open(self.log, "w") as log:
            self.process = subprocess.Popen(
                [BINARY, "server", "--node", str(number), "--config", config,
                 "--data", folder / str(number), *flags], stdout=log, stderr=log)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def has_exited(self):
        return self.process.poll() is not None

    def ask(self, *args, database=0):
        with Connection(self.port, 60) as connection:
            connection.ask("SELECT", database)
            return connection.ask(*args)

    def wait_for_start(self):
        """Returns False if it exits instead."""
        wait_for(lambda: self.has_exited() or self.ask("KV.READY") == "reads:ready writes:ready",
                 "the start")
        return not self.has_exited()

    def fill(self, database, count):
        with Connection(self.port, 60) as connection:
            connection.ask("SELECT", database)
            for first in range(0, count, 100):
                for key in range(first, first + 100):
                    connection.send("SET", key, b"value-marker" + os.urandom(VALUE_BYTES))
                for _ in range(100):
                    assert connection.read() == "OK"


class DamagedTables(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.root = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.port = free_base_port(2)
        cls.intact = cls.root / "intact"
        cls.intact.mkdir()
        with Node(cls.intact, 1, cls.port, "--init") as node:
            assert node.wait_for_start(), node.log.read_text()
            wait_for(lambda: node.ask("KV.KEYSPACE", "CREATE", "notes", "leaderless", "n=1", "w=1",
                                      "r=1", "partitions=1"), "the keyspace")
            for _ in range(2):  # a checkpoint begins when the log is larger than the data
                node.fill("notes", LEADERLESS_KEYS)
            node.fill(0, KEYS)
            node.fill(1, 2500)
            run("backup", "-p", cls.port, "--out", cls.root / "backup")  # writes checkpoints
            node.ask("FLUSHDB", database=1)  # reclaiming the space compacts the tables
            run("backup", "-p", cls.port, "--out", cls.root / "backup")
            wait_for(cls.is_compacted, "the compaction", 180)
            cls.digests = cls.digests_of(node)
            node.process.terminate()
            node.process.wait(60)

    @classmethod
    def tables(cls):
        return sorted(cls.intact.glob("1/**/*.sst"))

    @classmethod
    def is_compacted(cls):
        sizes = [table.stat().st_size for table in cls.tables()]
        live_bytes = (KEYS + LEADERLESS_KEYS) * VALUE_BYTES
        return sum(sizes) < 1.1 * live_bytes

    @staticmethod
    def digests_of(node):
        return [node.ask("KV.DIGEST", database=name) for name in (0, "notes")]

    @contextlib.contextmanager
    def copy(self):
        folder = shutil.copytree(self.intact, self.root / "copy")
        try:
            yield folder
        finally:
            shutil.rmtree(folder)

    def blocks(self):
        """A table and an offset in its first, a middle and its last data block."""
        for table in self.tables():
            if (size := data_bytes(table)) > 0:
                for offset in (0, size // 2, size - 10):
                    yield table.relative_to(self.intact), offset

    def assert_stopped_for_corruption(self, node):
        self.assertNotEqual(node.process.wait(60), 0)
        self.assertRegex(node.log.read_text(), "CORRUPT|Corruption")

    def check_reader(self, read):
        """`read` returns whether it succeeded, and asserts that its result is then whole."""
        with self.copy() as folder, Node(folder, 1, self.port) as node:
            self.assertTrue(node.wait_for_start() and read(node, folder), "without damage")
        outcomes = collections.Counter()
        for table, offset in self.blocks():
            with (self.subTest(table=table.name, offset=offset), self.copy() as folder,
                  open(folder / table, "r+b") as file, Node(folder, 1, self.port) as node):
                self.assertTrue(node.wait_for_start())
                flip_bytes(file, offset)  # a start would verify the checksums
                is_whole = read(node, folder)
                outcomes[is_whole] += 1
                if not is_whole:
                    self.assert_stopped_for_corruption(node)
        self.assertGreaterEqual(outcomes[False], 4, "two tables hold keys of the database")

    def check_file(self, subcommand, values, *flags):
        def read(node, folder):
            path = folder / "file"
            done = run(subcommand, "-p", node.port, "--out", path, *flags, check=False)
            if done.returncode != 0:
                self.assertFalse(path.exists())
                return False
            self.assertEqual(path.read_bytes().count(b"value-marker"), values)
            return True
        self.check_reader(read)

    def test_a_start_is_whole_or_fails(self):
        with self.copy() as folder, Node(folder, 1, self.port) as node:
            self.assertTrue(node.wait_for_start())
            self.assertEqual(self.digests_of(node), self.digests)
        for table, offset in self.blocks():
            with self.subTest(table=table.name, offset=offset), self.copy() as folder:
                with open(folder / table, "r+b") as file:
                    flip_bytes(file, offset)
                with Node(folder, 1, self.port) as node:
                    if node.wait_for_start():
                        self.assertEqual(self.digests_of(node), self.digests)
                    else:
                        self.assert_stopped_for_corruption(node)

    def test_a_backup_is_whole_or_fails(self):
        self.check_file("backup", KEYS + LEADERLESS_KEYS)

    def test_an_export_is_whole_or_fails(self):
        self.check_file("export", KEYS + LEADERLESS_KEYS, "--map-db=notes=5")

    def test_a_joining_node_installs_a_whole_snapshot_or_none(self):
        def read(node, folder):
            with Node(folder, 2, self.port + 1, "--join", f"127.0.0.1:{node.port}") as joiner:
                def has_installed():
                    return re.search("partition 1: installed a snapshot", joiner.log.read_text())
                wait_for(lambda: has_installed() or node.has_exited(), "the snapshot")
                if not has_installed():
                    return False
                self.assertEqual(wait_for(lambda: joiner.ask("KV.AT", "eventual", "KV.DIGEST"),
                                          "the digest"), self.digests[0])
                return True
        self.check_reader(read)


if __name__ == "__main__":
    unittest.main()
