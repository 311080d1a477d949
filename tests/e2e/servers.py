"""`kvorum server` processes that a test starts one by one, from a configuration of its own."""

import os
import shutil
import subprocess
import tempfile
import unittest

from harness import BINARY, Connection, free_base_port, wait_for


class ServersTest(unittest.TestCase):
    def setUp(self):
        self.dir = tempfile.mkdtemp(prefix="kvorum-servers-")
        self.addCleanup(shutil.rmtree, self.dir, True)
        self.base = free_base_port(3)
        self.servers = {}

    def path(self, name):
        return os.path.join(self.dir, name)

    def read(self, name):
        with open(self.path(name), encoding="utf-8") as file:
            return file.read()

    def write(self, name, text):
        with open(self.path(name), "w", encoding="utf-8") as file:
            file.write(text)

    def port(self, node):
        return self.base + node - 1

    def configure(self, hosts, settings=""):
        self.write("cluster.toml", f'cluster = "a55"\n{settings}\n' + "".join(
            f'[[node]]\nid = {node}\nhost = "{host}"\nresp_port = {self.port(node)}\n'
            f"peer_port = {self.port(node) + 1000}\nhttp_port = {self.port(node) + 2000}\n"
            for node, host in enumerate(hosts, 1)))

    def start(self, node, *flags, **environment):
        self.launch(node, "--node", str(node), "--config", self.path("cluster.toml"),
                    "--data", self.path(f"node{node}"), "--init", *flags, **environment)

    def launch(self, node, *flags, **environment):
        with open(self.path(f"log{node}"), "ab") as log:
            server = subprocess.Popen([BINARY, "server", *flags], stdin=subprocess.DEVNULL,
                                      stderr=log, env={**os.environ, **environment})
        self.addCleanup(server.wait)
        self.addCleanup(server.kill)
        self.servers[node] = server

    def connect(self, node):
        return Connection(self.port(node))

    def ask(self, node, *args):
        with self.connect(node) as connection:
            return connection.ask(*args)

    def wait_for_writes(self, node=1):
        wait_for(lambda: self.ask(node, "HSET", "ready", "a", 1) is not None, "writes")

    def wait_for_log(self, node, text):
        wait_for(lambda: text in self.read(f"log{node}"), f"'{text}' in the log")
