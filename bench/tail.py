#!/usr/bin/env python3
"""Tail latency under an open-loop load, beside Valkey with `appendfsync always` and two replicas.

The load is half GETs and half SETs, sent to the leader or primary. The two systems take turns.

  steady      an ordered keyspace
  leaderless  a leaderless keyspace at `eventual`
  backup      during `kvorum backup` from the leader; for Valkey, `redis-cli --rdb`
  log         while a paused follower catches up from the log
  snapshot    while a paused follower catches up from a snapshot
  compaction  while the leader compacts or rewrites its files; for Valkey, during `BGREWRITEAOF`
              on all nodes. The load runs unmeasured until it causes that, which can take minutes

The last four cases measure only while their event lasts, and also run `steady` for comparison.
KVORUM_BIN and VALKEY_SERVER are the programs.
"""

import argparse
import contextlib
import dataclasses
import functools
import json
import pathlib
import signal
import statistics
import subprocess
import sys
import time
from typing import Any, Iterator

import plot
import valkey_loads
from systems import ROOT, Ours, Valkey, installed
from tail_events import EVENTS, Event, await_compaction

from harness import BINARY

CASES = ("steady", "leaderless", *EVENTS)
KINDS = ("writes", "reads")
PERCENTILES = ("p50", "p99", "p99.9", "max")
WARM_UP_SECONDS = 1
CONNECT_SECONDS = 0.1  # the time that `kvorum bench` needs before its warm-up, with a margin
WORST_INTERVALS = 8

Report = dict[str, Any]  # the JSON of `kvorum bench`, with a description under "event"


@dataclasses.dataclass(frozen=True)
class Settings:
    keys: int = 2_000_000
    rate: int = 15_000
    duration: float = 45  # seconds: three checkpoint intervals
    rounds: int = 1
    nodes: int = 3
    settle: float = 18  # seconds before each run, for the last run's checkpoint or AOF rewrite
    peer: bool = True


@dataclasses.dataclass
class Results:
    settings: Settings
    # By keyspace type, then by system.
    fill_seconds: dict[str, dict[str, float]] = dataclasses.field(default_factory=dict)
    # By case, then by system: one report for each round.
    reports: dict[str, dict[str, list[Report]]] = dataclasses.field(default_factory=dict)


def run_load(system: Any, flags: list[str], settings: Settings,
             event: Event | None = None) -> Report:
    """Measures for the configured duration, or for as long as `event` takes."""
    duration = "1h" if event else f"{round(settings.duration * 1000)}ms"
    command = [BINARY, "bench", f"127.0.0.1:{system.port(system.leader())}", *flags,
               "--keys", str(settings.keys), "--rate", str(settings.rate), "--duration", duration,
               "--warm-up", f"{WARM_UP_SECONDS}s", "--json", "-", "--quiet"]
    description = None
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as bench:
        if event:
            try:
                time.sleep(CONNECT_SECONDS + WARM_UP_SECONDS)
                description = event()
            finally:
                bench.send_signal(signal.SIGINT)
        output = bench.communicate()[0]
    if bench.returncode != 0:
        sys.exit(f"tail.py: kvorum bench failed on {system.name}")
    return {**json.loads(output), "event": description}


def measure_keyspace(results: Results, cases: list[str]) -> None:
    """Runs cases that share a keyspace, on new servers."""
    settings = results.settings
    kind, keyspace = ("leaderless", "fast") if "leaderless" in cases else ("ordered", "main")
    with contextlib.ExitStack() as cleanup:
        ours: Any = cleanup.enter_context(contextlib.closing(Ours(settings.nodes)))
        ours.ready()
        targets = [(ours, ["--keyspace", keyspace], [keyspace])]
        if settings.peer:
            valkey = Valkey(settings.nodes - 1, valkey_loads.FLAGS[valkey_loads.SYNCING])
            targets.append((cleanup.enter_context(contextlib.closing(valkey)), ["--redis"], []))
        for system, _, fill_arguments in targets:
            start = time.monotonic()
            system.fill(settings.keys, *fill_arguments)
            results.fill_seconds.setdefault(kind, {})[system.name] = time.monotonic() - start
        for case in cases:
            for number in range(1, settings.rounds + 1):
                for system, flags, _ in targets:
                    print(f"{case}, round {number}: {system.name}", file=sys.stderr, flush=True)
                    with EVENTS.get(case, no_event)(system) as event:
                        time.sleep(settings.settle)
                        if case == "compaction" and system is ours:
                            run_load(ours, flags, settings,
                                     functools.partial(await_compaction, ours))
                        report = run_load(system, flags, settings, event)
                    results.reports.setdefault(case, {}).setdefault(system.name, []).append(report)


def no_event(_: Any) -> contextlib.AbstractContextManager[None]:
    return contextlib.nullcontext()


def measure(settings: Settings, cases: list[str]) -> Results:
    results = Results(settings)
    events = [case for case in EVENTS if case in cases]
    if events or "steady" in cases:
        measure_keyspace(results, ["steady", *events])
    if "leaderless" in cases:
        measure_keyspace(results, ["leaderless"])
    return results


def median_ms(reports: list[Report], kind: str, percentile: str) -> float:
    return statistics.median(float(one[kind]["latency_us"][percentile]) for one in reports) / 1000


