"""Clusters behind proxies that limit and delay the peer links, and the transfers that cross them.

Unlike KV.FAULT, a proxy has a deep buffer outside the node, in which nothing can overtake.
"""

import asyncio
import contextlib
import dataclasses
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Iterator

from harness import BINARY, Connection, RespError, free_base_port, wait_for

MB = 1_000_000
VALUE_BYTES = 10_000
LOG_MB = 110  # of writes, after which the leader has truncated its log
READ_BYTES = 16384
BUFFER_BYTES = 4 * MB
MEASURING_SECONDS = 3  # until the nodes know their round trips
DEADLINE = 180
SENDER = 1


class Downlink:
    """The link into one node: from 127.0.0.1 to the same port at 127.0.0.2."""

    def __init__(self, port: int) -> None:
        self.port = port
        self.bytes_per_second = 0.0  # 0: no limit
        self.delay = 0.0
        self.is_blocked = False  # like a firewall that resets connections
        self.carried = 0
        self.free_at = 0.0
        self.busy_since: float | None = None  # the first full read under the limit

    def limit(self, mbit: int, round_trip_ms: int) -> None:
        self.bytes_per_second, self.delay = mbit * MB / 8, round_trip_ms / 2000

    async def accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(writer), contextlib.suppress(OSError):
            far_reader, far_writer = await asyncio.open_connection("127.0.0.2", self.port)
            await asyncio.gather(self.pump(reader, far_writer, True),
                                 self.pump(far_reader, writer, False))

    async def pump(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter,
                   is_limited: bool) -> None:
        queue: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue()
        delivery = asyncio.create_task(self.deliver(queue, writer))
        with contextlib.suppress(OSError):
            while (data := await reader.read(READ_BYTES)) and not self.is_blocked:
                leaves = time.monotonic()
                self.carried += len(data) if is_limited else 0
                if is_limited and (rate := self.bytes_per_second):
                    leaves = self.free_at = max(self.free_at, leaves) + len(data) / rate
                    if self.busy_since is None and len(data) == READ_BYTES:
                        self.busy_since = time.monotonic()
                    await asyncio.sleep(leaves - time.monotonic() - BUFFER_BYTES / rate)
                queue.put_nowait((leaves + self.delay, data))
        delivery.cancel()
        writer.close()

    @staticmethod
    async def deliver(queue: asyncio.Queue[tuple[float, bytes]],
                      writer: asyncio.StreamWriter) -> None:
        with contextlib.suppress(OSError):
            while True:
                arrives, data = await queue.get()
                await asyncio.sleep(arrives - time.monotonic())
                writer.write(data)
                await writer.drain()


