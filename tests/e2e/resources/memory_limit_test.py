"""Commands that would exceed the memory limit, and the memory of a node with a budget."""
# Test group: processes

import http.client
import os
import re
import socket
import unittest

from harness import ClusterTest, RespError, wait_for

REFUSAL = "needs more than|larger than the memory budget"


def peak_megabytes(cluster, node):
    with open(f"/proc/{cluster.pid(node)}/status") as status:
        return int(re.search(r"VmHWM:\s*(\d+)", status.read())[1]) >> 10


class CommandLimitTest(ClusterTest):
    extra = ("--memory-budget", "100MB")

    def test_oversized_commands_are_refused(self):
        node = self.cluster.leader() % 3 + 1
        wait_for(lambda: int(self.cluster.status(node)["cluster-version"]) >= 6, "the version")
        value = os.urandom(1 << 20).hex()
        with self.cluster.connect(node) as client:
            client.ask("SET", "k", value)
            client.ask("SADD", "s", "x" * 10_000)
            for command in (["MGET", *["k"] * 200], ["MGET", *["k"] * 200, *["none"] * 5000],
                            ["SRANDMEMBER", "s", -40_000],
                            ["EVAL", "return #redis.call('SRANDMEMBER', 's', -40000)", 0]):
                with self.assertRaisesRegex(RespError, REFUSAL):
                    client.ask(*command)
            self.assertTrue(client.ask("MGET", "k", "s", "k", "k") == [value, None, value, value])
            client.ask("MULTI")
            for i in range(200):
                client.ask("COPY", "k", i)
            with self.assertRaisesRegex(RespError, REFUSAL):
                client.ask("EXEC")
            client.ask("KV.KEYSPACE", "CREATE", "loose", "leaderless")
            client.ask("SELECT", "loose")
            client.ask("MSET", "k", value, "a", "1", "b", "2")
            self.assertEqual(client.ask("MGET", "a", "b", "c", "a"), ["1", "2", None, "1"])
            with self.assertRaisesRegex(RespError, REFUSAL):
                client.ask("MGET", *["k"] * 200)
        for one in (1, 2, 3):
            self.assertEqual(self.cluster.ask(one, "DBSIZE"), 2)
            self.assertTrue(self.cluster.ask(one, "GET", "k") == value)
            self.assertLess(peak_megabytes(self.cluster, one), 250)


class LongBitmapTest(ClusterTest):
    extra = ("--memcached",)
    SIZE = 100 << 20

    def test_http_and_memcached_get_it_in_slices(self):
        self.cluster.ask(1, "SETBIT", "bits", 8 * self.SIZE - 1, 1)
        self.cluster.ask(1, "SET", "small", "v")
        before = peak_megabytes(self.cluster, 1)
        value = bytes(self.SIZE - 1) + b"\1"
        web = http.client.HTTPConnection("127.0.0.1", self.cluster.port(1) + 2000, timeout=30)
        self.addCleanup(web.close)

        def fetch(method, key, headers=None):
            web.request(method, f"/v1/kv/{key}", headers=headers or {})
            response = web.getresponse()
            return response, response.read()

        response, body = fetch("GET", "bits")
        self.assertTrue(body == value)
        self.assertEqual(fetch("HEAD", "bits")[0].headers["Content-Length"], str(self.SIZE))
        unchanged, _ = fetch("GET", "bits", {"If-None-Match": response.headers["ETag"]})
        self.assertEqual(unchanged.status, 304)
        self.assertEqual(fetch("GET", "small")[1], b"v")
        with socket.create_connection(("127.0.0.1", self.cluster.port(1) + 3000), 30) as cache:
            cache.sendall(b"gets bits none\r\nget small\r\nquit\r\n")
            version = response.headers["Kvorum-Version"].encode()
            expected = b"VALUE bits 0 %d %s\r\n%s\r\nEND\r\n" % (self.SIZE, version, value)
            with cache.makefile("rb") as replies:
                self.assertTrue(replies.read() == expected + b"VALUE small 0 1\r\nv\r\nEND\r\n")
        self.assertLess(peak_megabytes(self.cluster, 1) - before, 150, "one copy at a time")


class SmallNodeTest(ClusterTest):
    extra = ("--memory-budget", "76MB")

    def test_list_above_the_budget_with_snapshot_and_restart(self):
        leader = self.cluster.leader()
        wait_for(lambda: int(self.cluster.status(leader)["cluster-version"]) >= 6, "the version")
        lagging = leader % 3 + 1
        self.cluster.kill(lagging)
        with self.cluster.connect(leader) as client:
            for _ in range(1300):
                client.ask("RPUSH", "l", *[os.urandom(1000) for _ in range(100)])
        self.cluster.restart(lagging)
        self.check_peak(lagging)
        self.check_peak(leader)
        self.cluster.kill(leader)
        self.cluster.restart(leader)
        self.check_peak(leader)

    def check_peak(self, node):
        wait_for(lambda: self.cluster.ask(node, "LLEN", "l") == 130_000, "the whole list")
        peak = peak_megabytes(self.cluster, node)
        print(f"node {node}: {peak} MB")
        self.assertLess(peak, 250)


if __name__ == "__main__":
    unittest.main()
