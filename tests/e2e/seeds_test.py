"""Runs the compatibility checks (tests/seeds/README.md)."""
# Test group: processes

import os
import subprocess
import sys
import unittest

HERE = os.path.dirname(os.path.abspath(__file__))
SEEDS = os.path.join(HERE, "..", "seeds")


class OlderSystems(unittest.TestCase):
    def test_each_row_that_is_said_to_work_does(self):
        done = subprocess.run([sys.executable, os.path.join(SEEDS, "seeds.py")], text=True,
                              capture_output=True, timeout=800, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertIn("42 of 42 work", done.stdout)


if __name__ == "__main__":
    unittest.main(verbosity=2)
