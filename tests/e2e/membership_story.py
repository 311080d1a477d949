"""One node becomes three, then five; two are replaced; three remain. All under numbered writes."""

import os

from harness import wait_for
from hosts import Host
from numbered_writes import NumberedWrites

# What the package installs, and the command line of its service with --bind 0.0.0.0.
SINGLE_NODE = """cluster = "5eed00c0ffee1234"
databases = 16

[[node]]
id = 1
host = "127.0.0.1"
resp_port = 7001
peer_port = 8001
http_port = 9001
sentinel_port = 26379
"""


def start_single_node(host, config=SINGLE_NODE, **options):
    with open(os.path.join(host.dir, "cluster.toml"), "w") as file:
        file.write(config)
    host.start("server", "--node", 1, "--config", "cluster.toml", "--data", "data", "--init",
               "--bind", "0.0.0.0", **options)


class Story:
    def __init__(self):
        self.hosts = {number: Host(number) for number in range(1, 8)}
        self.serving = [self.hosts[1]]
        self.writers = []
        start_single_node(self.hosts[1])
        self.hosts[1].wait_ready()
        self.hosts[1].ask("KV.KEYSPACE", "CREATE", "safe", "leaderless", "durability=fsync")

    def members(self, *args):
        host = self.serving[-1]
        done = host.run("members", "-h", host.address, *args)
        if done.returncode != 0:
            raise AssertionError(f"kvorum members {args}: {done.stderr}")

    def join(self, *numbers):
        """They start at the same time, and take turns."""
        for number in numbers:
            self.hosts[number].start("server", "--join", f"{self.serving[-1].address}:7001",
                                     "--node", number, "--data", "data")
        for number in numbers:
            self.hosts[number].wait_ready()
        self.serving = self.serving + [self.hosts[number] for number in numbers]

    def forget(self, number):
        self.serving = [host for host in self.serving if host.number != number]

    def remove(self, number, *args):
        self.members(*args)
        self.forget(number)
        if self.hosts[number].server.wait(30) != 0:
            raise AssertionError(f"node {number} did not end cleanly:\n{self.hosts[number].log()}")

    def steps(self):
        """Runs one step after the other, and yields the name of each."""
        self.writers = [NumberedWrites(lambda: self.serving, "main", "linearizable"),
                        NumberedWrites(lambda: self.serving, "safe", "quorum")]
        wait_for(lambda: all(writer.acknowledged > 100 for writer in self.writers), "writes")
        self.join(2, 3)
        self.members("wait")
        yield "1 to 3 nodes"
        self.join(4, 5)
        self.members("wait")
        yield "3 to 5 nodes"
        self.join(6)
        self.remove(1, "replace", 1, 6)
        yield "replace a running node"
        self.hosts[2].power_off()
        self.forget(2)
        self.join(7)
        self.members("replace", 2, 7, "--force")
        yield "replace a dead node"
        for number in (3, 6):
            self.remove(number, "remove", number)
        yield "5 to 3 nodes"
        for writer in self.writers:
            writer.finish()

    def destroy(self):
        for writer in self.writers:
            writer.finish()
        for host in self.hosts.values():
            host.destroy()
