"""The rules for directories: their size, and what architecture.md lets them include."""

import pathlib
import re
from collections.abc import Iterator

PAGE = "docs/internals/architecture.md"
DIRECTORY_FILES, SUBDIRECTORIES = 70, 12
WIDE_DIRECTORIES = ("src", "src/app", "src/sim/loads")  # lists of libraries, subcommands and loads
TEST_DATA = re.compile(r"^tests/corpus\b|/testdata\b")


def read_table(page: str) -> dict[str, list[str] | None]:
    """For each directory, those of the same depth that it may include, or None for all.
    "raft/message.h" is that header alone, and "store" the whole directory."""
    rows = re.findall(r"^\| `([\w/]+)/` \|.*\|([^|]+)\|$", page, re.M)
    return {directory: re.findall(r"\b(?!nothing\b)\w[\w/.]*", names) if names.strip() else None
            for directory, names in rows}


MAY_INCLUDE = read_table((pathlib.Path(__file__).resolve().parents[1] / PAGE).read_text("utf-8"))


def fits(names: list[str], include: str) -> bool:
    return any(include == name or include.startswith(name + "/") for name in names)


def check_inner_include(path: str, include: str, is_test: bool) -> str | None:
    """Why a file may not include this header of its own library, if it may not."""
    own, target = path.split("/")[1:-1], include.split("/")
    if own[0] == "node" and own[1:2] not in ([], ["tests"]):
        if include in ("node/node.h", "node/replica.h") or target[1] == "tests":
            return f"a module and its tests work without a Replica, so without {include}"
    if is_test:
        return None
    if own == ["node", "base"] and len(target) > 3:
        return f"all modules use the files of node/base/, so those may not include {include}"
    for depth in range(2, min(len(own), len(target) - 1) + 1):
        directory = "/".join(own[:depth])
        names = MAY_INCLUDE.get(directory)
        if names is None or own[:depth] == target[:depth]:
            continue
        if not fits(names, "/".join(target[depth - 1:])):
            return f"{directory}/ may not include {include}"
    return None


def check_directories(paths: list[str]) -> Iterator[tuple[str, int, str]]:
    entries: dict[str, set[str]] = {}
    for path in paths:
        parts = path.split("/")
        if parts[0] in ("src", "tests", "bench"):
            for depth in range(1, len(parts)):
                name = parts[depth] + ("/" if depth + 1 < len(parts) else "")
                entries.setdefault("/".join(parts[:depth]), set()).add(name)
    for directory, names in entries.items():
        if directory.startswith("src/") and directory.removeprefix("src/") not in MAY_INCLUDE:
            yield directory, 1, f"{PAGE} has no row for it"
        if TEST_DATA.search(directory):
            continue
        subdirectories = sum(name.endswith("/") for name in names)
        if len(names) - subdirectories > DIRECTORY_FILES:
            yield directory, 1, f"over {DIRECTORY_FILES} files; divide them by area"
        if subdirectories > SUBDIRECTORIES and directory not in WIDE_DIRECTORIES:
            yield directory, 1, f"over {SUBDIRECTORIES} subdirectories; group them"
    if PAGE in paths:
        for directory in MAY_INCLUDE:
            if f"src/{directory}" not in entries:
                yield PAGE, 1, f"src/{directory}/ does not exist"


# What the tests beside a folder's sources may include on top of that, for real parts instead of
# stand-ins. Nobody's tests reach upwards, and the judge's tests share nothing with the judged.
TESTS_MAY_INCLUDE: dict[str, list[str]] = {
    "raft": ["store"],
    "dynamo": ["store"],
    "kv": ["store"],
    "node": ["store", "wire"],
    "net": ["kv", "raft", "dynamo"],
    "client": ["net", "node", "kv", "store"],
    "sim": ["raft", "dynamo", "kv", "store", "check"],
}
