"""Policies on real processes: other protocols, restarts and backups."""
# Test group: everyday

import os
import socket
import unittest
import urllib.request

from harness import DEADLINE, ClusterTest, Connection, RespError, free_base_port, run, wait_for

HTTP, MEMCACHED = 2000, 3000  # above the port of Redis clients
BINARY_PREFIX = "a b\n\0\udcff"


def level_and_source(connection, *command):
    _, fields = connection.ask("KV.RECEIPT", *command)
    receipt = dict(zip(fields[::2], fields[1::2]))
    return receipt["met"], receipt["source"]


class Policies(ClusterTest):
    extra = ("--memcached",)

    def setUp(self):
        super().setUp()
        wait_for(lambda: self.cluster.ask(1, "KV.POLICY", "SET", "main", "cache:", "prefix"),
                 "the cluster version for policies")

    def memcached(self, node, request):
        address = ("127.0.0.1", self.cluster.port(node) + MEMCACHED)
        with socket.create_connection(address, DEADLINE) as client:
            client.sendall(request + b"\r\n")
            return client.makefile("rb").readline().strip()

    def test_help_lists_the_subcommands(self):
        for command, form in (("KV.POLICY", "DEL keyspace prefix"), ("KV.KEYSPACE", "DROP name"),
                              ("KV.ADVISE", "[RESET]")):
            self.assertIn(form, self.cluster.ask(1, command, "HELP"))

    def test_the_shell_warns_of_a_literal_star(self):
        def shell(*command):
            done = run("cli", "-p", self.cluster.port(2), "KV.POLICY", *command)
            return done.stdout + done.stderr

        self.assertEqual(shell("SET", "main", "cache:lock:*", "linearizable"), "OK\n")
        self.assertEqual(shell("DEL", "main", "cache:lock:*"), "(integer) 1\n")
        self.assertNotIn("warning", shell("LIST"))
        self.assertEqual(shell("SET", "main", "page:**", "prefix"), "OK\n")
        self.assertRegex(shell("LIST"), r"warning: .*page:\*.* is literal")
        self.assertEqual(shell("SET", "main", "page:", "prefix"), "OK\n")

    def test_other_protocols_follow_policies(self):
        self.cluster.ask(3, "SET", "cache:a", "1")
        self.cluster.ask(1, "KV.LEAD")
        self.cluster.ask(3, "KV.FAULT", "cut", "3", "*")
        self.cluster.ask(1, "SET", "cache:b", "1")
        url = f"http://127.0.0.1:{self.cluster.port(3) + HTTP}/v1/kv/cache:a"
        with urllib.request.urlopen(url) as response:
            self.assertIn("source=prefix", response.headers["Kvorum-Receipt"])
        self.assertEqual(self.memcached(3, b"get cache:a"), b"VALUE cache:a 0 1")
        self.assertEqual(self.memcached(3, b"get cache:b"), b"END")
        # A write must not depend on a stale read.
        self.assertIn(b"SERVER_ERROR", self.memcached(3, b"incr cache:b 1"))

    def test_a_node_that_restarts_alone_keeps_a_stronger_policy(self):
        self.cluster.ask(1, "KV.POLICY", "SET", "main", "cache:lock:", "linearizable")
        for node in (3, 2, 1):
            self.cluster.kill(node)
        self.cluster.restart(3)
        wait_for(lambda: self.cluster.ask(3, "EXISTS", "cache:a") == 0, "a local read")
        with self.assertRaises(RespError):
            self.cluster.ask(3, "GET", "cache:lock:a")

    def test_a_backup_restores_all_policies(self):
        for command in (("KV.POLICY", "SET", "main", BINARY_PREFIX, "lease"),
                        ("KV.KEYSPACE", "ALTER", "main", "level=sequential"),
                        ("KV.KEYSPACE", "ALTER", "fast", "level=quorum", "durability=fsync"),
                        ("ACL", "SETUSER", "reports", "on", ">secret", "~*", "+@all",
                         "level=bounded:1s")):
            self.assertEqual(self.cluster.ask(2, *command), "OK")
        backup, data = (os.path.join(self.cluster.dir, name) for name in ("backup", "new"))
        port = free_base_port()
        run("backup", "-p", self.cluster.port(3), "--out", backup)
        run("restore", backup, "--data", data, "--nodes", 3, "--base-port", port)
        self.addCleanup(run, "cluster", "stop", "--data", data)
        run("cluster", "start", "--data", data, "--detach")
        client = self.enterContext(Connection(port + 1))
        self.assertEqual(client.ask("KV.POLICY", "LIST"),
                         [["main", BINARY_PREFIX, "lease"], ["main", "cache:", "prefix"]])
        self.assertEqual(level_and_source(client, "GET", "k"), ("sequential", "keyspace"))
        client.ask("SELECT", "fast")
        self.assertEqual(level_and_source(client, "SET", "k", "v"), ("w=2,r=2", "keyspace"))
        self.assertEqual(client.ask("KV.KEYSPACE", "ALTER", "fast", "w=3"), "OK")
        client.ask("SELECT", "main")
        client.ask("AUTH", "reports", "secret")
        self.assertEqual(level_and_source(client, "GET", "k"), ("bounded:1000ms", "user"))


if __name__ == "__main__":
    unittest.main(verbosity=2)
