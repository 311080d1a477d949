#!/usr/bin/env python3
"""What idle partitions cost, in instructions of the leader of a three-node cluster under callgrind.

usage: idle.py [--partitions N] [--leaderless] [--profiles DIR]
  --partitions  idle partitions to add, in other keyspaces than the one that is read (1000)
  --leaderless  add leaderless partitions, and read a leaderless keyspace
  --profiles    keep the leader's profiles there, for callgrind_annotate

Counts a GET, and a second without requests, before and after the partitions are added. A GET's
count excludes what the node would have spent in the same time without requests. The 50 connections
do not pipeline: long iterations would delay the periodic work, and too much would be excluded.
Heartbeats are one second apart here. KVORUM_BIN is the program.
"""

import argparse
import contextlib
import os
import shutil
import time
from typing import NamedTuple

from instructions import LOADS, TIMEOUT_SECONDS, CountedCluster, Load
from systems import NODES

from harness import BINARY, wait_for

KEYSPACE_PARTITIONS = 100
# Both span many heartbeats, so that one more or less hardly matters.
IDLE_SECONDS = 20
BUSY_SECONDS = 30


class Cost(NamedTuple):
    get: float
    idle_second: float


def add_partitions(cluster: CountedCluster, count: int, leaderless: bool) -> None:
    with cluster.connect(cluster.leader) as connection:
        for first in range(0, count, KEYSPACE_PARTITIONS):
            connection.ask("KV.KEYSPACE", "CREATE", f"idle{first}",
                           "leaderless" if leaderless else "ordered",
                           f"partitions={min(KEYSPACE_PARTITIONS, count - first)}")

    def is_settled(node: int) -> bool:
        words = cluster.status(node).split()
        return "leader:0" not in words and all(
            word == "refilling:0" for word in words if word.startswith("refilling:"))

    wait_for(lambda: all(map(is_settled, NODES)), "the new partitions", TIMEOUT_SECONDS)
    time.sleep(IDLE_SECONDS)  # for the leaders to be balanced


def measure(cluster: CountedCluster, requests: list[bytes], profile: str) -> Cost:
    leader = cluster.nodes[cluster.leader]

    def count(label: str) -> tuple[int, float]:
        counted = leader.count()
        if profile:
            shutil.copy(leader.last_profile(), f"{profile}.{label}")
        return counted

    leader.control("instrumentation", "on")
    cluster.send(requests, cluster.depth)
    leader.count()
    time.sleep(IDLE_SECONDS)
    idle, idle_seconds = count("idle")
    sent, end = 0, time.monotonic() + BUSY_SECONDS
    while time.monotonic() < end:
        cluster.send(requests, cluster.depth)
        sent += len(requests)
    busy, busy_seconds = count("GET")
    leader.control("instrumentation", "off")
    return Cost((busy - idle / idle_seconds * busy_seconds) / sent, idle / idle_seconds)


def compare(load: Load, options: argparse.Namespace) -> tuple[Cost, Cost]:
    def profile(label: str) -> str:
        return os.path.join(options.profiles, label) if options.profiles else ""

    with contextlib.ExitStack() as cleanup:
        cluster = CountedCluster(BINARY, 1, cleanup)
        requests = cluster.prepare(load)
        if requests is None:
            raise SystemExit("idle.py: the keys could not be written")
        before = measure(cluster, requests, profile("before"))
        add_partitions(cluster, options.partitions, options.leaderless)
        after = measure(cluster, requests, profile("after"))
        if cluster.find_leader() != cluster.leader:
            raise SystemExit("idle.py: the leader changed during the run; run it again")
    return before, after


def main() -> None:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("--partitions", type=int, default=1000)
    parser.add_argument("--leaderless", action="store_true")
    parser.add_argument("--profiles")
    options = parser.parse_args()
    if options.partitions < 1:
        parser.error("--partitions must be at least 1")
    if options.profiles:
        os.makedirs(options.profiles, exist_ok=True)
    name = "eventual GET" if options.leaderless else "GET"
    before, after = compare(next(load for load in LOADS if load.name == name), options)
    print(f"{'instructions':<24}{'before':>12}{'after':>12}{'ratio':>8}")
    for label, one, other in zip((name, "idle second"), before, after, strict=True):
        print(f"{label:<24}{one:>12,.0f}{other:>12,.0f}{other / one:>8.2f}")


if __name__ == "__main__":
    main()
