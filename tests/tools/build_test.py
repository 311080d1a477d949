#!/usr/bin/env python3
"""build.py estimates the remaining time, and passes on what Ninja reports."""

import pathlib
import runpy
import subprocess
import sys
import tempfile
import unittest

SCRIPT = pathlib.Path(__file__).resolve().parents[2] / "tools" / "build.py"
Estimate = runpy.run_path(SCRIPT)["Estimate"]


class Estimates(unittest.TestCase):
    def test_the_rest_takes_as_long_as_its_weight_says(self):
        estimate = Estimate({"small": 1, "large": 9, "medium": 8}, jobs=1)
        estimate.on_finished("large", 540)
        self.assertEqual(estimate.text(540), "about 9 min left")

    def test_the_estimate_counts_down_between_two_batches(self):
        estimate = Estimate({"a": 1, "b": 1}, jobs=1)
        estimate.on_finished("a", 60)
        self.assertEqual(estimate.text(60), "about 60 s left")
        self.assertEqual(estimate.text(100), "about 20 s left")

    def test_the_last_batch_is_not_shared_among_the_cores(self):
        estimate = Estimate({"a": 1, "b": 1, "c": 1}, jobs=2)
        estimate.on_finished("a", 60)
        estimate.on_finished("b", 60)
        self.assertEqual(estimate.text(60), "about 60 s left")

    def test_an_overdue_batch_is_not_nearly_done(self):
        estimate = Estimate({"a": 1, "b": 1}, jobs=1)
        estimate.on_finished("a", 60)
        self.assertEqual(estimate.text(210), "about 30 s left")

    def test_a_batch_may_finish_out_of_order(self):
        estimate = Estimate({"a": 2, "b": 1}, jobs=1)
        estimate.on_finished("b", 30)
        self.assertEqual(estimate.text(30), "about 60 s left")


class Runs(unittest.TestCase):
    def build(self, command):
        with tempfile.TemporaryDirectory() as directory:
            rules = f"rule r\n  command = {command}\nbuild out: r\n"
            (pathlib.Path(directory) / "build.ninja").write_text(rules)
            return subprocess.run([sys.executable, SCRIPT, directory, "2", "out"],
                                  capture_output=True, text=True, check=False)

    def test_a_failure_keeps_its_output_and_its_exit_code(self):
        done = self.build("printf 'x.cc:1: %s' error; false")
        self.assertEqual(done.returncode, 1)
        self.assertIn("x.cc:1: error", done.stdout)
        self.assertNotIn("built in", done.stdout)

    def test_the_longest_batch_starts_first_and_an_error_stops_no_other(self):
        directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (directory / "x/Unity").mkdir(parents=True)
        rules = "rule CXX_COMPILER_x\n  command = echo $out >>order; false\n"
        for name, size in (("small", 10), ("medium", 200), ("large", 400)):
            (directory / name).write_text("x" * size)
            (directory / "x/Unity" / name).write_text(f'#include "{directory / name}"\n')
            rules += f"build x/Unity/{name}.o: CXX_COMPILER_x\n  FLAGS = -O2\n"
        (directory / "build.ninja").write_text(rules)
        subprocess.run([sys.executable, SCRIPT, directory, "1"], capture_output=True, check=False)
        self.assertEqual((directory / "order").read_text().split(),
                         [f"x/Unity/{name}.o" for name in ("large", "medium", "small")])

    def test_a_success_reports_its_time(self):
        done = self.build("touch out")
        self.assertEqual(done.returncode, 0)
        self.assertRegex(done.stdout, r"built in \d+ s\n$")


if __name__ == "__main__":
    unittest.main()
