#!/usr/bin/env python3
"""Instructions per request, counted with callgrind on three nodes in one thread.

usage: instructions.py [--against BIN | --audit [N]] [--only TEXT] [--pipeline N] [--profiles DIR]
  --against   also count another build, and print this build's count divided by that one's
  --audit     count while an audit samples one of N keys, and divide by the count without one. The
              default, 256, gives 2,000 records a second at half a million requests a second
  --only      run only the loads whose name contains TEXT
  --pipeline  pipeline depth of each of the 50 connections, 1 to 64 (16)
  --profiles  keep the profiles of each load there, for callgrind_annotate

KVORUM_BIN and BIN each name a build's bench/request_path, or the kvorum in that build's directory.
bench/README.md describes what is counted.
"""

import argparse
import hashlib
import os
import pathlib
import random
import re
import shutil
import subprocess
import sys
import tempfile
from typing import Callable, NamedTuple, Optional

from systems import LIMITER, NODES, VALUE, key

from harness import BINARY, encode

KEYS = 2000
CONNECTIONS = 50
ROUNDS = 2  # for each role, after one to warm up
REQUESTS = 3200  # per round
TRANSACTION_REQUESTS = 4  # MULTI, two commands and EXEC
AUDIT_SAMPLE = 256
LIMITER_SHA = hashlib.sha1(LIMITER.encode()).hexdigest()
DRIVER = "request_path"
ERROR_REPLY = 3  # an exit code of the driver


class Load(NamedTuple):
    name: str
    request: Callable[[int], tuple[object, ...]]  # from a key's number
    keyspace: str = "main"
    reads: bool = False
    level: str = "default"  # of reads
    policies: tuple[str, ...] = ()  # prefixes that get the level `linearizable`
    follow_up: Optional[Callable[[int], tuple[object, ...]]] = None  # both run in one transaction


def set_request(number: int) -> tuple[object, ...]:
    return ("SET", key(number), VALUE)


def get_request(number: int) -> tuple[object, ...]:
    return ("GET", key(number))


LOADS = (
    Load("SET", set_request),
    Load("GET", get_request, reads=True),
    Load("GET with policies", get_request, reads=True, policies=("cache:", "key:", "lock:")),
    Load("lease GET", get_request, reads=True, level="lease"),
    Load("HSET", lambda number: ("HSET", "hash", f"element:{number:012d}", VALUE)),
    Load("ZADD", lambda number: ("ZADD", "zset", 0, f"element:{number:012d}")),
    Load("LPUSH", lambda _: ("LPUSH", "list", VALUE)),
    Load("rate-limiter script", lambda number: ("EVALSHA", LIMITER_SHA, 1, f"r:{number:012d}")),
    Load("MULTI INCR EXPIRE EXEC", lambda number: ("INCR", f"n:{number:012d}"),
         follow_up=lambda number: ("EXPIRE", f"n:{number:012d}", 3600)),
    Load("eventual SET", set_request, "fast"),
    Load("eventual GET", get_request, "fast", reads=True),
    Load("merging INCR", lambda number: ("INCR", f"n:{number:012d}"), "merged"),
)


class Count(NamedTuple):
    leader: float
    follower: float  # the mean of the two


def fill_requests(load: Load) -> list[bytes]:
    fill = set_request if load.reads else load.request
    return [encode(*fill(number)) for number in range(KEYS)]


