#!/usr/bin/env python3
"""build.sh installs the partial program, and lets one build at a time use a directory."""

import os
import pathlib
import signal
import subprocess
import tempfile
import unittest

TOOLS = pathlib.Path(__file__).resolve().parents[2] / "tools"
PRELUDE = """
jobs=1 program=build/release/kvorum
say() { echo "$*"; }
cmd_setup() { :; }
. tools/build.sh
configure_preset() { :; }
"""
# While the pipe `gate` exists, a step waits until a test has opened and closed it.
MANIFEST = """
rule step
  command = echo $out >>steps; [ ! -p gate ] || cat gate; echo $out >$out
build kvorum: step source
build kvorum_partial: step source
"""


class Builds(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.root / "tools").symlink_to(TOOLS)
        self.build = self.root / "build/release"
        self.build.mkdir(parents=True)
        (self.build / "build.ninja").write_text(MANIFEST)
        (self.build / "source").touch()

    def start(self, command):
        return self.enterContext(subprocess.Popen(
            ["bash", "-euo", "pipefail", "-c", PRELUDE + command], cwd=self.root, text=True,
            stdout=subprocess.PIPE, start_new_session=True))

    def finish(self, process):
        process.communicate(timeout=60)
        self.assertEqual(process.returncode, 0)

    def words(self, name):
        return (self.build / name).read_text().split()

    def close_gate(self):
        os.mkfifo(self.build / "gate")

    def wait_at_gate(self):
        gate = self.enterContext(open(self.build / "gate", "w"))
        (self.build / "gate").unlink()
        return gate

    def test_the_complete_program_replaces_the_partial_one_and_then_stays(self):
        for command, program in (("build_partial_program", "kvorum_partial"),
                                 ("build_program", "kvorum"), ("build_partial_program", "kvorum")):
            self.finish(self.start(command))
            self.assertEqual(self.words("kvorum"), [program])

    def test_a_partial_program_after_an_edit_does_not_pass_for_the_complete_one(self):
        self.finish(self.start("build_program"))
        os.utime(self.build / "kvorum", (2, 2))  # older than its source
        self.finish(self.start("build_partial_program"))
        self.assertEqual(self.words("kvorum"), ["kvorum_partial"])
        self.finish(self.start("build_program"))
        self.assertEqual(self.words("kvorum"), ["kvorum"])

    def test_a_second_build_waits_for_the_first_and_repeats_nothing(self):
        self.close_gate()
        first = self.start("build_program")
        with self.wait_at_gate():
            second = self.start("build_program")
            self.assertIn("waiting for another build", second.stdout.readline())
        self.finish(first)
        self.finish(second)
        self.assertEqual(self.words("steps"), ["kvorum"])

    def test_a_build_waits_for_the_steps_that_a_killed_one_left_running(self):
        self.close_gate()
        first = self.start("build_program")
        with self.wait_at_gate():
            os.killpg(first.pid, signal.SIGKILL)  # each step has its own process group
            first.wait()
            second = self.start("build_program")
            self.assertIn("waiting for another build", second.stdout.readline())
        self.finish(second)
        self.assertEqual(self.words("kvorum"), ["kvorum"])


if __name__ == "__main__":
    unittest.main()
