#!/usr/bin/env python3
"""run_seeds.py fails a range of seeds that proves too little. A script stands in for kvorum."""

import pathlib
import subprocess
import sys
import tempfile
import unittest

TOOLS = pathlib.Path(__file__).resolve().parents[2] / "tools"
MARKS = subprocess.check_output(
    [sys.executable, "-Bc", "import run_seeds; print(*run_seeds.MARKS['placed'], sep='\\n')"],
    cwd=TOOLS, text=True).splitlines()


class Sweeps(unittest.TestCase):
    def sweep(self, undecided=(), repeat_code=0, counts=None, code=None, next_range=":"):
        """Returns the exit code and the report."""
        directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        counts = dict.fromkeys(MARKS, 1) | (counts or {})
        (directory / "summary").write_text("".join(
            [f"seed {seed}: undecided: out of time\n  see it again: x\n" for seed in undecided]
            + [f"  {name:<20} {count:>12}\n" for name, count in counts.items()]))
        program = directory / "kvorum"
        program.write_text(f'#!/bin/sh\ncase "$*" in *--budget*) exit {repeat_code};; esac\n'
                           f'case "$*" in *51..100*) {next_range};; esac\n'
                           f"cat summary; exit {code or (3 if undecided else 0)}\n")
        program.chmod(0o755)
        done = subprocess.run([sys.executable, "-B", TOOLS / "run_seeds.py", "report", program,
                               "1..50", "placed"], cwd=directory, capture_output=True, check=False)
        report = subprocess.run([sys.executable, TOOLS / "report.py", "report"], cwd=directory,
                                capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, report.returncode, done.stderr)
        return done.returncode, report.stdout

    def test_seeds_that_a_larger_budget_decides_pass(self):
        self.assertEqual(self.sweep(undecided=(3, 4, 5)), (0, "==> passed\n"))

    def test_two_percent_may_stay_undecided(self):
        code, report = self.sweep(undecided=(3,), repeat_code=3)
        self.assertEqual(code, 0)
        self.assertIn("undecided seeds of the placed load: 3", report)
        code, report = self.sweep(undecided=(3, 4), repeat_code=3)
        self.assertEqual(code, 1)
        self.assertIn("undecided seeds: 3 4", report)

    def test_a_violation_in_the_repeated_run_fails(self):
        code, report = self.sweep(undecided=(3,), repeat_code=1)
        self.assertEqual(code, 1)
        self.assertIn("sim --set load=placed --seed 3 --budget", report)

    def test_a_violation_fails(self):
        self.assertEqual(self.sweep(code=1)[0], 1)

    def test_a_load_must_reach_its_path(self):
        code, report = self.sweep(counts={"calls at the owner": 0})
        self.assertEqual(code, 1)
        self.assertIn("these counts are 0: calls at the owner", report)

    def test_the_next_range_may_reach_a_missed_path_but_must_pass(self):
        for code in (0, 1):
            result = self.sweep(counts={"restores": 0},
                                next_range=f"echo '  restores 1'; exit {code}")
            self.assertEqual(result[0], code)


if __name__ == "__main__":
    unittest.main()