def round_requests(load: Load) -> list[bytes]:
    numbers = random.Random(1).choices(range(KEYS), k=REQUESTS)
    if load.follow_up is None:
        return [encode(*load.request(number)) for number in numbers]
    return [encode(*command) for number in numbers[:REQUESTS // TRANSACTION_REQUESTS]
            for command in (("MULTI",), load.request(number), load.follow_up(number), ("EXEC",))]


def send(node: int, client: int, requests: list[bytes]) -> bytes:
    data = b"".join(requests)
    return b"send %d %d %d %d\n%s" % (node, client, len(requests), len(data), data)


def batches(requests: list[bytes], depth: int) -> bytes:
    """In each batch, every connection sends one pipeline to the leader."""
    pipelines = [requests[first:first + depth] for first in range(0, len(requests), depth)]
    return b"".join(
        b"".join(send(0, client, pipeline)
                 for client, pipeline in enumerate(pipelines[first:first + CONNECTIONS]))
        + b"wait\n" for first in range(0, len(pipelines), CONNECTIONS))


def administer(*command: object, nodes: int = 1) -> bytes:
    """On a connection that sends no load."""
    return b"".join(send(node, CONNECTIONS, [encode(*command)])
                    for node in range(nodes)) + b"wait\n"


def setup_steps(load: Load) -> bytes:
    commands: list[tuple[object, ...]] = [("SCRIPT", "LOAD", LIMITER)]
    if load.keyspace == "merged":
        commands.append(("KV.KEYSPACE", "CREATE", "merged", "leaderless", "conflict=merge"))
    commands += [("KV.POLICY", "SET", load.keyspace, prefix, "linearizable")
                 for prefix in load.policies]
    steps = [send(0, CONNECTIONS, [encode(*command)]) + b"settle\nwait\n" for command in commands]
    steps += [batches([encode(*command)] * CONNECTIONS, 1)
              for command in (("SELECT", load.keyspace), ("KV.LEVEL", "read", load.level))]
    return b"".join(steps) + batches(fill_requests(load), KEYS // CONNECTIONS) + b"settle\n"


def all_steps(load: Load, depth: int, audit: Optional[int]) -> bytes:
    """The input of bench/request_path.cc. It makes one profile for each field of Count."""
    steps = setup_steps(load)
    if load.follow_up is not None:  # a pipeline holds whole transactions
        depth += -depth % TRANSACTION_REQUESTS
    one_round = batches(round_requests(load), depth)
    if audit is not None:
        steps += administer("KV.AUDIT", "START", 1, audit, nodes=len(NODES))
        # At full speed, the tool polls about once in a round.
        one_round += administer("KV.AUDIT", "READ", nodes=len(NODES))
    steps += one_round + b"instrument\n"
    for role in Count._fields:
        steps += b"count %s\n%sdump\n" % (role.encode(), one_round * ROUNDS)
    return steps


def read_total(profile: str) -> int:
    with open(profile, encoding="utf-8", errors="replace") as file:
        return int(re.findall(r"^totals: (\d+)", file.read(), re.M)[0])


def find_driver(program: str) -> str:
    path = pathlib.Path(shutil.which(program) or program).resolve()
    if not path.name.startswith(DRIVER):
        path = path.parent.parent.parent / "bench" / DRIVER  # from src/app/kvorum
    if not shutil.which(path):
        sys.exit(f"instructions.py: the build of {program} has no bench/{DRIVER}; "
                 "run `./dev bench --instructions` in its checkout first")
    return str(path)


def count_all(driver: str, loads: list[Load], options: argparse.Namespace,
              label: str, audit: Optional[int] = None) -> dict[str, Count]:
    """Each load gets a new cluster, so its count does not depend on the others."""
    counts = {}
    for load in loads:
        with tempfile.TemporaryDirectory(prefix="instructions-") as folder:
            run = subprocess.run(
                ["valgrind", "--quiet", "--tool=callgrind", "--instr-atstart=no",
                 "--collect-atstart=no", f"--callgrind-out-file={folder}/profile", driver],
                input=all_steps(load, options.pipeline, audit), capture_output=True, check=False)
            if run.returncode == ERROR_REPLY and label == "other":  # it may lack the command
                print(f"{load.name} is skipped: {run.stdout.decode().strip()}", file=sys.stderr)
                continue
            if run.returncode != 0:
                output = (run.stdout + run.stderr).decode(errors="replace")
                sys.exit(f"instructions.py: {load.name} failed:\n{output}")
            profiles = [f"{folder}/profile.{number}" for number in (1, 2)]
            leader, followers = (read_total(one) / (ROUNDS * REQUESTS) for one in profiles)
            counts[load.name] = Count(leader, followers / (len(NODES) - 1))
            if options.profiles:
                os.makedirs(options.profiles, exist_ok=True)
                for role, profile in zip(Count._fields, profiles, strict=True):
                    name = f"{label}.{load.name}.{role}".replace(" ", "-")
                    shutil.copy(profile, os.path.join(options.profiles, name))
    return counts


def cells(load: Load, ours: Optional[Count], theirs: Optional[Count], compare: bool) -> list[str]:
    row = []
    for role in Count._fields:
        shown = role == "leader" or not load.reads  # followers take no part in a read
        one, other = (getattr(count, role) if count and shown else 0 for count in (ours, theirs))
        row.append(f"{one:,.0f}" if one else "-")
        if compare:
            row.append(f"{other:,.0f}" if other else "-")
            row.append(f"{one / other:.3f}" if one and other else "-")
    return row


def main() -> None:
    parser = argparse.ArgumentParser(usage=__doc__)
    baseline = parser.add_mutually_exclusive_group()
    baseline.add_argument("--against")
    baseline.add_argument("--audit", type=int, nargs="?", const=AUDIT_SAMPLE, metavar="N")
    parser.add_argument("--only", default="")
    parser.add_argument("--pipeline", type=int, choices=range(1, 65), default=16, metavar="N")
    parser.add_argument("--profiles")
    options = parser.parse_args()
    if options.audit is not None and options.audit < 1:
        parser.error("--audit needs a positive number")
    loads = [load for load in LOADS if options.only.lower() in load.name.lower()]
    if not loads:
        sys.exit(f"instructions.py: no load's name contains '{options.only}'")
    if not shutil.which("valgrind"):
        sys.exit("instructions.py: valgrind is not installed")
    driver = find_driver(BINARY)
    other = driver if options.audit else options.against and find_driver(options.against)
    ours = count_all(driver, loads, options, "this", options.audit)
    theirs = count_all(other, loads, options, "other") if other else {}
    comparison = ["no audit" if options.audit else "other", "ratio"] if other else []
    rows = [["instructions per request", "leader", *comparison, "follower", *comparison]]
    rows += [[load.name, *cells(load, ours.get(load.name), theirs.get(load.name), bool(comparison))]
             for load in loads]
    for name, *numbers in rows:
        print(f"{name:<24}" + "".join(f"{number:>10}" for number in numbers))


if __name__ == "__main__":
    main()
