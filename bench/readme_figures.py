#!/usr/bin/env python3
"""The README's figures, derived from the benchmark pages in docs/reference/.

As a program, it fails if they are out of date; with --write, it updates them.
"""

import pathlib
import sys
import textwrap

ROOT = pathlib.Path(__file__).resolve().parents[1]
END = "<!-- end -->"
# The workloads of the benchmark page that the README shows, and what it calls them.
WORKLOADS = {
    "linearizable SET, P=1": "`SET`, linearizable",
    "linearizable SET, P=16": "`SET`, linearizable, in pipelines of 16",
    "linearizable GET, P=1": "`GET`, linearizable",
    "linearizable GET, P=16": "`GET`, linearizable, in pipelines of 16",
    "eventual SET, P=1": "`SET`, eventual",
}
DISTANT_REQUESTS = (
    "`SET` at `linearizable`", "`GET` at `linearizable`", "`GET` at `lease`",
    "`GET` at `lease`, with `leaseholders=all`", "`GET` at `bounded:1s`",
    "Leaderless `SET` at `quorum`", "Leaderless `SET` at `eventual`")


def table_rows(page: str, begin: str, end: str) -> dict[str, list[str]]:
    """The table rows between two markers of a reference page, by their first cell."""
    section = (ROOT / "docs" / "reference" / page).read_text().split(begin)[1].split(end)[0]
    rows = [[cell.strip() for cell in line.strip("|").split("|")]
            for line in section.splitlines() if line.startswith("| ")]
    return {row[0]: row[1:] for row in rows}


def rate(cell: str) -> str:
    """The rate in a cell such as "etcd: 5,602/s, 10.21 ms"."""
    return cell.split("/s")[0].split()[-1]


def speed_table() -> str:
    rows = table_rows("benchmarks.md", "<!-- valkey -->", END)
    lines = ["| Request | Per second | Median latency | Against Valkey without syncs "
             "| Against Valkey that syncs each write |", "|---|---:|---:|---:|---:|"]
    for workload, name in WORKLOADS.items():
        result, *ratios = rows[workload][:3]
        medians = [f"{ratio.split()[0]}×" if ratio else "" for ratio in ratios]
        lines.append(f"| {' | '.join([name, rate(result), result.split('/s, ')[1], *medians])} |")
    return "\n".join(lines)


def same_guarantee_table() -> str:
    rows = table_rows("benchmarks.md", "<!-- waitaof -->", END)
    lines = ["| Request | Per second | Valkey with `WAITAOF` | Ratio |", "|---|---:|---:|---:|"]
    for depth in (1, 16):
        ours, theirs, ratio = rows[f"linearizable SET, 50 connections, P={depth}"]
        name = WORKLOADS[f"linearizable SET, P={depth}"]
        lines.append(f"| {name} | {rate(ours)} | {rate(theirs)} | {ratio.split()[0]}× |")
    return "\n".join(lines)


def etcd_paragraph() -> str:
    rows = table_rows("benchmarks.md", "<!-- peers -->", END)
    writes, reads = (rows[f"linearizable {command}, 64 clients"] for command in ("SET", "GET"))
    failover = rows["fail-over"]
    return textwrap.fill(
        f"Beside three nodes of etcd, with 64 clients, kvorum serves {rate(writes[0])} "
        f"linearizable writes per second against etcd's {rate(writes[1])}, and {rate(reads[0])} "
        f"reads against {rate(reads[1])}. After the leader is killed, writes resume in "
        f"{failover[0]} against {failover[1].removeprefix('etcd: ')}.", 120)


def regions_table() -> str:
    rows = table_rows("benchmarks.md", "<!-- regions -->", "<!-- /regions -->")
    lines = [f"| Request | {' | '.join(rows['Request'][::2])} |", "|---|---:|---:|---:|"]
    for request in DISTANT_REQUESTS:
        medians = [f"{cell.split(' / ')[0]} ms" for cell in rows[request][::2]]
        lines.append(f"| {request} | {' | '.join(medians)} |")
    return "\n".join(lines)


def lost_jobs() -> str:
    rows = table_rows("feature-benchmarks.md", "## Jobs lost under faults", "\n## ")
    jobs, lost = rows["Redis with Sentinel"][:2]
    return (f"Redis with Sentinel lost {lost} of {int(jobs):,} acknowledged jobs, "
            f"and kvorum lost {rows['kvorum'][1]}")


def updated_readme() -> str:
    readme = (ROOT / "README.md").read_text()
    for marker, text in (("<!-- lost-jobs -->", lost_jobs()),
                         ("<!-- waitaof -->", f"\n\n{same_guarantee_table()}\n\n"),
                         ("<!-- regions -->", f"\n\n{regions_table()}\n\n"),
                         ("<!-- figures -->", f"\n\n{speed_table()}\n\n{etcd_paragraph()}\n\n")):
        head, rest = readme.split(marker)
        readme = head + marker + text + rest[rest.index(END):]
    return readme


def write() -> None:
    (ROOT / "README.md").write_text(updated_readme())


if __name__ == "__main__":
    if sys.argv[1:] == ["--write"]:
        write()
    elif updated_readme() != (ROOT / "README.md").read_text():
        sys.exit("the README's figures are out of date: run bench/readme_figures.py --write")
