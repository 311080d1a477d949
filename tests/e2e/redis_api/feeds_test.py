"""Change feeds through a failover, a restore, an export and the Cluster port."""
# Test group: check

import os
import unittest

from harness import ClusterTest, Connection, RespError, run, wait_for
from redis_cluster_harness import SLOTS, PartitionedCluster, slot_of
from redis_source import Redis, send_all
from backups.restore_partitions_test import Restored

NODES = (1, 2, 3)
SESSIONS = 10_000


def entries_in(reply):
    """The ID and the fields of each entry that XREAD or XREADGROUP returned for one stream."""
    return [(entry_id, dict(zip(fields[::2], fields[1::2])))
            for _, entries in reply or [] for entry_id, fields in entries]


class Failover(ClusterTest):
    def test_a_group_that_was_offline_receives_each_expiry_once(self):
        cluster = self.cluster
        leader = cluster.leader()
        survivor = leader % 3 + 1
        keys = [f"session:{i}" for i in range(SESSIONS)]
        with cluster.connect(leader) as client:
            client.ask("KV.FEED", "CREATE", "changes", "PREFIX", "session:", "EVENTS", "expired")
            client.ask("XGROUP", "CREATE", "changes", "cleanup", "$")
            # The keys expire before, during and after the election.
            send_all(client, [("SET", key, "v", "PX", 1 + i % 2000) for i, key in enumerate(keys)])
        cluster.kill(leader)
        wait_for(lambda: cluster.ask(survivor, "DBSIZE") == 1, "all sessions to expire")
        cluster.restart(leader)
        wait_for(lambda: all(cluster.ask(node, "XLEN", "changes") > SESSIONS for node in NODES),
                 "all entries at all nodes")

        received = []
        while entries := entries_in(cluster.ask(
                NODES[len(received) // 500 % 3], "XREADGROUP", "GROUP", "cleanup", "worker",
                "COUNT", 500, "STREAMS", "changes", ">")):
            received += [(fields["event"], fields["key"]) for _, fields in entries]
            self.assertEqual(cluster.ask(survivor, "XACK", "changes", "cleanup", *dict(entries)),
                             len(entries))
        self.assertEqual(sorted(received), sorted(("expired", key) for key in keys))
        wait_for(lambda: len(cluster.digests()) == 1, "equal replicas")


class Backups(ClusterTest):
    nodes = 1

    def setUp(self):
        super().setUp()
        self.client = self.enterContext(self.cluster.connect(1))
        self.client.ask("KV.FEED", "CREATE", "changes")
        self.client.ask("SET", "saved", 1)
        self.port = ("-p", self.cluster.port(1))
        self.backup = os.path.join(self.cluster.dir, "backup")
        run("backup", *self.port, "--out", self.backup)

    def test_every_position_from_before_a_restore_gets_a_gap(self):
        self.client.ask("SET", "lost", 1)
        _, saved, lost = dict(self.client.ask("XRANGE", "changes", "-", "+"))
        self.cluster.stop()
        restored = Restored(self.backup)
        self.addCleanup(restored.destroy)
        restored.start()
        wait_for(lambda: restored.ask(2, "GET", "saved"), "the restored cluster")
        with self.assertRaisesRegex(RespError, "^GAP "):
            restored.ask(2, "XREAD", "BLOCK", 0, "STREAMS", "changes", lost)
        [(start, _)] = restored.ask(2, "XREVRANGE", "changes", "+", "-", "COUNT", 1)
        restored.ask(1, "SET", "new", 1)
        for position in saved, lost:
            with self.assertRaisesRegex(RespError, "^GAP "):
                restored.ask(3, "XREAD", "STREAMS", "changes", position)
        entries = entries_in(restored.ask(3, "XREAD", "STREAMS", "changes", start))
        self.assertEqual([fields["key"] for _, fields in entries], ["new"])

    def test_export_omits_the_feed(self):
        file = os.path.join(self.cluster.dir, "export.rdb")
        self.assertIn("feed 'changes'", run("export", file, *self.port, check=False).stderr)
        self.assertEqual(Redis(self, snapshot=file + ".incomplete").ask("KEYS", "*"), ["saved"])

    def test_import_omits_the_feed(self):
        done = run("import", self.backup, "--only-db=0", "--map-db=0=9", *self.port, check=False)
        self.assertIn("feed 'changes'", done.stderr)
        self.client.ask("SELECT", 9)
        self.assertEqual(self.client.ask("KEYS", "*"), ["saved"])
        self.assertEqual(self.client.ask("KV.FEED", "INFO"), [])

    def test_import_with_replace_restarts_the_feed_of_the_destination(self):
        self.client.ask("SET", "replaced", 1)
        self.assertIn("no differences", run("import", self.backup, "--only-db=0", "--replace",
                                            "--verify", *self.port, check=False).stdout)
        entries = entries_in(self.client.ask("XREAD", "STREAMS", "changes", 0))
        self.assertEqual([(fields["event"], fields["key"]) for _, fields in entries],
                         [("start", ""), ("put", "saved")])

    def test_import_omits_a_key_with_the_name_of_the_destinations_feed(self):
        self.client.ask("SELECT", 1)
        self.client.ask("MSET", "changes", 1, "other", 2)
        backup = os.path.join(self.cluster.dir, "second")
        run("backup", *self.port, "--out", backup)
        done = run("import", backup, "--only-db=1", "--map-db=1=0", "--replace", *self.port,
                   check=False)
        self.assertIn("this key is a change feed", done.stdout + done.stderr)
        self.client.ask("SELECT", 0)
        entries = entries_in(self.client.ask("XREAD", "STREAMS", "changes", 0))
        self.assertEqual([fields["key"] for _, fields in entries], ["", "other"])


class ClusterPort(unittest.TestCase):
    def setUp(self):
        self.cluster = PartitionedCluster(4)
        self.addCleanup(self.cluster.destroy)
        self.cluster.owners()

    def ask(self, *args):
        """Follows redirects. Leaders can move meanwhile."""
        port = self.cluster.cluster_port(1)

        def attempt():
            nonlocal port
            try:
                with Connection(port) as connection:
                    return [connection.ask(*args)]
            except RespError as error:
                self.assertRegex(str(error), "^(MOVED|CLUSTERDOWN) ")
                if str(error).startswith("MOVED"):
                    port = int(str(error).rpartition(":")[2])
                raise
        return wait_for(attempt, f"the owner to run {args[0]}")[0]

    def test_four_feeds_reproduce_four_partitions(self):
        names = self.ask("KV.FEED", "NAMES", "changes")
        self.assertEqual(len(names), 4)
        for name in names:
            self.ask("KV.FEED", "CREATE", name, "VALUES", "PARTITION")
        expected = {}
        for i in range(90):
            key = f"key{i % 40}"
            if i % 7 == 0:
                self.ask("DEL", key)
                expected.pop(key, None)
            else:
                self.ask("SET", key, i)
                expected[key] = str(i)

        copy = {}
        for partition, name in enumerate(names):
            (_, start), *entries = entries_in(self.ask("XREAD", "STREAMS", name, 0))
            self.assertEqual(start["event"], "start")
            self.assertEqual({slot_of(fields["key"]) * 4 // SLOTS for _, fields in entries},
                             {partition})
            for _, fields in entries:
                if fields["event"] == "put":
                    copy[fields["key"]] = fields["value"]
                else:
                    del copy[fields["key"]]
        self.assertEqual(copy, expected)


if __name__ == "__main__":
    unittest.main(verbosity=2)