def table(results: Results) -> Iterator[str]:
    """Markdown lines. Percentiles are medians of the rounds, and the maximum is that of all."""
    columns = [f"{kind.capitalize()}, {name}" if name == "p50" else name
               for kind in KINDS for name in PERCENTILES]
    yield f"| Case | System | Seconds | {' | '.join(columns)} |"
    yield "|---|---|" + "---:|" * (1 + len(columns))
    for case, systems in results.reports.items():
        for name, reports in systems.items():
            cells = [f"{statistics.median(one['seconds'] for one in reports):.1f}"]
            for kind in KINDS:
                cells += [f"{median_ms(reports, kind, p):.2f}" for p in PERCENTILES if p != "max"]
                cells.append(f"{max(one[kind]['latency_us']['max'] for one in reports) / 1000:.2f}")
            yield f"| {case} | {name} | {' | '.join(cells)} |"


def notes(results: Results) -> Iterator[str]:
    """What the table lacks: fill times, the effect of events, and requests without a latency."""
    for kind, systems in results.fill_seconds.items():
        times = ", ".join(f"{name} {seconds:.1f} s" for name, seconds in systems.items())
        yield f"Filling {results.settings.keys:,} keys, {kind}: {times}."
    for case, by_system in results.reports.items():
        for name, reports in by_system.items():
            if case in EVENTS:
                steady = results.reports["steady"][name]
                writes, reads = (median_ms(reports, kind, "p99") / median_ms(steady, kind, "p99")
                                 for kind in KINDS)
                yield (f"{case}, {name}: p99 is {writes:.2f} times that of `steady` for writes, "
                       f"and {reads:.2f} times for reads.")
            yield from (f"{case}, {name}: {one['event']}." for one in reports if one["event"])
            failed = sum(one[kind]["failed"] for one in reports for kind in KINDS)
            unsent = sum(one["not_sent"] for one in reports)
            if failed or unsent:
                yield (f"{case}, {name}: {failed:,} requests failed and {unsent:,} were not sent. "
                       "The latencies leave them out.")


def worst_intervals(report: Report) -> str:
    timeline = report["timeline"]
    ranked = sorted(enumerate(timeline["max_us"]), key=lambda entry: -float(entry[1]))
    return ", ".join(f"{us / 1000:.1f} at {index * timeline['interval_ms'] / 1000:.1f} s"
                     for index, us in ranked[:WORST_INTERVALS])


def svg(results: Results) -> str:
    """One panel for each case, with each system's median round by the p99.9 of its writes."""
    def typical(reports: list[Report]) -> Report:
        ranked = sorted(reports, key=lambda one: median_ms([one], "writes", "p99.9"))
        return ranked[len(ranked) // 2]

    return plot.latency_svg({
        case: {name: typical(reports)["timeline"] for name, reports in systems.items()}
        for case, systems in results.reports.items()})


def parse_options() -> argparse.Namespace:
    default = Settings()
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("cases", nargs="*", default=["steady"], metavar="CASE",
                        help="cases to run, or `all` (default: steady)")
    for name, kind, text in (("keys", int, "number of keys"), ("rate", int, "requests per second"),
                             ("duration", float, "seconds of a steady or leaderless run"),
                             ("rounds", int, "runs of each case"),
                             ("settle", float, "idle seconds before each run")):
        parser.add_argument(f"--{name}", type=kind, default=getattr(default, name),
                            help=f"{text} (default: %(default)s)")
    parser.add_argument("--single", action="store_true", help="one node, and no Valkey replicas")
    parser.add_argument("--no-peer", action="store_true", help="leave Valkey out")
    parser.add_argument("--out", default=f"{ROOT}/build/tail", metavar="PREFIX",
                        help="write PREFIX.json and PREFIX.svg (default: build/tail)")
    options = parser.parse_args()
    possible = [case for case in CASES if not (options.single and case in ("log", "snapshot"))]
    if options.cases == ["all"]:
        options.cases = possible
    if not set(options.cases) <= set(possible):
        parser.error(f"the possible cases are {', '.join(possible)}")
    if min(options.keys, options.rate, options.duration, options.rounds) <= 0 or options.settle < 0:
        parser.error("numbers must be positive")
    if not pathlib.Path(options.out).parent.is_dir():
        parser.error(f"--out {options.out}: the directory does not exist")
    return options


def main() -> None:
    options = parse_options()
    peer = not options.no_peer and bool(installed([Valkey]))
    results = measure(Settings(keys=options.keys, rate=options.rate, duration=options.duration,
                               rounds=options.rounds, nodes=1 if options.single else 3,
                               settle=options.settle, peer=peer), options.cases)
    print("Latency in ms:", "", *table(results), "", *notes(results), sep="\n")
    pathlib.Path(f"{options.out}.json").write_text(json.dumps(dataclasses.asdict(results)) + "\n")
    print("\nWorst intervals, with their maximum latency in ms:")
    for case, systems in results.reports.items():
        for name, reports in systems.items():
            for number, report in enumerate(reports, 1):
                print(f"{case}, {name}, round {number}: {worst_intervals(report)}")
    pathlib.Path(f"{options.out}.svg").write_text(svg(results))
    print(f"\nWrote {options.out}.json and {options.out}.svg")


if __name__ == "__main__":
    main()
