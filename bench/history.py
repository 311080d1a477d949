#!/usr/bin/env python3
"""What a history costs the cluster, how far its follower lags, and how fast it is replayed.

usage: history.py [WRITES]

WRITES is the size of the longer history. The loads are SETs of 64 bytes on 100,000 keys, at the
leader of three nodes. KVORUM_BIN is the program.
"""

import contextlib
import json
import os
import pathlib
import resource
import shutil
import statistics
import struct
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from typing import Any, NamedTuple

from systems import NODES
from interfaces import cpu_clock
from harness import BINARY, run
from history_harness import Follower, ordered_cluster

LOADS = {"10,000 per second": ("--rate", "10000"),
         "100,000 per second, in pipelines of 16": ("--rate", "100000", "--pipeline", "16")}
LOAD_DURATION = "3s"
ROUNDS = 3
SAMPLE_SECONDS = 0.05
# docs/internals/store.md has the format of a log.
SIGNATURE_BYTES = 17
FRAME_HEAD = struct.Struct("<BII")
CHECKSUM_BYTES = 8
CONFIRMATION = 4


def varints(data: bytes) -> Iterator[int]:
    value = shift = 0
    for byte in data:
        value |= (byte & 127) << shift
        shift += 7
        if byte < 128:
            yield value
            value = shift = 0


class LogTail:
    """Reads the confirmations as they are written. `--list` would read the whole history."""

    def __init__(self, directory: pathlib.Path) -> None:
        self.directory = directory
        self.offsets: dict[pathlib.Path, int] = {}
        self.confirmed_ms: dict[int, int] = {}  # by partition

    def lag_seconds(self) -> float:
        path = max(self.directory.glob("log-*.history"))
        offset = self.offsets.get(path, SIGNATURE_BYTES)
        with open(path, "rb", buffering=0) as file:
            size = os.fstat(file.fileno()).st_size
            while offset + FRAME_HEAD.size <= size:
                file.seek(offset)
                kind, length, _ = FRAME_HEAD.unpack(file.read(FRAME_HEAD.size))
                if (end := offset + FRAME_HEAD.size + length + CHECKSUM_BYTES) > size:
                    break
                if kind == CONFIRMATION:
                    partition, *_, time_ms = varints(file.read(length))
                    self.confirmed_ms[partition] = time_ms
                offset = end
        self.offsets[path] = offset
        return time.time() - min(self.confirmed_ms.values()) / 1000


class Load(NamedTuple):
    per_second: float
    nodes_us: float  # CPU time per write
    follower_us: float
    lag_seconds: float  # the longest


def cpu_seconds(pid: int) -> float:
    return time.clock_gettime(cpu_clock(pid))


def write(cluster: Any, follower: Any, *flags: str) -> Load:
    """`follower` may be None."""
    pids = [cluster.pid(node) for node in NODES] + ([follower.process.pid] if follower else [])
    command = [BINARY, "bench", f"127.0.0.1:{cluster.port(cluster.leader())}", "--reads", "0%",
               "--keys", "100000", "--warm-up", "0s", "--json", *flags]
    tail = LogTail(follower.path) if follower else None
    lag = 0.0
    before = [cpu_seconds(pid) for pid in pids]
    with tempfile.TemporaryFile() as output:
        with subprocess.Popen(command, stdout=output, stderr=subprocess.DEVNULL) as process:
            while process.poll() is None:
                lag = max(lag, tail.lag_seconds() if tail else 0)
                time.sleep(SAMPLE_SECONDS)
        if process.returncode != 0:
            sys.exit(f"failed: {' '.join(command)}")
        output.seek(0)
        writes = json.load(output)["writes"]
    # The last writes cost the nodes until the follower has read them.
    ended = time.time()
    while tail and follower.process.poll() is None and (
            behind := tail.lag_seconds()) > time.time() - ended:
        lag = max(lag, behind)
        time.sleep(SAMPLE_SECONDS)
    if not tail:
        time.sleep(0.5)  # as long as that wait takes on average, for the nodes' idle work
    costs = [(cpu_seconds(pid) - start) * 1e6 / writes["ok"] for pid, start in zip(pids, before)]
    return Load(writes["per_second"], sum(costs[:len(NODES)]), sum(costs[len(NODES):]), lag)


