"""A cluster whose nodes talk over real TCP through links that lose packets.

It needs root, and a network namespace of its own. Packets for FAR leave through a TUN device, and
come back with their addresses swapped, which keeps the checksums valid. This needs no netem.
"""

import collections
import ctypes
import fcntl
import heapq
import itertools
import os
import random
import select
import socket
import struct
import subprocess
import threading
import time

from slow_link_harness import BUFFER_BYTES, DEADLINE, Downlink, ProxiedCluster

NEAR, FAR, DEVICE = "10.9.0.1", "10.9.0.2", "far"
TUNSETIFF, BARE_IP_PACKETS = 0x400454CA, 0x1001
MTU = 1500
ROUND_TRIP_MS = 180
BURST_PACKETS = 8  # of full size and in a row; they mark the start of a transfer
PLAIN_PORT = 1999


def congestion_controls() -> list[str]:
    with open("/proc/sys/net/ipv4/tcp_available_congestion_control") as file:
        return sorted({"bbr", "cubic"} & set(file.read().split()))


def enter_namespace() -> None:
    """For the calling thread and what it starts. The namespace ends with this process."""
    clone_newnet = 0x40000000
    if ctypes.CDLL(None, use_errno=True).unshare(clone_newnet) != 0:
        raise OSError(ctypes.get_errno(), "a network namespace needs root")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)


class LossyCluster(ProxiedCluster):  # type: ignore[misc]  # the harness has no types
    """Its links lose packets in both directions, from limit() on. They are long from the start,
    because BBR would keep using an earlier, shorter round trip for 10 s."""

    host, peer_address = FAR, NEAR

    def __init__(self, nodes: int, settings: str, loss_percent: float, control: str) -> None:
        self.loss = loss_percent / 100
        self.plain = Downlink(PLAIN_PORT)
        self.delay = ROUND_TRIP_MS / 2000
        self.bursts: collections.Counter[int] = collections.Counter()
        self.tun = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
        fcntl.ioctl(self.tun, TUNSETIFF, struct.pack("16sH", DEVICE.encode(), BARE_IP_PACKETS))
        for command in (f"addr add {NEAR}/24 dev {DEVICE}",
                        f"link set {DEVICE} up txqueuelen 10000",
                        f"route add {FAR} dev {DEVICE} congctl {control}"):
            subprocess.run(["ip", *command.split()], check=True)
        super().__init__(nodes, settings)

    def close(self) -> None:
        super().close()
        os.close(self.tun)  # which removes the device

    def relay(self) -> None:
        links = {link.port: link for link in (*self.links.values(), self.plain)}
        queue: list[tuple[float, int, bytes]] = []
        numbers, dice = itertools.count(), random.Random(1)
        while not self.is_closed.is_set():
            wait = max(queue[0][0] - time.monotonic(), 0) if queue else 0.1
            if select.select([self.tun], [], [], wait)[0]:
                packet = os.read(self.tun, MTU)
                is_lost = self.plain.bytes_per_second > 0 and dice.random() < self.loss
                if packet[0] == 0x45 and not is_lost:  # IPv4 without options
                    leaves = self.transmit(links.get(int.from_bytes(packet[22:24], "big")), packet)
                    swapped = packet[:12] + packet[16:20] + packet[12:16] + packet[20:]
                    if leaves is not None:
                        heapq.heappush(queue, (leaves + self.delay, next(numbers), swapped))
            while queue and queue[0][0] <= time.monotonic():
                os.write(self.tun, heapq.heappop(queue)[2])

    def transmit(self, link: Downlink | None, packet: bytes) -> float | None:
        """Returns when the packet has left the link's buffer, or None if that is full."""
        now = time.monotonic()
        if link is None or not link.bytes_per_second:
            return now
        if (link.free_at - now) * link.bytes_per_second > BUFFER_BYTES:
            return None
        link.carried += len(packet)
        self.bursts[link.port] = self.bursts[link.port] + 1 if len(packet) == MTU else 0
        if link.busy_since is None and self.bursts[link.port] >= BURST_PACKETS:
            link.busy_since = now
        link.free_at = max(link.free_at, now) + len(packet) / link.bytes_per_second
        return float(link.free_at)

    def fill(self, node: int, size_mb: int, written_mb: int = 0, keyspace: str = "main") -> int:
        """Saves time, and does not concern the receiver, which has yet to connect."""
        delay, self.delay = self.delay, 0
        keys: int = super().fill(node, size_mb, written_mb, keyspace)
        self.delay = delay
        return keys

    def limit(self, mbit: int, round_trip_ms: int) -> None:
        self.plain.limit(mbit, round_trip_ms)
        super().limit(mbit, round_trip_ms)

    def share_of_plain_connection(self, size_bytes: int) -> float:
        """The share of such a link that a new connection uses for so many bytes."""
        with socket.create_server((NEAR, PLAIN_PORT)) as listener, \
                socket.create_connection((FAR, PLAIN_PORT), DEADLINE) as sender, \
                listener.accept()[0] as receiver:
            began = time.monotonic()
            threading.Thread(target=sender.sendall, args=(bytes(size_bytes),)).start()
            assert len(receiver.recv(size_bytes, socket.MSG_WAITALL)) == size_bytes
            return size_bytes / (time.monotonic() - began) / float(self.plain.bytes_per_second)
