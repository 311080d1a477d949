#!/usr/bin/env python3
"""How long commands on much data delay the clients of another database.

usage: stalls.py [--size N] [--value-bytes N] [--script-seconds S] [--settle S] [--only TEXT]

Runs each case on a three-node cluster, while one client per node sends GETs to another database.
Prints the case's duration, the elections, and the longest GET. KVORUM_BIN is the program.
"""

import argparse
import multiprocessing
import os
import random
import re
import sys
import time
from multiprocessing.connection import Connection as Pipe
from typing import Any, Callable, Iterator, NamedTuple

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "tests", "e2e"))
from harness import Cluster, Connection, RespError, encode, wait_for  # noqa: E402

NODES = (1, 2, 3)
BATCH = 1000
TIMEOUT_SECONDS = 120
LARGE_VALUES = 10
MERGING_MEMBERS = 240_000
MERGING_KEYS = 400_000
LOOP = "local x = 0 for i = 1, tonumber(ARGV[1]) do x = x + i % 7 end return 1"


class Case(NamedTuple):
    name: str
    run: Callable[[], object]
    prepare: Callable[[], object] = lambda: None
    level: str = "linearizable"  # of the GETs


def probe(port: int, pipe: Pipe) -> None:
    """Receives a level, and answers with the longest GET since the last one, and the failures."""
    with Connection(port, TIMEOUT_SECONDS) as connection:
        connection.ask("SELECT", 1)
        longest, failed = 0.0, 0
        while True:
            start = time.monotonic()
            try:
                connection.ask("GET", "probe")
            except RespError:
                failed += 1
            longest = max(longest, time.monotonic() - start)
            if pipe.poll(0.005):
                connection.ask("KV.LEVEL", "READ", pipe.recv())
                pipe.send((longest, failed))
                longest, failed = 0.0, 0


