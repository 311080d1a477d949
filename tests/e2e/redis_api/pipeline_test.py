"""Clients that write a whole pipeline before they read or close, on every protocol, with and
without TLS."""
# Test group: processes

import os
import shutil
import socket
import ssl
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from harness import DEADLINE, Cluster, encode, run, wait_for

KEY = b"k" * 240
VALUE = b"<" + b"v" * 1000 + b">"
REQUESTS = 30_000  # with their padding, more than the socket buffers hold


class Protocol(NamedTuple):
    port_offset: int
    request: bytes
    reply: bytes  # occurs once in each reply
    error: bytes
    requests: int = REQUESTS


PROTOCOLS = [
    Protocol(0, encode("MGET", KEY, "x" * 1000), VALUE, b"\r\n-ERR pipeline too long"),
    Protocol(2000, b"GET /v1/kv/%s HTTP/1.1\r\nHost: localhost\r\nX-Padding: %s\r\n\r\n"
             % (KEY, b"x" * 1000), VALUE, b"HTTP/1.1 413 "),
    Protocol(3000, b"get %s%s\r\n" % (KEY, (b" " + b"x" * 240) * 4), VALUE,
             b"END\r\nSERVER_ERROR ERR pipeline too long"),
    # Only error replies are long enough to fill a buffer in this protocol.
    Protocol(4000, b"gh" + b" " * 200, b"WRONGTYPE", b"\nE ERR pipeline too long", 200_000),
]
CASES = [(protocol, tls) for protocol in PROTOCOLS for tls in (False, True)]

# By port offset: a request that sets a key, whose name is one letter, to a digit.
WRITES = {
    0: b"SET %s %d\r\n",
    2000: b"PUT /v1/kv/%s HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\n%d",
    3000: b"set %s 0 0 1\r\n%d\r\n",
    4000: b"p%s%d",
}


class Pipeline(unittest.TestCase):
    def start(self, settings: str) -> None:
        self.certificates = tempfile.mkdtemp(prefix="kvorum-tls-")
        self.addCleanup(shutil.rmtree, self.certificates, True)
        run("init", "--folder", self.certificates, *["127.0.0.1"] * 3,
            env=dict(os.environ, KVORUM_PASSWORD="not used here"))
        self.cluster = Cluster(1, "--memcached", "--three-byte")
        self.addCleanup(self.cluster.destroy)
        self.cluster.ask(1, "SET", KEY, VALUE)
        self.cluster.ask(1, "HSET", "h", "field", 1)
        self.cluster.stop()
        with open(os.path.join(self.cluster.data, "cluster.toml"), "r+", encoding="utf-8") as file:
            text = file.read()
            file.seek(0)
            file.write(f'tls = "{self.certificates}/nodes.pem"\ntls_required = false\n'
                       f"{settings}\n{text}")
        run("cluster", "start", "--data", self.cluster.data, "--detach")

    def connect(self, port_offset: int, tls: bool) -> socket.socket:
        sock = socket.create_connection(("127.0.0.1", self.cluster.port(1) + port_offset), DEADLINE)
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls:
            context = ssl.create_default_context(cafile=f"{self.certificates}/authority.pem")
            sock = context.wrap_socket(sock, server_hostname="127.0.0.1")
        return sock

    def test_long_values_arrive_unchanged(self) -> None:
        self.start("")
        sizes = [16_384] * 5 + [10, 32_768, 70_000, 262_144, 262_144, 3, 5_000_000, 100_000]
        for tls in (False, True):
            values = [os.urandom(size) for size in sizes]
            expected = b"+OK\r\n" * len(values) + b"".join(
                b"$%d\r\n%s\r\n" % (len(value), value) for value in values)
            with self.connect(0, tls) as sock, sock.makefile("rb") as replies:
                sock.sendall(b"".join(encode("SET", i, value) for i, value in enumerate(values)))
                sock.sendall(encode("CLIENT", "REPLY", "SKIP") + encode("GET", 8))
                sock.sendall(b"".join(encode("GET", i) for i in range(len(values))))
                self.assertTrue(replies.read(len(expected)) == expected)

    def exchange(self, case: tuple[Protocol, bool]) -> tuple[int, bytes]:
        """Returns the number of replies, and the last bytes received."""
        protocol, tls = case
        replies, tail = 0, b""
        with self.connect(protocol.port_offset, tls) as sock:
            for _ in range(protocol.requests // 100):
                sock.sendall(protocol.request * 100)
            while replies < protocol.requests and (received := sock.recv(1 << 20)):
                replies += (tail[1 - len(protocol.reply):] + received).count(protocol.reply)
                tail = (tail + received)[-2000:]
        return replies, tail

    def test_every_request_is_answered(self) -> None:
        self.start("")
        for protocol, tls in CASES:
            with self.subTest(port_offset=protocol.port_offset, tls=tls):
                self.assertEqual(self.exchange((protocol, tls))[0], protocol.requests)

    def test_over_the_limit_an_error_follows_the_replies(self) -> None:
        self.start("max_pipeline_bytes = 100000")
        with ThreadPoolExecutor(len(CASES)) as pool:
            results = list(pool.map(self.exchange, CASES))
        for (protocol, tls), (replies, tail) in zip(CASES, results):
            with self.subTest(port_offset=protocol.port_offset, tls=tls):
                self.assertGreater(replies, 0)
                self.assertIn(protocol.error, tail)
                self.assertIn(b"max_pipeline_bytes allows 100000 bytes", tail)

    def write_and_close(self, settings: str) -> None:
        self.start(settings)
        for port_offset, write in WRITES.items():
            for tls in (False, True):
                with self.subTest(port_offset=port_offset, tls=tls):
                    self.cluster.ask(1, "DEL", "x")
                    with self.connect(port_offset, tls) as sock:
                        sock.sendall(write % (b"x", 1) * 300 + write % (b"x", 2))
                    wait_for(lambda: self.cluster.ask(1, "GET", "x") == "2", "the last write")

    def test_requests_run_after_their_sender_has_closed(self) -> None:
        self.write_and_close("io_threads = 0")

    def test_requests_run_after_their_sender_has_closed_with_io_threads(self) -> None:
        self.write_and_close("io_threads = 2")


if __name__ == "__main__":
    unittest.main(verbosity=2)
