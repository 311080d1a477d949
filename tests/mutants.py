#!/usr/bin/env python3
"""Wakes every planted bug in turn and counts the seeds until `kvorum sim` notices.

    tests/mutants.py KVORUM [--seeds N] [--part K/N] [NAME...]

KVORUM is the program of the `mutants` build. The search begins in the corner case that a bug's row
names, and continues with the default seeds. Exit 0: each one was caught within N seeds, by a seed
that finds nothing while all of them sleep. "audit:NAME" is a bug that the audit must catch.
A bug whose row says "FOLDER-test" must fail a scripted test of that folder instead.
"""
import argparse
import functools
import os
import re
import signal
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor

VIOLATION, NOT_CONVERGED = 1, 4
CORNER_SEEDS = 150  # tried before the default seeds
SCRIPTED = {"raft-test": "Asker*:Offer*:Grant*", "dynamo-test": "SessionLoss.*",  # their suites
            "node-test": "Founders.*:*.TwoZones*:CompleteReplicas.*:Redundancy.*AdvisesNoRecovery:"
                         "TransactionSize.*:KeyspaceLayout.*:"
                         "Credentials.AnUnseen*:UsersOfNodes.APasswordCloses*:FixedSettings.*:"
                         "DroppedKeyspaceTest.ItsNumber*:CopiedDirectory.*:"
                         "ClusterClockTest.*:*Rewrites.*:HostChangeTest.WritesAvoid*"
                         ":PutBackDeadlines.*:Holding.AForwarded*:TwoSurvivors.*",
            "store-test": "Staged.*:ReplacedData.*"}
# The audit must catch these too, without the invariants and the history checker, in these runs.
AUDITED = {
    "audit:read-without-quorum": "corner=frozen-leader",
    "audit:long-lease": "corner=replaced-lease",
    "audit:commit-past-leaseholder": "corner=leaseholders",
    "audit:stale-bounded": "corner=isolated-reads",
    "audit:stale-sequential": (
        "corner=forwarded-levels policy_ms=0 token_percent=0 move_percent=0 reader_percent=0 "
        "think_us=100 zones=3 distance_ms=20 member_ms=60000 cut_ms=0 pause_ms=0 clog_ms=50 "
        "faults_end_ms=4000"),
    "audit:read-few": "corner=replicas free_level=2",
    "audit:forget-session": (
        "corner=sessions nodes=7 talk_percent=0 free_keys=2 free_think_us=1000 free_level=1 "
        "loss_ppm=20000 clog_ms=100"),
    "audit:stamp-by-self": "corner=unsynced-clocks",
}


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
        finders = {"level": "judge", "audit:": "audit"}
        return finders.get(why.group(1).split()[0], "invariant"), why.group(1)
    if done.returncode == NOT_CONVERGED:
        return "liveness", why.group(1)
    if done.returncode not in (0, 3):
        sys.exit("unexpected exit %d of %s:\n%s%s" %
                 (done.returncode, " ".join(command), done.stdout[-2000:], done.stderr[-2000:]))
    return None, ""


@functools.cache
def run_without_mutant(program, seed, out, settings):
    return run(program, None, seed, out, settings)


def failed_scripted_test(program, corner, mutant):
    """The name of the first scripted test that fails, or None."""
    folder = corner.removesuffix("-test")
    command = [os.path.join(os.path.dirname(program), "..", folder, folder + "_test"),
               "--gtest_filter=" + SCRIPTED[corner], "--gtest_fail_fast"]
    done = subprocess.run(command, capture_output=True, text=True, errors="replace", timeout=300,
                          env=os.environ | ({"KVORUM_MUTANT": mutant} if mutant else {}))
    started = re.findall(r"^\[ RUN +\] (\S+)", done.stdout, re.M)
    failed = re.findall(r"^\[ +FAILED +\] (\S+)", done.stdout, re.M)
    if not started:
        sys.exit("no test of %s has run:\n%s" % (" ".join(command), done.stderr))
    return (failed or started[-1:])[0] if done.returncode else None


def runs_for(name, corner, seeds):
    """(where, its arguments, seed) of each run, in the order of the search."""
    if name in AUDITED:
        words = [*AUDITED[name].split(), "audit=2"]
        settings = tuple(arg for word in words for arg in ("--set", word))
        return [(corner, settings, seed) for seed in range(1, min(seeds, CORNER_SEEDS) + 1)]
    if corner in ("merge", "liveness", "slots", "passwords"):
        return [(corner, ("--set", "load=" + corner), seed) for seed in range(1, seeds + 1)]
    default = [("default seeds", (), seed) for seed in range(1, seeds + 1)]
    if corner == "scenario":
        return default
    settings = ("--set", "corner=" + corner)
    return [(corner, settings, seed) for seed in range(1, min(seeds, CORNER_SEEDS) + 1)] + default


def look(program, name, corner, seeds, out):
    """(where, seed, how, the reason in words) of the first run that notices, and finds nothing
    without the mutant."""
    if corner in SCRIPTED:
        if failed := failed_scripted_test(program, corner, None):
            sys.exit("%s fails without any planted bug" % failed)
        failed = failed_scripted_test(program, corner, name)
        return failed and (corner, "-", "test", failed)
    mutant = name.removeprefix("audit:")
    for where, settings, seed in runs_for(name, corner, seeds):
        how, why = run(program, mutant, seed, os.path.join(out, name), settings)
        if how == "audit" or (how and name not in AUDITED):
            clean, reason = run_without_mutant(program, seed, out, settings)
            if clean:
                sys.exit("seed %d of %s fails without any planted bug: %s" % (seed, where, reason))
            return where, seed, how, why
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
    corners = dict(line.split()[:2] for line in listing.splitlines())
    corners |= {name: words.split()[0].removeprefix("corner=") for name, words in AUDITED.items()}
    if unknown := set(args.names) - set(corners):
        parser.error("there is no mutant called " + ", ".join(sorted(unknown)))
    names = args.names or [name for name, corner in corners.items() if corner != "scenario"]
    names = names[part - 1::parts]
    missed = 0
    with tempfile.TemporaryDirectory() as out, ThreadPoolExecutor(os.cpu_count()) as pool:
        row = "%-26s %-19s %4s  %-9s %s"
        print(row % ("planted bug", "corner case", "seed", "caught by", "what was seen"))
        looks = [pool.submit(look, args.program, name, corners[name], args.seeds, out)
                 for name in names]
        for name, found in zip(names, looks):
            try:
                caught = found.result()
            except SystemExit:
                pool.shutdown(cancel_futures=True)
                raise
            if caught:
                where, seed, how, why = caught
                print(row % (name, where, seed, how, why[:80]), flush=True)
            else:
                missed += 1
                print(row % (name, corners[name], "-", "-", "NOT CAUGHT in %d seeds" % args.seeds),
                      flush=True)
    print("%d of %d caught" % (len(names) - missed, len(names)))
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
