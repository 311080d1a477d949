"""Three members of etcd whose links to each other pass through a delaying TCP proxy."""

import contextlib
import queue
import re
import socket
import threading
import time
from collections.abc import Callable

from systems import NODES, Etcd  # first: it puts tests/e2e on the path
from harness import wait_for

ADVERTISED_OFFSET = 1000  # above a member's client port, as in Etcd.command()
LISTEN_OFFSET = 2000
# All peers dial the same address of a member, so only this header shows which link it is.
SENDER = re.compile(rb"\r\nX-Server-From: ([0-9a-f]+)\r\n")
MAX_QUEUED_CHUNKS = 1024

Delay = Callable[[int], float]  # in seconds each way, by the id of the member that dialed


def in_background(function: Callable[..., None], *args: object) -> None:
    threading.Thread(target=function, args=args, daemon=True).start()


class DelayedConnection:
    def __init__(self, dialer: socket.socket, member: socket.socket, delay: Delay) -> None:
        self.delay = delay
        self.sender = 0
        for source, sink in ((dialer, member), (member, dialer)):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            chunks: queue.Queue[tuple[float, bytes]] = queue.Queue(MAX_QUEUED_CHUNKS)
            in_background(self.receive, source, chunks)
            in_background(self.deliver, chunks, sink)

    def receive(self, source: socket.socket, chunks: queue.Queue[tuple[float, bytes]]) -> None:
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 16):
                if not self.sender and (header := SENDER.search(data)):
                    self.sender = int(header[1], 16)
                chunks.put((time.monotonic() + self.delay(self.sender), data))
        chunks.put((0, b""))

    @staticmethod
    def deliver(chunks: queue.Queue[tuple[float, bytes]], sink: socket.socket) -> None:
        with contextlib.suppress(OSError):
            for due, data in iter(chunks.get, (0, b"")):
                time.sleep(max(0, due - time.monotonic()))
                sink.sendall(data)
            sink.shutdown(socket.SHUT_RDWR)


class DistantEtcd(Etcd):
    def __init__(self, round_trip_ms: Callable[[int, int], int]) -> None:
        self.round_trip_ms = round_trip_ms
        self.nodes_by_id: dict[int, int] = {}
        try:
            super().__init__()
            self.nodes_by_id = {self.member_id(node): node for node in NODES}
        except BaseException:
            self.close()
            raise

    def member_id(self, node: int) -> int:
        status = wait_for(lambda: self.ask(node, "/v3/maintenance/status"), "etcd's status")
        return int(status["header"]["member_id"])

    def command(self, node: int) -> list[str]:
        args = super().command(node)
        own_url = f"http://127.0.0.1:{self.port(node) + LISTEN_OFFSET}"
        args[args.index("--listen-peer-urls") + 1] = own_url
        return args

    def start(self, node: int) -> None:
        listener = socket.create_server(("127.0.0.1", self.port(node) + ADVERTISED_OFFSET))
        in_background(self.run_proxy, listener, node)
        super().start(node)

    def run_proxy(self, listener: socket.socket, node: int) -> None:
        def delay(sender: int) -> float:
            return self.round_trip_ms(self.nodes_by_id.get(sender, node), node) / 2000

        while True:
            dialer, _ = listener.accept()
            try:
                member = socket.create_connection(("127.0.0.1", self.port(node) + LISTEN_OFFSET))
                DelayedConnection(dialer, member, delay)
            except OSError:  # the member does not listen yet
                dialer.close()

    def move_leader(self, node: int) -> None:
        def has_moved() -> bool:
            if (leader := self.leader()) and leader != node:
                self.ask(leader, "/v3/maintenance/transfer-leadership",
                         targetID=str(self.member_id(node)))
            return leader == node

        wait_for(has_moved, "etcd's leadership transfer")