@contextlib.contextmanager
def following(cluster: Any) -> Iterator[Any]:
    """A new history, whose base is complete."""
    follower = Follower(cluster)
    follower.start()
    try:
        follower.catch_up()
        yield follower
    finally:
        follower.kill()
        shutil.rmtree(follower.path)
        run("backup", "--forget", "-p", cluster.port(1))


def compare_costs(cluster: Any) -> None:
    print("| Writes | Nodes' CPU µs per write | With a follower | Added, and its range | "
          "Follower's CPU µs | Longest lag, s |\n|---|---:|---:|---:|---:|---:|")
    alone: dict[str, list[Load]] = {name: [] for name in LOADS}
    followed: dict[str, list[Load]] = {name: [] for name in LOADS}
    write(cluster, None, "--pipeline", "16", "--requests", "300000")  # creates the keys
    for _ in range(ROUNDS):
        for name, flags in LOADS.items():
            alone[name].append(write(cluster, None, "--duration", LOAD_DURATION, *flags))
        with following(cluster) as follower:
            for name, flags in LOADS.items():
                followed[name].append(write(cluster, follower, "--duration", LOAD_DURATION, *flags))
    for name in LOADS:
        added = [b.nodes_us / a.nodes_us - 1 for a, b in zip(alone[name], followed[name])]
        print(f"| {name} | {statistics.median(one.nodes_us for one in alone[name]):.1f} | "
              f"{statistics.median(one.nodes_us for one in followed[name]):.1f} | "
              f"{statistics.median(added):.1%} ({min(added):.1%} to {max(added):.1%}) | "
              f"{statistics.median(one.follower_us for one in followed[name]):.1f} | "
              f"{max(one.lag_seconds for one in followed[name]):.1f} |", flush=True)


def time_replay(follower: Any) -> tuple[float, float]:
    """The elapsed time and the CPU time."""
    def cpu() -> float:
        usage = resource.getrusage(resource.RUSAGE_CHILDREN)
        return usage.ru_utime + usage.ru_stime
    began, used = time.monotonic(), cpu()
    follower.replay(None, follower.path.with_suffix(".backup"))
    return time.monotonic() - began, cpu() - used


def compare_lengths(cluster: Any, most_writes: int) -> None:
    print("\n| Writes at the highest rate | Per second | Longest lag, s | History, MB | "
          "Replay, s | Replayed per CPU second |\n|---:|---:|---:|---:|---:|---:|")
    seconds = []
    for writes in (most_writes // 10, most_writes):
        cluster.ask(1, "FLUSHALL")  # a base with keys would hide the growth
        with following(cluster) as follower:
            load = write(cluster, follower, "--pipeline", "16", "--requests", str(writes))
            follower.stop()
            if follower.rows("hole") or len(follower.rows("base")) != 1:
                sys.exit(f"the history has a hole or a second base:\n{follower.output()}")
            size = sum(path.stat().st_size for path in follower.path.iterdir())
            elapsed, cpu = time_replay(follower)
        seconds.append(elapsed)
        print(f"| {writes:,} | {load.per_second:,.0f} | {load.lag_seconds:.1f} | "
              f"{size / 1e6:.0f} | {elapsed:.1f} | {writes / cpu:,.0f} |", flush=True)
    print(f"\nTen times the history takes {seconds[1] / seconds[0]:.1f} times as long to replay.")


def main() -> None:
    cluster = ordered_cluster(len(NODES))
    try:
        compare_costs(cluster)
        compare_lengths(cluster, int(sys.argv[1]) if sys.argv[1:] else 4_000_000)
    finally:
        cluster.destroy()


if __name__ == "__main__":
    main()
