"""Random commands get the same replies here and from Debian's redis-server.

KVORUM_COMMANDS is how many (default 4,000), KVORUM_SEED where they begin.
"""
# Test group: everyday

import os
import random
import shutil
import subprocess
import tempfile
import unittest

from redis_api import redis_commands as commands
from redis_api import redis_scripts as scripts
from redis_api import redis_streams as streams
from harness import ClusterTest, Connection, encode, free_base_port, needs_redis_7_0, wait_for

COUNT = int(os.environ.get("KVORUM_COMMANDS", "4000"))
SEED = int(os.environ.get("KVORUM_SEED", "1"))
TOGETHER = 40  # commands in a packet
ENOUGH = 20    # differences that are told
CALLS = ["return redis.call(unpack(ARGV))", "return redis.pcall(unpack(ARGV))"]
# Redis allows these in scripts from 7.2 on.
NOT_IN_SCRIPTS = {"BLPOP", "BRPOP", "BLMOVE", "BRPOPLPUSH", "BZPOPMIN", "BZPOPMAX"}


class Typed(Connection):
    """Tells each kind of RESP2 and RESP3 reply apart. Arrays begin with their kind."""

    def read(self):
        line = self.file.readline()
        if not line.endswith(b"\r\n"):
            raise OSError("connection closed")
        kind, rest = line[:1].decode(), line[1:-2].decode("latin1")
        if kind in "*~%>" and rest != "-1":
            return [kind, *(self.read() for _ in range(int(rest) * (2 if kind == "%" else 1)))]
        if kind == "=":
            return (kind, self.file.read(int(rest) + 2)[:-2].decode("latin1"))
        if kind == "$" and rest != "-1":
            return self.file.read(int(rest) + 2)[:-2].decode("latin1")
        return int(rest) if kind == ":" else (kind, rest)


class BesideRedis(ClusterTest):
    program = "redis-server"

    def setUp(self):
        super().setUp()
        folder = tempfile.mkdtemp(prefix="kvorum-redis-")
        self.addCleanup(shutil.rmtree, folder)
        self.redis_port = free_base_port(1)
        redis = subprocess.Popen(
            [self.program, "--port", str(self.redis_port), "--bind", "127.0.0.1", "--dir", folder,
             "--save", "", "--hz", "500"], stdout=subprocess.DEVNULL)  # hz: for short timeouts
        self.addCleanup(redis.wait)
        self.addCleanup(redis.terminate)
        wait_for(self.answers, "redis-server")

    def answers(self):
        with Connection(self.redis_port) as connection:
            return connection.ask("PING")


