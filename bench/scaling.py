"""The largest node's memory and CPU time per write, with the same data on 3, 6 and 9 nodes:
./dev bench --scaling"""

import argparse
import contextlib
import pathlib
import re
import statistics
import time
from typing import NamedTuple

import systems  # first: it puts tests/e2e on the path
from harness import Connection, encode
from placement_harness import PlacedCluster, place, stored_keys
from redis_cluster_harness import slot_of

SIZES = (3, 6, 9)
PARTITIONS = 18
BATCH_KEYS = 1800
OK = b"+OK\r\n"

Batch = dict[int, list[bytes]]  # requests by port


class Largest(NamedTuple):
    """Each field is the maximum over the nodes."""
    keys: float
    resident_mb: float
    dataset_mb: float
    cpu_us_per_write: float


def cpu_seconds(pid: int) -> float:
    """Of all threads, in user and kernel mode."""
    total = 0
    for file in pathlib.Path(f"/proc/{pid}/task").glob("*/schedstat"):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # a thread that ended
            total += int(file.read_text().split()[0])
    return total / 1e9


def stable_owners(cluster: PlacedCluster, nodes: tuple[int, ...]) -> list[int]:
    """Waits for the leaders to be balanced."""
    owners: list[int] = []
    while (latest := cluster.owners(nodes)) != owners:
        owners = latest
        time.sleep(7)  # a leader keeps a partition for at least 5 s
    return owners


def make_batches(owners: list[int], keys: int, value_bytes: int) -> list[Batch]:
    batches: list[Batch] = [{} for _ in range(0, keys, BATCH_KEYS)]
    for number in range(keys):
        key = systems.key(number)
        batches[number // BATCH_KEYS].setdefault(owners[slot_of(key)], []).append(
            encode("SET", key, b"x" * value_bytes))
    return batches


def write(connections: dict[int, Connection], batch: Batch) -> None:
    """Follows redirections, since a leader may still change."""
    while batch:
        for port, requests in batch.items():
            connections[port].send_raw(b"".join(requests))
        moved: Batch = {}
        for port, requests in batch.items():
            for request in requests:
                reply = connections[port].file.readline()
                if reply.startswith(b"-MOVED"):
                    moved.setdefault(int(reply.split(b":")[1]), []).append(request)
                elif reply != OK:
                    raise SystemExit(f"a SET failed: {reply!r}")
        batch = moved


def cpu_per_write(connections: dict[int, Connection], batches: list[Batch], pids: list[int],
                  flags: argparse.Namespace) -> float:
    """The rate is fixed, so that periodic work counts alike."""
    before = list(map(cpu_seconds, pids))
    start = time.monotonic()
    for number, batch in enumerate(batches, 1):
        write(connections, batch)
        time.sleep(max(0, start + number * BATCH_KEYS / flags.rate - time.monotonic()))
    rate = len(batches) * BATCH_KEYS / (time.monotonic() - start)
    if rate < 0.9 * flags.rate:
        print(f"warning: {len(pids)} nodes reached only {rate:,.0f} SETs/s; lower --rate")
    used = max(cpu_seconds(pid) - earlier for pid, earlier in zip(pids, before, strict=True))
    return used / sum(len(requests) for batch in batches for requests in batch.values())


def measure(size: int, flags: argparse.Namespace) -> Largest:
    nodes = tuple(range(1, size + 1))
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(contextlib.closing(PlacedCluster(PARTITIONS, size)))
        place(cluster)
        ports = [cluster.cluster_port(node) for node in stable_owners(cluster, nodes)]
        batches = make_batches(ports, flags.keys, flags.value_bytes)
        connections = {port: stack.enter_context(Connection(port, timeout=120))
                       for port in map(cluster.cluster_port, nodes)}
        for batch in batches:
            write(connections, batch)
        pids = list(map(cluster.pid, nodes))
        overwrites = batches[:max(1, flags.writes // BATCH_KEYS)]
        cpu = statistics.median(cpu_per_write(connections, overwrites, pids, flags)
                                for _ in range(flags.rounds))
        for node in nodes:  # so that no node is measured during a checkpoint
            cluster.ask(node, "SAVE")
        memory = "".join(cluster.ask(node, "INFO", "memory") for node in nodes)
        resident, dataset = (max(map(int, re.findall(rf"used_memory_{name}:(\d+)", memory))) / 1e6
                             for name in ("rss", "dataset"))
        keys = max(stored_keys(cluster, node) for node in nodes)
    return Largest(keys, resident, dataset, cpu * 1e6)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--keys", type=int, default=360_000)
    parser.add_argument("--value-bytes", type=int, default=256)
    parser.add_argument("--writes", type=int, default=150_000,
                        help="per round, which should last 15 s, so that it includes one "
                        "checkpoint of every replica")
    parser.add_argument("--rate", type=int, default=10_000, help="SETs per second in the cluster")
    parser.add_argument("--rounds", type=int, default=3)
    flags = parser.parse_args()
    if min(vars(flags).values()) <= 0:
        parser.error("all values must be positive")
    results = [measure(size, flags) for size in SIZES]
    print(f"kvorum {systems.Ours.version()}, {PARTITIONS} partitions, replicas=3, {flags.keys:,} "
          f"values of {flags.value_bytes} bytes, {flags.rate:,} pipelined SETs/s.\n"
          "The largest node (ratio to three nodes). Its CPU time is per write to the cluster, "
          f"the median of {flags.rounds} rounds.\n")
    print("| Nodes | Keys | Resident MB | Dataset MB | CPU µs per write |")
    print("|---:|---:|---:|---:|---:|")
    for size, result in zip(SIZES, results, strict=True):
        cells = (f"{value:,.{digits}f} ({value / base:.2f})"
                 for value, base, digits in zip(result, results[0], (0, 0, 1, 2), strict=True))
        print(f"| {size} | {' | '.join(cells)} |")


if __name__ == "__main__":
    main()
