#!/usr/bin/env python3
"""Commands, transactions and scripts on three nodes of ours beside Redis with two replicas, in
turn, round by round; prints a table of rates and ratios.

usage: commands.py [--rounds N] [--against PROGRAM] [COMMAND ...]

50 connections, one command in a packet and sixteen. Hash and sets have up to 100,000 elements.
KVORUM_BIN is the program. With --against, another build of kvorum takes the place of Redis.
"""

import argparse
import contextlib
import dataclasses
import hashlib
import os
import selectors
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "tests", "e2e"))
from harness import Cluster, Connection, encode, free_base_port, wait_for  # noqa: E402

ANY = "__rand_int__"
ELEMENTS = 100_000
CONNECTIONS = 50
REQUESTS = {1: 50_000, 16: 400_000}
LIMITER = """local hits = redis.call('INCR', KEYS[1])
if hits == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[2]) end
return hits <= tonumber(ARGV[1]) and 1 or 0"""
TRANSACTION = "MULTI of 5 SETs"
WORKS: dict[str, list[str]] = {
    "SET": ["SET", f"key:{ANY}", "value"],
    "GET": ["GET", f"key:{ANY}"],
    "INCR": ["INCR", f"counter:{ANY}"],
    "HSET": ["HSET", "hash", f"field:{ANY}", "value"],
    "HGET": ["HGET", "hash", f"field:{ANY}"],
    "SADD": ["SADD", "set", f"member:{ANY}"],
    "LPUSH": ["LPUSH", "list", "element"],
    "RPOP": ["RPOP", "list"],
    "ZADD": ["ZADD", "board", ANY, f"member:{ANY}"],
    "ZRANGE, ten of them": ["ZRANGE", "board", "0", "9"],
    TRANSACTION: [],
    "EVALSHA of a rate limiter": ["EVALSHA", hashlib.sha1(LIMITER.encode()).hexdigest(), "1",
                                  f"limit:{ANY}", "10", "60000"],
}


@dataclasses.dataclass
class Client:
    sock: socket.socket
    packet: bytes
    received: int = 0


def rate(port: int, work: str, depth: int) -> float:
    """Commands, or transactions, a second."""
    if work == TRANSACTION:
        return transactions(port, depth)
    out = subprocess.run(
        ["redis-benchmark", "-p", str(port), "-c", str(CONNECTIONS), "-P", str(depth), "-r",
         str(ELEMENTS), "-n", str(REQUESTS[depth]), "--csv", *WORKS[work]],
        capture_output=True, text=True, check=True).stdout
    return float(out.splitlines()[-1].replace('"', "").split(",")[1])


def transactions(port: int, depth: int) -> float:
    """redis-benchmark has none. All replies are as long as the first one, so they are counted."""
    count = REQUESTS[depth] // 5
    clients: list[Client] = []
    with selectors.DefaultSelector() as selector:
        for number in range(CONNECTIONS):
            sets = [encode("SET", f"{{client:{number}}}{i}", "value") for i in range(5)]
            packet = b"".join([encode("MULTI"), *sets, encode("EXEC")]) * depth
            sock = socket.create_connection(("127.0.0.1", port))
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            clients.append(Client(sock, packet))
            selector.register(sock, selectors.EVENT_READ, clients[-1])
            sock.sendall(packet)
        whole = depth * len(b"+OK\r\n" + 5 * b"+QUEUED\r\n" + b"*5\r\n" + 5 * b"+OK\r\n")
        done = 0
        begin = time.monotonic()
        while done < count:
            for key, _ in selector.select():
                client: Client = key.data
                client.received += len(client.sock.recv(65536))
                if client.received >= whole:
                    client.received = 0
                    done += depth
                    client.sock.sendall(client.packet)
        seconds = time.monotonic() - begin
    for client in clients:
        client.sock.close()
    return done / seconds


@contextlib.contextmanager
def redis() -> Iterator[int]:
    """A primary, without persistence, and two replicas: its port."""
    port = int(free_base_port(3))
    with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as stack:
        for i in range(3):
            primary = ["--replicaof", "127.0.0.1", str(port)] if i > 0 else []
            server = stack.enter_context(subprocess.Popen(
                ["redis-server", "--port", str(port + i), "--dir", folder, "--dbfilename", f"{i}",
                 "--save", "", "--repl-diskless-sync-delay", "0", *primary],
                stdout=subprocess.DEVNULL))
            stack.callback(server.kill)

        def whole() -> bool:
            with Connection(port) as connection:
                return str(connection.ask("INFO", "replication")).count("state=online") == 2

        wait_for(whole, "Redis and its replicas")
        yield port


@contextlib.contextmanager
def other_build(program: str) -> Iterator[int]:
    """Three nodes of that program: the port of their leader."""
    port = int(free_base_port(3))
    with tempfile.TemporaryDirectory() as folder:
        def cluster(*args: str) -> None:
            subprocess.run([program, "cluster", *args, "--data", f"{folder}/data"], check=True,
                           stdout=subprocess.DEVNULL)

        cluster("start", "--nodes", "3", "--base-port", str(port), "--detach")
        try:
            with Connection(port) as connection:
                wait_for(lambda: "cluster-version:1" not in connection.ask("KV.STATUS").split(),
                         "the version")
                connection.ask("KV.LEAD")
            yield port
        finally:
            cluster("stop")


def main() -> None:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--against")
    parser.add_argument("commands", nargs="*")
    args = parser.parse_args()
    works = [work for work in WORKS if work.startswith(tuple(args.commands or [""]))]
    peer = "other build" if args.against else "Redis"
    found: dict[tuple[str, int, str], list[float]] = {}
    cluster = Cluster(3)
    try:
        wait_for(lambda: all(cluster.status(node)["cluster-version"] != "1"
                             for node in (1, 2, 3)), "the version")
        with other_build(args.against) if args.against else redis() as peer_port:
            ports = {"ours": cluster.port(cluster.leader()), peer: peer_port}
            for port in ports.values():
                if any(WORKS[work][:1] == ["EVALSHA"] for work in works):
                    with Connection(port) as connection:
                        connection.ask("SCRIPT", "LOAD", LIMITER)
            for _ in range(args.rounds):
                for depth in REQUESTS:
                    for work in works:
                        for name, port in ports.items():
                            rates = found.setdefault((work, depth, name), [])
                            rates.append(rate(port, work, depth))
    finally:
        cluster.destroy()
    print("| | " + " | ".join(f"ours, P={depth} | {peer} | ratio" for depth in REQUESTS) + " |")
    print("|---|" + "---|" * (3 * len(REQUESTS)))
    for work in works:
        cells = []
        for depth in REQUESTS:
            mine, theirs = (found[work, depth, name] for name in ports)
            ratio = statistics.median(a / b for a, b in zip(mine, theirs, strict=True))
            cells += [f"{statistics.median(mine):,.0f}/s", f"{statistics.median(theirs):,.0f}/s",
                      f"{ratio:.2f}"]
        print(f"| {work} | " + " | ".join(cells) + " |")


if __name__ == "__main__":
    main()
