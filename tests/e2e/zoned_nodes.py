"""Nodes in zones, with a placed `main`, for the tests of what reports on them."""

import os
import subprocess
import tempfile

from harness import BINARY, Cluster, free_base_port, run, wait_for

MAX_NODES = 6
CLUSTER_PORT_OFFSET = 3000


class ZonedNodes(Cluster):
    """Servers with --peers, of which the first three bootstrap the cluster."""

    def __init__(self, partitions):
        self.dir = tempfile.mkdtemp(prefix="kvorum-test-")
        self.base = free_base_port(MAX_NODES)
        self.partitions = partitions
        self.processes = []

    def add(self, zone):
        node = self.nodes = len(self.processes) + 1
        env = {"KVORUM_ZONE": zone, "KVORUM_PARTITIONS": str(self.partitions),
               "KVORUM_DATABASES": "2"}
        self.processes.append(subprocess.Popen(
            [BINARY, "server", "--data", f"{self.dir}/{node}", "--host", "127.0.0.1",
             "--port", str(self.port(node)), "--sentinel", "0",
             "--redis-cluster", str(self.port(node) + CLUSTER_PORT_OFFSET),
             "--peers", ",".join(f"127.0.0.1:{self.port(peer)}" for peer in (1, 2, 3))],
            env=os.environ | env, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))

    def members(self, *args):
        return run("members", "-p", self.port(1), *args)

    def bootstrap(self):
        for zone in ("east", "west", "north"):
            self.add(zone)
        wait_for(lambda: self.ask(1, "INFO", "topology").count("zone=") == 3, "the zones")
        self.members("wait")

    def place(self):
        wait_for(lambda: self.ask(1, "KV.KEYSPACE", "ALTER", "main", "replicas=3"), "placement")
        self.members("wait")

    def kill(self, node):
        self.processes[node - 1].kill()
        self.processes[node - 1].wait()

    def stop(self):
        for node in range(1, len(self.processes) + 1):
            self.kill(node)
