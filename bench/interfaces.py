"""Each feature through each interface that offers it, on a small input and on one ten times larger,
alone, above the memory budget and beside idle connections: ./dev bench --interfaces"""

import argparse
import collections
import contextlib
import ctypes
import os
import resource
import statistics
import sys
import time
from typing import NamedTuple

from systems import NODES, Ours  # first: it puts tests/e2e on the path
from growth_cases import GROWTH_FEATURES
from harness import wait_for
from interface_cases import INTERFACE_FEATURES, LEADER, Feature, Setting
from interface_clients import Action
from interface_conditions import CONDITIONS, IdleConnections, Nodes
from page_tables import markdown

FEATURES = INTERFACE_FEATURES | GROWTH_FEATURES
GROWTH = 10
SLACK = 2  # the factor that logarithms and cache misses can explain
ITERATION_LIMIT_MS = 10
HEAD = ["Feature", "Interface", "Condition", "Small, CPU ms", "Large, CPU ms", "Growth",
        "Ratio to the cheapest", "Large, elapsed ms", "Cold reads", "Longest iteration, CPU ms",
        "Longest iteration, elapsed ms", "Result"]


class Cost(NamedTuple):
    cpu_ms: float
    elapsed_ms: float
    cold_reads: float = 0
    iteration_cpu_ms: float = 0  # of the longest one on any node
    iteration_ms: float = 0


class Row(NamedTuple):
    feature: str
    interface: str
    condition: str
    small: Cost
    large: Cost
    cheapest_ms: float  # among the feature's large inputs

    @property
    def iteration_cpu_ms(self) -> float:
        return max(self.small.iteration_cpu_ms, self.large.iteration_cpu_ms)

    @property
    def stalls(self) -> bool:
        """By CPU time, because a preempted thread takes longer through no fault of its own."""
        return self.iteration_cpu_ms > ITERATION_LIMIT_MS

    @property
    def is_steep(self) -> bool:
        expected = 1 if FEATURES[self.feature].is_constant else GROWTH
        return self.large.cpu_ms > SLACK * expected * self.small.cpu_ms

    def cells(self) -> list[str]:
        small, large, feature = self.small, self.large, FEATURES[self.feature]
        return [self.feature, self.interface, self.condition, f"{small.cpu_ms:,.1f}",
                f"{large.cpu_ms:,.1f}", f"{large.cpu_ms / small.cpu_ms:,.1f}",
                f"{large.cpu_ms / self.cheapest_ms:,.1f}" if feature.rows_are_alike else "",
                f"{large.elapsed_ms:,.1f}", f"{large.cold_reads:,.0f}",
                *(f"{ms:,.1f}" if ms else "" for ms in (
                    self.iteration_cpu_ms, max(small.iteration_ms, large.iteration_ms))),
                " ".join(["FAILED"] * self.stalls + ["steep"] * self.is_steep)]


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


def summary(rounds: list[Cost]) -> Cost:
    """The medians, but the longest of all iterations."""
    cpu, elapsed, cold_reads, iteration_cpu, iteration = zip(*rounds, strict=True)
    return Cost(statistics.median(cpu), statistics.median(elapsed), statistics.median(cold_reads),
                max(iteration_cpu), max(iteration))


