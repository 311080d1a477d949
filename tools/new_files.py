#!/usr/bin/env python3
"""Linters for new files: clang-tidy for C++, flake8 for Python, ESLint for JavaScript, shellcheck
for shell scripts, and the type checkers mypy and tsc outside tests/.

tools/older_files.txt names the files that are older than these checks. `./dev lint` generates the
release build's headers first. What passed once is remembered in build/lint/ until the file, or a
header of ours that it includes, changes.
"""

import argparse
import collections
import concurrent.futures
import hashlib
import os
import pathlib
import re
import shutil
import subprocess
import sys

import script_linters

ROOT = pathlib.Path(__file__).resolve().parent.parent
PASSED = ROOT / "build" / "lint"
GENERATED = ROOT / "build" / "release" / "src"
CLANG_TIDY = "clang-tidy-14"  # later versions have more checks under the same patterns
CONFIGURATION = {".clang-tidy", "tools/older_files.txt", "tools/eslint.config.js"}  # of all files


def tracked() -> list[str]:
    listing = subprocess.run(["git", "ls-files", "-co", "--exclude-standard"], cwd=ROOT, text=True,
                             capture_output=True, check=True).stdout
    return sorted(path for path in set(listing.splitlines()) if (ROOT / path).is_file())


def new_files(paths: list[str]) -> list[str]:
    """Those that the list does not name; one that has moved since keeps its name."""
    lines = (ROOT / "tools" / "older_files.txt").read_text().splitlines()
    older = {line for line in lines if line and not line.startswith("#")}
    moved = {os.path.basename(path) for path in older - set(paths)}
    return [path for path in paths if path not in older and os.path.basename(path) not in moved]


def with_includes(path: str, seen: dict[str, bytes]) -> dict[str, bytes]:
    """The file and every header of ours that it reaches."""
    file = ROOT / path
    if path not in seen and file.is_file():
        seen[path] = file.read_bytes()
        for include in re.findall(rb'^\s*#\s*include "([^"]+)"', seen[path], re.M):
            with_includes("src/" + include.decode(), seen)
    return seen


def batches(paths: list[str]) -> list[list[str]]:
    """Most of a run is reading headers, so the files of a library are looked at together, as they
    are compiled: its tests, and the rest."""
    found = collections.defaultdict(list)
    for path in paths:
        folder, name = tuple(os.path.dirname(path).split("/")[:2]), os.path.basename(path)
        found[folder, name.startswith("test_") or name.endswith("_test.cc")].append(path)
    return list(found.values())


def clang_tidy(batch: list[str], told: list[str]) -> str:
    """What it says of these files and of those of `told` that they include; empty if nothing."""
    files: dict[str, bytes] = {}
    for path in batch:
        with_includes(path, files)
    texts = [(ROOT / ".clang-tidy").read_bytes(), *files.values()]
    mark = PASSED / hashlib.sha256(b"\0".join(texts)).hexdigest()
    if mark.exists():
        return ""
    together = mark.with_suffix(".cc")
    together.write_text("".join(f'#include "{ROOT / path}"  // NOLINT\n' for path in batch))
    flags = ["-xc++", "-std=c++20", "-Isrc", "-Wno-pragma-once-outside-header"]
    flags += [f"-I{folder}" for folder in sorted(GENERATED.glob("*/generated"))]
    names = f"--header-filter=({'|'.join(map(re.escape, told))})$"
    done = subprocess.run([CLANG_TIDY, "--quiet", names, together, "--", *flags], cwd=ROOT,
                          text=True, capture_output=True, check=False)
    together.unlink()
    if done.returncode == 0:
        mark.touch()
        return ""
    return done.stdout or done.stderr


def python_linters(paths: list[str]) -> list[str]:
    """What they say."""
    typed = [path for path in paths if not path.startswith("tests/")]
    commands = [["flake8", "--max-line-length=100", *paths]] if paths else []
    if typed:
        commands.append(["mypy", "--strict", "--ignore-missing-imports", "--no-error-summary",
                         "--follow-imports=silent", *typed])
    runs = [subprocess.run(command, cwd=ROOT, text=True, capture_output=True, check=False)
            for command in commands]
    return [run.stdout + run.stderr for run in runs if run.returncode != 0]


def main() -> int:
    parser = argparse.ArgumentParser(description="Runs the linters for new files.")
    parser.add_argument("--only", nargs="*", metavar="PATH", help="check only these files")
    only = parser.parse_args().only
    PASSED.mkdir(parents=True, exist_ok=True)
    new = new_files(tracked())
    is_complete = only is None or not CONFIGURATION.isdisjoint(only)
    chosen = new if is_complete else [path for path in new if path in only]
    sources = [path for path in chosen if path.endswith((".cc", ".h"))]
    if not shutil.which(CLANG_TIDY):
        print(f"new_files: C++ is not checked, because {CLANG_TIDY} is missing", file=sys.stderr)
        sources = []
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        said = list(pool.map(lambda batch: clang_tidy(batch, sources), batches(sources)))
    # A change of types shows in the files that use them, so a language is checked as a whole.
    if any(path.endswith(".py") for path in chosen):
        said += python_linters([path for path in new if path.endswith(".py")])
    if any(path.endswith((".js", ".d.ts")) for path in chosen):
        said += script_linters.javascript(new)
    said += script_linters.shell(chosen)
    found = [text for text in said if text]
    print("".join(found), end="")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
