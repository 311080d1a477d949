"""Client libraries on their default settings survive failovers, as the table in
docs/developing/connect.md says. All of them run at once, and meet one fault after the other.

KVORUM_APPS_ON_REDIS=1 runs them against Redis, and KVORUM_LIBRARIES selects rows by a pattern.
"""
# Test group: processes

import collections
import contextlib
import os
import pathlib
import re
import sys
import tempfile
import unittest

from harness import wait_for
from page_runner import page
from redis_failover import RedisMachines
from sentinel_harness import NODES
from survival_harness import (NEWER_PYTHON, OUTAGE_SECONDS, ROUTES, Client, ReachableCluster,
                              libraries, start_haproxy)

RECOVERY_DEADLINE = 150  # BullMQ needs up to 90 s to run a stalled job again
STALL_DEADLINE = 30  # for a client that the table allows to stall; it is then restarted
CELERY_PREFETCH = 4
CELERY_EXIT = "Set changed size during iteration"  # a race in its library kombu
EXCEPTIONS = {"stalls", "exits", "loses"}


def documented_table() -> dict[tuple[str, str], set[str]]:
    """The exceptions of each library on each route that it supports."""
    section = page("developing/connect.md").split("## Which libraries survive")[1]
    rows = re.search(r"\|---\|\n((?:\|.*\n)+)", section)[1].splitlines()
    table = {}
    for name, *cells in (row.strip("| ").split(" | ") for row in rows):
        for route, cell in zip(ROUTES, cells, strict=True):
            if cell != "not supported":
                table[name, route] = set(cell.split(", ")) - {"survives"}
                assert table[name, route] <= EXCEPTIONS, cell
    assert {name for name, _ in table} == {library.name for library in libraries()}
    return table


def await_all(clients, condition, deadline=RECOVERY_DEADLINE) -> list[Client]:
    """Returns the clients that did not reach the condition."""
    pending = list(clients)

    def check():
        pending[:] = [client for client in pending if not condition(client)]
        return not pending
    with contextlib.suppress(AssertionError):
        wait_for(check, "the clients", deadline)
    return pending


def has_outcome(client: Client) -> bool:
    return client.has_exited() or client.works()


class Survival(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        on_redis = os.environ.get("KVORUM_APPS_ON_REDIS")
        self.cluster = RedisMachines() if on_redis else ReachableCluster(partitions=1)
        self.addCleanup(self.cluster.destroy)
        self.ports = {"haproxy": [start_haproxy(self, self.folder, self.cluster.proxy_settings())],
                      "sentinel": list(map(self.cluster.sentinel_port, NODES)),
                      "cluster": list(map(self.cluster.cluster_port, NODES))}
        self.table = documented_table()
        self.clients = []
        self.reported_losses = collections.defaultdict(set)
        for library in libraries():
            if re.search(os.environ.get("KVORUM_LIBRARIES", ""), library.name):
                with self.subTest(library.name):
                    self.start(library)

    def start(self, library):
        if library.command[0] == NEWER_PYTHON and not os.path.exists(NEWER_PYTHON):
            self.skipTest("needs Celery 5.6")
        clients = []
        for route in ROUTES:
            for is_busy in (False, True) if (library.name, route) in self.table else ():
                clients.append(Client(library, route, is_busy, self.ports[route], self.folder))
                self.addCleanup(clients[-1].stop)
        self.clients += clients
        self.await_start(clients)

    def await_start(self, clients):
        await_all(clients, has_outcome)
        for client in clients:
            self.assertTrue(client.works(), f"{client.name} does not start:\n{client.output()}")

    def may(self, client, exception):
        if exception not in self.table[client.library.name, client.route]:
            return False
        if exception == "exits" and client.library.name.startswith("Celery"):
            return client.has_printed(CELERY_EXIT)
        return client.is_busy or exception == "stalls"

    def report(self, fault, client, exception, is_allowed, details):
        print(f"{fault}: {client.name} {exception}", file=sys.stderr)
        with self.subTest(fault=fault, client=client.name):
            self.assertTrue(is_allowed, f"it {exception}: {details}")

    def await_requests(self, count):
        """Lets the fault or the last job of an idle client end, at the pace of the busy ones."""
        busy = [client for client in self.clients if client.is_busy]
        goals = {client: len(client.acknowledged) + count for client in busy}
        for route in {client.route for client in busy}:
            with contextlib.suppress(AssertionError):  # the caller reports the clients
                wait_for(lambda: any(len(client.acknowledged) >= goals[client] for client in busy
                                     if client.route == route), "requests", STALL_DEADLINE)

    def check_recovery(self, fault):
        """Restarts the clients that fail, so that the next fault meets all of them again."""
        self.await_requests(4)
        for client in self.clients:
            client.probe()
        pending = await_all(self.clients, has_outcome, STALL_DEADLINE)
        await_all([client for client in pending if not self.may(client, "stalls")], has_outcome)
        failed = [client for client in self.clients if client.has_exited() or not client.works()]
        for client in failed:
            exception = "exits" if client.has_exited() else "stalls"
            self.report(fault, client, exception, self.may(client, exception), client.output())
            client.stop()
            client.probe()
            client.start()
        return failed

    def missing(self, client):
        stored = (client.finished_jobs() if client.library.has_jobs else
                  set(map(int, self.cluster.read_list(client.route, client.name))))
        return ({number for number in client.acknowledged if number <= client.probe_after}
                - stored - self.reported_losses[client])

    def check_losses(self, fault, failures):
        """`failures` is the number of times that a connection may have broken."""
        def allowance(client):
            jobs_taken = CELERY_PREFETCH if client.library.name.startswith("Celery") else 1
            return failures * jobs_taken * self.may(client, "loses")

        await_all(self.clients, lambda client: len(self.missing(client)) <= allowance(client))
        for client in self.clients:
            if missing := self.missing(client):
                self.report(fault, client, f"loses {len(missing)}",
                            len(missing) <= allowance(client), missing)
                self.reported_losses[client] |= missing

    def finish(self, restarted):
        self.await_start(restarted)
        self.await_requests(4)

    def test_table(self):
        self.await_requests(4)
        for node in NODES:
            self.cluster.terminate(node)
            self.cluster.revive(node)
        self.finish(self.check_recovery("rolling restart"))
        self.check_losses("rolling restart", len(NODES))

        for node in NODES:  # each client meets the crash of its own node
            self.cluster.crash(node)
            restarted = self.check_recovery(f"crash of node {node}")
            self.cluster.revive(node)
            self.finish(restarted)
        self.check_losses("crashes", len(NODES))

        self.cluster.lose_majority(OUTAGE_SECONDS)
        self.finish(self.check_recovery("no majority"))
        self.check_losses("no majority", 1)


if __name__ == "__main__":
    unittest.main(verbosity=2)
