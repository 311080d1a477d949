#!/usr/bin/env python3
"""Linters for new files: clang-tidy for C++, flake8 for Python, ESLint for JavaScript, shellcheck
for shell scripts, and the type checkers mypy and tsc outside tests/.

tools/older_files.txt names the files that are older than these checks. `./dev lint` generates the
release build's headers first. A batch that clang-tidy has passed is remembered in
~/.cache/kvorum/lint/, for every clone, until a file or a header of ours that it includes changes.
"""

import collections
import concurrent.futures
import functools
import hashlib
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

import script_linters

ROOT = pathlib.Path(__file__).resolve().parent.parent
CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache")
PASSED = CACHE / "kvorum" / "lint"
GENERATED = ROOT / "build" / "release" / "src"
CLANG_TIDY = "clang-tidy-22"  # later versions have more checks under the same patterns
FLAGS = ["-xc++", "-std=c++23", "-Isrc", "-Itests", "-Wno-pragma-once-outside-header"]


def tracked() -> list[str]:
    listing = subprocess.run(["git", "ls-files", "-co", "--exclude-standard"], cwd=ROOT, text=True,
                             capture_output=True, check=True).stdout
    return sorted(path for path in set(listing.splitlines()) if (ROOT / path).is_file())


def new_files(paths: list[str]) -> list[str]:
    """Those that the list does not name."""
    lines = (ROOT / "tools" / "older_files.txt").read_text().splitlines()
    older = {line for line in lines if line and not line.startswith("#")}
    return [path for path in paths if path not in older]


def with_includes(path: str, seen: dict[str, bytes]) -> dict[str, bytes]:
    """The file and every header of ours that it reaches, generated ones included."""
    if path not in seen:
        generated = GENERATED.glob(f"*/generated/{path.removeprefix('src/')}")
        file = ROOT / path if (ROOT / path).is_file() else next(generated, ROOT / path)
        seen[path] = file.read_bytes() if file.is_file() else b""
        for include in re.findall(rb'^\s*#\s*include "([^"]+)"', seen[path], re.M):
            with_includes("src/" + include.decode(), seen)
    return seen


def batches(paths: list[str]) -> list[list[str]]:
    """Most of a run is reading headers, so the files of a library are looked at together, as they
    are compiled: its tests, and the rest. The partial program defines some functions again, and
    so do a fuzz target among a library's tests and each benchmark."""
    found = collections.defaultdict(list)
    for path in paths:
        folder, name = tuple(os.path.dirname(path).split("/")[:2]), os.path.basename(path)
        if path.startswith("src/app/partial/"):
            folder += ("partial",)
        elif path.startswith("bench/") or ("/tests/" in path and name.endswith("_fuzz.cc")):
            folder += (name,)
        found[folder, name.startswith("test_") or name.endswith("_test.cc")].append(path)
    return list(found.values())


@functools.cache
def linter_version() -> str:
    """Without the line that names the processor."""
    text = subprocess.check_output([CLANG_TIDY, "--version"], text=True)
    return "".join(line for line in text.splitlines() if "version" in line)


def clang_tidy(batch: list[str], checked: list[str]) -> str:
    """Its findings in these files and in those of `checked` that they include; empty if none."""
    files: dict[str, bytes] = {}
    for path in batch:
        with_includes(path, files)
    header_filter = f"({'|'.join(re.escape(path) for path in checked if path in files)})$"
    key = repr((linter_version(), (ROOT / ".clang-tidy").read_text(), FLAGS, header_filter, files))
    mark = PASSED / hashlib.sha256(key.encode()).hexdigest()
    if mark.exists():
        return ""
    flags = FLAGS + [f"-I{folder}" for folder in sorted(GENERATED.glob("*/generated"))]
    # Below the root, where clang-tidy finds its configuration.
    with tempfile.NamedTemporaryFile("w", suffix=".cc", dir=ROOT / "build") as together:
        together.writelines(f'#include "{ROOT / path}"  // NOLINT\n' for path in batch)
        together.flush()
        command = [CLANG_TIDY, "--quiet", f"--header-filter={header_filter}", together.name]
        done = subprocess.run([*command, "--", *flags], cwd=ROOT, text=True, capture_output=True,
                              check=False)
    if done.returncode == 0:
        mark.touch()
        return ""
    return done.stdout or done.stderr or f"{CLANG_TIDY} failed on {batch[0]}\n"


def python_linters(paths: list[str]) -> list[str]:
    """What they say."""
    typed = [path for path in paths if not path.startswith("tests/")]
    commands = [["flake8", "--max-line-length=100", *paths]] if paths else []
    if typed:
        commands.append(["mypy", "--strict", "--disable-error-code=import", "--no-error-summary",
                         "--follow-imports=silent", *typed])
    runs = [subprocess.run(command, cwd=ROOT, text=True, capture_output=True, check=False)
            for command in commands]
    return [run.stdout + run.stderr for run in runs if run.returncode != 0]


def main() -> int:
    PASSED.mkdir(parents=True, exist_ok=True)
    new = new_files(tracked())
    sources = [path for path in new if path.endswith((".cc", ".h"))]
    if not shutil.which(CLANG_TIDY):
        sys.exit(f"new_files: {CLANG_TIDY} is missing: run ./dev setup lint")
    longest_first = sorted(batches(sources), key=len, reverse=True)
    with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        said = list(pool.map(lambda batch: clang_tidy(batch, sources), longest_first))
    said += python_linters([path for path in new if path.endswith(".py")])
    said += script_linters.javascript(new)
    said += script_linters.shell(new)
    found = [text for text in said if text]
    print("".join(found), end="")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
