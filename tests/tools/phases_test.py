#!/usr/bin/env python3
"""phases.sh runs every phase, and the report ends with all failures."""

import pathlib
import subprocess
import tempfile
import unittest

SCRIPT = pathlib.Path(__file__).resolve().parents[2] / "tools" / "phases.sh"


class Phases(unittest.TestCase):
    def shell(self, commands):
        script = f'. "{SCRIPT}"; begin_report; {commands}; end_report'
        done = subprocess.run(
            ["bash", "-euo", "pipefail", "-c", script],
            cwd=self.enterContext(tempfile.TemporaryDirectory()), capture_output=True, text=True,
            check=False)
        return done.returncode, done.stdout.splitlines()

    def test_phases_that_pass_exit_with_0(self):
        code, lines = self.shell("phase one './dev one' true")
        self.assertEqual((code, lines[-1]), (0, "==> passed"))

    def test_a_phase_stops_at_its_first_error_and_the_next_one_runs(self):
        code, lines = self.shell("f() { false; echo continued; }; phase one './dev one' f; "
                                 "phase two './dev two' echo second")
        self.assertEqual(code, 1)
        self.assertNotIn("continued", lines)
        self.assertIn("second", lines)

    def test_the_last_100_lines_show_every_failure_and_its_command(self):
        for count in (1, 2, 20):
            with self.subTest(count):
                _, lines = self.shell('f() { seq 5000; echo "cause $1"; false; }; '
                                      f'for n in $(seq {count}); do phase p$n "./dev p$n" f $n; '
                                      "done; phase last './dev last' seq 5000")
                for number in range(1, count + 1):
                    self.assertIn(f"  | cause {number}", lines[-100:])
                    self.assertIn(f"  repeat it: ./dev p{number}", lines[-100:])


if __name__ == "__main__":
    unittest.main()
