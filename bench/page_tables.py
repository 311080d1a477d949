"""The tables of the benchmark pages, most of them from the cells of bench/peers.py."""

import pathlib
import re
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from valkey_loads import FROM_MEMORY, SYNCING


class Cells(NamedTuple):
    work: str
    ours: str
    our_p50: str
    peer: str
    theirs: str
    their_p50: str
    ratio: str

    @property
    def short_ratio(self) -> str:
        """Without the range of a single round."""
        return re.sub(r" \((.*)\.\.\1\)", "", self.ratio)


def markdown(head: Sequence[str], rows: Sequence[Sequence[str]]) -> Iterator[str]:
    yield f"| {' | '.join(head)} |"
    yield "|---" * len(head) + "|"
    for row in rows:
        yield f"| {' | '.join(row)} |"


def write_section(page: pathlib.Path, name: str, lines: Sequence[str]) -> None:
    """Replaces the text between <!-- name --> and <!-- /name -->."""
    before, _, after = re.split(rf"(?s)(?<=<!-- {name} -->\n)(.*)(?=<!-- /{name} -->)",
                                page.read_text("utf-8"))
    text = "\n".join(lines)
    page.write_text(f"{before}\n{text}\n\n{after}", "utf-8")


def with_p50(result: str, p50: str) -> str:
    return f"{result}, {p50}" if p50 else result


def beside_valkey(rows: Sequence[Cells]) -> Iterator[str]:
    """One row for each workload."""
    found = {(row.work, row.peer): row for row in rows}
    lines = []
    for row in rows:
        if cpu := found.get((f"{row.work}: CPU time", row.peer)):
            syncing = found.get((row.work, SYNCING))
            lines.append([row.work.replace(" 50 connections,", ""), with_p50(row.ours, row.our_p50),
                          row.short_ratio, syncing.short_ratio if syncing else "",
                          cpu.ours, cpu.short_ratio])
    return markdown(["Workload", "kvorum", f"Ratio to {FROM_MEMORY}", "To Valkey syncing",
                     "CPU time", "Ratio"], lines)


def table(part: str, cells: Sequence[Sequence[str]]) -> Iterator[str]:
    rows = [Cells(*row[:len(Cells._fields)]) for row in cells]
    if part == "valkey":
        return beside_valkey(rows)
    if part == "memory":
        return markdown(["Workload", "kvorum", "Redis", "Ratio"],
                        [[row.work, row.ours, row.theirs, row.short_ratio] for row in rows])
    # The comparison with Valkey has the same workloads as that with Redis.
    return markdown(["Workload", "kvorum", "Compared with", "Ratio"],
                    [[row.work, with_p50(row.ours, row.our_p50),
                      f"{row.peer}: {with_p50(row.theirs, row.their_p50)}" if row.peer else "",
                      row.short_ratio] for row in rows if row.peer != "Redis"])
