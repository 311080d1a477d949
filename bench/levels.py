"""SET and GET at every consistency level, with one client and with 50, without and with pipelines,
beside the last release: ./dev bench --levels"""

import argparse
import contextlib
import itertools
import json
import os
import statistics
import sys
from typing import NamedTuple

from systems import NODES, Ours, fill_resp  # first: it puts tests/e2e on the path
from commands import other_build
from harness import BINARY, Connection, release, run, wait_for
from page_tables import markdown

KEYS = 2000
ORDERED = ("linearizable", "lease", "bounded:1s", "sequential", "prefix")
# The keyspace of each level.
LEVELS = dict.fromkeys(ORDERED, "main") | {"eventual": "fast", "session": "fast",
                                           "causal": "causal", "quorum": "fast", "all": "fast"}


class Case(NamedTuple):
    command: str
    clients: int
    depth: int
    level: str


class Result(NamedTuple):
    rate: float
    latency_ms: float  # the median


def cases_of(flags: argparse.Namespace) -> list[Case]:
    """The writes of an ordered keyspace are the same at every level."""
    every = itertools.starmap(Case, itertools.product(
        flags.command or ("SET", "GET"), flags.clients or (1, 50), flags.depth or (1, 16),
        flags.levels or LEVELS))
    return list(dict.fromkeys(
        case._replace(level=ORDERED[0]) if case.command == "SET" and case.level in ORDERED else case
        for case in every))


def prepare(port: int, keyspaces: set[str]) -> None:
    def is_ready(node: int) -> bool:
        with Connection(port + node - 1) as connection:
            return (all(connection.ask("SELECT", name) for name in keyspaces)
                    and " refilling:0" in connection.ask("KV.STATUS"))

    if "causal" in keyspaces:
        with Connection(port) as connection:
            connection.ask("KV.KEYSPACE", "CREATE", "causal", "level=causal")
    wait_for(lambda: all(map(is_ready, NODES)), "complete replicas")
    for name in sorted(keyspaces):
        fill_resp(port, KEYS, "--keyspace", name)


def measure(port: int, case: Case, milliseconds: int) -> Result:
    """This build's load generator drives both programs."""
    kind, reads = ("read", "100%") if case.command == "GET" else ("write", "0%")
    done = run("bench", f"127.0.0.1:{port}", "--keyspace", LEVELS[case.level], "--keys", KEYS,
               "--reads", reads, f"--{kind}-level", case.level, "--clients", case.clients,
               "--pipeline", case.depth, "--duration", f"{milliseconds}ms",
               "--warm-up", f"{milliseconds // 5}ms", "--json", "-", "--quiet", check=False)
    found = json.loads(done.stdout)[f"{kind}s"] if done.returncode == 0 else None
    if found is None or found["failed"] > 0:
        sys.exit(f"{case} has failed:\n{done.stdout}{done.stderr}")
    return Result(found["per_second"], found["latency_us"]["p50"] / 1000)


def ratio(rate: float, base: float) -> str:
    return f"{rate / base:,.2f}" if base else ""


def table(results: dict[Case, list[Result]]) -> list[list[str]]:
    """Each case has the result of this build, and then that of the other one."""
    rows = []
    for case, (ours, theirs) in results.items():
        base = results.get(case._replace(level=ORDERED[0]), [Result(0, 0)])[0]
        rows.append([*map(str, case), f"{ours.rate:,.0f}", f"{ours.latency_ms:.2f}",
                     ratio(ours.rate, base.rate), f"{theirs.rate:,.0f}",
                     f"{theirs.latency_ms:.2f}", ratio(ours.rate, theirs.rate)])
    return rows


def parse_flags() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("levels", nargs="*", metavar="LEVEL", help=", ".join(LEVELS))
    parser.add_argument("--command", action="append", type=str.upper, choices=("SET", "GET"))
    parser.add_argument("--clients", action="append", type=int, help="default: 1 and 50")
    parser.add_argument("--depth", action="append", type=int, help="default: 1 and 16")
    parser.add_argument("--milliseconds", type=int, default=400,
                        help="for each row, program and round (default: %(default)s)")
    parser.add_argument("--rounds", type=int, default=1)
    parser.add_argument("--against", metavar="PROGRAM", help="instead of the last release")
    flags = parser.parse_args()
    if unknown := set(flags.levels) - set(LEVELS):
        parser.error(f"no level {min(unknown)}; there are {', '.join(LEVELS)}")
    if min(flags.milliseconds, flags.rounds, *flags.clients or (), *flags.depth or ()) < 1:
        parser.error("--clients, --depth, --milliseconds and --rounds must be at least 1")
    return flags


def main() -> None:
    flags = parse_flags()
    cases = cases_of(flags)
    other = flags.against or release()
    results = {}
    with contextlib.ExitStack() as stack:
        ports = [stack.enter_context(other_build(program)) for program in (BINARY, other)]
        for port in ports:
            prepare(port, {LEVELS[case.level] for case in cases})
        for case in cases:
            rounds = [[measure(port, case, flags.milliseconds) for port in ports]
                      for _ in range(flags.rounds)]
            results[case] = [Result(statistics.median(one.rate for one in found),
                                    statistics.median(one.latency_ms for one in found))
                             for found in zip(*rounds, strict=True)]
    print(f"kvorum {Ours.version()} beside {other}, {os.cpu_count()} cores. Median of "
          f"{flags.rounds} rounds of {flags.milliseconds} ms.\n")
    print(*markdown(["Command", "Clients", "Pipeline", "Level", "Per second", "Median ms",
                     "Ratio to linearizable", "Other program, per second", "Median ms",
                     "Ratio to the other"], table(results)), sep="\n")


if __name__ == "__main__":
    main()
