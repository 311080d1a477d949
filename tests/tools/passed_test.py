#!/usr/bin/env python3
"""passed.sh skips a test group only if it has passed on the same tree."""

import pathlib
import subprocess
import tempfile
import unittest

SCRIPT = pathlib.Path(__file__).resolve().parents[2] / "tools" / "passed.sh"
COMMIT = "git add -A; git -c user.name=test -c user.email=test@example.com commit -qm change"


class Records(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.directory = directory.name
        self.shell(f"git init -q; echo /build/ >.gitignore; echo 1 >a; echo 1 >b; {COMMIT}")

    def shell(self, commands, exit_code=0):
        done = subprocess.run(["bash", "-euo", "pipefail", "-c", f'. "{SCRIPT}"; {commands}'],
                              cwd=self.directory, capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, exit_code, done.stderr)
        return done.stdout.splitlines()

    def test_a_group_that_passed_is_not_pending(self):
        self.shell("with_record 'one part' true")
        self.assertEqual(self.shell("pending_groups 'one part' two"), ["two"])
        self.assertEqual(self.shell("touch a build/other; pending_groups 'one part'"), [])

    def test_every_kind_of_change_makes_it_pending_again(self):
        for change in ("echo 2 >a", "echo 1 >new", "rm b", "export KVORUM_RELEASED=other"):
            with self.subTest(change):
                pending = self.shell(f"with_record one true; {change}; pending_groups one")
                self.assertEqual(pending, ["one"])

    def test_a_failure_removes_an_earlier_pass(self):
        self.shell("with_record one true; with_record one false", exit_code=1)
        self.assertEqual(self.shell("pending_groups one"), ["one"])
        self.assertEqual(self.shell("changed_since one"), [])

    def test_an_edit_during_the_run_leaves_no_record(self):
        self.shell("with_record one cp .gitignore a")
        self.assertEqual(self.shell("pending_groups one"), ["one"])
        self.assertEqual(self.shell("echo 1 >a; pending_groups one"), ["one"])

    def test_nothing_is_remembered_without_git(self):
        self.assertEqual(self.shell("rm -rf .git; with_record one true; pending_groups one"),
                         ["one"])

    def test_the_group_that_passed_longest_ago_comes_first(self):
        self.shell("with_record new true; with_record old true; touch -d 2020-01-01 build/*/old")
        self.assertEqual(self.shell("echo 2 >a; pending_groups new old never"),
                         ["never", "old", "new"])

    def test_changes_count_from_the_last_pass_or_from_the_first_commit(self):
        self.shell(f"echo 2 >a; {COMMIT}; echo 1 >new")
        self.assertEqual(self.shell("changed_since lint"), ["a", "new"])
        self.assertEqual(self.shell("with_record lint true; changed_since lint"), [])
        self.assertEqual(self.shell("echo 2 >b; rm a; changed_since lint"), ["b"])


if __name__ == "__main__":
    unittest.main()
