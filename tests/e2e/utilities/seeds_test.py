"""Runs the compatibility checks (tests/course_formats/README.md)."""
# Test group: processes

import os
import subprocess
import sys
import unittest

from harness import ROOT

SEEDS = os.path.join(ROOT, "tests", "course_formats")


class OlderSystems(unittest.TestCase):
    def test_each_row_that_is_said_to_work_does(self):
        done = subprocess.run([sys.executable, os.path.join(SEEDS, "seeds.py")], text=True,
                              capture_output=True, timeout=800, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertIn("42 of 42 work", done.stdout)


if __name__ == "__main__":
    unittest.main(verbosity=2)
