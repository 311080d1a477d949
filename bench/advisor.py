#!/usr/bin/env python3
"""The advisor's estimate beside the stale reads of a recorded run: ./dev bench --advisor.

A follower's links are delayed. Reads go to it and writes to the leader, both at random times and
without waiting for replies. Each workload runs at `linearizable` for the estimate, and again with
the same requests under the suggested policy. In the second run's history, a read is

  stale     if it missed a write that was acknowledged before the read was sent;
  outdated  if it missed one that was acknowledged before the leader would have confirmed a
            linearizable read. Those are the reads that the advisor counts.

KVORUM_BIN is the program.
"""

import argparse
import bisect
import json
import random
import threading
import time
from dataclasses import dataclass
from typing import Any

from systems import NODES
from harness import Cluster, RespError, run, wait_for

PREFIX = "cache:"


@dataclass
class Operation:
    due: float  # seconds from the start of the run
    key: str
    value: int = 0  # written or returned; the writes of a run have rising values
    sent: float = 0
    answered: float = 0
    failed: bool = False


def schedule(rate: float, seconds: float, keys: int, seed: int) -> list[Operation]:
    """Poisson arrivals on uniformly chosen keys."""
    generator = random.Random(seed)
    operations: list[Operation] = []
    due = 0.0
    while (due := due + generator.expovariate(rate)) < seconds:
        operations.append(Operation(due, f"{PREFIX}{generator.randrange(keys)}"))
    return operations


def drive(cluster: Cluster, node: int, operations: list[Operation], writes: bool) -> None:
    with cluster.connect(node) as connection:
        def receive() -> None:
            for operation in operations:
                reply = connection.read()
                operation.answered = time.monotonic()
                operation.failed = isinstance(reply, RespError)
                if not writes and not operation.failed:
                    operation.value = int(reply or 0)

        receiver = threading.Thread(target=receive)
        receiver.start()
        start = time.monotonic()
        for number, operation in enumerate(operations, 1):
            time.sleep(max(0.0, start + operation.due - time.monotonic()))
            operation.sent = time.monotonic()
            if writes:
                operation.value = number
                connection.send("SET", operation.key, number)
            else:
                connection.send("GET", operation.key)
        receiver.join()


def record(cluster: Cluster, leader: int, follower: int, write_rate: float,
           options: argparse.Namespace) -> tuple[list[Operation], list[Operation]]:
    cluster.ask(leader, "FLUSHDB")
    cluster.ask(follower, "DBSIZE")  # waits until the follower has applied that
    cluster.ask(leader, "KV.ADVISE", "RESET")
    reads = schedule(options.reads, options.seconds, options.keys, 1)
    writes = schedule(write_rate, options.seconds, options.keys, 2)
    writer = threading.Thread(target=drive, args=(cluster, leader, writes, True))
    writer.start()
    drive(cluster, follower, reads, False)
    writer.join()
    if any(operation.failed or not operation.answered for operation in reads + writes):
        raise SystemExit("a request failed, so the runs are not comparable")
    return reads, writes


def share_missing_a_write(reads: list[Operation], writes: list[Operation], slack: float) -> float:
    """Of the reads, those older than a write acknowledged up to `slack` after they were sent."""
    by_key: dict[str, list[Operation]] = {}
    for write in writes:
        by_key.setdefault(write.key, []).append(write)
    missed = 0
    for read in reads:
        history = by_key.get(read.key, [])
        newer = bisect.bisect_right(history, read.value, key=lambda write: write.value)
        missed += newer < len(history) and history[newer].answered < read.sent + slack
    return missed / len(reads)


def mean_latency(operations: list[Operation]) -> float:
    return sum(operation.answered - operation.sent for operation in operations) / len(operations)


def measure(cluster: Cluster, leader: int, follower: int, write_rate: float,
            options: argparse.Namespace) -> str:
    strong_reads, _ = record(cluster, leader, follower, write_rate, options)
    report = json.loads(run("advise", "-p", cluster.port(leader), "--json").stdout)
    row: dict[str, Any] = next(row for row in report["rows"] if row["prefix"] == PREFIX)
    if row["command"] is None:
        raise SystemExit(f"the advisor suggests nothing after {row['samples']} samples")
    cluster.ask(leader, *row["command"].split())
    reads, writes = record(cluster, leader, follower, write_rate, options)
    cluster.ask(leader, "KV.POLICY", "DEL", "main", PREFIX)
    if cluster.leader() != leader:
        raise SystemExit("the leader changed, so the runs are not comparable")
    saved = mean_latency(strong_reads) - mean_latency(reads)
    outdated = share_missing_a_write(reads, writes, saved - options.delay_ms / 1000)
    return (f"| {write_rate:g} | {row['suggested_level']} | {row['samples']} "
            f"| {row['stale_ppm'] / 1e6:.2%} | {outdated:.2%} "
            f"| {share_missing_a_write(reads, writes, 0):.2%} "
            f"| {row['saved_usec'] / 1000:.1f} ms | {saved * 1000:.1f} ms |")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--delay-ms", type=int, default=10, help="each way")
    parser.add_argument("--reads", type=float, default=500, help="per second")
    parser.add_argument("--writes", type=float, nargs="+", default=[10, 50, 200], help="per second")
    parser.add_argument("--keys", type=int, default=20)
    parser.add_argument("--seconds", type=float, default=20, help="of each run")
    options = parser.parse_args()
    cluster = Cluster(3)
    try:
        wait_for(lambda: cluster.ask(1, "KV.ADVISE"), "the cluster version to rise")
        leader = cluster.leader()
        follower = leader % 3 + 1
        for node in NODES:
            if node != follower:
                cluster.ask(leader, "KV.FAULT", "DELAY", node, follower, f"{options.delay_ms}ms")
        print("| Writes/s | Level | Samples | Estimate | Outdated | Stale | Estimated saving "
              "| Measured saving |\n" + "|---" * 8 + "|", flush=True)
        for write_rate in options.writes:
            print(measure(cluster, leader, follower, write_rate, options), flush=True)
    finally:
        cluster.destroy()


if __name__ == "__main__":
    main()
