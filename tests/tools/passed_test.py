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

    def passes(self, commands, group="one"):
        return self.shell(f"{commands}; has_passed '{group}' && echo yes || echo no")[-1] == "yes"

    def test_a_group_that_passed_is_remembered(self):
        self.assertTrue(self.passes("with_record 'one part' true", "one part"))
        self.assertTrue(self.passes("touch a build/other", "one part"))
        self.assertFalse(self.passes("true", "two"))

    def test_every_kind_of_change_needs_another_run(self):
        for change in ("echo 2 >a", "echo 1 >new", "rm b", "export KVORUM_RELEASED=other",
                       "echo 1 >page.md", "chmod +x a"):
            with self.subTest(change):
                self.assertFalse(self.passes(f"with_record one true; {change}"))

    def test_a_failure_removes_an_earlier_pass(self):
        self.shell("with_record one true; with_record one false", exit_code=1)
        self.assertFalse(self.passes("true"))

    def test_an_edit_during_the_run_leaves_no_record(self):
        self.assertFalse(self.passes("with_record one cp .gitignore a"))
        self.assertFalse(self.passes("echo 1 >a"))

    def test_nothing_is_remembered_without_git(self):
        self.assertFalse(self.passes("rm -rf .git; with_record one true"))

    def test_changes_include_deleted_files(self):
        self.shell("with_record one true; echo 2 >a; rm b; echo 1 >new")
        self.assertEqual(self.shell("changed_since one"), ["a", "b", "new"])

    def test_prose_is_told_apart_from_code(self):
        self.shell("only_prose_changed one", exit_code=1)
        self.shell("with_record one true; echo 1 >page.md; only_prose_changed one")
        self.shell("export KVORUM_RELEASED=other; only_prose_changed one", exit_code=1)
        self.shell("rm b; only_prose_changed one", exit_code=1)

    def test_groups_are_listed_by_the_commits_since_they_passed(self):
        self.shell("mkdir tests; printf '%s\\n' '# text' 'never new' 'never old part' 'never part' "
                   f"'0123456789ab unknown' >tests/groups.txt; {COMMIT}")
        run = "with_record '{0}' true; note_commit '{0}' $(git rev-parse HEAD)"
        self.shell(f"{run.format('old part')}; {COMMIT}; echo 2 >a; {COMMIT}; {run.format('new')}")
        self.assertEqual(self.shell("group_ages"),
                         ["never part", "never unknown", "2 old part", "0 new"])
        self.assertTrue(self.passes("true", "new"), "noting the commit has changed the tree")
        self.shell(f"echo 3 >a; {run.format('part')}")
        self.assertIn("never part", self.shell("group_ages"))


if __name__ == "__main__":
    unittest.main()
