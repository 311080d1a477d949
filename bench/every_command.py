#!/usr/bin/env python3
"""Every data command on three nodes beside Valkey (from memory) with two replicas, on small and
large keys. Prints the CPU time per request of the leader's main thread over that of the primary's,
worst first. KVORUM_BIN and VALKEY_SERVER are the programs."""

import argparse
import contextlib
import itertools
import pathlib
import statistics
import sys
import time
from collections.abc import Iterator, Sequence
from typing import Any

from every_command_cases import CASES, LIBRARY, NOT_MEASURED, SCRIPT, Case
from systems import Ours, Valkey, installed
from harness import Connection, RespError, encode, thread_cpu_seconds

SIZES = {"small": (10, 64), "large": (1000, 16384)}  # elements, and bytes of a string
DATA_CATEGORIES = {"@read", "@write", "@keyspace", "@scripting"}
CONNECTIONS = 16
FILL = """
for i = 1, tonumber(ARGV[1]) do
  local member = 'm' .. i
  redis.call('SET', member, i)
  redis.call('HSET', 'hash', member, i)
  redis.call('SADD', 'set', member)
  redis.call('RPUSH', 'list', member)
  redis.call('ZADD', 'zset', i, member)
  redis.call('ZADD', 'lex', 0, member)
  redis.call('GEOADD', 'geo', i / 1000, 45, member)
  redis.call('XADD', 'stream', i .. '-1', 'f', 'v')
  redis.call('PFADD', 'sketch', member, 'a' .. i, 'b' .. i, 'c' .. i)
end"""


class BadReply(Exception):
    pass


def found_data(reply: object) -> bool:
    """Not nil, empty, a count of zero, a negative code or only a finished cursor."""
    if isinstance(reply, list):
        return any(map(found_data, reply))
    if isinstance(reply, int):
        return reply > 0
    return reply not in (None, "", "0", "0-0", "none")


