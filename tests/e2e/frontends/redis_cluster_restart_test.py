"""After each step of a rolling restart, stock cluster clients scan, flush and subscribe correctly,
or report an error. New clients must succeed.

Keys are written through the data port, so no redirect refreshes a slot map before the scan."""
# Test group: processes

import collections
import contextlib
import itertools
import json
import select
import subprocess
import time
import unittest

from audit_harness import audited
from harness import DEADLINE, Connection, node_clients, wait_for
from placement_harness import place
from redis_cluster_harness import PartitionedCluster, key_per_partition

DRIVERS = {"redis-py": ["/usr/bin/python3", "cluster_driver.py"],
           **{name: ["node", "cluster_driver.js", name]
              for name in ("ioredis", "node-redis", "valkey-glide")}}
KEYS = key_per_partition("key", 24)
CHANNEL = "news"
SHARD_CHANNELS = key_per_partition("shard", 12)
RESUBSCRIBE_SECONDS = 2  # how long to wait for a client that has reported a broken connection
NUMBERS = itertools.count()


class Reported(OSError):
    """The library told the application of an error."""


class Client:
    def __init__(self, library, driver):
        self.library, self.driver = library, driver
        self.number = next(NUMBERS)
        self.disconnected = None
        # Debian 12's redis-py has no shard channels.
        self.channels = [CHANNEL] + ([] if library == "redis-py" else SHARD_CHANNELS)

    def call(self, operation, *args):
        print(json.dumps([self.number, operation, *args]), file=self.driver.stdin, flush=True)
        assert select.select([self.driver.stdout], [], [], DEADLINE)[0], f"{operation} hangs"
        outcome = json.loads(self.driver.stdout.readline())
        self.disconnected = outcome.get("disconnected")
        if "error" in outcome:
            raise Reported(outcome["error"])
        return outcome.get("value")

    def close(self):
        with contextlib.suppress(Reported):
            self.call("close")


class RollingRestart(unittest.TestCase):
    audited_share = 0.5  # it is a test of flushes and listings, which span partitions

    def setUp(self):
        self.drivers = {}
        for library, command in DRIVERS.items():
            self.drivers[library] = self.enterContext(subprocess.Popen(
                command, cwd=node_clients(), text=True, stdin=subprocess.PIPE,
                stdout=subprocess.PIPE))
            self.addCleanup(self.drivers[library].kill)
        self.clients = {library: [] for library in DRIVERS}
        self.survivals = collections.Counter()

    def ask_all(self, commands):
        def attempt():
            with Connection(self.cluster.port(self.running[0])) as connection:
                return [connection.ask(*command) for command in commands]
        return wait_for(attempt, commands[0][0])

    def stored_keys(self):
        return set(self.ask_all([("KEYS", "*")])[0])

    def assert_none(self, client, keys, what):
        if keys and client.disconnected:
            raise Reported(client.disconnected)
        self.assertFalse(keys, f"{what} these keys, and the client reported no error")

    def check_keys(self, client):
        self.ask_all([("SET", key, 1) for key in KEYS])
        found = set(client.call("scan"))
        self.assert_none(client, self.stored_keys() - found, "the scan missed")
        client.call("flush")
        self.assert_none(client, self.stored_keys(), "the flush left")

    def check_messages(self, client):
        """Libraries resubscribe in the background, and messages are lost or doubled meanwhile."""
        for key in SHARD_CHANNELS:  # after a redirect, ioredis subscribes at the new master
            client.call("get", key)
        rounds = []
        start = time.monotonic()

        def is_settled():
            texts = [f"{channel} {next(NUMBERS)}" for channel in client.channels]
            self.ask_all([("PUBLISH" if channel == CHANNEL else "SPUBLISH", channel, text)
                          for channel, text in zip(client.channels, texts)])
            rounds.append(texts)
            try:
                counts = collections.Counter(client.call("messages"))
            except Reported as error:
                return error
            # The last two rounds may be on their way.
            wrong = {text: counts[text] for texts in rounds[-5:-2] for text in texts
                     if counts[text] != 1}
            if not wrong:
                return len(rounds) >= 5
            if (client.disconnected and not any(wrong.values())
                    and time.monotonic() - start > RESUBSCRIBE_SECONDS):
                return Reported(client.disconnected)
            raise OSError(f"deliveries: {wrong}")
        outcome = wait_for(is_settled, "each message to arrive once")
        if isinstance(outcome, Reported):
            raise outcome

    def connect(self, library):
        client = Client(library, self.drivers[library])
        try:
            client.call("connect", {"ports": list(map(self.cluster.cluster_port, self.running)),
                                    "channel": CHANNEL, "shardChannels": SHARD_CHANNELS})
            self.check_keys(client)
            self.check_messages(client)
        except (Reported, AssertionError):
            client.close()
            raise
        return client

    def survives(self, client, step):
        passed = 0
        for check in (self.check_keys, self.check_messages):
            with self.subTest(step, library=client.library), contextlib.suppress(Reported):
                check(client)
                passed += 1
                self.survivals[client.library, check.__name__] += 1
        if passed < 2:
            client.close()
        return passed == 2

    def check_clients(self, step, running):
        """Of each library, the oldest client without an error stays, and a new one joins it."""
        self.running = running
        masters = min(len(running), self.cluster.partitions)
        wait_for(lambda: len(set(self.cluster.owners(running))) == masters, "spread leaders")
        for library, clients in self.clients.items():
            clients[:] = [client for client in clients if self.survives(client, step)]
            if len(clients) > 1:
                clients.pop().close()
            with self.subTest(step, library=library, new=True):
                clients.append(wait_for(lambda name=library: self.connect(name), "a new client"))

    def restart_all(self, partitions, is_placed):
        nodes = (1, 2, 3, 4) if is_placed else (1, 2, 3)
        self.cluster = PartitionedCluster(partitions, len(nodes))
        self.addCleanup(self.cluster.destroy)
        if is_placed:
            place(self.cluster)
        self.enterContext(audited(self, self.cluster))
        self.check_clients("at the start", nodes)
        for node in nodes:
            self.cluster.terminate(node)
            wait_for(lambda stopped=node: self.cluster.pid(stopped) is None, "the node's exit")
            self.check_clients(f"node {node} is down", tuple(n for n in nodes if n != node))
            self.cluster.revive(node)
            self.check_clients(f"node {node} is back", nodes)
        self.assertEqual(len(self.survivals), 2 * len(DRIVERS),
                         f"a library had nothing but errors: {self.survivals}")

    def test_one_partition(self):
        self.restart_all(1, is_placed=False)

    def test_one_placed_partition(self):
        self.restart_all(1, is_placed=True)

    def test_twelve_partitions(self):
        self.restart_all(12, is_placed=False)

    def test_twelve_placed_partitions(self):
        self.restart_all(12, is_placed=True)


if __name__ == "__main__":
    unittest.main()
