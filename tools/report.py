#!/usr/bin/env python3
"""The report at the end of `./dev check` and `./dev test`: notes, and last the failures.

usage: report.py DIRECTORY                         prints it, and exits with 1 after a failure
       report.py DIRECTORY TITLE COMMAND OUTPUT    adds the failure of a phase
"""

import pathlib
import re
import shutil
import sys
from collections.abc import Iterable

FAILURE_LINES = 96  # for all failures together, so that `tail -n 100` shows each of them
MIN_LINES = 4  # of one failure
COLUMNS = 240


def last_lines(path: pathlib.Path, count: int) -> list[str]:
    lines = [line for line in path.read_text(errors="replace").splitlines() if line.strip()]
    return lines[-count:] if count > 0 else []


def describe(failure: pathlib.Path, budget: int) -> list[str]:
    """In at most `budget` lines, of which the nodes' logs get a third."""
    title, command = (failure / "summary.txt").read_text().splitlines()
    room = budget - 2
    logs = sorted((failure / "logs").glob("*"))[:room // 3]
    logged = [f"{log.name}: {line}" for log in logs
              for line in last_lines(log, room // 3 // len(logs))]
    body = last_lines(failure / "output.txt", room - len(logged)) + logged
    return [f"FAILED {title} (all output is in {failure})",
            *(f"  | {line[:COLUMNS]}" for line in body), f"  repeat it: {command}"]


class Report:
    """A directory, to which each phase adds from its own process."""

    def __init__(self, directory: pathlib.Path) -> None:
        self.directory = directory
        directory.mkdir(parents=True, exist_ok=True)

    def add_note(self, text: str) -> None:
        with open(self.directory / "notes.txt", "a", encoding="utf-8") as notes:
            print(text, file=notes)

    def add_failure(self, title: str, command: str, output: str,
                    logs: Iterable[pathlib.Path] = (), kind: str = "test") -> None:
        name = re.sub(r"[^\w.]+", "-", title)[:60]
        failure = self.directory / "failures" / f"{kind}-{len(self.failures()):03}-{name}"
        (failure / "logs").mkdir(parents=True)
        (failure / "summary.txt").write_text(f"{title}\n{command}\n")
        (failure / "output.txt").write_text(output)
        for log in logs:
            shutil.copy(log, failure / "logs")

    def failures(self) -> list[pathlib.Path]:
        """Failed phases come last, since they often explain why tests failed."""
        return sorted(self.directory.glob("failures/*"),
                      key=lambda path: (path.name.startswith("phase-"), path.name))

    def lines(self) -> list[str]:
        lines = []
        for name in ("notes.txt", "phases.txt"):
            if (self.directory / name).exists():
                lines += (self.directory / name).read_text().splitlines()
        failures = self.failures()
        for failure in failures:
            lines += describe(failure, max(FAILURE_LINES // len(failures), MIN_LINES))
        return [*lines, f"==> failures: {len(failures)}" if failures else "==> passed"]


def main(directory: str, *failure: str) -> int:
    report = Report(pathlib.Path(directory))
    if failure:
        title, command, output = failure
        report.add_failure(title, command, pathlib.Path(output).read_text(errors="replace"),
                           kind="phase")
        return 0
    print("\n".join(report.lines()))
    return 1 if report.failures() else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
