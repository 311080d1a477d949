"""The cost of keyspaces with conflict=merge: ./dev bench --merge.
docs/reference/feature-benchmarks.md has the method."""

import argparse
import contextlib
import csv
import pathlib
import re
import statistics
import subprocess
import time
from typing import Iterator

from systems import NODES, ROOT, VALUE, Ours
from harness import Connection, encode, wait_for
from page_tables import write_section

PAGE = pathlib.Path(ROOT, "docs", "reference", "feature-benchmarks.md")
ROUNDS = 3
SMALL, LARGE = 100, 100_000
COLLECTION_WRITES = 20_000
COUNTER_WRITES = 500_000
BATCH = 1000
LIVE_FIELDS = 1000
CHANGES, CRASHES = 1_000_000, 100
CLOSING_SECONDS = 150  # until the replicas have closed the last incarnation
STEADY_SECONDS = 20

# What is measured, its value, the value that it is compared with, and their unit.
Row = tuple[str, float, float, str]


def create(ours: Ours, name: str, *options: str) -> int:
    ours.cluster.ask(1, "KV.KEYSPACE", "CREATE", name, "leaderless", *options)
    ours.ready()
    words = ours.cluster.ask(1, "KV.KEYSPACE", "DESCRIBE", name)
    return int(words[words.index("id") + 1])


def send(ours: Ours, node: int, keyspace: int, commands: list[bytes]) -> None:
    with Connection(ours.port(node)) as connection:
        connection.ask("SELECT", keyspace)
        for first in range(0, len(commands), BATCH):
            batch = commands[first:first + BATCH]
            connection.send_raw(b"".join(batch))
            for _ in batch:
                if not isinstance(reply := connection.read(), int):
                    raise RuntimeError(f"a write failed: {reply}")


def load(ours: Ours, keyspace: int, *arguments: object) -> dict[str, str]:
    command = ("redis-benchmark", "-p", ours.port(1), "--dbnum", keyspace, "--csv", *arguments)
    report = subprocess.check_output([str(word) for word in command], text=True)
    return next(csv.DictReader(report.splitlines()))


def info(ours: Ours, name: str) -> list[int]:
    return [int(re.findall(rf"^{name}:(\d+)", ours.cluster.ask(node, "INFO"), re.M)[0])
            for node in NODES]


def cpu_ns(ours: Ours) -> int:
    return sum(int(thread.read_text().split()[0]) for node in NODES
               for thread in pathlib.Path(f"/proc/{ours.pid(node)}/task").glob("*/schedstat"))


def write_cost(ours: Ours, keyspace: int, size: int) -> tuple[float, float]:
    """Microseconds of CPU time and bytes between nodes, for one write to the hash of this size."""
    cpu, sent = cpu_ns(ours), sum(info(ours, "peer_bytes_sent"))
    load(ours, keyspace, "-c", 10, "-n", COLLECTION_WRITES, "-r", size,
         "HSET", f"hash:{size}", "__rand_int__", VALUE)
    time.sleep(0.3)  # for replication and the disk, which follow the replies
    return ((cpu_ns(ours) - cpu) / 1000 / COLLECTION_WRITES,
            (sum(info(ours, "peer_bytes_sent")) - sent) / COLLECTION_WRITES)


def collections(ours: Ours) -> Iterator[Row]:
    keyspace = create(ours, "merging", "conflict=merge")
    for size in (SMALL, LARGE):
        send(ours, 1, keyspace,
             [encode("HSET", f"hash:{size}", f"{i:012}", VALUE) for i in range(size)])
    time.sleep(3)
    rounds = [write_cost(ours, keyspace, LARGE) + write_cost(ours, keyspace, SMALL)
              for _ in range(ROUNDS)]
    medians: list[float] = [statistics.median(column) for column in zip(*rounds)]
    large_cpu, large_bytes, small_cpu, small_bytes = medians
    title = f"`HSET` in {LARGE:,} fields, against {SMALL}"
    yield f"{title}: CPU time", large_cpu, small_cpu, "µs"
    yield f"{title}: sent to other nodes", large_bytes, small_bytes, "bytes"


