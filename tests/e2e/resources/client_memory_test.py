"""A node with 1 GB of address space survives ten times its client memory, of each kind."""
# Test group: processes

import contextlib
import re
import resource
import selectors
import shutil
import socket
import subprocess
import tempfile
import time
import unittest

from harness import BINARY, DEADLINE, Connection, encode, free_base_port, wait_for

MB = 1 << 20
ADDRESS_SPACE = 1024 * MB
LIMIT = 64 * MB  # the default under that cap
CLIENTS = 80
EACH = 10 * LIMIT // CLIENTS  # what one client tries to make the node hold
RESP, HTTP, MEMCACHED = 0, 2000, 3000
QUIET_SECONDS = 2  # for so long the node has taken no input: it has stopped reading
PADDING = "x" * 4000


def in_batches(command, client, pattern=PADDING, count=EACH // 8000):
    names = [f"{client}:{i}:{pattern}" for i in range(count)]
    return [encode(command, *names[i:i + 20]) for i in range(0, count, 20)]


VALUE = b"v" * EACH
ECHO = encode("ECHO", b"e" * 100_000)
SET = encode("SET", "k", b"v" * 100_000)
PIECES = EACH // 100_000

# For each kind, the port and what client number n sends. No client reads.
KINDS = {
    "incomplete": (RESP, lambda n: [b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n" % (EACH + 1), VALUE]),
    "incomplete_http": (HTTP, lambda n: [
        b"PUT /v1/kv/k HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n" % (EACH + 1),
        VALUE]),
    "incomplete_memcached": (MEMCACHED, lambda n: [b"set k 0 0 %d\r\n" % (EACH + 1), VALUE]),
    "pipelines": (RESP, lambda n: [ECHO] * 2 * PIECES),
    "queued": (RESP, lambda n: [encode("PING")] * 2000 + [encode("BLPOP", "none", 0)]
               + [encode("SET", "k", VALUE)]),
    "replies": (RESP, lambda n: [encode("GET", "large")] * 2),
    "replies_http": (HTTP, lambda n: [b"GET /v1/kv/large HTTP/1.1\r\nHost: localhost\r\n\r\n"] * 2),
    "replies_memcached": (MEMCACHED, lambda n: [b"get large large\r\n"]),
    "replies_in_parts": (RESP, lambda n: [encode("LRANGE", "list", 0, -1)] * 2),
    "replies_to_writes": (RESP, lambda n: [encode("GETEX", "large", "PERSIST")] * 2),
    "transactions": (RESP, lambda n: [encode("MULTI")] + [SET] * PIECES),
    "watches": (RESP, lambda n: in_batches("WATCH", n, PADDING * 10, EACH // 40_000)),
    "channels": (RESP, lambda n: [encode("CLIENT", "REPLY", "OFF")] + in_batches("SUBSCRIBE", n)),
    "patterns": (RESP, lambda n: in_batches("PSUBSCRIBE", n, "?" + PADDING, EACH // 128_000)),
    "tracking": (RESP, lambda n: [encode("CLIENT", "TRACKING", "ON")]
                 + in_batches("EXISTS", n, PADDING * 2)),
    "blocked": (RESP, lambda n: [encode("BLPOP", *[f"{n}:{i}:{PADDING}"
                                                   for i in range(EACH // 16_000)], 0)]),
    "names": (RESP, lambda n: [encode("CLIENT", "SETNAME", VALUE)]),
    "messages": (RESP, lambda n: [encode("SUBSCRIBE", f"own{n}")] if n % 2 == 0
                 else [encode("PUBLISH", f"own{n - 1}", b"m" * 100_000)] * 2 * PIECES),
    "monitors": (RESP, lambda n: [encode("MONITOR")] if n % 10
                 else [encode("EXISTS", "m" * 900)] * (EACH // 8000)),
}


class ClientMemory(unittest.TestCase):
    def setUp(self):
        folder = tempfile.mkdtemp(prefix="kvorum-test-")
        self.addCleanup(shutil.rmtree, folder, True)
        self.port = free_base_port(1)
        with open(f"{folder}/cluster.toml", "w", encoding="utf-8") as config:
            config.write(f'cluster = "c1"\nrequest_timeout_ms = 30000\n[[node]]\nid = 1\n'
                         f"resp_port = {self.port}\npeer_port = {self.port + 1000}\n"
                         f"http_port = {self.port + HTTP}\n"
                         f"memcached_port = {self.port + MEMCACHED}\n")
        self.log = f"{folder}/log"
        with open(self.log, "w", encoding="utf-8") as log:
            self.node = subprocess.Popen(
                [BINARY, "server", "--node", "1", "--init", "--config", f"{folder}/cluster.toml",
                 "--data", f"{folder}/data"], stdout=log, stderr=log,
                preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_AS, (ADDRESS_SPACE,) * 2))
        self.addCleanup(self.node.wait)
        self.addCleanup(self.node.kill)
        self.small = wait_for(lambda: Connection(self.port, DEADLINE), "the port")
        self.addCleanup(self.small.close)
        wait_for(lambda: self.small.ask("PUBLISH", "none", "") == 0, "the cluster version")
        with Connection(self.port, DEADLINE) as client:
            client.ask("SET", "large", VALUE)
            client.ask("RPUSH", "list", *[b"e" * 100_000] * PIECES)
        self.assertEqual(self.info("maxmemory_clients"), LIMIT)

    def info(self, field):
        return int(re.search(rf"\n{field}:(\d+)", self.small.ask("INFO"))[1])

    def serve_small_client(self):
        """Returns the client memory in use."""
        try:
            self.assertEqual(self.small.ask("SET", "small", "1"), "OK")
            self.assertEqual(self.small.ask("GET", "small"), "1")
            return self.info("mem_clients_normal")
        except OSError as error:
            with open(self.log, encoding="utf-8") as log:
                raise AssertionError(f"exit code {self.node.poll()}: {log.read()}") from error

    def connect(self, stack, selector, kind, number):
        offset, requests = KINDS[kind]
        sock = stack.enter_context(socket.socket())
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        sock.connect(("127.0.0.1", self.port + offset))
        sock.setblocking(False)
        selector.register(sock, selectors.EVENT_WRITE, requests(number)[::-1])

    @staticmethod
    def send_some(selector, key):
        unsent = key.data
        try:
            while unsent:
                first = memoryview(unsent[-1])
                unsent[-1] = first[key.fileobj.send(first):]
                if not unsent[-1]:
                    unsent.pop()
        except BlockingIOError:
            return
        except OSError:  # the node has disconnected it
            pass
        selector.unregister(key.fileobj)

    def overload(self, kinds, clients):
        """Returns the highest client memory that the node reported."""
        peak = 0
        with contextlib.ExitStack() as stack, selectors.DefaultSelector() as selector:
            for number in range(clients):
                for kind in kinds:
                    self.connect(stack, selector, kind, number)
            last_input, quiet_since = 0, time.monotonic()
            while time.monotonic() - quiet_since < QUIET_SECONDS:
                for key, _ in selector.select(0.1):
                    self.send_some(selector, key)
                peak = max(peak, self.serve_small_client())
                received = self.info("total_net_input_bytes")
                if received > last_input + 50_000:
                    last_input, quiet_since = received, time.monotonic()
        wait_for(lambda: self.serve_small_client() < 100_000, "the memory to be released")
        return peak

    def check(self, kinds, clients):
        peak = self.overload(kinds, clients)
        self.assertGreater(peak, LIMIT // 5)
        self.assertLess(peak, LIMIT + 4 * EACH)  # one connection may overdraw

    def test_each_kind(self):
        for kind in KINDS:
            with self.subTest(kind):
                self.check([kind], CLIENTS)

    def test_all_kinds_at_once(self):
        self.check(KINDS, CLIENTS // 8)  # together over twenty times the limit
        self.assertGreater(self.info("client_memory_refusals") + self.info("evicted_clients"), 0)


if __name__ == "__main__":
    unittest.main(verbosity=2)
