"""Real servers read every element of an export, at each size boundary of the RDB encodings."""
# Test group: check

import pathlib
import re
import unittest

from harness import ClusterTest, newer_server, run
from redis_source import NEWER_PROGRAM, Redis, differences, send_all

SERVERS = ("redis-server", NEWER_PROGRAM, newer_server("valkey-server", "KVORUM_VALKEY_SERVER"))
# Of a length, of a listpack string, and of the size behind a listpack cell.
BOUNDARIES = (1, 64, 126, 4096, 16_378, 16_384, 65_536, 2_097_146)
UNPORTABLE = (16_378, 2_097_146)
SIZES = sorted({size + step for size in BOUNDARIES for step in (-1, 0, 1)})
NUMBERS = [sign * 2**bits + step
           for bits in (7, 12, 15, 23, 31, 62) for sign in (1, -1) for step in (-1, 0)]


def stream_of(key, text):
    return [("XADD", key, 1, "f", text), ("XADD", key, 2, text, "v"), ("XADD", key, 3, "f", "v")]


def values_of(name, texts):
    return [command for i, text in enumerate(texts) for command in (
        ("SET", f"string:{name}:{i}", text), ("RPUSH", f"list:{name}", "a", text, "z"),
        ("SADD", f"set:{name}", text), ("ZADD", f"zset:{name}", 1, text),
        ("HSET", f"hash:{name}", "f", text, text, "v"))]


def reads_only_short_cells(server):
    info = server.ask("INFO", "server")
    return re.search(r"redis_version:8\.(8\.[0-4]|10\.[0-3])\b|valkey_version:9\.1\.[0-2]\b", info)


class ExportSizes(ClusterTest):
    extra = ("--databases", 3)

    def setUp(self):
        super().setUp()
        self.kvorum = self.enterContext(self.cluster.connect(1))
        self.file = pathlib.Path(self.cluster.dir) / "export.rdb"

    def servers(self):
        """Those that are installed."""
        return [one for one in dict.fromkeys(SERVERS) if one != "valkey-server"]

    def test_every_server_reads_every_element(self):
        commands = values_of("numbers", NUMBERS)
        for size in SIZES:
            commands += values_of(size, ["w" * size])
            commands += [] if size in UNPORTABLE else stream_of(f"stream:{size}", "w" * size)
        for count in (63, 64, 16_383, 16_384):
            pairs = [word for i in range(count) for word in (i, i)]
            commands += [("RPUSH", f"items:{count}", *range(count)),
                         ("SADD", f"members:{count}", *range(count)),
                         ("HSET", f"fields:{count}", *pairs), ("ZADD", f"scores:{count}", *pairs)]
        commands += [("XADD", "ids", f"{number}-1", "n", -number)
                     for number in sorted(NUMBERS) if number > 0]
        commands += [("XADD", "nodes", i, "f", "v") for i in range(1, 202)]
        for command in commands:
            self.kvorum.ask(*command)
        run("export", self.file, "-p", self.cluster.port(1))
        for program in self.servers():
            with self.subTest(program):
                server = Redis(self, snapshot=self.file, program=program)
                self.assertEqual(differences(server.client, self.kvorum), [])

    def test_a_stream_that_some_releases_cannot_read_is_listed(self):
        for size in UNPORTABLE:
            send_all(self.kvorum, stream_of(f"stream:{size}", "w" * size))
        done = run("export", self.file, "-p", self.cluster.port(1), check=False)
        self.assertEqual(done.returncode, 1)
        for size in UNPORTABLE:
            self.assertRegex(done.stderr, f"stream:{size}.* value of {size} bytes")
        for program in self.servers():
            if not reads_only_short_cells(Redis(self, program=program)):
                server = Redis(self, snapshot=f"{self.file}.incomplete", program=program)
                self.assertEqual(differences(server.client, self.kvorum), [], program)


if __name__ == "__main__":
    unittest.main(verbosity=2)
