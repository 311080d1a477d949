"""The random comparison of redis_test.py, beside Valkey 9 and Redis 8 where they are installed.

KVORUM_VALKEY and KVORUM_REDIS_SERVER name other programs than those in build/servers/.
"""
# Test group: check

import re
import shutil
import subprocess
import unittest

from redis_api import redis_commands as commands
from redis_api import redis_streams as streams
from harness import newer_server
from redis_api.redis_test import COUNT, Comparison

VALKEY = newer_server("valkey-server", "KVORUM_VALKEY")
REDIS_8 = newer_server("redis-server", "KVORUM_REDIS_SERVER")
# The parts of error messages in which the servers differ from each other.
OTHER_WORDING = re.compile(
    r"Redis | script: .*|(?<=for each stream key an ID).*|"
    r"could not decode requested zset member|member \S* does not exist|"
    r"Unknown (Redis )?command called from script|unknown subcommand '.*HELP.")


def version_of(program):
    if shutil.which(program) is None:
        return ()
    text = subprocess.check_output([program, "--version"], text=True)
    return tuple(map(int, re.search(r" v=(\d+)\.(\d+)", text).groups()))


def differs_in_valkey(args):
    """Valkey takes the largest index of LSET for the last element. In a large sorted set it counts
    a negative LIMIT offset from the end; in a small one it returns nothing, as Redis does."""
    if {"ZRANGE", "ZRANGESTORE"} & set(args) and "LIMIT" in args[:-1]:
        return str(args[args.index("LIMIT") + 1]).startswith("-")
    return {"LSET", str(2**63 - 1)} <= set(args)


class BesideNewerServer(Comparison):
    def neutral(self, reply):
        if isinstance(reply, tuple) and reply[0] == "-":
            return "-", OTHER_WORDING.sub("", reply[1])
        if isinstance(reply, list):  # each version estimates the progress of a group differently
            return [None if name in ("lag", "entries-read") else self.neutral(item)
                    for name, item in zip([None, *reply], reply)]
        return reply

    def alike(self, args, mine, right):
        command = args[3:] if args[0] == "EVAL" else args
        if command[0] in ("BITCOUNT", "BITPOS") and isinstance(right, tuple):
            return isinstance(mine, tuple) or mine in (0, -1)  # Redis 7.0 looks at the key first
        if command[0] == "TTL" and isinstance(right, int) and right > 0:
            return isinstance(mine, int) and mine > 0
        return super().alike(args, self.neutral(mine), self.neutral(right))

    def packet(self, rng, groups):
        return [args for args in super().packet(rng, groups) if not differs_in_valkey(args)]


@unittest.skipUnless(version_of(VALKEY) >= (9, 1), "needs Valkey 9.1")
class SameAsValkey(BesideNewerServer):
    program = VALKEY

    def test_random_commands(self):
        for protocol in ("2", "3"):
            for group in commands.TEMPLATES:
                with self.subTest(protocol=protocol, group=group):
                    self.compare(protocol, [group, "generic"], COUNT // 18)

    def test_added_commands(self):
        for protocol in ("2", "3"):
            self.compare(protocol, ["valkey9"], COUNT // 4)

    def test_streams(self):
        self.compare_streams()


@unittest.skipUnless(version_of(REDIS_8) >= (8, 8), "needs Redis 8.8")
class SameAsRedis8(BesideNewerServer):
    program = REDIS_8

    def test_added_commands(self):
        for protocol in ("2", "3"):
            self.compare(protocol, ["redis8"], COUNT // 4)

    def test_streams(self):
        self.compare_streams(streams.REDIS_8)


if __name__ == "__main__":
    unittest.main(verbosity=2)
