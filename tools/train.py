#!/usr/bin/env python3
"""Runs typical loads on three nodes, so that an instrumented program records its profile.

usage: train.py PROGRAM
"""

import pathlib
import shlex
import subprocess
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "tests" / "e2e"))

from harness import Connection, free_base_port, wait_for  # noqa: E402

KEY = "key:__rand_int__"
LIMITER = ("local n = redis.call('INCR', KEYS[1]) "
           "if n == 1 then redis.call('PEXPIRE', KEYS[1], 60000) end return n")
STRINGS = ("-t set", "-t get", f"set {KEY} value ex 600", f"mget {KEY} {KEY}", f"del {KEY}")
COLLECTIONS = ("-t incr", "-t hset", "-t sadd", "-t zadd", "hget myhash element:__rand_int__",
               "hset user:__rand_int__ name value", "hgetall user:__rand_int__",
               "zrange myzset 0 9 withscores", "expire counter:__rand_int__ 600")
ORDERED = ("-t lpush", "lrange mylist 0 9", "-t rpop", "xadd events maxlen ~ 1000 * field value",
           "publish news message", f"eval {shlex.quote(LIMITER)} 1 rate:__rand_int__",
           "pfadd visitors __rand_int__", "pfadd page:__rand_int__ visitor", "pfcount visitors")
# These options replace those of run_loads().
LONG_VALUES = tuple(f"-d {size} -r {keys} -n {2 * keys} -c 8 -t set,get"
                    for size, keys in ((1024, 5000), (16384, 1000), (262144, 100)))
# Each keyspace's options, and its loads.
KEYSPACES = {"ordered": STRINGS + COLLECTIONS + ORDERED + LONG_VALUES,
             "ordered partitions=16 scope=partition": STRINGS + COLLECTIONS[:1],
             "leaderless": STRINGS + LONG_VALUES[:2],
             "leaderless w=2 r=2": STRINGS[:2],
             "leaderless conflict=merge": STRINGS[:2] + COLLECTIONS[:4]}
# Pipeline depths, and the requests of each load. The first two loads, SET and GET, get more.
DEPTHS = {1: 2000, 16: 40_000}


def run_loads(port: int, database: int, loads: tuple[str, ...]) -> None:
    for number, load in enumerate(loads):
        for depth, requests in DEPTHS.items():
            subprocess.run(["redis-benchmark", "-q", "-p", str(port), "--dbnum", str(database),
                            "-r", "100000", "-d", "64", "-P", str(depth),
                            "-n", str(requests * (6 if number < 2 else 1)), *shlex.split(load)],
                           check=True, capture_output=True)


def train(port: int, database: int, options: str, loads: tuple[str, ...]) -> None:
    name = f"training{database}"
    with Connection(port) as node:
        wait_for(lambda: node.ask("KV.KEYSPACE", "CREATE", name, *options.split(),
                                  f"id={database}"), "the keyspace")
        node.ask("SELECT", name)
        wait_for(lambda: node.ask("SET", "ready", 1), "a write")
        where = node.ask("KV.WHERE", "ready")
    leader = int(where[where.index("leader") + 1]) if options.startswith("ordered") else 1
    run_loads(port + leader - 1, database, loads)
    run_loads(port + leader % 3, database, loads[:2])


def main(program: str) -> None:
    port = free_base_port()
    with tempfile.TemporaryDirectory() as folder:
        def cluster(*words: str) -> None:
            subprocess.run([program, "cluster", *words, "--data", f"{folder}/data"], check=True,
                           stdout=subprocess.DEVNULL)

        cluster("start", "--base-port", str(port), "--detach")
        try:
            for database, (options, loads) in enumerate(KEYSPACES.items(), 20):
                train(port, database, options, loads)
            cluster("stop")
            cluster("start", "--detach")  # loading the data is part of the profile
        finally:
            cluster("stop")


if __name__ == "__main__":
    main(sys.argv[1])
