"""Each feature through each interface that offers it, on a small input and on one ten times larger:
./dev bench --interfaces"""

import argparse
import collections
import contextlib
import ctypes
import os
import resource
import statistics
import time
from typing import NamedTuple

from systems import NODES, Ours  # first: it puts tests/e2e on the path
from harness import wait_for
from interface_cases import FEATURES, Setting
from interface_clients import Action
from page_tables import markdown
from redis_cluster_harness import PartitionedCluster

GROWTH = 10
LINEAR = 20  # the growth that logarithmic factors and cache misses can explain


class Cost(NamedTuple):
    cpu_ms: float
    elapsed_ms: float


class Nodes(PartitionedCluster):  # type: ignore[misc]  # the harness has no types
    def start(self, *extra: str) -> None:
        super().start("--memcached", *extra)


def cpu_clock(pid: int) -> int:
    clock = ctypes.c_int()
    if ctypes.CDLL(None).clock_getcpuclockid(pid, ctypes.byref(clock)) != 0:
        raise SystemExit(f"the node with the process ID {pid} has exited")
    return clock.value


def measure(action: Action, clocks: list[int]) -> Cost:
    """The CPU time is that of the nodes and of the tools that the action runs."""
    def cpu_seconds() -> float:
        tools = resource.getrusage(resource.RUSAGE_CHILDREN)
        return tools.ru_utime + tools.ru_stime + sum(map(time.clock_gettime, clocks))

    cpu, start = cpu_seconds(), time.perf_counter()
    action()
    return Cost((cpu_seconds() - cpu) * 1000, (time.perf_counter() - start) * 1000)


def run_feature(name: str, cluster: Nodes, size: int, rounds: int) -> dict[str, Cost]:
    """The median cost of each interface."""
    feature = FEATURES[name]
    clocks = [cpu_clock(cluster.pid(node)) for node in NODES if feature.uses_nodes]
    costs = collections.defaultdict(list)
    for _ in range(rounds):
        with Setting(cluster, size) as setting:
            for interface, action in feature.cases(setting):
                costs[interface].append(measure(action, clocks))
    return {interface: Cost(statistics.median(cost.cpu_ms for cost in found),
                            statistics.median(cost.elapsed_ms for cost in found))
            for interface, found in costs.items()}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("features", nargs="*", metavar="FEATURE", help=", ".join(FEATURES))
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--size", type=int, default=5000,
                        help="keys, requests or operations of the small input")
    flags = parser.parse_args()
    if flags.rounds < 1 or flags.size < 10 or not set(flags.features) <= set(FEATURES):
        parser.error(f"--rounds is at least 1, --size 10, and features are {', '.join(FEATURES)}")
    rows, steep = [], 0
    with contextlib.closing(Nodes(1)) as cluster:
        wait_for(lambda: all(" refilling:0" in cluster.ask(node, "KV.STATUS") for node in NODES),
                 "complete replicas")
        for name in flags.features or FEATURES:
            small, large = (run_feature(name, cluster, size, flags.rounds)
                            for size in (flags.size, GROWTH * flags.size))
            cheapest = min(cost.cpu_ms for cost in large.values())
            for interface, cost in large.items():
                growth = cost.cpu_ms / small[interface].cpu_ms
                steep += growth > LINEAR
                figures = (small[interface].cpu_ms, cost.cpu_ms, growth, cost.cpu_ms / cheapest,
                           cost.elapsed_ms)
                rows.append([name, interface, *(f"{figure:,.1f}" for figure in figures)])
    print(f"kvorum {Ours.version()}, {os.cpu_count()} cores. Inputs of {flags.size:,} and "
          f"{GROWTH * flags.size:,}; median of {flags.rounds} rounds.\n")
    print(*markdown(["Feature", "Interface", "Small, CPU ms", "Large, CPU ms", "Growth",
                     "Ratio to the cheapest", "Large, elapsed ms"], rows), sep="\n")
    print(f"\n{steep} of {len(rows)} rows grow by more than {LINEAR} times.")


if __name__ == "__main__":
    main()
