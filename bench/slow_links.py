#!/usr/bin/env python3
"""Catch-ups, moves and a long write over links of 10 and 100 Mbit/s: how much of the link each one
uses, and how much it delays the writes of another database. KVORUM_BIN is the program.

With --loss, which needs root, a long write and a snapshot cross real TCP connections that lose
packets, and are compared with a plain connection."""

import argparse
import contextlib
import itertools
import os

import systems  # first: it puts tests/e2e on the path
from lossy_links import ROUND_TRIP_MS, LossyCluster, congestion_controls, enter_namespace
from slow_link_harness import CASES, measure, measure_in

SECONDS = 12  # that the data of a case takes at the link's full rate
LOSSY_CASES = ["long-write", "snapshot"]
LOSSY_SETTINGS = "election_timeout_ms = 1500"
CUBIC_MB = 5  # it carries only about 100 KB/s at a loss of 2%


def print_slow_links(cases: list[str], rates: list[int]) -> None:
    print("| Case | Mbit/s | Round trip, ms | Share of the link | Bytes / size | Added p99, ms | "
          "Errors | Elections |\n|---|" + "---:|" * 7)
    for case, mbit, round_trip_ms in itertools.product(cases, rates, (1, 150)):
        outcome = measure(case, mbit, round_trip_ms, SECONDS * mbit // 8)
        print(f"| {case} | {mbit} | {round_trip_ms} | {outcome.share_of_link:.0%} | "
              f"{outcome.bytes_over_size:.2f} | {outcome.added_p99_ms:.0f} | "
              f"{len(outcome.errors)} | {outcome.elections} |", flush=True)


def print_lossy_links(cases: list[str], rates: list[int], losses: list[float],
                      controls: list[str]) -> None:
    enter_namespace()
    os.environ["KVORUM_PROTECTED_MODE"] = "false"  # the peers' address is not a loopback address
    print("| Case | TCP | Mbit/s | Loss, % | Share of the link | Of a plain connection's rate | "
          "Added p99, ms | Errors | Elections |\n|---|---|" + "---:|" * 7)
    for case, control, mbit, loss in itertools.product(cases, controls, rates, losses):
        size_mb = CUBIC_MB if control == "cubic" else SECONDS * mbit // 8
        cluster = LossyCluster(CASES[case][0], LOSSY_SETTINGS, loss, control)
        with contextlib.closing(cluster):
            outcome = measure_in(cluster, case, mbit, ROUND_TRIP_MS, size_mb)
            plain = cluster.share_of_plain_connection(outcome.size_bytes)
        print(f"| {case} | {control} | {mbit} | {loss:g} | {outcome.share_of_link:.0%} | "
              f"{outcome.share_of_link / plain:.0%} | {outcome.added_p99_ms:.0f} | "
              f"{len(outcome.errors)} | {outcome.elections} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("cases", nargs="*", help=", ".join(CASES))
    parser.add_argument("--mbit", type=int, nargs="+", default=[10, 100], help="the links' rates")
    parser.add_argument("--loss", type=float, nargs="+", metavar="PERCENT", help="such as 0.5 2")
    parser.add_argument("--tcp", nargs="+", choices=congestion_controls(),
                        default=congestion_controls(), help="the congestion controls for --loss")
    flags = parser.parse_args()
    if unknown := set(flags.cases) - set(CASES):
        parser.error(f"there is no case {min(unknown)}")
    print(f"kvorum {systems.Ours.version()}\n")
    if flags.loss:
        print_lossy_links(flags.cases or LOSSY_CASES, flags.mbit, flags.loss, flags.tcp)
    else:
        print_slow_links(flags.cases or list(CASES), flags.mbit)


if __name__ == "__main__":
    main()
