#!/usr/bin/env python3
"""One node's GET rate, and its CPU time per request, without and with I/O threads.

usage: io_threads.py [--threads N] [--rounds N]

Each load has 50 connections and reads 64-byte values from 100,000 keys. Without pipelining the
client is redis-benchmark, which needs about as much CPU as the server. The pipelined loads use a
client that only counts the reply bytes, so that the server is the bottleneck: "main thread busy"
shows whether it is. Results are medians. KVORUM_BIN is the program.
"""

import argparse
import contextlib
import functools
import os
import random
import select
import socket
import statistics
import subprocess
import time
from typing import Any, Callable, NamedTuple

from systems import VALUE, fill_resp, key

from harness import Cluster, encode, thread_cpu_seconds

KEYS = 100_000
CONNECTIONS = 50
SECONDS = 1.5
UNPIPELINED_REQUESTS = 100_000
PIPELINES = 2000  # different ones
REPLY_BYTES = len(f"${len(VALUE)}\r\n{VALUE}\r\n")
TIMEOUT_SECONDS = 30


class Result(NamedTuple):
    rate: float
    logic_us: float  # CPU time per request
    io_us: float
    logic_busy: float  # share of the elapsed time


def unpipelined(port: int) -> int:
    subprocess.run(["redis-benchmark", "-p", str(port), "-t", "get", "-c", str(CONNECTIONS), "-r",
                    str(KEYS), "-n", str(UNPIPELINED_REQUESTS), "-q"], check=True,
                   capture_output=True)
    return UNPIPELINED_REQUESTS


def make_pipelines(depth: int) -> list[bytes]:
    numbers = random.Random(1)
    return [b"".join(encode("GET", key(numbers.randrange(KEYS))) for _ in range(depth))
            for _ in range(PIPELINES)]


def pipelined(pipelines: list[bytes], depth: int, port: int) -> int:
    """Returns the number of requests."""
    with contextlib.ExitStack() as cleanup:
        poll = cleanup.enter_context(select.epoll())
        missing = {}  # reply bytes, by descriptor
        for sent in range(CONNECTIONS):
            client = cleanup.enter_context(socket.create_connection(("127.0.0.1", port)))
            poll.register(client, select.EPOLLIN)
            client.sendall(pipelines[sent])
            missing[client.fileno()] = depth * REPLY_BYTES
        end = time.monotonic() + SECONDS
        while missing:
            ready = poll.poll(TIMEOUT_SECONDS)
            goes_on = time.monotonic() < end
            if not ready:
                raise SystemExit("io_threads.py: the replies are shorter than expected")
            for descriptor, _ in ready:
                replies = os.read(descriptor, depth * REPLY_BYTES)
                if not replies:
                    raise SystemExit("io_threads.py: the node closed a connection")
                missing[descriptor] -= len(replies)
                if missing[descriptor] == 0 and goes_on:
                    sent += 1
                    os.write(descriptor, pipelines[sent % PIPELINES])
                    missing[descriptor] = depth * REPLY_BYTES
                elif missing[descriptor] == 0:
                    del missing[descriptor]
    return (sent + 1) * depth


def cpu_seconds(pid: int) -> tuple[float, float]:
    """Of the logic thread, and of all I/O threads."""
    logic, io = thread_cpu_seconds(pid)
    return logic, sum(io)


def measure(node: Any, load: Callable[[int], int]) -> Result:
    pid = node.pid(1)
    before, began = cpu_seconds(pid), time.monotonic()
    requests = load(node.port(1))
    elapsed = time.monotonic() - began
    logic, io = (now - then for now, then in zip(cpu_seconds(pid), before, strict=True))
    return Result(requests / elapsed, logic / requests * 1e6, io / requests * 1e6, logic / elapsed)


def main() -> None:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("--threads", type=int, choices=range(1, 65), default=1, metavar="N")
    parser.add_argument("--rounds", type=int, choices=range(1, 100), default=3, metavar="N")
    options = parser.parse_args()
    loads: dict[int, Callable[[int], int]] = {1: unpipelined}
    for depth in (16, 64):
        loads[depth] = functools.partial(pipelined, make_pipelines(depth), depth)
    with contextlib.ExitStack() as cleanup:
        nodes = {}
        for threads in (0, options.threads):
            os.environ["KVORUM_IO_THREADS"] = str(threads)
            nodes[threads] = Cluster(1)
            cleanup.callback(nodes[threads].destroy)
            fill_resp(nodes[threads].port(1), KEYS)
        print("| pipeline depth | I/O threads | GET/s | main thread, µs per GET | "
              "I/O threads, µs per GET | main thread busy |\n" + "|---" * 6 + "|")
        for depth, load in loads.items():
            rounds = [[measure(node, load) for node in nodes.values()]
                      for _ in range(options.rounds)]
            for threads, results in zip(nodes, zip(*rounds, strict=True), strict=True):
                median = Result._make(statistics.median(one) for one in zip(*results, strict=True))
                print(f"| {depth} | {threads} | {median.rate:,.0f} | {median.logic_us:.2f} | "
                      f"{median.io_us:.2f} | {median.logic_busy:.0%} |", flush=True)


if __name__ == "__main__":
    main()
