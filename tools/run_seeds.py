#!/usr/bin/env python3
"""Runs a range of simulator seeds with one load, and fails if they prove too little.

usage: run_seeds.py REPORT PROGRAM A..B [LOAD]

A seed whose history the checker could not decide is repeated with a larger budget. If the range
misses a path, the next range of the same length must reach it.
"""

import pathlib
import re
import shlex
import subprocess
import sys

from report import Report

UNDECIDED = 3  # the exit code of `kvorum sim`
LARGER_BUDGET = "60s"
MAX_UNDECIDED_PERCENT = 2
MIN_SEEDS_FOR_MARKS = 30
SIMULATOR = pathlib.Path(__file__).resolve().parents[1] / "src" / "sim"
COUNT = re.compile(r"^  (\w.*?) +(\d+)$", re.M)
FINDING = re.compile(r"^seed \d+: (?!undecided).*\n  see it again: .*\n", re.M)


def read_marks() -> dict[str, list[str]]:
    """Returns each load's coverage marks: counts that stay at 0 unless it reaches their path."""
    marks: dict[str, list[str]] = {}
    for path in sorted(SIMULATOR.rglob("*.def")):
        for row in re.findall(r"^KVORUM_SIM_MARKS\((.*?)\)$", path.read_text(), re.M | re.S):
            loads, *counts = re.findall(r'"(.*?)"', row)
            for load in loads.split():
                marks.setdefault(load, []).extend(counts)
    return marks


MARKS = read_marks()


class Sweep:
    def __init__(self, report: Report, program: str, seeds: str, load: str) -> None:
        self.report = report
        self.seeds = seeds
        self.load = load
        self.command = [program, "sim", *([] if load == "default" else ["--set", f"load={load}"])]
        first, last = map(int, seeds.split(".."))
        self.count = last - first + 1
        self.next_seeds = f"{last + 1}..{last + self.count}"
        self.has_failed = False

    def fail(self, why: str, output: str, options: list[str]) -> None:
        self.has_failed = True
        self.report.add_failure(f"seeds {self.seeds} of the {self.load} load: {why}",
                                shlex.join(self.command + options), output)

    def simulate(self, *options: str) -> tuple[int, str]:
        done = subprocess.run([*self.command, *options, "--out", f"build/sim/{self.load}"],
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              errors="replace", check=False)
        if done.returncode not in (0, UNDECIDED):
            # The findings are repeated at the end, which is the part that the report shows.
            self.fail(f"exit code {done.returncode}",
                      COUNT.sub("", done.stdout) + "".join(FINDING.findall(done.stdout)),
                      list(options))
        return done.returncode, done.stdout

    def missed_marks(self, output: str) -> list[str]:
        reached = {name for name, count in COUNT.findall(output) if int(count) > 0}
        return [mark for mark in MARKS[self.load] if mark not in reached]

    def run(self) -> int:
        options = ["--seeds", self.seeds]
        code, output = self.simulate(*options)
        if self.has_failed:
            return 1
        repeated = re.findall(r"^seed (\d+): undecided", output, re.M)
        if code == UNDECIDED and not repeated:  # the output of a single seed has another form
            repeated = [self.seeds.split("..")[0]]
            if self.count > 1:
                self.fail("it names no undecided seed", output, options)
        undecided = [seed for seed in repeated
                     if self.simulate("--seed", seed, "--budget", LARGER_BUDGET)[0] == UNDECIDED]
        if len(undecided) * 100 > self.count * MAX_UNDECIDED_PERCENT:
            self.fail(f"more than {MAX_UNDECIDED_PERCENT}% are undecided",
                      f"undecided seeds: {' '.join(undecided)}\n",
                      [*options, "--budget", LARGER_BUDGET])
        elif undecided:
            self.report.add_note(f"undecided seeds of the {self.load} load: {' '.join(undecided)}")
        if self.count >= MIN_SEEDS_FOR_MARKS and self.missed_marks(output):
            # Only one seed in about 17 draws the rarest paths, so a range can miss one by chance.
            output += self.simulate("--seeds", self.next_seeds)[1]
            if missed := self.missed_marks(output):
                self.fail("a path was never reached", f"these counts are 0: {', '.join(missed)}\n",
                          options)
        print(f"{self.count} seeds of the {self.load} load: {len(repeated)} repeated with a larger "
              f"budget, {len(undecided)} undecided")
        return 1 if self.has_failed else 0


def main(report: str, program: str, seeds: str, load: str = "default") -> int:
    return Sweep(Report(pathlib.Path(report)), program, seeds, load).run()


if __name__ == "__main__":
    try:
        sys.exit(main(*sys.argv[1:]))
    except KeyboardInterrupt:
        sys.exit(130)
