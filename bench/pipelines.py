"""A deep pipeline of SETs on one connection, over one partition and over four:
./dev bench --pipelines"""

import argparse
import contextlib
import dataclasses
import math
import statistics
import time

import systems  # first: it puts tests/e2e on the path
from harness import Connection, encode, wait_for
from redis_cluster_harness import PartitionedCluster, key_per_partition

PARTITIONS = 4
OK = b"+OK\r\n"


@dataclasses.dataclass
class Case:
    title: str
    cluster: PartitionedCluster
    port: int
    rates: list[float] = dataclasses.field(default_factory=list)
    latencies: list[float] = dataclasses.field(default_factory=list)


def lead_all_partitions(cluster: PartitionedCluster) -> None:
    wait_for(lambda: cluster.ask(1, "KV.LEAD"), "the leadership transfer")
    cluster.owners((1,))


def time_pipeline(connection: Connection, requests: bytes, depth: int) -> float:
    start = time.perf_counter()
    connection.send_raw(requests)
    replies = connection.file.read(len(OK) * depth)
    seconds = time.perf_counter() - start
    if replies != OK * depth:
        raise SystemExit(f"a SET failed: {replies.replace(OK, b'')[:100]!r}")
    return seconds


def run_round(case: Case, depth: int, seconds: float) -> None:
    tags = key_per_partition("tag", PARTITIONS)
    # The worst case: each command has another partition than the one before it.
    requests = b"".join(encode("SET", f"{{{tags[number % PARTITIONS]}}}{number}", systems.VALUE)
                        for number in range(depth))
    lead_all_partitions(case.cluster)
    with Connection(case.port, timeout=120) as connection:
        time_pipeline(connection, requests, depth)  # warm-up
        latencies: list[float] = []
        end = time.monotonic() + seconds
        while not latencies or time.monotonic() < end:
            latencies.append(time_pipeline(connection, requests, depth))
    case.rates.append(depth * len(latencies) / sum(latencies))
    case.latencies += latencies


def median_and_range(values: list[float], form: str) -> str:
    return f"{statistics.median(values):{form}} ({min(values):{form}}..{max(values):{form}})"


def print_table(cases: list[Case]) -> None:
    print("| Port | Partitions | SETs/s | Ratio to row 1 | Pipelines | p50, p99, max in ms |")
    print("|---|---:|---:|---:|---:|---:|")
    for case in cases:
        ratios = [rate / base for rate, base in zip(case.rates, cases[0].rates, strict=True)]
        latencies = sorted(case.latencies)
        tail = ", ".join(f"{1000 * latencies[math.ceil(share * len(latencies)) - 1]:.1f}"
                         for share in (0.5, 0.99, 1))
        print(f"| {case.title} | {case.cluster.partitions} "
              f"| {median_and_range(case.rates, ',.0f')} | {median_and_range(ratios, '.3f')} "
              f"| {len(latencies)} | {tail} |")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=float, default=3, help="per case and round")
    parser.add_argument("--depth", type=int, default=1000)
    parser.add_argument("--nodes", type=int, choices=(1, 3), default=3,
                        help="node 1 leads all partitions")
    flags = parser.parse_args()
    if min(flags.rounds, flags.seconds, flags.depth) <= 0:
        parser.error("--rounds, --seconds and --depth must be positive")
    with contextlib.ExitStack() as stack:
        clusters = [stack.enter_context(contextlib.closing(PartitionedCluster(count, flags.nodes)))
                    for count in (1, PARTITIONS)]
        cases = [Case("Cluster", cluster, cluster.cluster_port(1)) for cluster in clusters]
        cases += [Case("data", cluster, cluster.port(1)) for cluster in clusters]
        for number in range(flags.rounds):
            for case in reversed(cases) if number % 2 else cases:
                run_round(case, flags.depth, flags.seconds)
    print(f"kvorum {systems.Ours.version()}, nodes: {flags.nodes}, depth: {flags.depth}. "
          f"Median (range) of {flags.rounds} rounds; latencies are of whole pipelines.\n")
    print_table(cases)


if __name__ == "__main__":
    main()