class Server:
    """The leader or the primary, which is sent batches: one pipeline on each connection."""

    def __init__(self, system: Any, depth: int, stack: contextlib.ExitStack) -> None:
        stack.callback(system.close)
        self.system = system
        self.depth = depth
        self.stack = stack
        self.connect()
        self.numbers = itertools.count(100_000)
        self.elements = 0
        self.values: dict[str, str] = {}

    def connect(self) -> None:
        self.leader = self.system.leader()
        self.pid = self.system.pid(self.leader)
        self.connections = [self.stack.enter_context(Connection(self.system.port(self.leader)))
                            for _ in range(CONNECTIONS)]
        self.ask = self.connections[0].ask

    def fill(self, elements: int, length: int) -> None:
        self.ask("FLUSHDB")
        self.ask("SCRIPT", "LOAD", SCRIPT)
        self.ask("FUNCTION", "LOAD", "REPLACE", LIBRARY)
        self.ask("EVAL", FILL, 0, elements)
        self.elements = elements
        self.values = {"VALUE": "x" * length, "DUMPED": self.ask("DUMP", "hash")}
        self.ask("MSET", "str", self.values["VALUE"], "number", 10**9)
        self.ask("SADD", "few", "m1", "m2")
        self.ask("XGROUP", "CREATE", "stream", "g", 0)
        self.ask("XREADGROUP", "GROUP", "g", "c", "STREAMS", "stream", ">")

    def packets(self, command: str, number: int = 0) -> list[bytes]:
        for mark, value in (("%", number), ("SIZE", self.elements), ("MIDDLE", self.elements // 2)):
            command = command.replace(mark, str(value))
        requests = [encode(*(self.values.get(word, word)
                             for word in command.replace("#", str(place)).split()))
                    for place in range(CONNECTIONS * self.depth)]
        return [b"".join(requests[first::CONNECTIONS]) for first in range(CONNECTIONS)]

    def exchange(self, packets: list[bytes]) -> list[object]:
        for connection, packet in zip(self.connections, packets, strict=True):
            connection.send_raw(packet)
        replies = [one.read() for one in self.connections for _ in range(self.depth)]
        for reply in replies:
            if isinstance(reply, RespError):
                raise BadReply(f"{self.system.name} replied {reply}")
        return replies

    def cpu_seconds(self) -> float:
        """Waits for the thread to sleep: the kernel's count for a running one is a tick behind."""
        stat = pathlib.Path(f"/proc/{self.pid}/task/{self.pid}/stat")
        while stat.read_text().rpartition(") ")[2].startswith("R"):
            time.sleep(0.0001)
        return float(thread_cpu_seconds(self.pid)[0])

    def batch(self, name: str, case: Case) -> float:
        """CPU seconds per request."""
        number = next(self.numbers)
        for command in filter(None, case.before.split(";")):
            self.exchange(self.packets(command, number))
        packets = self.packets(f"{name} {case.arguments}", number)
        begin = self.cpu_seconds()
        replies = self.exchange(packets)
        spent = self.cpu_seconds() - begin
        if not (case.may_be_zero or all(map(found_data, replies))):
            raise BadReply(f"{self.system.name} found no data")
        return spent / len(replies)

    @contextlib.contextmanager
    def prepared(self, name: str, case: Case) -> Iterator[None]:
        """With the case's own keys, after a batch that warms up."""
        keys = {word for word in case.arguments.split() if word.endswith("#")}
        try:
            for key in keys:
                self.exchange(self.packets(f"copy {key[:-1]} {key}"))
            self.batch(name, case)
            yield
        finally:
            for key in keys:
                self.exchange(self.packets(f"del {key}"))
        if self.system.leader() != self.leader:
            self.connect()
            raise BadReply("the leader has changed")


def median_costs(servers: Sequence[Server], name: str, case: Case, seconds: float) -> list[float]:
    """Of at least three batches. The servers take turns, since a machine's speed varies."""
    rounds: list[list[float]] = []
    with contextlib.ExitStack() as stack:
        for server in servers:
            stack.enter_context(server.prepared(name, case))
        end = time.monotonic() + seconds * len(servers)
        while len(rounds) < 3 or time.monotonic() < end:
            rounds.append([server.batch(name, case) for server in servers])
    return [statistics.median(costs) for costs in zip(*rounds, strict=True)]


def uncovered(table: list[Any]) -> set[str]:
    """The data commands in a reply to COMMAND that have neither a case nor a reason."""
    data = {row[0] for row in table
            if any(DATA_CATEGORIES.intersection(one[6]) for one in (row, *row[9]))}
    return data.difference(*(case.names.split() for case in CASES),
                           *(names.split() for names in NOT_MEASURED.values()))


def compare(servers: Sequence[Server], cases: list[tuple[str, Case]], seconds: float) -> bool:
    """Prints the report; whether every case was measured."""
    rows = []
    for size, shape in SIZES.items():
        print(f"measuring {len(cases)} cases on {size} keys", file=sys.stderr)
        for server in servers:
            server.fill(*shape)
        for name, case in cases:
            request = f"{name.upper()} {case.arguments}".strip()
            try:
                ours, theirs = median_costs(servers, name, case, seconds)
                rows.append((ours / theirs, ours, theirs, size, request))
            except BadReply as error:
                print(f"FAILED: {request} on {size} keys: {error}", file=sys.stderr)
    print("| Ratio | kvorum, µs | Valkey, µs | Keys | Request |\n|---:|---:|---:|---|---|")
    for ratio, ours, theirs, size, request in sorted(rows, reverse=True):
        print(f"| {ratio:.2f} | {ours * 1e6:.1f} | {theirs * 1e6:.1f} | {size} | `{request}` |")
    failed = len(SIZES) * len(cases) - len(rows)
    if ratios := [row[0] for row in rows]:
        print(f"\n{len(rows)} measured, {failed} failed; median {statistics.median(ratios):.2f}; "
              f"{sum(ratio > 2 for ratio in ratios)} above 2")
    return failed == 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("commands", nargs="*", type=str.lower, help="default: all")
    parser.add_argument("--seconds", type=float, default=0.3,
                        help="for each case, size and system (default: %(default)s)")
    parser.add_argument("--pipeline", type=int, default=16, help="depth (default: %(default)s)")
    args = parser.parse_args()
    if args.pipeline < 1:
        parser.error("--pipeline must be at least 1")
    cases = [(name, case) for case in CASES for name in case.names.split()
             if name in args.commands or not args.commands]
    if unknown := set(args.commands).difference(name for name, _ in cases):
        parser.error(f"no case for {', '.join(sorted(unknown))}")
    if not installed([Valkey]):
        return 1
    with contextlib.ExitStack() as stack:
        ours = Server(Ours(), args.pipeline, stack)
        if missing := uncovered(ours.ask("COMMAND")):
            sys.exit("bench/every_command_cases.py needs a case or a reason for "
                     + ", ".join(sorted(missing)))
        complete = compare([ours, Server(Valkey(), args.pipeline, stack)], cases, args.seconds)
    if not args.commands:
        for reason, names in NOT_MEASURED.items():
            print(f"Not measured, because {reason}: {names}")
    return 0 if complete else 1


if __name__ == "__main__":
    sys.exit(main())
