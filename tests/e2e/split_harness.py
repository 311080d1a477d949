"""Splits of the keyspace `main`, and the keys and clients with which tests check them."""

import itertools
import pathlib
import threading

from harness import RespError, encode, wait_for
from placement_harness import stored_keys
from redis_cluster_harness import key_per_partition
from redis_source import send_all
from released_harness import read_value

SPLIT = ("KV.KEYSPACE", "SPLIT", "main")
SPLIT_DEADLINE = 120  # a hold that takes too long is repeated after 30 s, at most twice
HOUR = 3600


def all_nodes(cluster):
    return range(1, cluster.nodes + 1)


def describe(cluster, node=1, keyspace="main"):
    fields = cluster.ask(node, "KV.KEYSPACE", "DESCRIBE", keyspace)
    return dict(zip(fields[::2], fields[1::2]))


def plan(cluster, partitions, scope="transaction", node=1):
    """Retries, because a new cluster needs a moment to raise its cluster version."""
    wait_for(lambda: cluster.ask(node, *SPLIT, "PLAN", f"partitions={partitions}",
                                 f"scope={scope}"), "the plan")


def start(cluster, node=1):
    """Retries, because START refuses until the node has its links to all members."""
    wait_for(lambda: cluster.ask(node, *SPLIT, "START", "FORCE"), "the start of the split")


def await_end(cluster, node=1):
    """Waits for the switch or the cancellation, and returns the keyspace's fields."""
    def ended():
        fields = describe(cluster, node)
        return fields.get("split") in (None, "cancelled") and fields
    return wait_for(ended, "the end of the split", SPLIT_DEADLINE)


def await_switch(cluster, partitions, node=1):
    fields = await_end(cluster, node)
    assert fields["partitions"] == partitions, fields


def split(cluster, partitions, scope="transaction", node=1):
    plan(cluster, partitions, scope, node)
    start(cluster, node)
    await_switch(cluster, partitions, node)


def pipelined(connection, commands):
    connection.send_raw(b"".join(encode(*command) for command in commands))
    replies = [connection.read() for _ in commands]
    for reply in replies:
        if isinstance(reply, RespError):
            raise reply
    return replies


class Contents:
    """Keys of every type that nobody changes. Every tenth string has a TTL."""

    STRINGS = 1000
    ELEMENTS = 2000  # such a collection is stored in chunks

    def __init__(self, cluster):
        self.strings = {f"string{i}": f"{i:0200}" for i in range(self.STRINGS)}
        self.strings["long"] = "0123456789" * 120_000  # it is stored in pieces
        self.expiring = [f"string{i}" for i in range(0, self.STRINGS, 10)]
        commands = [("SET", *pair) for pair in self.strings.items()]
        elements = [f"{i:050}" for i in range(self.ELEMENTS)]
        pairs = [part for pair in enumerate(elements) for part in pair]
        collections = []
        for command, arguments in (("RPUSH", elements), ("SADD", elements), ("HSET", pairs),
                                   ("ZADD", pairs)):
            first, second = key_per_partition(command.lower(), 2)
            commands += [(command, key, *arguments) for key in (first, second)]
            collections += [first, second]
            self.expiring.append(second)
        commands += [("XADD", "stream", f"{i + 1}-0", "field", elements[i]) for i in range(300)]
        commands += [("HSET", "fields", "lasting", 1, "expiring", 2),
                     ("HEXPIRE", "fields", HOUR, "FIELDS", 1, "expiring")]
        commands += [("EXPIRE", key, HOUR) for key in self.expiring]
        with cluster.connect(1) as connection:
            send_all(connection, commands)
            self.collections = {key: read_value(connection, key)
                                for key in (*collections, "stream", "fields")}
        self.keys = [*self.strings, *self.collections]

    def check(self, connection):
        values = pipelined(connection, [("GET", key) for key in self.strings])
        wrong = [key for key, value in zip(self.strings, values) if value != self.strings[key]]
        wrong += [key for key, value in self.collections.items()
                  if not connection.ask("EXISTS", key) or read_value(connection, key) != value]
        assert not wrong, f"{len(wrong)} keys have changed, such as {wrong[:10]}"
        ttls = dict(zip(self.keys, pipelined(connection, [("TTL", key) for key in self.keys])))
        ttls = {key: ttl for key, ttl in ttls.items() if ttl != -1}
        assert sorted(ttls) == sorted(self.expiring), set(ttls) ^ set(self.expiring)
        lasting, expiring = connection.ask("HTTL", "fields", "FIELDS", 2, "lasting", "expiring")
        assert lasting == -1, lasting
        assert all(HOUR / 2 < ttl <= HOUR + 1 for ttl in (expiring, *ttls.values())), ttls