class Bench(contextlib.ExitStack):
    """A new cluster in one of the conditions."""

    def __init__(self, condition: str, has_feed: bool, flags: argparse.Namespace) -> None:
        self.condition, self.flags = condition, flags
        super().__init__()
        with contextlib.ExitStack() as stack:  # stops the nodes if a step fails
            self.cluster = cluster = stack.enter_context(contextlib.closing(Nodes(condition)))
            wait_for(lambda: all(" refilling:0" in cluster.ask(node, "KV.STATUS")
                                 for node in NODES), "complete replicas")
            cluster.lead(LEADER)
            self.clocks = [cpu_clock(cluster.pid(node)) for node in NODES]
            self.idle = stack.enter_context(
                IdleConnections(cluster, flags.idle if condition == "idle" else 0, has_feed))
            self.push(stack.pop_all())

    def measure_on_nodes(self, action: Action) -> Cost:
        cluster = self.cluster
        cluster.evict()
        self.idle.renew_watches()
        cluster.reset_statistics()
        cold_reads = sum(cluster.statistic("cold_row_fetches"))
        cost = measure(action, self.clocks)
        return Cost(cost.cpu_ms, cost.elapsed_ms,
                    sum(cluster.statistic("cold_row_fetches")) - cold_reads,
                    *(max(cluster.statistic(name), default=0) / 1000
                      for name in ("longest_iteration_cpu_usec", "longest_iteration_usec")))

    def costs(self, feature: Feature, size: int) -> dict[str, Cost]:
        rounds = collections.defaultdict(list)
        for _ in range(self.flags.rounds):
            with Setting(self.cluster, size) as setting:
                for interface, action in feature.cases(setting):
                    if self.flags.only.lower() in interface.lower():
                        rounds[interface].append(self.measure_on_nodes(action)
                                                 if feature.uses_nodes else measure(action, []))
                    elif feature.is_chain:
                        action()
        return {interface: summary(found) for interface, found in rounds.items()}

    def rows(self, name: str) -> list[Row]:
        print(f"measuring {name}, {self.condition}", file=sys.stderr)
        small = self.costs(FEATURES[name], self.flags.size)
        large = self.costs(FEATURES[name], GROWTH * self.flags.size) if small else {}
        return [Row(name, interface, self.condition, small[interface], cost,
                    min(one.cpu_ms for one in large.values())) for interface, cost in large.items()]


def parse_flags() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("features", nargs="*", metavar="FEATURE", help=", ".join(FEATURES))
    parser.add_argument("--only", default="", metavar="TEXT",
                        help="run only the rows whose interface contains it")
    parser.add_argument("--condition", action="append", choices=CONDITIONS, help="; ".join(
        f"{name}: with {meaning}" for name, meaning in CONDITIONS.items()) + " (default: all)")
    parser.add_argument("--idle", type=int, default=5000, help="the number of idle connections")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--size", type=int, default=5000,
                        help="keys, requests or operations of the small input")
    flags = parser.parse_args()
    if min(flags.rounds, flags.idle) < 1 or flags.size < 10:
        parser.error("--rounds and --idle must be at least 1, and --size at least 10")
    if unknown := set(flags.features) - set(FEATURES):
        parser.error(f"no feature {min(unknown)}; there are {', '.join(FEATURES)}")
    return flags


def main() -> None:
    flags = parse_flags()
    rows: list[Row] = []
    has_iterations = True
    clusters = collections.defaultdict(list)
    for condition in flags.condition or CONDITIONS:
        for name in flags.features or FEATURES:
            if FEATURES[name].uses_nodes or condition == "alone":
                clusters[condition, condition == "idle" and FEATURES[name].allows_feed].append(name)
    for (condition, has_feed), names in clusters.items():
        with Bench(condition, has_feed, flags) as bench:
            has_iterations = bool(bench.cluster.statistic("longest_iteration_cpu_usec"))
            rows += [row for name in names for row in bench.rows(name)]
    if not rows:
        sys.exit("no row matches the features, --only and --condition")
    rows.sort(key=lambda row: list(FEATURES).index(row.feature))
    print(f"kvorum {Ours.version()}, {os.cpu_count()} cores. Inputs of {flags.size:,} and "
          f"{GROWTH * flags.size:,}; median of {flags.rounds} rounds.\n")
    print(*markdown(HEAD, [row.cells() for row in rows]), sep="\n")
    print(f"\n{sum(row.is_steep for row in rows)} of {len(rows)} rows grow over {SLACK} times as "
          "much as they should.")
    if not has_iterations:
        sys.exit("this program does not report its longest iteration, so no row was checked")
    if stalled := sum(row.stalls for row in rows):
        sys.exit(f"{stalled} rows have an iteration of over {ITERATION_LIMIT_MS} ms")


if __name__ == "__main__":
    main()
