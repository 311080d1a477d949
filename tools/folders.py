"""Which folder of src/ may see which: read from the tables in docs/internals/."""

import pathlib
import re

PAGES = pathlib.Path(__file__).resolve().parent.parent / "docs" / "internals"


def read_table(page: str) -> dict[str, list[str]]:
    """Which folder may include which. "raft/message.h" is that header alone, "store" the whole
    folder. `app` is absent: it may include anything."""
    rows = re.findall(r"^\| `(\w+)/` \|.*\| ([^|]+) \|$", page, re.M)
    return {folder: [] if names == "std" else names.split(", ")
            for folder, names in rows if names != "anything"}


def read_modules(page: str) -> dict[str, list[str]]:
    """Which module of node/ may use which."""
    rows = re.findall(r"^\| `node/(\w+)/` \|.*\| ([^|]+) \|$", page, re.M)
    return {module: [] if names == "none" else names.split(", ") for module, names in rows}


MAY_INCLUDE = read_table((PAGES / "architecture.md").read_text(encoding="utf-8"))
NODE_MODULES = read_modules((PAGES / "modules.md").read_text(encoding="utf-8"))


def check_node_include(path: str, include: str, is_test: bool) -> str | None:
    """Why a file of src/node/ may not include this header of node/, if it may not."""
    name = path.removeprefix("src/node/")
    own, target = name.rpartition("/")[0], include.removeprefix("node/").rpartition("/")[0]
    if name in ("node.h", "replica.h", "replica.cc", "replica_inputs.cc") or own == "tests":
        return None
    if include in ("node/node.h", "node/replica.h") or target == "tests":
        return f"a module and its tests work without a Replica, so without {include}"
    if own and own not in NODE_MODULES:
        return f"docs/internals/modules.md has no row of node/{own}/"
    if is_test or target in ("", own, *NODE_MODULES.get(own, [])):
        return None
    return f"node/{own or name} may not use node/{target}"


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
