"""Redis in place of survival_harness.ReachableCluster, to tell a library's fault from a server's.

Each of three machines has a server with its Sentinel, and two nodes of a Redis Cluster.
"""

import contextlib
import pathlib
import shutil
import signal
import subprocess
import tempfile
import time

from harness import Connection, free_base_port, wait_for
from sentinel_harness import NODES, others

SERVER = 'save ""\nappendonly yes\nrepl-diskless-sync-delay 0\n'
SENTINEL = """sentinel monitor mymaster 127.0.0.1 {} 2
sentinel down-after-milliseconds mymaster 1000
sentinel failover-timeout mymaster 3000
"""
CLUSTER = ("cluster-enabled yes\ncluster-node-timeout 2000\ncluster-replica-validity-factor 0\n"
           "cluster-allow-replica-migration no\ncluster-port {}\n")
PRIMARY_CHECK = r"""option tcp-check
    tcp-check send "ROLE\r\n"
    tcp-check expect string master"""
SLOTS = {1: (0, 5460), 2: (5461, 10922), 3: (10923, 16383)}


def ask(port: int, *arguments):
    with Connection(port) as connection:
        return connection.ask(*arguments)


class RedisMachines:
    def __init__(self) -> None:
        self.base, self.bus = free_base_port(), free_base_port()
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="redis-failover-"))
        self.processes: dict[int, list[subprocess.Popen]] = {}
        for node in NODES:
            follow = f"replicaof 127.0.0.1 {self.port(1)}\n" if node != 1 else ""
            for port, settings in {
                    self.port(node): SERVER + follow,
                    self.sentinel_port(node): SENTINEL.format(self.port(1)),
                    self.cluster_port(node): SERVER + CLUSTER.format(self.bus + node - 1),
                    self.spare_port(node): SERVER + CLUSTER.format(self.bus + node + 999)}.items():
                (self.folder / str(port)).mkdir()
                (self.folder / str(port) / "redis.conf").write_text(
                    f"bind 127.0.0.1\nport {port}\nlogfile log\n{settings}")
            self.start(node)
        try:
            self.create_cluster()
            self.settle()
        except BaseException:
            self.destroy()
            raise

    def port(self, node: int) -> int:
        return self.base + node - 1

    def sentinel_port(self, node: int) -> int:
        return self.port(node) + 1000

    def cluster_port(self, node: int) -> int:
        return self.port(node) + 2000

    def spare_port(self, node: int) -> int:
        """Of the replica of the next machine's Cluster node."""
        return self.port(node) + 3000

    def proxy_settings(self) -> dict[str, str]:
        return {"option httpchk GET /readyz/writes": PRIMARY_CHECK,
                **{f"10.0.0.{node}:7001 port 9001": f"127.0.0.1:{self.port(node)}"
                   for node in NODES}}

    def create_cluster(self) -> None:
        for node in NODES:
            wait_for(lambda: ask(self.cluster_port(node), "CLUSTER", "ADDSLOTSRANGE", *SLOTS[node]),
                     "a master")
            for port in (self.cluster_port(node), self.spare_port(node)):
                wait_for(lambda: ask(port, "CLUSTER", "MEET", "127.0.0.1", self.cluster_port(1),
                                     self.bus), "a Cluster node")
        for node in NODES:
            master = ask(self.cluster_port(node % 3 + 1), "CLUSTER", "MYID")
            wait_for(lambda: ask(self.spare_port(node), "CLUSTER", "REPLICATE", master),
                     "a replica")

    def settle(self) -> None:
        """Waits for all replicas, and returns each slot to its first master."""
        def is_settled(node):
            master = ask(self.sentinel_port(node), "SENTINEL", "MASTER", "mymaster")
            view = dict(zip(master[::2], master[1::2]))
            role = ask(self.cluster_port(node), "ROLE")
            if role[0] == "slave" and role[3] == "connected":
                ask(self.cluster_port(node), "CLUSTER", "FAILOVER")
                with contextlib.suppress(AssertionError):  # Redis abandons an attempt after 5 s
                    wait_for(lambda: ask(self.cluster_port(node), "ROLE")[0] == "master",
                             "a failback", 6)
            return (view["num-slaves"] == view["num-other-sentinels"] == "2"
                    and ask(int(view["port"]), "INFO").count("state=online") == 2
                    and "state=online" in ask(self.cluster_port(node), "INFO")
                    and "cluster_state:ok" in ask(self.cluster_port(node), "CLUSTER", "INFO"))
        wait_for(lambda: all(map(is_settled, NODES)), "the replicas of Redis")

    def primary(self) -> int:
        return next(node for node in NODES if ask(self.port(node), "ROLE")[0] == "master")

    def start(self, node: int) -> None:
        self.processes[node] = [
            subprocess.Popen(["redis-server", "redis.conf", *flags], cwd=self.folder / str(port))
            for port, *flags in ([self.port(node)], [self.sentinel_port(node), "--sentinel"],
                                 [self.cluster_port(node)], [self.spare_port(node)])]

    def crash(self, node: int, number: int = signal.SIGKILL) -> None:
        for process in self.processes.pop(node):
            process.send_signal(number)
            process.wait()

    def terminate(self, node: int) -> None:
        self.crash(node, signal.SIGTERM)

    def revive(self, node: int) -> None:
        self.start(node)
        self.settle()

    def lose_majority(self, seconds: int) -> None:
        victims = others(others(self.primary())[0])  # the primary and one more
        for node in victims:
            self.crash(node)
        end = time.monotonic() + seconds
        wait_for(lambda: time.monotonic() > end, "the end of the outage")
        for node in victims:
            self.start(node)
        self.settle()

    def read_list(self, route: str, key: str) -> list[str]:
        port = self.cluster_port(1) if route == "cluster" else self.port(self.primary())
        return subprocess.check_output(
            ["redis-cli", "-c", "-p", str(port), "LRANGE", key, "0", "-1"], text=True).split()

    def destroy(self) -> None:
        for node in list(self.processes):
            self.crash(node)
        shutil.rmtree(self.folder, ignore_errors=True)
