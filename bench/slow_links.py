#!/usr/bin/env python3
"""Catch-ups, moves and a long write over links of 10 and 100 Mbit/s: how much of the link each one
uses, and how much it delays the writes of another database. KVORUM_BIN is the program."""

import argparse
import itertools

import systems  # first: it puts tests/e2e on the path
from slow_link_harness import CASES, measure

SECONDS = 12  # that the data of a case takes at the link's full rate


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("cases", nargs="*", default=list(CASES), help=", ".join(CASES))
    cases = parser.parse_args().cases
    if unknown := set(cases) - set(CASES):
        parser.error(f"there is no case {min(unknown)}")
    print(f"kvorum {systems.Ours.version()}\n\n| Case | Mbit/s | Round trip, ms | Share of the "
          "link | Bytes / size | Added p99, ms | Errors | Elections |\n|---|" + "---:|" * 7)
    for case, mbit, round_trip_ms in itertools.product(cases, (10, 100), (1, 150)):
        outcome = measure(case, mbit, round_trip_ms, SECONDS * mbit // 8)
        print(f"| {case} | {mbit} | {round_trip_ms} | {outcome.share_of_link:.0%} | "
              f"{outcome.bytes_over_size:.2f} | {outcome.added_p99_ms:.0f} | "
              f"{len(outcome.errors)} | {outcome.elections} |", flush=True)


if __name__ == "__main__":
    main()
