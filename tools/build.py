#!/usr/bin/env python3
"""Runs Ninja in a build directory, and reports how long the build will still take.

usage: build.py DIRECTORY JOBS [TARGET...]

Unity batches differ tenfold in size, so the estimate weighs each by its source code.
"""

import pathlib
import re
import select
import subprocess
import sys
import time

STEP = re.compile(r"\[(\d+/\d+)\] (.*)")
OBJECT = re.compile(r"Building CXX object (\S+)")
HEADER_BYTES = 60_000  # parsing a batch's headers takes as long as compiling this much source
QUIET_SECONDS = 30  # between two reports where the output is not a terminal


def weight_of(directory: pathlib.Path, output: str) -> int:
    batch = directory / output.removesuffix(".o")
    if "/Unity/" not in output or not batch.is_file():
        return HEADER_BYTES
    sources = re.findall(r'^#include "(.*)"', batch.read_text(), re.M)
    return HEADER_BYTES + sum(pathlib.Path(source).stat().st_size for source in sources)


class Estimate:
    """Extrapolates from the weight of the finished compilations. Times are in seconds."""

    def __init__(self, weights: dict[str, int], jobs: int) -> None:
        self.waiting = dict(weights)
        self.jobs = jobs
        self.done = 0
        self.end: float | None = None

    def on_finished(self, output: str, elapsed: float) -> None:
        if output not in self.waiting:
            return
        self.done += self.waiting.pop(output)
        left = sum(self.waiting.values())
        # The other jobs are half done, on average.
        begun = min(self.jobs - 1, len(self.waiting)) * left / max(len(self.waiting), 1) / 2
        self.end = elapsed * (self.done + left) / (self.done + begun)

    def text(self, elapsed: float) -> str:
        if not self.waiting:
            return "linking"
        if self.end is None:
            return "estimating the time"
        left = self.end - elapsed
        if left < 10:
            return "nearly done"
        if left < 90:
            return f"about {round(left / 10) * 10} s left"
        return f"about {round(left / 60)} min left"


class Display:
    """One line that is overwritten on a terminal, and occasional lines elsewhere."""

    def __init__(self) -> None:
        self.erase = "\r\x1b[K" if sys.stdout.isatty() else ""
        self.reported = 0.0

    def status(self, text: str, elapsed: float) -> None:
        if self.erase:
            print(self.erase + text, end="", flush=True)
        elif elapsed - self.reported >= QUIET_SECONDS:
            self.reported = elapsed
            print(text, flush=True)

    def message(self, line: str) -> None:
        print(self.erase + line, flush=True)


def build(directory: pathlib.Path, jobs: int, targets: list[str]) -> int:
    command = ["env", "NINJA_STATUS=[%f/%t] ", "ninja", "-j", str(jobs), *targets]
    plan = subprocess.run([*command, "-n"], cwd=directory, capture_output=True, text=True,
                          check=False).stdout
    estimate = Estimate({name: weight_of(directory, name) for name in OBJECT.findall(plan)}, jobs)
    display, start, count = Display(), time.monotonic(), ""
    with subprocess.Popen(command, cwd=directory, stdout=subprocess.PIPE, bufsize=0) as ninja:
        assert ninja.stdout
        while True:
            line = None
            if select.select([ninja.stdout], [], [], 1)[0]:
                line = ninja.stdout.readline().decode(errors="replace")
                if not line:
                    break
            elapsed = time.monotonic() - start
            if line and (step := STEP.match(line)):
                count = f"[{step[1]}] "
                for output in OBJECT.findall(step[2]):
                    estimate.on_finished(output, elapsed)
            elif line and not line.startswith("ninja: no work"):
                display.message(line.rstrip("\n"))
            display.status(f"{count}{elapsed:.0f} s, {estimate.text(elapsed)}", elapsed)
    if ninja.returncode == 0:
        display.message(f"built in {time.monotonic() - start:.0f} s" if count else "up to date")
    return ninja.returncode


if __name__ == "__main__":
    try:
        sys.exit(build(pathlib.Path(sys.argv[1]), int(sys.argv[2]), sys.argv[3:]))
    except KeyboardInterrupt:
        sys.exit(130)
