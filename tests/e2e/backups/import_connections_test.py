"""kvorum import spreads many keys over several connections."""
# Test group: processes

import contextlib
import re
import resource
import socket
import socketserver
import threading
import unittest

from harness import Cluster, run
from backups.import_complete_test import key, short
from backups.import_test import ImportTest, rdb_file

KEYS = 12_000


def many_keys():
    """Every tenth is a list with a TTL, whose two commands must keep their order."""
    deadline = b"\xfc" + (1 << 42).to_bytes(8, "little")
    return b"".join(key(f"k{i}", f"v{i}") if i % 10 else
                    deadline + b"\1" + short(f"k{i}") + b"\1" + short(f"v{i}")
                    for i in range(KEYS))


class Proxy(socketserver.ThreadingTCPServer):
    """Records the requests of each connection. `admit` gets its number, and may refuse it."""

    request_queue_size = 32

    def __init__(self, port, admit):
        super().__init__(("127.0.0.1", 0), None)
        self.port, self.admit = port, admit
        self.requests = {}
        self.open = set()
        self.open_at_last_key = None

    def process_request(self, request, client_address):
        self.requests[request] = bytearray()
        super().process_request(request, client_address)

    def finish_request(self, request, client_address):
        if not self.admit(list(self.requests).index(request)):
            return
        self.open.add(request)
        with socket.create_connection(("127.0.0.1", self.port)) as node:
            replies = threading.Thread(target=self.pump, args=(node, request))
            replies.start()
            self.pump(request, node)
            self.open.remove(request)
            replies.join()

    def pump(self, source, sink):
        seen = self.requests.get(source, bytearray())
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 16):
                seen += data
                if self.open_at_last_key is None and f"k{KEYS - 1}".encode() in seen:
                    self.open_at_last_key = len(self.open)
                sink.sendall(data)
            sink.shutdown(socket.SHUT_WR)


class CuttingProxy(Proxy):
    """The replies end with the first -OOM."""

    def pump(self, source, sink):
        if source in self.requests:
            return super().pump(source, sink)
        with contextlib.suppress(OSError), source.makefile("rb") as lines:
            for line in lines:
                sink.sendall(line)
                if line.startswith(b"-OOM"):
                    break
            sink.shutdown(socket.SHUT_WR)


class ThroughProxy(ImportTest):
    def import_through(self, admit):
        self.file.write_bytes(rdb_file(many_keys()))
        with Proxy(self.cluster.port(2), admit) as proxy:
            threading.Thread(target=proxy.serve_forever).start()
            try:
                run("import", "-p", proxy.server_address[1], self.file)
            finally:
                proxy.shutdown()
        self.assertEqual(self.kvorum.ask("DBSIZE"), KEYS)
        return proxy

    def test_connections_are_opened_in_parallel(self):
        all_arrived = threading.Barrier(15, timeout=8)

        def admit(number):
            with contextlib.suppress(threading.BrokenBarrierError):
                if number > 0:
                    all_arrived.wait()
            return True
        self.import_through(admit)
        self.assertFalse(all_arrived.broken)

    def test_no_connection_is_left_idle_for_a_proxy_to_close(self):
        requests = self.import_through(lambda number: True).requests.values()
        self.assertEqual([bool(re.search(rb"k11\d{3}", one)) for one in requests], [True] * 16)

    def test_a_refusal_frees_the_other_connections(self):
        self.assertEqual(self.import_through(lambda number: number < 5).open_at_last_key, 1)


class LostReplies(ImportTest):
    def test_a_failed_import_awaits_its_later_writes_and_reports_those_without_a_reply(self):
        self.file.write_bytes(rdb_file(b"".join(key(f"k{i}", "v" * 60) for i in range(KEYS))))
        self.kvorum.ask("CONFIG", "SET", "maxmemory", "10kb")
        with CuttingProxy(self.cluster.port(2), lambda number: True) as proxy:
            threading.Thread(target=proxy.serve_forever).start()
            try:
                done = run("import", "-p", proxy.server_address[1], self.file, check=False)
            finally:
                proxy.shutdown()
        self.assertEqual(done.returncode, 1)
        self.assertRegex(done.stderr, "(?s)OOM .*later writes got no reply")


class Connections(ImportTest):
    def connections_during(self, code, text, *args):
        def received():
            info = self.cluster.ask(2, "INFO", "stats")
            return int(re.search(r"total_connections_received:(\d+)", info)[1])
        before = received()
        self.expect(code, text, self.file, *args)
        return received() - before - 1

    def test_only_many_keys_get_more_connections(self):
        self.file.write_bytes(rdb_file(key("k")))
        few = self.connections_during(0, "no differences", "--verify")
        self.assertLess(few, 4)
        self.file.write_bytes(rdb_file(many_keys() + b"\xfe\1" + key("other")))
        self.assertEqual(self.connections_during(0, "Imported 12,001 keys", "--replace"), few + 15)
        self.assertEqual(self.connections_during(0, "no differences", "--verify-only"), few + 15)
        self.kvorum.ask("SET", "k11999", "changed")
        self.expect(1, "key k11999: the value differs", self.file, "--verify-only")

    def test_partitions_do_not_wait_for_each_other(self):
        self.kvorum.ask("KV.KEYSPACE", "CREATE", "wide", "ordered", "partitions=4")
        self.addCleanup(self.cluster.ask, 1, "KV.KEYSPACE", "DROP", "wide")
        self.file.write_bytes(rdb_file(many_keys()))
        self.expect(0, "no differences", self.file, "--map-db", "0=wide", "--verify")
        entries = sum(map(int, re.findall(r" applied:(\d+)", self.kvorum.ask("KV.STATUS"))))
        self.assertTrue(0 < entries < KEYS / 4, entries)
        self.assertEqual(self.kvorum.ask("DBSIZE"), 0)

    def test_a_leaderless_destination(self):
        self.kvorum.ask("KV.KEYSPACE", "CREATE", "merged", "leaderless", "conflict=merge")
        self.addCleanup(self.cluster.ask, 1, "KV.KEYSPACE", "DROP", "merged")
        self.file.write_bytes(rdb_file(b"".join(key(f"k{i}") for i in range(3000))))
        self.expect(0, "no differences", self.file, "--map-db", "0=merged", "--verify")


class FewFiles(Cluster):
    def start(self, *extra):
        run("cluster", "start", "--base-port", self.base, "--data", self.data, "--detach", *extra,
            preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (600, 600)))


class LimitOfClients(ImportTest):
    cluster_type = FewFiles

    def test_one_connection_is_enough(self):
        self.file.write_bytes(rdb_file(many_keys()))
        limit = int(re.search(r"maxclients:(\d+)", self.kvorum.ask("INFO", "clients"))[1])
        for _ in range(limit - 5):
            self.enterContext(self.cluster.connect(2)).ask("PING")
        self.expect(0, "no differences", self.file, "--verify")


if __name__ == "__main__":
    unittest.main()
