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
    def test_a_large_batch_counts_for_more_than_a_small_one(self):
        for first, expected in (("small", "about 9 min left"), ("large", "nearly done")):
            estimate = Estimate({"small": 1, "large": 9}, jobs=1)
            self.assertEqual(estimate.text(5), "estimating the time")
            estimate.on_finished(first, 60)
            self.assertEqual(estimate.text(60), expected)

    def test_the_estimate_counts_down_between_two_batches(self):
        estimate = Estimate({"a": 1, "b": 1}, jobs=1)
        estimate.on_finished("a", 60)
        self.assertEqual(estimate.text(60), "about 60 s left")
        self.assertEqual(estimate.text(100), "about 20 s left")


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

    def test_a_success_reports_its_time(self):
        done = self.build("touch out")
        self.assertEqual(done.returncode, 0)
        self.assertRegex(done.stdout, r"built in \d+ s\n$")


if __name__ == "__main__":
    unittest.main()
