#!/usr/bin/env python3
"""Builds the programs of earlier releases from their commits, for the upgrade tests."""

import fcntl
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parent.parent
CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache")
JOBS = os.environ.get("CMAKE_BUILD_PARALLEL_LEVEL", "2")  # a compiler takes up to 3 GB
# The last release, which upgrades live, and the one before it, which is refused.
COMMITS = ("ba097f6945ef", "f76418126142")
# Releases up to 0.8.0 were written for Debian's compiler.
OPTIONS = {"f76418126142": ["-DCMAKE_CXX_COMPILER=/usr/bin/g++"]}


def build(commit: str, program: pathlib.Path) -> None:
    print(f"==> building the release {commit} as {program}", file=sys.stderr, flush=True)
    source = subprocess.run(["git", "archive", commit], cwd=ROOT, capture_output=True)
    if source.returncode != 0:
        raise RuntimeError(f"this clone lacks the commit {commit}: run git fetch --unshallow, or "
                           "name the released programs in KVORUM_RELEASED")
    with tempfile.TemporaryDirectory(dir=program.parent) as tree:
        subprocess.run(["tar", "-x"], input=source.stdout, cwd=tree, check=True)
        subprocess.run(["cmake", "--preset", "release", *OPTIONS.get(commit, [])],
                       cwd=tree, check=True)
        subprocess.run(["cmake", "--build", "build/release", "--target", "kvorum", "-j", JOBS],
                       cwd=tree, check=True)
        built = pathlib.Path(tree, "build/release/src")
        if (built / "lib").exists():  # the program loads its C++ library from ../lib
            shutil.copytree(built / "lib", program.parent.with_name("lib"), dirs_exist_ok=True)
        (built / "app/kvorum").rename(program)


def release(age: int = 0) -> str:
    """The program of the last release, or of the one that many releases before it."""
    named = [path for path in os.environ.get("KVORUM_RELEASED", "").split(":") if path]
    if age < len(named):
        return named[age]
    program = CACHE / "kvorum" / "releases" / COMMITS[age] / "bin" / "kvorum"
    program.parent.mkdir(parents=True, exist_ok=True)
    with open(program.with_name("lock"), "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not program.exists():
            build(COMMITS[age], program)
    return str(program)


if __name__ == "__main__":
    try:
        for age in range(len(COMMITS)):
            release(age)
    except (RuntimeError, subprocess.CalledProcessError) as error:
        sys.exit(f"releases.py: {error}")
