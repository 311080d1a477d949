"""The replicas of a split copy and verify their records in RocksDB, with real processes."""
# Test group: check

import os
import unittest
from typing import Any
from unittest import mock

from harness import ClusterTest, wait_for

NODES = (1, 2, 3)
PREVIEW_VERSION = "200"
LONG_VALUE = "x" * 1_200_000  # it is stored in pieces, and its checkpoint is ingested


class SplitCopy(ClusterTest):
    def setUp(self) -> None:
        self.enterContext(mock.patch.dict(os.environ, KVORUM_PREVIEW="true"))
        super().setUp()
        wait_for(lambda: all(self.cluster.status(node)["cluster-version"] == PREVIEW_VERSION
                             for node in NODES), "the version")
        self.rounds = 0

    def describe(self) -> dict[str, Any]:
        fields = self.cluster.ask(1, "KV.KEYSPACE", "DESCRIBE", "main")
        return dict(zip(fields[::2], fields[1::2]))

    def write(self) -> None:
        self.rounds += 1
        suffix = self.rounds % 5
        with self.cluster.connect(1) as client:
            client.ask("SET", f"key{self.rounds}", self.rounds)
            client.ask("DEL", f"key{2 * self.rounds + 1}", f"list{(suffix + 1) % 5}")
            client.ask("RPUSH", f"list{suffix}", *["e" * 1000] * 50)

    def is_ready_after_writes(self) -> bool:
        self.write()
        fields = self.describe()
        self.assertEqual(fields["split"], "copy", fields)
        return bool(fields["split-replicas-ready"] == len(NODES))

    def split(self) -> None:
        for arguments in (("PLAN", "partitions=4", "scope=transaction"), ("START", "FORCE")):
            wait_for(lambda: self.cluster.ask(1, "KV.KEYSPACE", "SPLIT", "main", *arguments),
                     arguments[0])
        wait_for(self.is_ready_after_writes, "verified copies")

    def test_copies_match_their_digests_and_cancelling_keeps_the_parent(self) -> None:
        pairs = [part for i in range(5000) for part in (f"key{i}", "v" * 500)]
        self.cluster.ask(1, "MSET", *pairs, "long", LONG_VALUE)
        self.split()
        self.cluster.ask(1, "KV.KEYSPACE", "SPLIT", "main", "CANCEL")
        self.split()
        self.cluster.kill(2)
        wait_for(lambda: self.cluster.ask(1, "DEL", "key0") is not None, "a write")
        wait_for(lambda: self.describe()["split-replicas-ready"] < len(NODES), "a missing report")
        self.cluster.restart(2)
        wait_for(self.is_ready_after_writes, "the copy after the restart")
        self.cluster.ask(1, "KV.KEYSPACE", "SPLIT", "main", "CANCEL")
        self.cluster.kill(2)
        self.cluster.restart(2)
        wait_for(lambda: self.cluster.ask(2, "GET", "long") == LONG_VALUE, "the long value")
        wait_for(lambda: len(self.cluster.digests()) == 1, "equal digests")


if __name__ == "__main__":
    unittest.main()
