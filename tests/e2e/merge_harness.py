"""A cluster with a keyspace that has conflict=merge."""

import contextlib

from harness import wait_for
from leaderless.leaderless_test import Leaderless

FAR = 1 << 42  # an expiry time in ms, in the year 2109
MERGING_MAIN = ("--level", "eventual", "--conflict", "merge")


def pairs(items):
    return dict(zip(items[::2], items[1::2]))


def value_of(connection, key):
    kind = connection.ask("TYPE", key)
    if kind == "hash":
        return pairs(connection.ask("HGETALL", key))
    if kind == "zset":
        return connection.ask("ZRANGE", key, 0, -1, "WITHSCORES")
    return set(connection.ask("SMEMBERS", key)) if kind == "set" else connection.ask("GET", key)


def ask_all(connection, *lines):
    return [connection.ask(*line.split()) for line in lines]


class Merging(Leaderless):
    keyspace = "merged"
    options = ()

    def setUp(self):
        super().setUp()
        if self.keyspace != "main":
            wait_for(lambda: self.cluster.ask(1, "KV.KEYSPACE", "CREATE", self.keyspace,
                                              "leaderless", "conflict=merge", *self.options),
                     "the keyspace")
        for node in range(1, self.nodes + 1):
            self.wait_links(node, self.nodes - 1)

    @contextlib.contextmanager
    def isolated(self, node):
        """Cuts the node off from the other two."""
        other = node % 3 + 1
        self.cluster.ask(other, "KV.FAULT", "cut", node, "*")
        self.wait_links(node, 0)
        yield
        self.cluster.ask(other, "KV.FAULT", "heal")
        for each in (1, 2, 3):
            self.wait_links(each, 2)

    def write_everywhere(self, node, *lines):
        ask_all(self.open(node), *(f"KV.AT all {line}" for line in lines))

    def expect(self, connection, values):
        self.assertEqual({key: value_of(connection, key) for key in values}, values)
