"""One database takes all the memory and time that it can get, on nodes with 256 MB. A light load
in another database must see no error and lose no key. KVORUM_SEED selects the mix."""
# Test group: none

import concurrent.futures
import contextlib
import pathlib
import random
import re
import tempfile
import unittest

import expected_failures
from harness import RespError, encode, wait_for
from hosts import fields
from resources.memory_limit_test import peak_megabytes
from placement_harness import place
from resources.memory_share_test import (MB, NOISE, SCRIPT, SEED, LimitedCluster, Mix,
                                         unenforced_limit)

SHARE = 256 * MB
CLIENTS = 6
QUIET = "db2"


def pipeline(client, commands):
    client.send_raw(b"".join(encode(*command) for command in commands))
    for reply in [client.read() for _ in commands]:
        if isinstance(reply, RespError):
            raise reply


class NoisyMix(Mix):
    """The requests of one client of the noisy database, which may all be refused."""

    def name(self, kind):
        return f"{kind}:{self.random.randrange(4)}"

    def overwrite(self, client, _):
        for _ in range(40):
            client.ask("SET", self.name("page"), NOISE[:MB // 2])

    def write_largest(self, client, _):
        pipeline(client, [("SET", self.name("video"), 4 * NOISE[:-1000]) for _ in range(3)])

    def write_expiring(self, client, _):
        pipeline(client, [("SET", f"brief:{self.random.getrandbits(48)}", 1, "PX", 500)
                          for _ in range(2000)])

    def write_long_keys(self, client, _):
        for _ in range(5):
            pipeline(client, [("SET", f"{self.random.getrandbits(48):02000}", 1)
                              for _ in range(100)])

    def scan_keys(self, client, _):
        client.ask("KEYS", "*1*2*3*x")

    def leave_clients_waiting(self, _, keyspace):
        for command in 10 * [("BLPOP", "empty", 0), ("SUBSCRIBE", "news"), ("MULTI",)]:
            self.readers.append(self.cluster.connect(self.random.choice(self.nodes)))
            self.readers[-1].send_raw(encode("SELECT", keyspace) + encode(*command))

    def publish(self, client, _):
        pipeline(client, [("PUBLISH", "news", NOISE[:MB // 10])] * 50)

    def use_collections(self, client, _):
        items = [f"{self.random.getrandbits(48):0200}" for _ in range(5000)]
        pairs = [part for pair in enumerate(items) for part in pair]
        queue, table, ranking, stream = map(self.name, ("list", "hash", "zset", "stream"))
        for command in (("RPUSH", queue, *items), ("HSET", table, *pairs),
                        ("ZADD", ranking, *pairs), ("XADD", stream, "*", *pairs),
                        ("SORT", queue, "ALPHA"), ("HGETALL", table), ("XRANGE", stream, "-", "+"),
                        ("ZUNIONSTORE", "union", 2, ranking, self.name("zset"))):
            client.ask(*command)

    def run_transaction(self, client, _):
        pipeline(client, [("MULTI",), *[("SET", self.name("page"), NOISE[:MB])] * 8, ("EXEC",)])

    def run_script(self, client, _):
        client.ask("EVAL", SCRIPT, 0, 10_000)

    def run_slow_script(self, client, _):
        client.ask("EVAL", "for i = 1, 1e7 do end return redis.call('INCR', KEYS[1])", 1, "runs")

    def attempt(self, action, keyspace):
        """Returns the error, if there was one."""
        try:
            with self.cluster.connect(self.random.choice(self.nodes), 60) as client:
                client.ask("SELECT", keyspace)
                client.ask("KV.LEVEL", "WRITE", "quorum")
                action(client, keyspace)
        except (RespError, OSError) as error:
            return error
        return None

    def run(self, keyspace):
        """Runs each action once, and returns the names of the actions that succeeded."""
        actions = [
            self.write_large, self.write_largest, self.write_small, self.overwrite,
            self.write_expiring, self.write_long_keys, self.read_cold, self.read_slowly,
            self.scan_keys, self.leave_clients_waiting, self.publish, self.use_collections,
            self.run_transaction, self.run_script, self.run_slow_script]
        self.random.shuffle(actions)
        succeeded = {action.__name__ for action in actions if not self.attempt(action, keyspace)}
        while self.readers:
            self.readers.pop().close()
        return succeeded


class LightLoad:
    """Adds and reads small keys through each of the nodes in turn."""

    def __init__(self, cluster, nodes):
        self.cluster, self.nodes = cluster, nodes
        self.random = random.Random(SEED)
        self.acknowledged = {}
        self.wrong = set()
        self.steps = 0

    def step(self, client):
        key, value = f"order:{self.steps}", f"{self.steps:0100}"
        client.ask("SET", key, value)
        self.acknowledged[key] = value
        client.ask("EVAL", "return redis.call('INCR', KEYS[1])", 1, "orders")
        self.check(client, self.random.choice(list(self.acknowledged)))

    def check(self, client, key):
        if client.ask("GET", key) != self.acknowledged[key]:
            self.wrong.add(key)

    def connect(self, node):
        client = self.cluster.connect(node)
        client.ask("SELECT", QUIET)
        return client

    def beside(self, work):
        """Runs until `work` returns. Returns one example of each kind of error that it got."""
        errors = {}
        with concurrent.futures.ThreadPoolExecutor() as pool, contextlib.ExitStack() as stack:
            clients = [stack.enter_context(self.connect(node)) for node in self.nodes]
            running = pool.submit(work)
            while not concurrent.futures.wait([running], 0.02).done:
                self.steps += 1
                try:
                    self.step(clients[self.steps % len(clients)])
                except RespError as error:
                    errors.setdefault(str(error).split()[0], str(error))
                except OSError as error:
                    errors["disconnected"] = repr(error)
                    break
            running.result()
        return errors

    def lost_keys(self):
        with self.connect(self.nodes[0]) as client:
            for key in self.acknowledged:
                self.check(client, key)
        return self.wrong


class Neighbours:
    """Runs the mix, fills the noisy database with keys, and runs the mix again. The cases examine
    this one run, so that a known failure of one does not hide the others."""

    nodes = 3
    noisy = "db1"

    @classmethod
    def arrange(cls):
        """Returns the nodes of the noisy database, and those of the quiet one."""
        return [1, 2, 3], [1, 2, 3]

    @classmethod
    def setUpClass(cls):
        folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        limit = unenforced_limit(folder, cls.nodes * SHARE)  # so that a node survives its peak
        cls.cluster = LimitedCluster(limit, cls.nodes, databases=3)
        cls.addClassCleanup(cls.cluster.destroy)
        noisy_nodes, quiet_nodes = cls.arrange()
        written = []
        cls.mixes = [NoisyMix(cls.cluster, noisy_nodes, f"{SEED} {number}", written)
                     for number in range(CLIENTS)]
        cls.succeeded = set()
        cls.load = LightLoad(cls.cluster, quiet_nodes)
        cls.errors_in_mix = cls.load.beside(cls.run_mix)
        cls.errors_when_full = cls.load.beside(cls.fill)

    @classmethod
    def run_mix(cls):
        with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
            cls.succeeded.update(*pool.map(lambda mix: mix.run(cls.noisy), cls.mixes))

    @classmethod
    def fill(cls):
        mix = cls.mixes[0]
        wait_for(lambda: re.match("OOM .*key", str(mix.attempt(mix.write_long_keys, cls.noisy))),
                 "the limit for keys", 240)
        cls.run_mix()

    def test_no_request_fails_beside_the_mix(self):
        print("the noisy database ran:", *sorted(self.succeeded))
        self.assertLessEqual({"write_large", "write_small", "overwrite"}, self.succeeded)
        self.assertFalse(sorted(self.errors_in_mix), self.errors_in_mix)

    def test_no_request_fails_beside_a_full_database(self):
        self.assertFalse(sorted(self.errors_when_full), self.errors_when_full)

    def test_no_key_is_lost(self):
        self.assertGreater(len(self.load.acknowledged), 20)
        self.assertEqual(wait_for(lambda: [self.load.lost_keys()], "the keys"), [set()])

    def test_each_node_stays_within_its_share(self):
        peaks = [peak_megabytes(self.cluster, node) for node in range(1, self.nodes + 1)]
        print("peak memory in MB:", *peaks)
        self.assertLess(max(peaks), SHARE // MB, "the peak memory in MB")


class SameNodes(Neighbours, unittest.TestCase):
    pass


class Leaderless(Neighbours, unittest.TestCase):
    noisy = "fast"


class SeparateNodes(Neighbours, unittest.TestCase):
    nodes = 6

    @classmethod
    def replicas(cls, keyspace):
        with cls.cluster.connect(1) as client:
            client.ask("SELECT", keyspace)
            return fields(client.ask("KV.WHERE", "k"))["nodes"]

    @classmethod
    def arrange(cls):
        place(cls.cluster, cls.noisy, QUIET)
        noisy, quiet = cls.replicas(cls.noisy), cls.replicas(QUIET)
        assert not set(noisy) & set(quiet), f"the databases share a node: {noisy}, {quiet}"
        return noisy, quiet


if __name__ == "__main__":
    expected_failures.apply("neighbours", [SameNodes, Leaderless, SeparateNodes])
    unittest.main(verbosity=2)
