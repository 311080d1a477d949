#!/usr/bin/env python3
"""Hit rate of a cache under a Zipfian load, beside Redis holding as many keys.

usage: eviction.py [POLICY ...]

The client reads through a follower and writes what it misses. KVORUM_BIN is the program.
"""

import contextlib
import itertools
import random
import re
import sys
from typing import Any

from systems import Ours, Redis
from harness import Connection, encode

KEYS = 200_000
REQUESTS = 1_200_000  # the first half warms the cache
PIPELINE = 100
VALUE = "x" * 200
MAXMEMORY = 5_000_000


def field(connection: Connection, name: str) -> int:
    return int(re.findall(rf"^{name}:(\d+)", connection.ask("INFO"), re.M)[0])


def run(connection: Connection, keys: list[int], size_field: str) -> tuple[float, int, int]:
    """The hit rate in percent, the keys held, and the largest size that INFO reported."""
    hits = peak = 0
    for first in range(0, len(keys), PIPELINE):
        batch = [f"key:{key:08}" for key in keys[first:first + PIPELINE]]
        connection.send_raw(b"".join(encode("GET", key) for key in batch))
        missed = [key for key in batch if connection.read() is None]
        connection.send_raw(b"".join(encode("SET", key, VALUE) for key in missed))
        if any(connection.read() != "OK" for _ in missed):
            sys.exit("a write failed")
        hits += PIPELINE - len(missed) if first >= len(keys) // 2 else 0
        if first % (10 * PIPELINE) == 0:
            peak = max(peak, field(connection, size_field))
    return 200 * hits / len(keys), connection.ask("DBSIZE"), peak


def limit_redis_to(connection: Connection, held: int) -> None:
    connection.ask("EVAL", "for i = 1, ARGV[1] do "
                   "redis.call('SET', string.format('key:%08d', i), ARGV[2]) end", 0, held, VALUE)
    connection.ask("CONFIG", "SET", "maxmemory", field(connection, "used_memory"))
    connection.ask("FLUSHALL")


def main() -> None:
    weights = list(itertools.accumulate(rank ** -0.99 for rank in range(1, KEYS + 1)))
    keys = random.Random(1).choices(range(KEYS), cum_weights=weights, k=REQUESTS)
    print("| policy | hit rate, % | keys | largest size / limit | Redis: hit rate, % | keys |")
    print("|---|---:|---:|---:|---:|---:|")
    for policy in sys.argv[1:] or ["allkeys-lru", "allkeys-lfu"]:
        with contextlib.closing(Ours()) as ours, \
                Connection(ours.port(ours.leader() % 3 + 1)) as connection:
            connection.ask("CONFIG", "SET", "maxmemory", MAXMEMORY, "maxmemory-policy", policy)
            rate, held, peak = run(connection, keys, "used_memory_logical")
        redis: Any = Redis(0)
        with contextlib.closing(redis), Connection(redis.port(1)) as connection:
            limit_redis_to(connection, held)
            connection.ask("CONFIG", "SET", "maxmemory-policy", policy)
            their_rate, they_held, _ = run(connection, keys, "used_memory")
        print(f"| `{policy}` | {rate:.1f} | {held:,} | {peak / MAXMEMORY:.3f} | {their_rate:.1f} | "
              f"{they_held:,} |", flush=True)


if __name__ == "__main__":
    main()