class Workload:
    def __init__(self, connection: Any, args: argparse.Namespace) -> None:
        self.connection = connection
        self.args = args
        self.size: int = args.size
        self.iterations = 0

    def batches(self) -> Iterator[range]:
        for first in range(0, self.size, BATCH):
            yield range(first, min(first + BATCH, self.size))

    def fill_set(self) -> None:
        if not self.connection.ask("EXISTS", "s"):
            for batch in self.batches():
                self.connection.ask("SADD", "s", *batch)

    def set_keys(self, *options: object) -> None:
        for batch in self.batches():
            self.connection.send_raw(b"".join(encode("SET", i, "v", *options) for i in batch))
            for reply in [self.connection.read() for _ in batch]:
                if isinstance(reply, RespError):
                    raise reply

    def fill_expiring(self) -> None:
        """Returns just before the deadline. The first pass measures how long a pass takes."""
        self.connection.ask("FLUSHDB")
        start = time.time()
        self.set_keys("EX", 3600)
        deadline = time.time() + 2 * (time.time() - start) + 1
        self.set_keys("PXAT", int(deadline * 1000))
        if time.time() > deadline - 0.2:
            raise RespError("keys expired before all were written")
        time.sleep(max(0, deadline - 0.1 - time.time()))

    def await_expiry(self) -> None:
        wait_for(lambda: self.connection.ask("DBSIZE") == 0, "expiry", TIMEOUT_SECONDS)

    def large_values(self) -> None:
        value = os.urandom(self.args.value_bytes // 2).hex()
        for i in range(LARGE_VALUES):
            self.connection.ask("SET", f"large:{i}", value)
            self.connection.ask("GET", f"large:{i}")

    def calibrate_script(self) -> None:
        sample = 5_000_000
        start = time.monotonic()
        self.connection.ask("EVAL", LOOP, 0, sample)
        self.iterations = int(sample * self.args.script_seconds / (time.monotonic() - start))

    def on_set(self, command: str) -> Case:
        return Case(f"`{command}`", lambda: self.connection.ask(*command.split()), self.fill_set)

    def cases(self) -> list[Case]:
        size = self.args.size
        commands = ["SUNIONSTORE d s", "ZUNIONSTORE d 1 s", "SORT s", "SORT s STORE d",
                    f"SRANDMEMBER s {size // 2}", f"SRANDMEMBER s -{min(size, 1_000_000)}"]
        return [self.on_set(command) for command in commands] + [
            Case(f"{size:,} keys expire together", self.await_expiry, self.fill_expiring),
            Case(f"SET and GET of {LARGE_VALUES} values of {self.args.value_bytes:,} bytes",
                 self.large_values),
            Case(f"a script of {self.args.script_seconds:g} s",
                 lambda: self.connection.ask("EVAL", LOOP, 0, self.iterations),
                 self.calibrate_script),
        ]


class MergingWorkload(Workload):
    """In a keyspace with conflict=merge."""

    def __init__(self, connection: Any, args: argparse.Namespace, cluster: Any) -> None:
        super().__init__(connection, args)
        self.cluster = cluster
        self.size = min(args.size, MERGING_KEYS)
        connection.ask("KV.KEYSPACE", "CREATE", "merging", "leaderless", "conflict=merge")
        self.writers = [cluster.connect(node, TIMEOUT_SECONDS) for node in NODES]
        for one in (connection, *self.writers):
            one.ask("SELECT", "merging")

    def fill_scores(self, members: int) -> None:
        self.connection.ask("FLUSHDB")
        for first in range(0, min(members, self.size), BATCH):
            self.connection.ask("ZADD", "z", *(word for i in range(first, first + BATCH)
                                               for word in (i * 7919 % members, f"member:{i}")))
        time.sleep(1)

    def sent_bytes(self) -> int:
        return sum(int(count) for node in NODES for count in
                   re.findall(r"\bpeer_bytes_sent:(\d+)", self.cluster.ask(node, "INFO", "ALL")))

    def increment_scores(self, rounds: int) -> None:
        """Each round sends 100 increments to every node, and takes at least 10 ms."""
        for _ in range(rounds):
            end = time.monotonic() + 0.01
            for connection in self.writers:
                connection.send_raw(b"".join(
                    encode("ZINCRBY", "z", 1, f"member:{random.randrange(self.size // 3)}")
                    for _ in range(100)))
            for connection in 100 * self.writers:
                connection.read()
            time.sleep(max(0, end - time.monotonic()))

    def repair(self) -> str:
        """Returns how much more the nodes sent than for the same writes without a partition."""
        start = self.sent_bytes()
        self.increment_scores(500)
        usual = self.sent_bytes() - start
        self.connection.ask("KV.FAULT", "cut", self.cluster.leader() % 3 + 1, "*", "for", "1s")
        self.increment_scores(500)
        return f"{(self.sent_bytes() - start - 2 * usual) / 1e6:.0f} MB of repair traffic"

    def cases(self) -> list[Case]:
        return [
            Case(f"merging: the first `ZREVRANGE` of {min(MERGING_MEMBERS, self.size):,} members",
                 lambda: self.connection.ask("ZREVRANGE", "z", 0, 9),
                 lambda: self.fill_scores(MERGING_MEMBERS)),
            Case(f"merging: {self.size:,} keys expire together", self.await_expiry,
                 self.fill_expiring),
            Case(f"merging: a busy key of {min(150_000, self.size):,} members after a partition "
                 "of 1 s", self.repair, lambda: self.fill_scores(150_000), "prefix"),
        ]


def elections(cluster: Any) -> list[int]:
    return [int(re.findall(r"\belections:(\d+)", cluster.ask(node, "INFO"))[0]) for node in NODES]


def collect(pipes: list[Pipe], level: str = "linearizable") -> tuple[float, int]:
    for pipe in pipes:
        pipe.send(level)
    longest, failed = zip(*(pipe.recv() for pipe in pipes))
    return max(longest), sum(failed)


def measure(cluster: Any, pipes: list[Pipe], case: Case, settle: float) -> str:
    try:
        case.prepare()
    except RespError as error:
        return f"| {case.name} | not run: {error} | | | |"
    before = elections(cluster)
    collect(pipes, case.level)
    start = time.monotonic()
    try:
        note = case.run()
        duration = f"{time.monotonic() - start:.2f}"
        duration += f", {note}" if str(note).endswith("traffic") else ""
    except RespError as error:
        duration = f"failed: {error}"
    time.sleep(settle)
    longest, failed = collect(pipes)
    elected = max(new - old for old, new in zip(before, elections(cluster)))
    return f"| {case.name} | {duration} | {elected} | {longest * 1000:.0f} | {failed} |"


def main() -> None:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("--size", type=int, default=1_000_000, help="members, and expiring keys")
    parser.add_argument("--value-bytes", type=int, default=16 << 20)
    parser.add_argument("--script-seconds", type=float, default=2)
    parser.add_argument("--settle", type=float, default=16,
                        help="seconds to keep measuring after a case; 16 include a checkpoint")
    parser.add_argument("--only", default="", help="run the cases whose name contains this")
    args = parser.parse_args()
    cluster = Cluster(len(NODES), "--databases", 2)
    probes, pipes = [], []
    try:
        leader = cluster.leader()
        wait_for(lambda: cluster.status(leader)["cluster-version"] != "1", "the version")
        for node in NODES:
            ours, theirs = multiprocessing.Pipe()
            probes.append(multiprocessing.Process(target=probe, args=(cluster.port(node), theirs)))
            probes[-1].start()
            theirs.close()
            pipes.append(ours)
        collect(pipes)  # the second database has a leader
        print("| case | seconds | elections | longest GET, ms | failed GETs |\n" + "|---" * 5 + "|")
        with (cluster.connect(leader, TIMEOUT_SECONDS) as connection,
              cluster.connect(leader, TIMEOUT_SECONDS) as merging):
            workloads = [Workload(connection, args), MergingWorkload(merging, args, cluster)]
            cases = [case for one in workloads for case in one.cases() if args.only in case.name]
            for case in [Case("idle", lambda: None), *cases]:
                print(measure(cluster, pipes, case, args.settle), flush=True)
    finally:
        for process in probes:
            process.terminate()
        cluster.destroy()


if __name__ == "__main__":
    main()
