#!/usr/bin/env python3
"""The advisor's estimate beside the stale reads of a recorded run: ./dev bench --advisor.

A follower's links are delayed. Reads go to it and writes to the leader, without waiting for
replies. Each pattern runs at `linearizable` for the estimate, and again with the same requests
under the policy `bounded:1s`. In the second run's history, a read is

  stale     if it missed a write that was acknowledged before the read was sent;
  outdated  if it missed one that was acknowledged before the leader would have confirmed a
            linearizable read. Those are the reads that the advisor counts.

It exits with 1 if more reads are stale than the upper end of an estimate.
KVORUM_BIN is the program.
"""

import argparse
import bisect
import json
import random
import re
import sys
import threading
import time
from dataclasses import dataclass
from typing import Any, Callable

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


Traffic = tuple[list[Operation], list[Operation]]  # reads and writes
Pattern = Callable[[argparse.Namespace], Traffic]


def random_writes(rate: float) -> Pattern:
    return lambda options: (schedule(options.reads, options.seconds, options.keys, 1),
                            schedule(rate, options.seconds, options.keys, 2))


def bursts(options: argparse.Namespace) -> Traffic:
    """Every key is written once in five seconds, all of them together."""
    writes = [Operation(start, f"{PREFIX}{key}")
              for start in range(2, int(options.seconds), 5) for key in range(options.keys)]
    return schedule(options.reads, options.seconds, options.keys, 1), writes


def reads_after_writes(options: argparse.Namespace) -> Traffic:
    """Each new key is read once, up to six link delays after its write, as after a redirect."""
    generator = random.Random(3)
    writes = schedule(50, options.seconds, 1 << 40, 2)
    reads = [Operation(write.due + generator.uniform(0, 6 * options.delay_ms / 1000), write.key)
             for write in writes]
    return sorted(reads, key=lambda read: read.due), writes


PATTERNS: dict[str, Pattern] = {
    "2 writes/s": random_writes(2),
    "50 writes/s": random_writes(50),
    "200 writes/s": random_writes(200),
    "Bursts of writes": bursts,
    "Reads just after writes": reads_after_writes,
}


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


def record(cluster: Cluster, leader: int, follower: int, traffic: Traffic) -> Traffic:
    cluster.ask(leader, "FLUSHDB")
    cluster.ask(follower, "DBSIZE")  # waits until the follower has applied that
    cluster.ask(leader, "KV.ADVISE", "RESET")
    reads, writes = traffic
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


def measure(cluster: Cluster, leader: int, follower: int, name: str, pattern: Pattern,
            options: argparse.Namespace) -> bool:
    """Prints the pattern's row. False if the estimate was too low."""
    strong_reads, _ = record(cluster, leader, follower, pattern(options))
    report = json.loads(run("advise", "-p", cluster.port(leader), "--json").stdout)
    row: dict[str, Any] = next(row for row in report["rows"] if row["prefix"] == PREFIX)
    upper = re.search(r"up to ([\d.]+)%", row["stale"])
    if upper is None:
        raise SystemExit(f"the advisor has no estimate after {row['samples']} samples")
    cluster.ask(leader, "KV.POLICY", "SET", "main", PREFIX, "bounded:1s")
    reads, writes = record(cluster, leader, follower, pattern(options))
    cluster.ask(leader, "KV.POLICY", "DEL", "main", PREFIX)
    if cluster.leader() != leader:
        raise SystemExit("the leader changed, so the runs are not comparable")
    saved = mean_latency(strong_reads) - mean_latency(reads)
    outdated = share_missing_a_write(reads, writes, saved - options.delay_ms / 1000)
    stale = share_missing_a_write(reads, writes, 0)
    print(f"| {name} | {row['stale']} | {outdated:.2%} "
          f"| {stale:.2%} | {row['saved_usec'] / 1000:.1f} ms | {saved * 1000:.1f} ms |",
          flush=True)
    return stale * 100 <= float(upper[1])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--delay-ms", type=int, default=10, help="each way")
    parser.add_argument("--reads", type=float, default=500, help="per second")
    parser.add_argument("--writes", type=float, nargs="+",
                        help="per second, at random times, instead of the five patterns")
    parser.add_argument("--keys", type=int, default=20)
    parser.add_argument("--seconds", type=float, default=20, help="of each run")
    options = parser.parse_args()
    patterns = PATTERNS if options.writes is None else {
        f"{rate:g} writes/s": random_writes(rate) for rate in options.writes}
    cluster = Cluster(3)
    try:
        wait_for(lambda: cluster.ask(1, "KV.ADVISE"), "the cluster version to rise")
        leader = cluster.leader()
        follower = leader % 3 + 1
        for node in NODES:
            if node != follower:
                cluster.ask(leader, "KV.FAULT", "DELAY", node, follower, f"{options.delay_ms}ms")
        print("| Pattern | Estimate | Outdated | Stale | Estimated saving "
              "| Measured saving |\n" + "|---" * 6 + "|", flush=True)
        within = [measure(cluster, leader, follower, name, pattern, options)
                  for name, pattern in patterns.items()]
    finally:
        cluster.destroy()
    sys.exit(0 if all(within) else 1)


if __name__ == "__main__":
    main()
