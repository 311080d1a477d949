"""Three simulated machines, each with a Redis server and a Sentinel, and faults between them.

Each process announces the port of a relay in front of it, and connects from its machine's own
loopback address. So the relays can partition the machines without root permissions.
"""

import contextlib
import pathlib
import shutil
import socket
import subprocess
import tempfile
import threading

from systems import NODES
from harness import Connection, free_base_port, wait_for

SENTINEL_OFFSET = 1000
BEHIND_RELAY = 2000
SERVER_SETTINGS = """
save ""
appendonly yes
appendfsync always
min-replicas-to-write 1
min-replicas-max-lag 1
repl-diskless-sync-delay 0
"""
SENTINEL_SETTINGS = """
sentinel down-after-milliseconds mymaster 1000
sentinel failover-timeout mymaster 3000
"""


def source_address(node: int) -> str:
    return f"127.0.0.{10 + node}"


class Network:
    """Holds the bytes between an isolated machine and the others. Clients reach all machines."""

    def __init__(self) -> None:
        self.isolated = 0
        self.changed = threading.Condition()

    def isolate(self, node: int) -> None:
        with self.changed:
            self.isolated = node
            self.changed.notify_all()

    def add_relay(self, node: int, port: int) -> None:
        listener = socket.create_server(("127.0.0.1", port))
        threading.Thread(target=self.accept, args=(listener, node, port), daemon=True).start()

    def accept(self, listener: socket.socket, node: int, port: int) -> None:
        machines = {source_address(other): other for other in NODES if other != node}
        while True:
            near, (address, _) = listener.accept()
            try:
                far = socket.create_connection(("127.0.0.1", port + BEHIND_RELAY))
            except OSError:
                near.close()
                continue
            ends = {node, machines[address]} if address in machines else set()
            for source, sink in ((near, far), (far, near)):
                sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                threading.Thread(target=self.copy, args=(source, sink, ends), daemon=True).start()

    def copy(self, source: socket.socket, sink: socket.socket, ends: set[int]) -> None:
        with contextlib.suppress(OSError):
            while True:
                data = source.recv(1 << 16)
                with self.changed:
                    self.changed.wait_for(lambda: self.isolated not in ends)
                if not data:
                    break
                sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)


class RedisWithSentinel:
    """Has the fault methods of SentinelCluster."""

    def __init__(self) -> None:
        self.base: int = free_base_port()
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="redis-sentinel-"))
        self.network = Network()
        self.processes: dict[int, list[subprocess.Popen[bytes]]] = {}
        for node in NODES:
            self.configure(node)
            self.revive(node)

    def port(self, node: int) -> int:
        return self.base + node - 1

    def sentinel_port(self, node: int) -> int:
        return self.port(node) + SENTINEL_OFFSET

    def configure(self, node: int) -> None:
        folder = self.folder / str(node)
        folder.mkdir()
        first = f"127.0.0.1 {self.port(1)}"
        server = SERVER_SETTINGS + (f"replicaof {first}\n" if node != 1 else "")
        sentinel = f"sentinel monitor mymaster {first} 2{SENTINEL_SETTINGS}"
        for name, port, settings, prefix in (
                ("server", self.port(node), server, "replica-"),
                ("sentinel", self.sentinel_port(node), sentinel, "sentinel ")):
            self.network.add_relay(node, port)
            (folder / f"{name}.conf").write_text(
                f"bind 127.0.0.1\nport {port + BEHIND_RELAY}\nlogfile {name}.log\n"
                f"bind-source-addr {source_address(node)}\n"
                f"{prefix}announce-ip 127.0.0.1\n{prefix}announce-port {port}\n{settings}")

    def view(self, node: int) -> tuple[int, bool]:
        """The primary according to one Sentinel, and whether that one knows all processes."""
        with Connection(self.sentinel_port(node)) as connection:
            reply = connection.ask("SENTINEL", "MASTER", "mymaster")
        master = dict(zip(reply[::2], reply[1::2]))
        return (int(master["port"]) - self.base + 1,
                master["num-slaves"] == master["num-other-sentinels"] == "2")

    def primary(self) -> int:
        """Waits until the Sentinels agree, and both replicas follow the primary."""
        def settled() -> int:
            (node, complete), *other_views = {self.view(one) for one in NODES}
            with Connection(self.port(node)) as connection:
                replicas = connection.ask("INFO", "replication").count("state=online")
            return node if complete and not other_views and replicas == 2 else 0
        return int(wait_for(settled, "a Redis primary with two replicas"))

    def isolate(self, node: int) -> None:
        self.network.isolate(node)

    def heal(self, _: int) -> None:
        self.network.isolate(0)

    def crash(self, node: int) -> None:
        for process in self.processes.pop(node):
            process.kill()
            process.wait()

    def revive(self, node: int) -> None:
        self.processes[node] = [
            subprocess.Popen(["redis-server", *arguments], cwd=self.folder / str(node))
            for arguments in (["server.conf"], ["sentinel.conf", "--sentinel"])]

    def close(self) -> None:
        for node in list(self.processes):
            self.crash(node)
        shutil.rmtree(self.folder, ignore_errors=True)
