#!/usr/bin/env python3
"""Runs the compatibility checks (tests/course_formats/README.md).

usage: seeds.py [--write] [ROW]...
  --write  regenerates the command, error and command-line references in docs/reference/

Prints a line for each check, and exits with 1 if one fails.
"""

import argparse
import concurrent.futures
import sys
import time

from lab import ROWS, Lab  # first: it tells Python where the other modules are

import clients  # noqa: F401  declares rows, as all but pages do
import fronts  # noqa: F401
import levels  # noqa: F401
import pages
import replicas  # noqa: F401
import web  # noqa: F401

# A row mostly waits; more at a time would disturb each other's elections.
AT_ONCE = 3


def show(row):
    """Runs a row's check: how long that took, a few words of evidence, and what went wrong."""
    began = time.monotonic()
    evidence, error = None, None
    lab = Lab()
    try:
        evidence = row.check(lab)
    except Exception as problem:  # of whatever kind, it failed
        error = f"{type(problem).__name__}: {problem}"
    finally:
        lab.close()
    return time.monotonic() - began, evidence, error


def line(row, evidence, error):
    if error is not None:
        return f"{row.number:>2} FAILED   {row.feature}: {error}"
    return f"{row.number:>2} works    {row.feature}" + (f": {evidence}" if evidence else "")


def run_rows(numbers):
    """Prints each row's line, in order; the number of those that failed."""
    failed = 0
    began = time.monotonic()
    with concurrent.futures.ThreadPoolExecutor(AT_ONCE) as pool:
        rows = [ROWS[number] for number in numbers]
        for row, (took, evidence, error) in zip(rows, pool.map(show, rows), strict=True):
            failed += error is not None
            print(f"{took:5.1f} s  {line(row, evidence, error)}", flush=True)
    print(f"{len(rows) - failed} of {len(rows)} work; {time.monotonic() - began:.0f} s")
    return failed


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--write", action="store_true")
    parser.add_argument("rows", type=int, nargs="*", metavar="ROW")
    options = parser.parse_args()
    if options.write:
        lab = Lab()
        try:
            pages.write(lab.cluster(1).connect(1).ask)
        finally:
            lab.close()
        return 0
    unknown = set(options.rows) - set(ROWS)
    if unknown:
        parser.error(f"there is no row {min(unknown)}")
    return 1 if run_rows(options.rows or sorted(ROWS)) else 0


if __name__ == "__main__":
    sys.exit(main())
