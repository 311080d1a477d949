#!/usr/bin/env python3
"""Time and memory of a backup beside `redis-cli --rdb`, and the write rate during backups.

usage: backup.py [KEYS ...]

Keys have 16 bytes, and values 64 random hex digits. KVORUM_BIN is the program.
"""

import contextlib
import csv
import pathlib
import re
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from typing import Any

from systems import Ours, Redis
from harness import BINARY, Connection

FILL = """for i = ARGV[1], ARGV[2] - 1 do
  redis.call('SET', string.format('key:%012d', i), (redis.sha1hex(i) .. redis.sha1hex(-i)):sub(17))
end"""
FILL_BATCH = 20_000
WRITES = 150_000
ROUNDS = 3


def fill(port: int, keys: int) -> None:
    with Connection(port, 120) as connection:
        for first in range(0, keys, FILL_BATCH):
            connection.ask("EVAL", FILL, 0, first, min(first + FILL_BATCH, keys))


def resident_mb(pid: int) -> float:
    """With its children; a page that they share counts once."""
    try:
        rollup = pathlib.Path(f"/proc/{pid}/smaps_rollup").read_text()
        children = pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
    except OSError:
        return 0
    own = sum(map(int, re.findall(r"^Pss_Anon: +(\d+)", rollup, re.M))) / 1024
    return own + sum(resident_mb(int(child)) for child in children)


def measure_once(command: list[str], server: int | None) -> tuple[float, float, float]:
    """The seconds, the command's peak memory, and the server's growth."""
    before = server_peak = resident_mb(server) if server else 0
    start = time.monotonic()
    peak = 0.0
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
        while process.poll() is None:
            status = pathlib.Path(f"/proc/{process.pid}/status").read_text()
            peak = max([peak, *(int(kb) / 1024 for kb in re.findall(r"VmHWM:\s+(\d+)", status))])
            server_peak = max(server_peak, resident_mb(server) if server else 0)
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(0.1)
    seconds = time.monotonic() - start
    if process.returncode != 0:
        sys.exit(f"failed: {' '.join(command)}")
    return seconds, peak, server_peak - before


def measure(commands: list[list[str]], server: int | None = None) -> str:
    """Table cells: the median time of the rounds, and their largest memory figures."""
    seconds, peaks, growths = zip(*(measure_once(command, server) for command in commands))
    growth = f"{max(growths):.0f}" if server else ""
    return f"{statistics.median(seconds):.1f} | {max(peaks):.0f} | {growth}"


def write_rate(port: int, keys: int) -> float:
    report = subprocess.check_output(
        ["redis-benchmark", "-p", str(port), "-t", "set", "-c", "50", "-d", "64", "-r", str(keys),
         "-n", str(WRITES), "--csv"], text=True, stderr=subprocess.DEVNULL)
    return float(next(csv.DictReader(report.splitlines()))["rps"])


def write_ratio(port: int, keys: int, backup: list[str]) -> float:
    """The rate while one backup follows another, relative to the rate just before."""
    alone = write_rate(port, keys)
    done = threading.Event()

    def repeat() -> None:
        while not done.is_set():
            subprocess.run(backup, check=True, stderr=subprocess.DEVNULL)

    thread = threading.Thread(target=repeat)
    thread.start()
    beside = write_rate(port, keys)
    done.set()
    thread.join()
    return beside / alone


def main() -> None:
    print("| keys | command | seconds | its peak memory, MB | the server's growth, MB |")
    print("|---:|---|---:|---:|---:|")
    for keys in map(int, sys.argv[1:] or ["1000000"]):
        with tempfile.TemporaryDirectory() as folder:
            file = f"{folder}/backup"
            with contextlib.closing(Ours()) as ours:
                leader = ours.leader()
                follower = leader % 3 + 1
                fill(ours.port(leader), keys)
                backup = [BINARY, "backup", "-p", str(ours.port(follower)), "--out", file]
                print(f"| {keys:,} | `kvorum backup` | "
                      f"{measure([backup] * ROUNDS, ours.cluster.pid(follower))} |", flush=True)
                ratios = [write_ratio(ours.port(leader), keys, backup) for _ in range(ROUNDS)]
            verify = [BINARY, "backup", "--verify", file]
            print(f"| | `kvorum backup --verify` | {measure([verify] * ROUNDS)} |")
            restores = [[BINARY, "restore", file, "--nodes", "1", "--data", f"{folder}/new{number}"]
                        for number in range(ROUNDS)]
            print(f"| | `kvorum restore` | {measure(restores)} |")
            redis: Any = Redis(0)
            with contextlib.closing(redis):
                port = redis.port(redis.leader())
                fill(port, keys)
                with Connection(port) as connection:
                    pid = int(re.findall(r"process_id:(\d+)", connection.ask("INFO"))[0])
                dump = ["redis-cli", "-p", str(port), "--rdb", file]
                print(f"| | `redis-cli --rdb` | {measure([dump] * ROUNDS, pid)} |")
            print(f"| | write rate during backups: {statistics.median(ratios):.2f} "
                  f"({min(ratios):.2f} to {max(ratios):.2f}) | | | |", flush=True)


if __name__ == "__main__":
    main()
