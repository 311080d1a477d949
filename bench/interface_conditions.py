"""The clusters on which bench/interfaces.py runs each row, and what it reads from their nodes."""

import contextlib
import resource
import select

from systems import NODES  # first: it puts tests/e2e on the path
from harness import Connection, wait_for
from interface_cases import HTTP_OFFSET, LEADER
from interface_clients import read_http_response
from redis_cluster_harness import PartitionedCluster

CONDITIONS = {"alone": "nothing else", "cold": "a memory budget of 1 MB",
              "idle": "idle clients, HTTP watchers and subscribers"}
FEED = "bench-feed"
SPARE_FILES = 2000  # for the connections of the rows


class Nodes(PartitionedCluster):  # type: ignore[misc]  # the harness has no types
    def __init__(self, condition: str) -> None:
        self.flags = ("--memory-budget", "1MB") if condition == "cold" else ()
        super().__init__(1)

    def start(self, *extra: str) -> None:
        super().start("--memcached", "--databases", "16", *self.flags, *extra)

    def info(self, node: int, *sections: str) -> dict[str, str]:
        lines = self.ask(node, "INFO", *sections).splitlines()
        return dict(line.split(":", 1) for line in lines if ":" in line)

    def statistic(self, name: str) -> list[int]:
        """Of each node that reports it."""
        return [int(info[name]) for node in NODES if name in (info := self.info(node))]

    def reset_statistics(self) -> None:
        for node in NODES:
            self.ask(node, "CONFIG", "RESETSTAT")

    def evict(self) -> None:
        """Lets a row begin with cold data. Only values in a checkpoint can leave memory."""
        if not self.flags:
            return
        for node in NODES:
            self.ask(node, "SAVE")
        counts = [self.statistic("cold_rows")]

        def is_steady() -> bool:
            counts.append(self.statistic("cold_rows"))
            return counts[-4:] == [counts[-1]] * 4

        wait_for(is_steady, "the end of the eviction")


class IdleConnections(contextlib.ExitStack):
    """Connections to the leader that no row concerns: a third each do nothing, subscribe to a
    channel, and watch a prefix of a feed that has all changes of the keyspace `main`. Without the
    feed, the watchers do nothing either."""

    def __init__(self, cluster: Nodes, count: int, has_feed: bool) -> None:
        super().__init__()
        self.cluster = cluster
        self.watchers: dict[int, Connection] = {}
        self.answered = select.poll()
        _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
        if count + SPARE_FILES > most:
            raise SystemExit(f"{count} idle connections need `ulimit -Hn {count + SPARE_FILES}`")
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
        if count > 0 and has_feed:
            cluster.ask(LEADER, "KV.FEED", "CREATE", FEED)
        for number in range(count):
            offset = HTTP_OFFSET if has_feed and number % 3 == 0 else 0
            connection = self.enter_context(Connection(cluster.port(LEADER) + offset))
            if offset:
                self.watchers[connection.sock.fileno()] = connection
                self.answered.register(connection.sock, select.POLLIN)
                self.watch(connection)
            else:
                connection.ask(*(("SUBSCRIBE", f"idle:{number}") if number % 3 == 1 else ("PING",)))

    @staticmethod
    def watch(connection: Connection) -> None:
        connection.send_raw(
            f"GET /v1/watch?feed={FEED}&prefix=idle:{connection.sock.fileno()}:&wait_ms=600000 "
            "HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n".encode())

    def renew_watches(self) -> None:
        """A watch ends with its time limit, and with a flush or another gap in the feed."""
        def all_wait() -> bool:
            for descriptor, _ in self.answered.poll(0):
                head, body = read_http_response(self.watchers[descriptor])
                if not head.startswith((b"HTTP/1.1 200", b"HTTP/1.1 410")):
                    raise SystemExit(f"a watch has failed: {head + body!r}")
                self.watch(self.watchers[descriptor])
            blocked = int(self.cluster.info(LEADER, "clients")["blocked_clients"])
            return blocked >= len(self.watchers) and not self.answered.poll(0)

        if self.watchers:
            wait_for(all_wait, "the watchers")
