"""tools/releases.py builds a release from its commit once, and fails without that commit."""

import json
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest
from unittest import mock

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "tools"))
import releases  # noqa: E402

PROJECT = """cmake_minimum_required(VERSION 3.25)
project(sample NONE)
file(WRITE ${CMAKE_BINARY_DIR}/src/lib/kvorum/library "its own")
add_custom_target(kvorum install -D ${CMAKE_SOURCE_DIR}/version src/app/kvorum)
"""
PRESETS = {"version": 6, "configurePresets": [
    {"name": "release", "generator": "Ninja", "binaryDir": "build/release"}]}


class Releases(unittest.TestCase):
    def setUp(self):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.root / "CMakeLists.txt").write_text(PROJECT)
        (self.root / "CMakePresets.json").write_text(json.dumps(PRESETS))
        (self.root / "version").write_text("released")
        subprocess.run("git init -q && git add . && git -c user.name=a -c user.email=a@b "
                       "commit -qm release", shell=True, cwd=self.root, check=True)
        (self.root / "version").write_text("unreleased")
        self.enterContext(mock.patch.dict(os.environ, KVORUM_RELEASED=""))
        self.enterContext(mock.patch.multiple(releases, ROOT=self.root, CACHE=self.root / "cache",
                                              COMMITS=("HEAD", "0123456789ab")))

    def test_the_commit_is_built_once(self):
        program = pathlib.Path(releases.release())
        self.assertEqual(program.read_text(), "released")
        program.write_text("cached")
        self.assertEqual(pathlib.Path(releases.release()).read_text(), "cached")

    def test_the_program_keeps_its_libraries(self):
        folder = pathlib.Path(releases.release()).parent
        self.assertEqual((folder / "../lib/kvorum/library").read_text(), "its own")

    def test_a_missing_commit_is_an_error(self):
        self.assertRaisesRegex(RuntimeError, "lacks the commit 0123456789ab", releases.release, 1)

    def test_named_programs_are_not_built(self):
        os.environ["KVORUM_RELEASED"] = "/new:/old"
        self.assertEqual([releases.release(0), releases.release(1)], ["/new", "/old"])


if __name__ == "__main__":
    unittest.main()
