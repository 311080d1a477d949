"""The partial program of `./dev up`: what it does by itself, and how it completes itself."""
# Test group: everyday

import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest
from unittest import mock

from harness import BINARY, LIBRARIES, ROOT, free_base_port, run

COMPLETE = os.path.abspath(BINARY)
PARTIAL = COMPLETE + "_partial"
HISTORY = ('{"client":1,"op":"put","key":"a","value":"1","start_ns":0,"end_ns":1,"ok":true}\n'
           '{"client":2,"op":"get","key":"a","value":"2","start_ns":2,"end_ns":3,"ok":true}\n')
# Stands in for the build. Like a real one, it prints progress and might read its input.
DEV = """#!/bin/sh
cd "$(dirname "$0")" && echo "$*" >>builds && echo progress && cat >/dev/null
[ ! -e broken ] || exit 1
cp {complete} new$$ && mv new$$ build/release/src/app/kvorum
"""


class Clone(unittest.TestCase):
    def setUp(self):
        self.enterContext(mock.patch.dict(os.environ, LD_LIBRARY_PATH=LIBRARIES))
        self.clone = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(" clone")))
        self.program = self.clone / "build/release/src/app/kvorum"
        self.program.parent.mkdir(parents=True)
        self.install_partial()
        (self.clone / "dev").write_text(DEV.format(complete=COMPLETE))
        (self.clone / "dev").chmod(0o755)

    def install_partial(self):
        self.program.unlink(missing_ok=True)
        shutil.copy(PARTIAL, self.program)

    def kvorum(self, *args, program=None, stdin=""):
        return subprocess.run([program or self.program, *map(str, args)], cwd=self.clone,
                              input=stdin, capture_output=True, text=True, timeout=120)

    def succeeds(self, *args):
        done = self.kvorum(*args)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def builds(self):
        log = self.clone / "builds"
        return log.read_text().splitlines() if log.exists() else []

    def start_cluster(self):
        port = free_base_port()
        self.succeeds("cluster", "start", "--base-port", port, "--detach")
        self.addCleanup(self.succeeds, "cluster", "stop")
        return port

    def test_help_completion_and_usage_errors_need_no_build(self):
        subcommands = ("audit", "bench", "check", "cli", "demo", "import", "run", "sim")
        for args in (["--help"], ["completion", "bash"], ["completion", "zsh"],
                     ["sim", "--sede", "1"], *([name, "--help"] for name in subcommands)):
            with self.subTest(args):
                ours, theirs = self.kvorum(*args), run(*args, check=False)
                self.assertEqual((ours.returncode, ours.stdout, ours.stderr),
                                 (theirs.returncode, theirs.stdout, theirs.stderr))
        self.assertEqual(self.builds(), [])

    def test_an_operator_needs_no_build(self):
        port = self.start_cluster()
        self.succeeds("cli", "-p", port, "put", "key", "value")
        self.succeeds("members", "-p", port)
        self.succeeds("backup", "-p", port, "--out", "backup")
        self.succeeds("export", "-p", port, "dump.rdb")
        self.assertIn(b"value", (self.clone / "dump.rdb").read_bytes())
        self.assertEqual(self.builds(), [])

    def test_the_first_use_keeps_its_input_its_output_and_its_exit_code(self):
        first = self.kvorum("check", "--json", "-", stdin=HISTORY)
        self.assertEqual(first.returncode, 1, first.stderr)
        self.assertRegex(first.stdout, r'^\{.*"violation".*\}\n$')
        self.assertRegex(first.stderr, "`kvorum check` needs the rest of the program.*\nprogress\n")
        self.assertEqual(self.kvorum("check", "--json", "-", stdin=HISTORY).stderr, "")
        self.assertEqual(self.builds(), ["build program"])

    def test_each_missing_subcommand_runs_after_its_build(self):
        port = self.start_cluster()
        self.succeeds("export", "-p", port, "dump.rdb")
        for count, args in enumerate((
                ["cli", "-p", port, "--record", "history.jsonl", "get", ""],
                ["check", "history.jsonl"],
                ["import", "dump.rdb", "-p", port, "--replace"],
                ["bench", "-p", port, "--requests", 10, "--warm-up", 0, "--clients", 1],
                ["sim", "--seed", 1, "--set", "operations=10"],
                ["demo", "sequential"],
                ["run", f"{ROOT}/scenarios/shopping-cart.json", "--sim", "--repeat", 1]), 1):
            with self.subTest(args[0]):
                self.install_partial()
                self.succeeds(*args)
                self.assertEqual(len(self.builds()), count)
        self.assertEqual(len((self.clone / "history.jsonl").read_text().splitlines()), 1)

    def test_a_failed_build_is_no_verdict_and_changes_nothing(self):
        (self.clone / "broken").touch()
        (self.clone / "links").write_text("0 1\n1 0\n")
        for args in (["check", "-"], ["audit"], ["cluster", "start", "--links", "links"]):
            with self.subTest(args):
                done = self.kvorum(*args, stdin=HISTORY)
                self.assertEqual((done.returncode, done.stdout), (2, ""))
                self.assertIn("dev build program` failed", done.stderr)
        self.assertFalse((self.clone / "kvorum-data").exists())

    def test_a_link_builds_and_a_copy_says_what_to_do(self):
        copy = shutil.copy(self.program, self.clone / "copy")
        done = self.kvorum("sim", "--seed", 1, program=copy)
        self.assertEqual((done.returncode, self.builds()), (2, []))
        self.assertRegex(done.stderr, r"^kvorum: .*copy of the partial program.*\./dev build.*\n$")
        link = self.clone / "link"
        link.symlink_to(self.program)
        self.assertEqual(self.kvorum("check", "-", program=link, stdin=HISTORY).returncode, 1)
        self.assertEqual(self.builds(), ["build program"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