def counters(ours: Ours) -> Iterator[Row]:
    merging = create(ours, "merging", "conflict=merge")
    lww = create(ours, "lww", "conflict=lww")
    flags = ("-c", 50, "-P", 16, "-n", COUNTER_WRITES, "-r", 100_000)
    rounds = [(load(ours, merging, *flags, "INCR", "key:__rand_int__"),
               load(ours, lww, *flags, "SET", "key:__rand_int__", "1")) for _ in range(ROUNDS)]
    for title, column, unit in (("rate", "rps", "per second"),
                                ("median latency", "p50_latency_ms", "ms"),
                                ("p99 latency", "p99_latency_ms", "ms"),
                                ("maximum latency", "max_latency_ms", "ms")):
        incr, plain = (statistics.median(float(report[column]) for report in reports)
                       for reports in zip(*rounds))
        yield f"Pipelined `INCR`, against `SET` with `lww`: {title}", incr, plain, unit


def steady_memory(ours: Ours) -> list[int]:
    """Of each node, once it has stopped changing."""
    previous, now = None, info(ours, "used_memory_dataset")
    while now != previous:
        time.sleep(STEADY_SECONDS)
        previous, now = now, info(ours, "used_memory_dataset")
    return now


def churn(ours: Ours, keyspace: int, crash: int) -> None:
    """Adds and removes fields through one node, and then kills and restarts it."""
    node = NODES[crash % len(NODES)]

    def accepts_writes() -> bool:
        with Connection(ours.port(node)) as connection:
            connection.ask("SELECT", keyspace)
            return bool(connection.ask("HINCRBY", "key", f"live:{crash}", 1))

    wait_for(accepts_writes, "a node that accepts writes")
    fields = [f"{crash}:{i}" for i in range(CHANGES // CRASHES // 2)]
    send(ours, node, keyspace, [encode("HINCRBY", "key", field, 1) for field in fields] +
         [encode("HDEL", "key", field) for field in fields])
    ours.cluster.kill(node)
    ours.cluster.restart(node)


def memory(ours: Ours) -> Iterator[Row]:
    keyspace = create(ours, "merging", "conflict=merge", "partitions=1", "w=2")
    empty = info(ours, "used_memory_dataset")

    def key_kilobytes() -> float:
        return max(now - before for now, before in zip(steady_memory(ours), empty)) / 1000

    send(ours, 1, keyspace, [encode("HINCRBY", "key", f"live:{i}", 1) for i in range(LIVE_FIELDS)])
    live = key_kilobytes()
    for crash in range(CRASHES):
        churn(ours, keyspace, crash)
    time.sleep(CLOSING_SECONDS)
    after = key_kilobytes()
    with Connection(ours.port(1)) as connection:
        connection.ask("SELECT", keyspace)
        if (fields := connection.ask("KV.AT", "quorum", "HLEN", "key")) != LIVE_FIELDS:
            raise RuntimeError(f"the hash has {fields} fields instead of {LIVE_FIELDS}")
    yield (f"A key's memory after {CHANGES:,} changes and {CRASHES} crashes, against before",
           after, live, "kB")


def table_line(row: Row) -> str:
    title, value, baseline, unit = row
    digits = 0 if baseline >= 100 else 2
    return (f"| {title} | {value:,.{digits}f} | {baseline:,.{digits}f} | {unit} | "
            f"{value / baseline:.2f} |")


PARTS = {"collections": collections, "counters": counters, "memory": memory}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--only", choices=PARTS, action="append", help="run only this part")
    choice.add_argument("--write", action="store_true", help="put the table into the manual")
    options = parser.parse_args()
    lines = ["| Measurement | Result | Baseline | Unit | Ratio |", "|---|---:|---:|---|---:|"]
    print(*lines, sep="\n", flush=True)
    for part in options.only or PARTS:
        with contextlib.closing(Ours()) as ours:
            ours.leader()
            for row in PARTS[part](ours):
                lines.append(table_line(row))
                print(lines[-1], flush=True)
    if options.write:
        write_section(PAGE, "merge", lines)


if __name__ == "__main__":
    main()
