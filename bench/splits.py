#!/usr/bin/env python3
"""The longest wait of a client during a split, beside Valkey's atomic slot migration.

usage: splits.py [KEYS...]

kvorum splits `main` from one partition into four, on three nodes. Valkey moves three quarters of a
primary's slots to three empty primaries. KVORUM_BIN and VALKEY_SERVER name the programs.
"""

import argparse
import concurrent.futures
import contextlib
import itertools
import sys
import threading
import time
from collections.abc import Iterator
from typing import Any, NamedTuple

from systems import NODES, Ours, Processes, Valkey, fill_resp, key
from harness import Connection, RespError, wait_for
from placement_harness import ClusterClient, NotExecuted
from redis_cluster_harness import SLOTS, PartitionedCluster
from split_harness import describe, plan, start

PARTS = 4
COUNTERS = 64  # and as many of the loaded keys are read
PAUSE_SECONDS = 0.001  # between the client's requests
SETTLE_SECONDS = 3  # after the keys are loaded
BASELINE_SECONDS = 5
AFTER_SECONDS = 3
POLL_SECONDS = 0.05
TIMEOUT_SECONDS = 1800  # of the whole change


class Splitting:
    """The client uses the Cluster port."""

    name = "kvorum"

    def __init__(self) -> None:
        self.cluster = PartitionedCluster(1, len(NODES))

    def load(self, keys: int) -> int:
        """Returns the client's first port."""
        fill_resp(self.cluster.port(self.cluster.leader()), keys)
        plan(self.cluster, PARTS)
        return int(self.cluster.cluster_port(self.cluster.owners()[0]))

    def begin(self) -> None:
        start(self.cluster)

    def is_done(self) -> bool:
        fields = describe(self.cluster)
        if fields.get("split") == "cancelled":
            sys.exit(f"the split was cancelled: {fields['split-reason']}")
        return bool(fields["partitions"] == PARTS)

    def count_keys(self) -> int:
        return int(self.cluster.ask(1, "DBSIZE"))

    def close(self) -> None:
        self.cluster.destroy()


class Migrating(Processes):
    """Four primaries, without replicas or persistence. The first has all slots."""

    name = "Valkey"
    BUS_OFFSET = 1000

    def command(self, node: int) -> list[str]:
        return [Valkey.program, "--bind", "127.0.0.1", "--port", str(self.port(node)),
                "--dir", self.folder(node), "--save", "", "--cluster-enabled", "yes",
                "--cluster-port", str(self.port(node) + self.BUS_OFFSET)]

    def ask(self, node: int, *arguments: object) -> Any:
        with Connection(self.port(node), TIMEOUT_SECONDS) as connection:
            return connection.ask(*arguments)

    def load(self, keys: int) -> int:
        """Returns the client's first port."""
        nodes = range(1, PARTS + 1)
        for node in nodes:
            self.start(node)
            wait_for(lambda: self.ask(node, "CLUSTER", "SET-CONFIG-EPOCH", node), "Valkey")
        self.ask(1, "CLUSTER", "ADDSLOTSRANGE", 0, SLOTS - 1)
        for node in nodes[1:]:
            self.ask(1, "CLUSTER", "MEET", "127.0.0.1", self.port(node),
                     self.port(node) + self.BUS_OFFSET)
        wait_for(lambda: all("cluster_state:ok" in self.ask(node, "CLUSTER", "INFO")
                             and len(self.ask(node, "CLUSTER", "SHARDS")) == PARTS
                             for node in nodes), "Valkey's cluster")
        fill_resp(self.port(1), keys, "--redis")
        return self.port(1)

    def begin(self) -> None:
        arguments: list[object] = []
        for part in range(1, PARTS):
            arguments += ["SLOTSRANGE", part * SLOTS // PARTS, (part + 1) * SLOTS // PARTS - 1,
                          "NODE", self.ask(part + 1, "CLUSTER", "MYID")]
        self.ask(1, "CLUSTER", "MIGRATESLOTS", *arguments)

    def is_done(self) -> bool:
        jobs = [dict(zip(job[::2], job[1::2]))
                for job in self.ask(1, "CLUSTER", "GETSLOTMIGRATIONS")]
        for job in jobs:
            if job["state"] in ("failed", "cancelled"):
                sys.exit(f"Valkey's migration has {job['state']}: {job['message']}")
        return [job["state"] for job in jobs] == ["success"] * (PARTS - 1)

    def count_keys(self) -> int:
        return sum(self.ask(node, "DBSIZE") for node in range(1, PARTS + 1))