class Comparison(BesideRedis):
    def compare(self, protocol, groups, count, long=False):
        rng = random.Random(f"{SEED} {protocol} {groups}")
        differences = {}
        with Typed(self.cluster.port(2)) as ours, Typed(self.redis_port) as theirs:
            both = (ours, theirs)
            for connection in both:
                connection.ask("HELLO", protocol)
                connection.ask("FLUSHDB")
            for number in range(count // TOGETHER):
                if long and number % 4 == 0:
                    for args in commands.long_collections(number):
                        self.assertEqual(*(connection.ask(*args) for connection in both))
                packet = self.packet(rng, groups)
                for connection in both:
                    connection.send_raw(b"".join(encode(*args) for args in packet))
                replies = [[connection.read() for _ in packet] for connection in both]
                if packet[-1] == ["EXEC"] and len(replies[0][-1]) == len(replies[1][-1]):
                    packet, replies = packet[1:-1], [reply[-1][1:] for reply in replies]
                for args, mine, right in zip(packet, *replies):
                    if not self.alike(args, mine, right):
                        differences.setdefault(args[0], f"{args}: {mine}, and Redis {right}")
                if differences and len(differences) < ENOUGH:
                    for connection in both:
                        connection.ask("FLUSHDB")
        self.assertEqual(list(differences.values()), [])

    def packet(self, rng, groups):
        """Commands, some of them as a transaction. After one that draws by chance nothing is left
        that could differ."""
        packet = []
        while len(packet) < TOGETHER:
            args = commands.make(rng, groups)
            packet.append(args)
            if args[0] == "SPOP" and commands.is_drawn(args):
                packet.append(["DEL", *args[1:2]])
        if rng.random() < 0.3:
            packet = [args if args[0] in NOT_IN_SCRIPTS else ["EVAL", rng.choice(CALLS), "0", *args]
                      for args in packet]
        if rng.random() < 0.3:
            packet = [["MULTI"], *packet, ["EXEC"]]
        return packet

    def alike(self, args, mine, right):
        args = args[3:] if args[0] == "EVAL" else args
        if args[0] == "BITCOUNT" and len(args) == 3 and "syntax error" in str(right):
            return True  # only Valkey takes a start without an end
        if args[0] == "TTL" and all(isinstance(ttl, int) and ttl > 0 for ttl in (mine, right)):
            return abs(mine - right) <= 2  # the servers answer one after the other
        if commands.is_drawn(args) and isinstance(right, list):
            return isinstance(mine, list) and (mine[0], len(mine)) == (right[0], len(right))
        if commands.is_drawn(args):
            return type(mine) is type(right) and (isinstance(mine, str) or mine == right)
        return commands.comparable(args, mine) == commands.comparable(args, right)

    def neutral(self, reply):
        """The reply without what this server is known to word otherwise."""
        return reply

    def compare_streams(self, more_templates=()):
        rng = random.Random(SEED)
        with Typed(self.cluster.port(2)) as ours, Typed(self.redis_port) as theirs:
            old_redis = "redis_version:7.0" in theirs.ask("INFO", "server")
            for number in range(COUNT // TOGETHER):
                batch = [streams.make(rng, more_templates) for _ in range(TOGETHER)]
                if old_redis:  # it accepts an ID below a deleted one
                    batch = [args for args in batch if args[0] != "XSETID"]
                packet = rng.choice([batch, [["MULTI"], *batch, ["EXEC"]],
                                     [streams.in_script(rng, args) for args in batch]])
                replies = []
                for connection in (ours, theirs):
                    connection.ask("HELLO", "23"[number % 2])
                    connection.ask("PING" if number % 7 else "FLUSHDB")
                    connection.send_raw(b"".join(encode(*args) for args in packet))
                    got = [connection.read() for _ in packet]
                    if packet[0] == ["MULTI"]:
                        got = got[-1][1:] if isinstance(got[-1], list) else got[1:-1]
                    replies.append(got)
                for args, mine, right in zip(batch, *replies, strict=True):
                    self.assertEqual(streams.comparable(args, self.neutral(mine), old_redis),
                                     streams.comparable(args, self.neutral(right), old_redis), args)
        self.assertEqual(len(self.cluster.digests()), 1)


class SameAsRedis(Comparison):
    @needs_redis_7_0
    def test_random_commands(self):
        for protocol in ("2", "3"):
            for groups in (["string", "hash", "generic"], ["set", "generic"], ["list", "generic"],
                           ["zset", "names", "set"], ["bits"], ["sort"], ["counts"], ["places"],
                           list(commands.TEMPLATES)):
                with self.subTest(protocol=protocol, groups=groups):
                    self.compare(protocol, groups, COUNT // 18)
        self.assertEqual(len(self.cluster.digests()), 1)

    def test_blocking_commands(self):
        for protocol in ("2", "3"):
            with self.subTest(protocol=protocol):
                self.compare(protocol, ["blocking"], COUNT // 8)

    def test_long_collections(self):
        """The same where they are kept in chunks."""
        for groups in (["hash", "generic"], ["set", "generic"], ["list", "generic"],
                       ["zset", "set", "sort"]):
            with self.subTest(groups=groups):
                self.compare("3", groups, COUNT // 8, long=True)
        self.assertEqual(len(self.cluster.digests()), 1)

    @needs_redis_7_0
    def test_streams(self):
        """Directly, in transactions and in scripts. More is compared with Redis 7.2 than 7.0."""
        self.compare_streams()

    @needs_redis_7_0
    def test_scripts(self):
        """A reply like Redis' own, to every script of the list, in both protocols."""
        with Typed(self.cluster.port(2)) as ours, Typed(self.redis_port) as theirs:
            for protocol in ("2", "3"):
                for connection in (ours, theirs):
                    connection.ask("HELLO", protocol)
                for text in scripts.TEXTS:
                    with self.subTest(protocol=protocol, text=text):
                        self.assertEqual(*(connection.ask("EVAL", text, "0")
                                           for connection in (ours, theirs)))


if __name__ == "__main__":
    unittest.main(verbosity=2)
