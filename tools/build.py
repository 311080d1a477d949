#!/usr/bin/env python3
"""Runs Ninja in a build directory, longest batches first, and reports the remaining time.

usage: build.py DIRECTORY JOBS [TARGET...]
       build.py --is-built DIRECTORY TARGET    exits with 0 if the target is up to date

Unity batches differ tenfold in size, so each is weighed by its source code.
"""

import pathlib
import re
import select
import subprocess
import sys
import time

STEP = re.compile(r"\[(\d+/\d+)\] (.*)")
OBJECT = re.compile(r"Building CXX object (\S+)")
COMPILATION = re.compile(r"^build (\S+): CXX_COMPILER.*\n(?:  .*\n)*", re.M)
ERROR = re.compile(r"\berror\b")
MANIFEST = "longest_first.ninja"
HEADER_BYTES = 60_000  # parsing a batch's headers takes as long as compiling this much source
FIRST_SECONDS_PER_BYTE = 1e-4  # until a compilation has finished
MAX_ERRORS = 20  # that are repeated at the end
QUIET_SECONDS = 30  # between two reports where the output is not a terminal


def weight_of(directory: pathlib.Path, output: str) -> float:
    batch = directory / output.removesuffix(".o")
    if "/Unity/" not in output or not batch.is_file():
        return HEADER_BYTES
    sources = re.findall(r'^#include "(.*)"', batch.read_text(), re.M)
    return HEADER_BYTES + sum(pathlib.Path(source).stat().st_size for source in sources)


def write_manifest(directory: pathlib.Path) -> dict[str, float]:
    """Returns the weight of each object file. Of the steps that are ready, Ninja starts the one
    that comes first in its manifest, so this copy has the compilations last and sorted."""
    text = (directory / "build.ninja").read_text()
    statements = {found[1]: found[0] for found in COMPILATION.finditer(text)}
    weights = {name: weight_of(directory, name) for name in statements}
    # The other compilations wait for the precompiled headers.
    order = sorted(weights, key=lambda name: (not name.endswith(".gch"), -weights[name]))
    defaults = re.findall(r"^default .*\n", text, re.M)  # these must follow what they name
    others = re.sub(r"(?m)^default .*\n", "", COMPILATION.sub("", text))
    (directory / MANIFEST).write_text("".join([others, *map(statements.__getitem__, order),
                                               *defaults]))
    return weights


class Estimate:
    """Schedules the remaining compilations at the pace of the finished ones, in seconds."""

    def __init__(self, weights: dict[str, float], jobs: int) -> None:
        self.weights = weights
        self.waiting = sorted(weights, key=lambda name: -weights[name])
        self.started = dict.fromkeys(self.waiting[:jobs], 0.0)
        del self.waiting[:jobs]
        self.done_weight = self.done_seconds = 0.0

    def on_finished(self, output: str, elapsed: float) -> None:
        if output in self.waiting:  # it has overtaken one that had to wait for a header
            overtaken, start = self.started.popitem()
            self.waiting.remove(output)
            self.waiting.insert(0, overtaken)
        elif output in self.started:
            start = self.started.pop(output)
        else:
            return
        self.done_weight += self.weights[output]
        self.done_seconds += elapsed - start
        if self.waiting:
            self.started[self.waiting.pop(0)] = elapsed

    def seconds_left(self, elapsed: float) -> float:
        pace = self.done_seconds / self.done_weight if self.done_weight else FIRST_SECONDS_PER_BYTE
        # A compilation that is overdue is assumed to need another fifth of its time so far.
        ends = [max(self.weights[name] * pace - (elapsed - start), (elapsed - start) / 5)
                for name, start in self.started.items()]
        for name in self.waiting:
            ends[ends.index(min(ends))] += self.weights[name] * pace
        return max(ends)

    def text(self, elapsed: float) -> str:
        if not self.started:
            return "linking"
        left = self.seconds_left(elapsed)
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

    def clear(self) -> None:
        print(self.erase, end="", flush=True)


def is_built(directory: pathlib.Path, target: str) -> bool:
    if not (directory / "build.ninja").exists():
        return False
    write_manifest(directory)
    plan = subprocess.run(["ninja", "-f", MANIFEST, "-n", target], cwd=directory, text=True,
                          capture_output=True, check=False)
    return "no work to do" in plan.stdout


def build(directory: pathlib.Path, jobs: int, targets: list[str]) -> int:
    weights = write_manifest(directory)
    command = ["env", "NINJA_STATUS=[%f/%t] ", "ninja", "-f", MANIFEST, "-k", "0", "-j", str(jobs),
               *targets]
    plan = subprocess.run([*command, "-n"], cwd=directory, capture_output=True, text=True,
                          check=False).stdout
    estimate = Estimate({name: weights.get(name, HEADER_BYTES) for name in OBJECT.findall(plan)},
                        jobs)
    display, start, count, errors = Display(), time.monotonic(), "", []
    # Ninja inherits the descriptor with which `./dev` locks the directory.
    with subprocess.Popen(command, cwd=directory, stdout=subprocess.PIPE, bufsize=0,
                          close_fds=False) as ninja:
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
                if ERROR.search(line) and " -Werror" not in line:  # not the command line
                    errors.append(line.rstrip("\n"))
            display.status(f"{count}{elapsed:.0f} s, {estimate.text(elapsed)}", elapsed)
    if ninja.returncode == 0:
        display.message(f"built in {time.monotonic() - start:.0f} s" if count else "up to date")
    else:
        display.message("\n".join(["the build failed:", *errors[:MAX_ERRORS]]))
    return ninja.returncode


if __name__ == "__main__":
    try:
        if sys.argv[1] == "--is-built":
            sys.exit(0 if is_built(pathlib.Path(sys.argv[2]), sys.argv[3]) else 1)
        sys.exit(build(pathlib.Path(sys.argv[1]), int(sys.argv[2]), sys.argv[3:]))
    except KeyboardInterrupt:
        sys.exit(130)