class ProxiedCluster:
    host, peer_address = "127.0.0.1", "127.0.0.2"  # that peers dial, and that a node listens at

    def __init__(self, nodes: int, settings: str = "") -> None:
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="kvorum-test-"))
        self.base = free_base_port(nodes)
        self.links = {node: Downlink(self.port(node) + 1000) for node in range(1, nodes + 1)}
        self.servers: dict[int, subprocess.Popen[bytes]] = {}
        self.is_closed = threading.Event()
        self.proxies = threading.Thread(target=self.relay, daemon=True)
        self.proxies.start()
        (self.folder / "cluster.toml").write_text(
            f'cluster = "{os.urandom(7).hex()}"\ndatabases = 2\n{settings}\n' + "".join(
                f'[[node]]\nid = {node}\nhost = "{self.host}"\n'
                f"resp_port = {self.port(node)}\npeer_port = {link.port}\n"
                for node, link in self.links.items()))
        for node in self.links:
            self.start(node)

    def relay(self) -> None:
        asyncio.run(self.serve())

    async def serve(self) -> None:
        asyncio.get_running_loop().set_exception_handler(lambda *_: None)  # cancelled connections
        listeners = [await asyncio.start_server(link.accept, "127.0.0.1", link.port)
                     for link in self.links.values()]
        await asyncio.to_thread(self.is_closed.wait)
        for listener in listeners:
            listener.close()

    def close(self) -> None:
        for node in self.servers:
            self.kill(node)
        self.is_closed.set()
        self.proxies.join()
        shutil.rmtree(self.folder)

    def port(self, node: int) -> int:
        return self.base + node - 1

    def start(self, node: int) -> None:
        with open(self.folder / f"{node}.log", "ab") as log:
            self.servers[node] = subprocess.Popen(
                [BINARY, "server", "--node", str(node), "--config", self.folder / "cluster.toml",
                 "--init", "--data", self.folder / str(node), "--bind", "127.0.0.1",
                 "--bind-peers", self.peer_address],
                stdout=log, stderr=log)

    def kill(self, node: int) -> None:
        self.servers[node].kill()
        self.servers[node].wait()

    def log(self, node: int) -> str:
        return (self.folder / f"{node}.log").read_text()

    def connect(self, node: int, keyspace: str = "main") -> Connection:
        connection = Connection(self.port(node), DEADLINE)
        try:
            connection.ask("SELECT", keyspace)
        except (OSError, RespError):
            connection.close()
            raise
        return connection

    def ask(self, node: int, *args: object, keyspace: str = "main") -> object:
        with self.connect(node, keyspace) as connection:
            return connection.ask(*args)

    def field(self, node: int, name: str, *args: object, keyspace: str = "main") -> object:
        reply = self.ask(node, *args, keyspace=keyspace)
        assert isinstance(reply, list)
        return reply[reply.index(name) + 1]

    def settle(self, node: int = SENDER) -> None:
        wait_for(lambda: self.field(node, "settled", "KV.MEMBERS") == 1, "no changes", DEADLINE)

    def lead(self, node: int, keyspace: str) -> None:
        wait_for(lambda: self.ask(node, "KV.LEAD", keyspace=keyspace)
                 and self.field(node, "leader", "KV.WHERE", "k", keyspace=keyspace) == node,
                 f"node {node} as the leader of {keyspace}", DEADLINE)

    def limit(self, mbit: int, round_trip_ms: int) -> None:
        for link in self.links.values():
            link.limit(mbit, round_trip_ms)
        threading.Event().wait(MEASURING_SECONDS)

    def fill(self, node: int, size_mb: int, written_mb: int = 0, keyspace: str = "main") -> int:
        """Overwrites the keys until `written_mb` is reached. Returns their number."""
        with self.connect(node, keyspace) as connection:
            for number in range(max(size_mb, written_mb)):
                keys = [f"{number % size_mb}:{key}" for key in range(MB // VALUE_BYTES)]
                for key in keys:
                    connection.send("SET", key, os.urandom(VALUE_BYTES))
                for _ in keys:
                    if isinstance(reply := connection.read(), RespError):
                        raise reply
                if written_mb and number % 20 == 0:
                    connection.ask("SAVE")
            connection.ask("SET", "filled", "yes")
            connection.ask("SAVE")
        return size_mb * MB // VALUE_BYTES

    def terms(self, node: int) -> int:
        """Without the metadata group, whose leader a move may remove."""
        status = str(self.ask(node, "KV.STATUS"))
        return sum(map(int, re.findall(r"^partition:[1-9] .*?\bterm:(\d+)", status, re.M)))


@dataclasses.dataclass
class Transfer:
    """What a case has prepared. `run` returns when the transfer is over."""

    sender: int
    receiver: int
    size_bytes: int
    run: Callable[[], object]


@dataclasses.dataclass
class Outcome:
    share_of_link: float  # from the first data on
    bytes_over_size: float
    added_p99_ms: float  # of the writes to another database at the receiver
    errors: list[str]
    elections: int
    size_bytes: int


def follower(cluster: ProxiedCluster, size_mb: int, written_mb: int) -> Transfer:
    cluster.kill(3)
    cluster.fill(SENDER, size_mb, written_mb)
    cluster.lead(SENDER, "main")

    def run() -> None:
        cluster.start(3)
        wait_for(lambda: cluster.ask(3, "KV.AT", "prefix", "GET", "filled"), "node 3", DEADLINE)
        assert ("installed a snapshot" in cluster.log(3)) == bool(written_mb), cluster.log(3)
    return Transfer(SENDER, 3, size_mb * MB, run)


def move(cluster: ProxiedCluster, size_mb: int, keyspace: str) -> Transfer:
    cluster.settle()
    holders = cluster.field(SENDER, "nodes", "KV.WHERE", "k", keyspace=keyspace)
    assert isinstance(holders, list)
    sender, receiver = holders[0], min(set(cluster.links) - set(holders))
    if keyspace == "main":
        cluster.lead(sender, keyspace)
    cluster.fill(sender, size_mb, keyspace=keyspace)
    link = cluster.links[receiver]

    def run() -> None:
        end = link.carried + size_mb * MB
        if keyspace == "main":
            cluster.ask(sender, "KV.KEYSPACE", "ALTER", keyspace, "replicas=4")
        else:
            cluster.ask(sender, "KV.MEMBERS", "REMOVE", holders[-1])
        wait_for(lambda: link.carried >= end, "the data", DEADLINE)
    return Transfer(sender, receiver, size_mb * MB, run)


def ordered_move(cluster: ProxiedCluster, size_mb: int) -> Transfer:
    wait_for(lambda: cluster.ask(SENDER, "KV.KEYSPACE", "ALTER", "main", "replicas=3"), "placement")
    return move(cluster, size_mb, "main")


def leaderless_move(cluster: ProxiedCluster, size_mb: int) -> Transfer:
    cluster.ask(SENDER, "KV.KEYSPACE", "CREATE", "loose", "leaderless", "partitions=1", "n=3")
    return move(cluster, size_mb, "loose")


def long_write(cluster: ProxiedCluster, _size_mb: int) -> Transfer:
    def run() -> None:
        cluster.ask(SENDER, "SET", "long", os.urandom(5 * MB))
        wait_for(lambda: cluster.ask(3, "KV.AT", "prefix", "EXISTS", "long"), "the value", DEADLINE)
    return Transfer(SENDER, 3, 5 * MB, run)


# By name: the number of nodes, and the preparation.
CASES: dict[str, tuple[int, Callable[[ProxiedCluster, int], Transfer]]] = {
    "log": (3, lambda cluster, size_mb: follower(cluster, min(size_mb, 60), 0)),
    "snapshot": (3, lambda cluster, size_mb: follower(cluster, size_mb, LOG_MB)),
    "move": (4, ordered_move),
    "leaderless-move": (4, leaderless_move),
    "long-write": (3, long_write),
}


@contextlib.contextmanager
def neighbour(cluster: ProxiedCluster, node: int, errors: list[str]) -> Iterator[list[float]]:
    """Writes to database 1 every 10 ms, once the node serves it. Yields the durations."""
    seconds: list[float] = []
    stop = threading.Event()

    def write() -> None:
        wait_for(lambda: cluster.ask(node, "SET", "k", "v", keyspace="1"), "database 1", DEADLINE)
        with cluster.connect(node, "1") as connection:
            while not stop.wait(0.01) or not seconds:
                began = time.monotonic()
                connection.send("SET", "k", "v")
                if isinstance(reply := connection.read(), RespError):
                    errors.append(str(reply))
                seconds.append(time.monotonic() - began)

    thread = threading.Thread(target=write)
    thread.start()
    try:
        yield seconds
    finally:
        stop.set()
        thread.join()


def p99_ms(seconds: list[float]) -> float:
    return 1000 * sorted(seconds)[len(seconds) * 99 // 100]


def measure(case: str, mbit: int, round_trip_ms: int, size_mb: int, settings: str = "") -> Outcome:
    with contextlib.closing(ProxiedCluster(CASES[case][0], settings)) as cluster:
        return measure_in(cluster, case, mbit, round_trip_ms, size_mb)


def measure_in(cluster: ProxiedCluster, case: str, mbit: int, round_trip_ms: int,
               size_mb: int) -> Outcome:
    errors: list[str] = []
    for keyspace in "main", "1":
        cluster.lead(SENDER, keyspace)
    transfer = CASES[case][1](cluster, size_mb)
    for keyspace in "main", "1":
        cluster.lead(transfer.sender, keyspace)
    link = cluster.links[transfer.receiver]
    cluster.limit(mbit, round_trip_ms)
    terms, carried, link.busy_since = cluster.terms(transfer.sender), link.carried, None
    with neighbour(cluster, transfer.receiver, errors) as during:
        transfer.run()
        assert link.busy_since is not None
        took = time.monotonic() - link.busy_since
    elections = cluster.terms(transfer.sender) - terms
    cluster.settle(transfer.sender)
    carried = link.carried - carried
    with neighbour(cluster, transfer.receiver, errors) as afterwards:
        threading.Event().wait(MEASURING_SECONDS)
    return Outcome(transfer.size_bytes / took / link.bytes_per_second,
                   carried / transfer.size_bytes, p99_ms(during) - p99_ms(afterwards), errors,
                   elections, transfer.size_bytes)
