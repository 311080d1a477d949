#!/usr/bin/env python3
"""Wakes every planted bug in turn and counts the seeds until `kvorum sim` notices.

    tests/mutants.py KVORUM [--seeds N] [--part K/N] [NAME...]

KVORUM is the program of the `mutants` build. Exit 0: each one was caught within N seeds, by a
seed that finds nothing while all of them sleep.
"""
import argparse
import os
import re
import signal
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor

VIOLATION, NOT_CONVERGED = 1, 4
# These remove what a scenario teaches. tests/e2e/lessons_test.py has to catch them instead.
OF_SCENARIOS = {"no-failover", "no-read-repair"}
# Few default seeds have the load that these need.
OF_MERGES = {"count-twice", "revive-element", "clear-unseen", "skip-gap"}


def run(program, mutant, seed, out, settings):
    """(how it was caught or None, the reason in words)"""
    command = [program] + (["--mutant", mutant] if mutant else [])
    command += ["sim", "--seed", str(seed), "--out", out, "--budget", "1", *settings]
    done = subprocess.run(command, capture_output=True, text=True, errors="replace",
                          timeout=300)
    if done.returncode < 0:
        lines = [line for line in done.stderr.splitlines() if "broken invariant" in line]
        if done.returncode != -signal.SIGABRT or not lines:
            sys.exit("signal %d of %s:\n%s" % (-done.returncode, " ".join(command), done.stderr))
        return "CHECK", lines[-1].split("/")[-1]
    why = re.search(r"^(?:violation|not converged): (.*)$", done.stdout, re.M)
    if done.returncode == VIOLATION:
        return "judge" if why.group(1).startswith("level ") else "invariant", why.group(1)
    if done.returncode == NOT_CONVERGED:
        return "liveness", why.group(1)
    if done.returncode not in (0, 3):
        sys.exit("unexpected exit %d of %s:\n%s%s" %
                 (done.returncode, " ".join(command), done.stdout[-2000:], done.stderr[-2000:]))
    return None, ""


def look(program, mutant, seeds, out):
    """(seed, how, the reason in words) of the first that notices, and finds nothing without it."""
    out = os.path.join(out, mutant)
    settings = ["--set", "load=merge"] if mutant in OF_MERGES else []
    for seed in range(1, seeds + 1):
        how, why = run(program, mutant, seed, out, settings)
        if how:
            clean, reason = run(program, None, seed, out, settings)
            if clean:
                sys.exit("seed %d fails without any planted bug: %s" % (seed, reason))
            return seed, how, why
    return None


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program")
    parser.add_argument("names", nargs="*")
    parser.add_argument("--seeds", type=int, default=500)
    parser.add_argument("--part", default="1/1", help="of the planted bugs, for example 2/3")
    args = parser.parse_intermixed_args()
    part, parts = map(int, args.part.split("/"))
    listing = subprocess.run([args.program, "--mutants"], capture_output=True, text=True,
                             check=True).stdout
    listed = [line.split()[0] for line in listing.splitlines()]
    names = args.names or [name for name in listed if name not in OF_SCENARIOS]
    names = names[part - 1::parts]
    missed = 0
    with tempfile.TemporaryDirectory() as out, ThreadPoolExecutor(os.cpu_count()) as pool:
        print("%-28s %5s  %-9s %s" % ("planted bug", "seeds", "caught by", "what was seen"))
        looks = [pool.submit(look, args.program, name, args.seeds, out) for name in names]
        for name, found in zip(names, looks):
            try:
                caught = found.result()
            except SystemExit:
                pool.shutdown(cancel_futures=True)
                raise
            if caught:
                seed, how, why = caught
                print("%-28s %5d  %-9s %s" % (name, seed, how, why[:100]), flush=True)
            else:
                missed += 1
                print("%-28s %5s  %-9s NOT CAUGHT in %d seeds" % (name, "-", "-", args.seeds),
                      flush=True)
    print("%d of %d caught" % (len(names) - missed, len(names)))
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
