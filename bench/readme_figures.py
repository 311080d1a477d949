#!/usr/bin/env python3
"""The README's figures, derived from docs/reference/benchmarks.md.

As a program, it fails if they are out of date; with --write, it updates them.
"""

import pathlib
import sys
import textwrap
from collections.abc import Sequence

ROOT = pathlib.Path(__file__).resolve().parents[1]
BEGIN, END = "<!-- figures -->\n", "<!-- end -->"


def linearizable_rows(page: str, part: str) -> list[list[str]]:
    """The cells of the rows of one section that give a rate at `linearizable`."""
    section = page.split(f"<!-- {part} -->")[1].split(END)[0]
    rows = [line.strip("|").split("|") for line in section.splitlines() if line.startswith("| ")]
    return [[cell.strip() for cell in row] for row in rows
            if "linearizable" in row[0] and "/s" in row[1]]


def span(ratios: Sequence[str], digits: int) -> str:
    medians = [float(ratio.split()[0]) for ratio in ratios if ratio]
    return f"{min(medians):.{digits}f} to {max(medians):.{digits}f}"


def paragraph(page: str) -> str:
    valkey = linearizable_rows(page, "valkey")
    etcd = [row[3] for row in linearizable_rows(page, "peers") if row[2].startswith("etcd")]
    return textwrap.fill(
        "At `linearizable`, with all servers and the client on two cores, kvorum reaches "
        f"{span([row[2] for row in valkey], 2)} times the rate of Valkey from memory, whose "
        f"replicas are asynchronous. It writes at {span([row[3] for row in valkey], 2)} times the "
        f"rate of Valkey that syncs to one disk, and serves {span(etcd, 1)} times the requests of "
        "etcd.", 120) + "\n"


def updated_readme() -> str:
    head, rest = (ROOT / "README.md").read_text().split(BEGIN)
    page = (ROOT / "docs" / "reference" / "benchmarks.md").read_text()
    return head + BEGIN + paragraph(page) + rest[rest.index(END):]


def write() -> None:
    (ROOT / "README.md").write_text(updated_readme())


if __name__ == "__main__":
    if sys.argv[1:] == ["--write"]:
        write()
    elif updated_readme() != (ROOT / "README.md").read_text():
        sys.exit("the README's figures are out of date: run bench/readme_figures.py --write")
