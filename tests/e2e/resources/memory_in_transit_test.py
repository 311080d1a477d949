"""Nodes with 512 MB run all the loads that hold much memory at the same time. They must stay within
their share, and a light load in another database must see no error."""
# Test group: processes

import collections
import concurrent.futures
import contextlib
import pathlib
import random
import re
import tempfile
import time
import unittest

from harness import CLUSTER_VERSION, RespError, wait_for
from resources.memory_limit_test import peak_megabytes
from resources.memory_share_test import MB, NODES, NOISE, SEED, LimitedCluster, memory_limit
from resources.neighbours_test import LightLoad, pipeline

SHARE = 512 * MB
TEXT = NOISE[:MB // 2].hex()  # 1 MB
COLD_VALUES = 200  # they fill the budget
REPLY_DATABASES = [f"db{number}" for number in range(4, 12)]
LIMITED, MAXMEMORY = "db3", 8 * MB
ONCE_IDS = range(1, 61)
READ_IN_SCRIPT = "return #redis.call('LRANGE', KEYS[1], 0, -1)"
MOVE_AND_ADD = """redis.call('RPOPLPUSH', KEYS[1], KEYS[2])
    return redis.call('RPUSH', KEYS[3], ARGV[1])"""


def unless_refused(client, *command):
    """Returns the reply, or None after -OOM."""
    try:
        return client.ask(*command)
    except RespError as error:
        if not str(error).startswith("OOM"):
            raise
        return None


def write_large(client, chooser):
    client.ask("KV.LEVEL", "WRITE", "quorum")
    pipeline(client, [("SET", f"video:{chooser.randrange(4)}", copies * NOISE[:-1000])
                      for copies in (1, 2)])


def read_large(client, _):
    assert len(client.ask("LRANGE", "list", 0, -1)) == 40


def read_large_in_script(client, _):
    assert client.ask("EVAL", READ_IN_SCRIPT, 1, "list") == 40


def read_large_in_write(client, _):
    pipeline(client, [("MULTI",), ("INCR", "reads"), ("MGET", *["page"] * 60), ("EXEC",)])


def read_cold(client, chooser):
    keys = [f"cold:{number}" for number in chooser.sample(range(COLD_VALUES), 30)]
    assert client.ask("MGET", *keys) == [TEXT] * len(keys)


def fill_logs(client, chooser):
    """The slow log, the ACL log and the advisor's table."""
    names = ["".join(chooser.choices("abcdefgh", k=30)) + ":" + "k" * 100 for _ in range(3000)]
    pipeline(client, [("EXISTS", *[name] * 31) for name in names])
    with contextlib.suppress(RespError):
        client.ask("AUTH", names[0] * 40, "wrong")


def exceed_maxmemory(client, _):
    for _ in range(12):
        unless_refused(client, "EVAL", MOVE_AND_ADD, 3, "none", "other", "list", TEXT)


def store_replies(client, _):
    for client_id in ONCE_IDS:
        unless_refused(client, "KV.ONCE", client_id, 1, "GETEX", "report", "EX", 3600)


# One client for each: its load, and its database.
CLIENTS = [
    *[(write_large, "db1"), (write_large, "fast")] * 3,
    *[(read_large, "db1"), (read_large_in_script, "db1")] * 3,
    *[(read_large_in_write, database) for database in REPLY_DATABASES],
    (read_cold, "main"), (fill_logs, "main"), (exceed_maxmemory, LIMITED), (store_replies, "db12")]


class MemoryInTransit(unittest.TestCase):
    def setUp(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        limit = self.enterContext(memory_limit(folder, len(NODES) * SHARE))
        self.cluster = LimitedCluster(limit, databases=13)
        self.addCleanup(self.cluster.destroy)
        wait_for(lambda: self.cluster.status(1)["cluster-version"] == CLUSTER_VERSION,
                 "the version")
        self.completed = set()
        self.errors = collections.Counter()

    @contextlib.contextmanager
    def connect(self, database, node=1):
        with self.cluster.connect(node, 60) as client:
            client.ask("SELECT", database)
            yield client

    def write(self, database, commands):
        with self.connect(database) as client:
            for command in commands:
                wait_for(lambda command=command: client.ask(*command), f"a write to {database}")

    def prepare(self):
        self.write("main", [
            ("CONFIG", "SET", "script_timeout_ms", 60_000),  # for a busy machine
            ("KV.KEYSPACE", "ALTER", LIMITED, f"maxmemory={MAXMEMORY}"),
            *[("SET", f"cold:{number}", TEXT) for number in range(COLD_VALUES)]])
        self.write("db1", [("RPUSH", "list", TEXT)] * 40)
        for database in REPLY_DATABASES:
            self.write(database, [("SET", "page", TEXT)])
        self.write("db12", [("SET", "report", 6 * TEXT),
                            *[("KV.ONCE", "OPEN", client_id) for client_id in ONCE_IDS]])
        for node in NODES:
            self.cluster.ask(node, "CONFIG", "SET", "slowlog-log-slower-than", 0,
                             "slowlog-max-len", 1_000_000)

    def run_client(self, number, deadline):
        """Repeats its load until that succeeds. A node that is short of memory may refuse it."""
        load, database = CLIENTS[number]
        node = 1 if load is read_large_in_write else NODES[number % len(NODES)]
        chooser = random.Random(f"{SEED} {number}")
        while number not in self.completed and time.monotonic() < deadline:
            try:
                with self.connect(database, node) as client:
                    load(client, chooser)
                self.completed.add(number)
            except ConnectionRefusedError:
                return
            except RespError as error:
                self.errors[load.__name__, str(error).split()[0]] += 1
            except OSError:
                self.errors[load.__name__, "disconnected"] += 1

    def run_clients(self):
        deadline = time.monotonic() + 120
        with concurrent.futures.ThreadPoolExecutor(len(CLIENTS)) as pool:
            list(pool.map(lambda number: self.run_client(number, deadline), range(len(CLIENTS))))

    def test_all_loads_at_once_fit_the_share_and_spare_a_neighbour(self):
        self.prepare()
        neighbour = LightLoad(self.cluster, NODES)
        neighbour_errors = neighbour.beside(self.run_clients)
        print("errors of the heavy loads:", dict(self.errors))
        self.assertEqual([node for node in NODES if self.cluster.pid(node) is None], [], "killed")
        peaks = [peak_megabytes(self.cluster, node) for node in NODES]
        print("peak memory in MB:", *peaks)
        self.assertLess(max(peaks), SHARE // MB, "the peak memory in MB")
        self.assertEqual(neighbour_errors, {})
        self.assertEqual(neighbour.lost_keys(), set())
        self.assertEqual([(load.__name__, database) for number, (load, database)
                          in enumerate(CLIENTS) if number not in self.completed], [], "starved")
        with self.connect(LIMITED) as client:
            used = int(re.search(r"^used_memory:(\d+)", client.ask("INFO", "memory"), re.M)[1])
        self.assertLess(used, 1.1 * MAXMEMORY + 2 * len(TEXT))


if __name__ == "__main__":
    unittest.main(verbosity=2)
