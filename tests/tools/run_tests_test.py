#!/usr/bin/env python3
"""run_tests.py on a small CTest project: failures, timeouts, skips, and the readers of a page."""

import json
import pathlib
import subprocess
import sys
import tempfile
import textwrap
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
PRESETS = {"version": 6,
           "configurePresets": [{"name": "release", "binaryDir": "${sourceDir}/build/release"}],
           "testPresets": [{"name": "release", "configurePreset": "release"}]}
TEST = """
import os, pathlib, shutil, signal, sys, tempfile, unittest
sys.path.insert(0, {e2e!r})
import harness
is_first = not os.path.exists({runs!r})
with open({runs!r}, "a") as runs:
    runs.write("x")

class Case(unittest.TestCase):
    def test_it(self):
        folder = tempfile.mkdtemp()
        self.addCleanup(shutil.rmtree, folder)
        pathlib.Path(folder, "node1.log").write_text("what the node logged")
{body}

unittest.main()
"""
GIVES_UP = "harness.wait_for(lambda: False, 'it', deadline=0)"


class Runs(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.build = self.directory / "build" / "release"
        self.build.mkdir(parents=True)
        (self.directory / "CMakePresets.json").write_text(json.dumps(PRESETS))

    def add(self, name, body, timeout=120, arguments="-v"):
        file = self.build / name.replace("/", "_")
        file.write_text(TEST.format(e2e=str(ROOT / "tests" / "e2e"), runs=f"{file}.runs",
                                    body=textwrap.indent(body, " " * 8)))
        with open(self.build / "CTestTestfile.cmake", "a", encoding="utf-8") as tests:
            tests.write(f"add_test({name} {sys.executable} -B {file} {arguments})\n"
                        f"set_tests_properties({name} PROPERTIES TIMEOUT {timeout} ENVIRONMENT "
                        f"TEST_OUTPUT_DIR={self.build}/test-output/{name})\n")

    def runs(self, name):
        return len((self.build / f"{name.replace('/', '_')}.runs").read_text())

    def run_tests(self, exit_code, *options):
        """Returns what it prints, and then the report."""
        done = [subprocess.run([sys.executable, "-B", ROOT / "tools" / tool, "report", *arguments],
                               cwd=self.directory, capture_output=True, text=True, check=False)
                for tool, arguments in (("run_tests.py", ["release", *options]), ("report.py", []))]
        text = "".join(run.stdout + run.stderr for run in done)
        self.assertEqual([run.returncode for run in done], [exit_code] * 2, text)
        return text

    def test_a_passing_test_prints_only_the_count(self):
        self.add("e2e/good", "print('chatter')")
        text = self.run_tests(0)
        self.assertIn("tests: 1 passed, 0 failed, 0 skipped\n", text)
        self.assertNotIn("chatter", text)

    def test_a_failure_shows_its_error_its_logs_and_its_command(self):
        self.add("e2e/bad", "self.fail('the cause')")
        text = self.run_tests(1)
        for part in ("0 passed, 1 failed", "AssertionError: the cause",
                     "node1.log: what the node logged", "./dev test release -R '^e2e/bad$'"):
            self.assertIn(part, text)
        self.assertEqual(self.runs("e2e/bad"), 1)

    def test_a_timeout_that_passes_alone_is_flaky(self):
        self.add("e2e/slow", f"if is_first: {GIVES_UP}")
        text = self.run_tests(0)
        self.assertIn("FLAKY e2e/slow", text)
        self.assertIn("1 passed, 0 failed", text)

    def test_only_an_end_to_end_test_is_repeated_and_only_once(self):
        self.add("e2e/slow", GIVES_UP)
        self.add("node/slow", GIVES_UP)
        self.assertNotIn("FLAKY", self.run_tests(1))
        self.assertEqual((self.runs("e2e/slow"), self.runs("node/slow")), (2, 1))

    def test_a_test_that_ctest_kills_is_repeated(self):
        self.add("e2e/hangs", "signal.pause()", timeout=1)
        text = self.run_tests(1)
        self.assertIn("e2e/hangs timed out; repeating it alone", text)
        self.assertIn("FAILED e2e/hangs (timed out)", text)

    def test_an_expected_skip_is_listed(self):
        self.add("e2e/skips", "self.skipTest('this machine has no IPv6')")
        self.assertIn("skipped 1: this machine has no IPv6: e2e/skips", self.run_tests(0))

    def test_other_skips_fail(self):
        self.add("e2e/zsh", "self.skipTest('needs zsh')")
        self.add("sim/never_long", "self.skipTest('set KVORUM_LONG_TESTS to run it')")
        self.add("e2e/quiet", "self.skipTest('this machine has no IPv6')", arguments="")
        text = self.run_tests(1)
        self.assertIn("0 passed, 3 failed", text)
        self.assertIn("unexpected skip: needs zsh", text)

    def test_a_filter_that_matches_nothing_fails(self):
        self.add("e2e/sample", "pass", arguments="-k renamed")
        self.assertIn("Ran 0 tests", self.run_tests(1))

    def test_a_changed_page_runs_the_tests_that_have_read_it(self):
        self.add("e2e/reader", "pathlib.Path(harness.ROOT, 'CHANGELOG.md').read_text()")
        self.add("e2e/other", "pass")
        self.add("lab/Pages.agree", "pass")
        (self.directory / "src" / "lab").mkdir(parents=True)
        (self.directory / "src/lab/a_test.cc").write_text('TEST(Pages, agree) { "CHANGELOG.md"; }')
        self.run_tests(0)
        self.run_tests(0, "--reading", "CHANGELOG.md")
        self.assertEqual(list(map(self.runs, ("e2e/reader", "lab/Pages.agree", "e2e/other"))),
                         [2, 2, 1])


if __name__ == "__main__":
    unittest.main()
