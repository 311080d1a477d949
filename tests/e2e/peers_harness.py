"""Nodes that a test starts with `kvorum server --peers`."""

import contextlib
import http.client
import os
import shutil
import subprocess

from harness import BINARY, free_base_port, wait_for
from servers import ServersTest


class PeersTest(ServersTest):
    """Node N has the Nth port, so it gets the id N at bootstrap."""

    def setUp(self):
        super().setUp()
        self.base = free_base_port(6)

    def peers(self, *nodes):
        return ",".join(f"127.0.0.1:{self.port(node)}" for node in nodes or (1, 2, 3))

    def start(self, node, *flags, peers=None, program=BINARY, **environment):
        with open(self.path(f"log{node}"), "wb") as log:
            server = subprocess.Popen(
                [program, "server", "--data", self.path(f"node{node}"), "--peers",
                 peers or self.peers(), "--port", str(self.port(node)), *flags],
                stdin=subprocess.DEVNULL, stderr=log, env={**os.environ, **environment})
        self.addCleanup(server.wait)
        self.addCleanup(server.kill)
        self.servers[node] = server

    def kill(self, *nodes):
        for node in nodes:
            self.servers[node].kill()
            self.servers[node].wait()

    def lose_disk(self, *nodes):
        self.kill(*nodes)
        for node in nodes:
            shutil.rmtree(self.path(f"node{node}"))

    def probe(self, node, path, host="127.0.0.1"):
        """The status and body of an HTTP request."""
        connection = http.client.HTTPConnection(host, self.port(node) + 2000, timeout=10)
        with contextlib.closing(connection):
            connection.request("GET", path)
            response = connection.getresponse()
            return response.status, response.read().decode()

    def wait_until_ready(self, *nodes):
        for node in nodes:
            wait_for(lambda node=node: self.probe(node, "/readyz")[0] == 200, f"node {node}")

    def wait_for_reason(self, node, text):
        """The node says this in its log and to a probe, and is alive and not ready."""
        self.wait_for_log(node, text)
        wait_for(lambda: text in self.probe(node, "/readyz")[1], f"'{text}' in /readyz")
        self.assertEqual(self.probe(node, "/readyz")[0], 503)
        self.assertEqual(self.probe(node, "/healthz")[0], 200)

    def form(self, *nodes):
        """Bootstraps a cluster with the key k."""
        for node in nodes:
            self.start(node, peers=self.peers(*nodes))
        self.wait_until_ready(*nodes)
        self.assertEqual(self.ask(nodes[0], "SET", "k", "v"), "OK")

    def members(self, node):
        """The id of each active member, by its number in the test."""
        def fields(flat):
            return dict(zip(flat[::2], flat[1::2]))
        rows = map(fields, fields(self.ask(node, "KV.MEMBERS"))["members"])
        return {row["port"] - self.base + 1: row["id"] for row in rows if row["state"] == "active"}