class Appender(threading.Thread):
    """Appends successive numbers to lists in all parts of the keyspace, through one node. It never
    repeats a write, so the lists show lost writes and those that were applied twice."""

    LISTS = 12
    REFUSALS = ("NOLEADER", "TIMEOUT", "LOADING", "DISKFULL")  # these promise that nothing was done

    def __init__(self, test, cluster, node, name="appended"):
        super().__init__(daemon=True)
        self.cluster, self.node = cluster, node
        self.keys = key_per_partition(f"{name}{node}:", self.LISTS)
        self.acknowledged, self.unknown, self.errors = [], [], []
        self.numbers = itertools.count()
        self.stopping = threading.Event()
        self.start()
        test.addCleanup(self.stop)

    def run(self):
        while not self.stopping.wait(0.05):
            try:
                with self.cluster.connect(self.node) as connection:
                    while not self.stopping.wait(0.005):
                        self.append(connection, next(self.numbers))
            except (OSError, RespError) as error:
                self.errors.append(repr(error))

    def append(self, connection, number):
        self.unknown.append(number)
        try:
            connection.ask("RPUSH", self.keys[len(self.acknowledged) % self.LISTS], number)
            self.acknowledged.append(number)
        except RespError as error:
            self.errors.append(str(error))
            if not str(error).startswith(self.REFUSALS):
                return
        self.unknown.pop()

    def await_progress(self):
        """Waits for a new write to each list."""
        goal = len(self.acknowledged) + self.LISTS + 1
        try:
            wait_for(lambda: len(self.acknowledged) >= goal, f"writes through node {self.node}")
        except AssertionError as error:
            error.add_note(f"the last errors: {self.errors[-3:]}")
            raise

    def stop(self):
        self.stopping.set()
        self.join()

    def check(self, connection):
        """Works while the client runs. Once it has stopped, refused writes are checked too."""
        acknowledged = set(self.acknowledged)
        lists = pipelined(connection, [("LRANGE", key, 0, -1) for key in self.keys])
        stored = [int(number) for numbers in lists for number in numbers]
        assert len(stored) == len(set(stored)), "a write was applied twice"
        assert not (lost := acknowledged.difference(stored)), f"lost writes: {sorted(lost)}"
        if not self.is_alive():
            refused = set(stored) - acknowledged - set(self.unknown)
            assert not refused, f"refused writes were applied: {sorted(refused)}"


def check_data(cluster, node, parts):
    """`parts` are Contents and Appenders."""
    def check():
        with cluster.connect(node) as connection:
            for part in parts:
                part.check(connection)
        return True
    wait_for(check, f"reads through node {node}")


def check_layout(cluster, partitions, parts, nodes=None):
    """Each node has these partitions and no others, and they have exactly the keys of `parts`. For
    a cluster whose only ordered keyspace is `main`, unplaced."""
    keys = sum(len(part.keys) for part in parts)
    for node in nodes or all_nodes(cluster):
        wait_for(lambda: describe(cluster, node)["partitions"] == partitions
                 and cluster.ask(node, "KV.STATUS").count("\npartition:") == 1 + partitions,
                 f"group 0 and {partitions} partitions on node {node}")
        check_data(cluster, node, parts)
        wait_for(lambda: stored_keys(cluster, node) == keys, f"{keys} keys on node {node}")
    check_no_alarm(cluster)


def check_no_alarm(cluster):
    """A repair would hide a wrong copy from the other checks."""
    for log in pathlib.Path(cluster.data).glob("node*.log"):
        alarms = [line for line in log.read_text(errors="replace").splitlines() if "ALARM" in line]
        assert not alarms, (log.name, alarms)
