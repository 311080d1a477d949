"""The later write wins on real nodes with right system clocks, however long the links are."""
# Test group: processes

import itertools
import json
import os
import re
import signal
import tempfile
import time
import unittest

from harness import Cluster, RespError, encode, free_base_port, run, wait_for

NODES = 1, 2, 3
KEYSPACES = {"lww": "conflict=lww", "merge": "conflict=merge", "causal": "level=causal"}
GAP_SECONDS = 0.010
DEADLINE = 180


class LaterWriteWins:
    """The steps that both kinds of link go through. A subclass starts the cluster."""

    def ask_until_served(self, node, *args):
        def attempt():
            try:
                with self.cluster.connect(node, DEADLINE) as client:
                    return client.ask(*args)
            except (OSError, RespError):
                return None
        return wait_for(attempt, f"{args} at node {node}", DEADLINE)

    def metadata_leader(self, node):
        status = self.ask_until_served(node, "KV.STATUS")
        return int(re.search(r"^partition:0 leader:(\d+)", status, re.M)[1])

    def connect(self, node, keyspace):
        client = self.cluster.connect(node, DEADLINE)
        self.addCleanup(client.close)
        self.ask_until_served(node, "SELECT", keyspace)
        client.ask("SELECT", keyspace)
        return client

    def keep_busy(self, node, seconds):
        with self.cluster.connect(node) as client:
            end = time.monotonic() + seconds
            wait_for(lambda: client.ask("PING") and time.monotonic() >= end, "time", seconds + 10)

    def write_pairs(self, phase):
        """W = 1, because a slow quorum would hide the error."""
        for keyspace in KEYSPACES:
            clients = {node: self.connect(node, keyspace) for node in NODES}
            for first, second in itertools.permutations(NODES, 2):
                key = f"{phase} {first} then {second}"
                clients[first].ask("KV.AT", "one", "SET", key, "earlier")
                begins = time.monotonic() + GAP_SECONDS
                while time.monotonic() < begins:
                    clients[second].ask("PING")
                clients[second].ask("KV.AT", "one", "SET", key, "later")
                self.keys.append((keyspace, key))
            self.writers += clients.values()

    def kill(self, node):
        """A crash may lose the writes that only their own node has, whatever their timestamps."""
        for client in self.writers:
            client.send_raw(encode("WAIT", 2, 0))
        for client in self.writers:
            self.assertEqual(client.read(), 2)
        self.writers = []
        self.cluster.kill(node)

    def expect_whole_lifetimes(self):
        for node in NODES:
            client = self.connect(node, "lww")
            before = time.time()
            client.ask("KV.AT", "one", "SET", "expiring", "v", "PX", 300_000)
            after = time.time()
            written = client.ask("KV.AT", "one", "PEXPIRETIME", "expiring") / 1000 - 300
            self.assertTrue(before - GAP_SECONDS < written < after + GAP_SECONDS,
                            f"node {node} is {written - before:.3f} s ahead")

    def expect_errors_without_skew(self, at_least_ms):
        def errors():
            report = run("status", "--data", self.cluster.data, "--json", check=False)
            health = json.loads(report.stdout)
            self.assertNotIn("clock-skew", [problem["kind"] for problem in health["problems"]])
            return sorted(node.get("clock_error_ms", -1) for node in health["nodes"])
        wait_for(lambda: (found := errors())[0] == 0 and found[1] >= at_least_ms,
                 "no error at the leader, and the delay at the others", DEADLINE)

    def test_through_a_pause_a_restart_and_a_new_leader(self):
        self.keys, self.writers = [], []
        for name, option in KEYSPACES.items():
            with self.cluster.connect(self.metadata_leader(1), DEADLINE) as client:
                client.ask("KV.KEYSPACE", "CREATE", name, "leaderless", "partitions=1", option)
        self.add_delays()
        self.write_pairs("start")
        self.expect_errors_without_skew(self.shortest_delay_ms)
        self.write_pairs("steady")
        self.expect_whole_lifetimes()

        follower = self.metadata_leader(1) % 3 + 1
        self.cluster.signal(follower, signal.SIGSTOP)
        self.keep_busy(follower % 3 + 1, 3)
        self.cluster.signal(follower, signal.SIGCONT)
        self.write_pairs("pause")

        self.kill(follower)
        self.cluster.restart(follower)
        self.add_delays()
        self.write_pairs("restart")

        leader = wait_for(lambda: self.metadata_leader(follower), "a leader", DEADLINE)
        other = leader % 3 + 1
        self.kill(leader)
        wait_for(lambda: self.metadata_leader(other) not in (0, leader), "a new leader", DEADLINE)
        self.cluster.restart(leader)
        self.add_delays()
        self.write_pairs("new leader")
        self.expect_errors_without_skew(self.shortest_delay_ms)
        self.write_pairs("steady again")
        self.expect_whole_lifetimes()

        self.ask_until_served(1, "KV.FAULT", "heal")
        readers = {keyspace: self.connect(1, keyspace) for keyspace in KEYSPACES}
        lost = [(keyspace, key) for keyspace, key in self.keys
                if readers[keyspace].ask("KV.AT", "all", "GET", key) != "later"]
        self.assertEqual(lost, [])


class Regions(LaterWriteWins, unittest.TestCase):
    shortest_delay_ms = 35

    def setUp(self):
        self.cluster = Cluster()
        self.addCleanup(self.cluster.destroy)

    def add_delays(self):
        for node, other, delay in (1, 2, "35ms"), (2, 3, "75ms"), (3, 1, "110ms"):
            self.ask_until_served(node, "KV.FAULT", "delay", node, other, delay)


class CourseDelays(LaterWriteWins, unittest.TestCase):
    shortest_delay_ms = 1000

    def setUp(self):
        folder = tempfile.TemporaryDirectory(prefix="kvorum-test-")
        self.addCleanup(folder.cleanup)
        base = free_base_port()
        servers = os.path.join(folder.name, "servers.txt")
        with open(servers, "w", encoding="ascii") as file:
            file.write("1 5\n" + "".join(f"{node} 127.0.0.1 {base + node - 1}\n" for node in NODES))
        self.cluster = DelayedCluster(servers, base)
        self.addCleanup(self.cluster.destroy)

    def add_delays(self):
        """The nodes keep those of the delay file."""


class DelayedCluster(Cluster):
    def __init__(self, servers, base):
        self.servers, self.first_port = servers, base
        super().__init__()

    def start(self, *extra):
        self.base = self.first_port
        run("cluster", "start", "--links", self.servers, "--data", self.data, "--detach", *extra)


if __name__ == "__main__":
    unittest.main()