class Client:
    """Sends one request at a time, INCR and GET in turn, and follows redirections. A wait lasts
    until a request succeeds, so it includes the repetitions after errors."""

    def __init__(self, port: int, keys: int) -> None:
        self.connections = ClusterClient([("127.0.0.1", port)], timeout=60)
        self.read_keys = [key(number * keys // COUNTERS) for number in range(COUNTERS)]
        self.counters = {f"counter:{number}": 0 for number in range(COUNTERS)}
        self.waits: list[tuple[float, float]] = []  # the beginning and the end of each
        self.errors: list[str] = []
        self.stopping = threading.Event()

    def ask(self, command: str, name: str) -> tuple[Any, int]:
        """Returns the reply, and the number of attempts before it that may have taken effect."""
        began, unknown = time.monotonic(), 0
        while time.monotonic() < began + 60:
            try:
                reply = self.connections.ask(command, name)
            except (OSError, RespError) as error:
                self.errors.append(str(error))
                unknown += not isinstance(error, NotExecuted)
                time.sleep(PAUSE_SECONDS)
            else:
                self.waits.append((began, time.monotonic()))
                return reply, unknown
        raise RuntimeError(f"{command} {name} keeps failing: {self.errors[-1]}")

    def visit(self, counter: str, read_key: str) -> None:
        count, unknown = self.ask("INCR", counter)
        if not 1 <= count - self.counters[counter] <= 1 + unknown:
            raise RuntimeError(f"INCR {counter} returned {count} after {self.counters[counter]}")
        self.counters[counter] = count
        time.sleep(PAUSE_SECONDS)
        if self.ask("GET", read_key)[0] is None:
            raise RuntimeError(f"{read_key} is missing")

    def run(self) -> None:
        """Ends with a visit to each counter, which checks its last write."""
        pairs = list(zip(self.counters, self.read_keys))
        with self.connections:
            for pair in itertools.cycle(pairs):
                if self.stopping.wait(PAUSE_SECONDS):
                    break
                self.visit(*pair)
            for pair in pairs:
                self.visit(*pair)

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        with concurrent.futures.ThreadPoolExecutor(1) as executor:
            outcome = executor.submit(self.run)
            try:
                yield
            finally:
                self.stopping.set()
            outcome.result()

    def longest_wait_ms(self, first: float, last: float) -> float:
        return 1000 * max(end - began for began, end in self.waits
                          if end >= first and began <= last)


class Result(NamedTuple):
    baseline_ms: float
    longest_ms: float
    errors: list[str]
    seconds: float


def measure(system: Splitting | Migrating, keys: int) -> Result:
    client = Client(system.load(keys), keys)
    with client.running():
        time.sleep(SETTLE_SECONDS + BASELINE_SECONDS)
        began = time.monotonic()
        system.begin()
        while not system.is_done():
            if time.monotonic() > began + TIMEOUT_SECONDS:
                sys.exit(f"{system.name} has not finished in {TIMEOUT_SECONDS} seconds")
            time.sleep(POLL_SECONDS)
        ended = time.monotonic()
        time.sleep(AFTER_SECONDS)
    if (count := system.count_keys()) != keys + COUNTERS:
        sys.exit(f"{system.name} has {count:,} keys instead of {keys + COUNTERS:,}")
    # The request that is in progress at the start may be the one that waits for the change.
    last_before = max(end for _, end in client.waits if end < began)
    return Result(client.longest_wait_ms(began - BASELINE_SECONDS, last_before),
                  client.longest_wait_ms(began, ended + AFTER_SECONDS), client.errors,
                  ended - began)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("keys", type=int, nargs="*", default=[10_000, 1_000_000])
    sizes = parser.parse_args().keys
    if min(sizes) < 1:
        parser.error("the number of keys must be positive")
    if Valkey.missing() or int(Valkey.version().split(".")[0]) < 9:
        sys.exit("this benchmark needs Valkey 9 or later: set VALKEY_SERVER to the program")
    print(f"kvorum {Ours.version()}, Valkey {Valkey.version()}\n\n"
          "| Keys | System | Longest wait, ms | Without a change, ms | Errors | Duration, s |\n"
          "|---:|---|---:|---:|---:|---:|", flush=True)
    kinds: list[type[Splitting] | type[Migrating]] = [Splitting, Migrating]
    notes = []
    for keys in sizes:
        waits = []
        for kind in kinds:
            system = kind()
            try:
                result = measure(system, keys)
            finally:
                system.close()
            print(f"| {keys:,} | {kind.name} | {result.longest_ms:,.1f} | "
                  f"{result.baseline_ms:,.1f} | {len(result.errors)} | {result.seconds:.1f} |",
                  flush=True)
            waits.append(result.longest_ms)
            if result.errors:
                notes.append(f"{kind.name}'s first error with {keys:,} keys: {result.errors[0]}")
        notes.append(f"With {keys:,} keys, kvorum's longest wait is {waits[0] / waits[1]:.2f} "
                     "times Valkey's.")
    print("", *notes, "No acknowledged write was lost.", sep="\n")


if __name__ == "__main__":
    main()
