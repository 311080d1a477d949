"""The guides of docs/operating/ work one after the other, on one cluster with a password and under
load: upgrade from the last release, record a history, split, grow, and undo a FLUSHDB."""
# Test group: processes

import os
import subprocess
import unittest
from unittest import mock

from full_queue_harness import await_newest_version
from harness import Cluster, RespError, release, run, wait_for
from history_harness import Follower, moment
from placement_harness import add_node, place, settle, stored_keys
from split_harness import (SPLIT, SPLIT_DEADLINE, Appender, Contents, all_nodes, check_data,
                           check_no_alarm, describe, plan)

PASSWORD = "secret"


def run_release(*arguments):
    done = subprocess.run([release(), *map(str, arguments)], capture_output=True, text=True,
                          timeout=120, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


class ReleasedCluster(Cluster):
    """The last release starts it, with the password in KVORUM_PASSWORD."""

    def start(self, *extra):
        run_release("cluster", "start", "--nodes", self.nodes, "--base-port", self.base,
                    "--data", self.data, "--detach", "--requirepass", *extra)

    def connect(self, node, timeout=15.0):
        connection = super().connect(node, timeout)
        try:
            connection.ask("AUTH", PASSWORD)
        except (OSError, RespError):
            connection.close()
            raise
        return connection


class OperatorStory(unittest.TestCase):
    def setUp(self):
        self.enterContext(mock.patch.dict(os.environ, KVORUM_PASSWORD=PASSWORD))
        self.cluster = ReleasedCluster()
        self.addCleanup(self.cluster.destroy)
        self.follower = Follower(self.cluster)
        self.addCleanup(self.follower.kill)
        self.contents = Contents(self.cluster)
        self.writers = [Appender(self, self.cluster, node) for node in (1, 2, 3)]

    def await_writes(self):
        for writer in self.writers:
            writer.await_progress()

    def path(self, name):
        return os.path.join(self.cluster.dir, name)

    def upgrade(self):
        cluster = self.cluster
        self.await_writes()
        for node in all_nodes(cluster):
            run("ready", "-p", cluster.port(node), "--wait", "1m")
        run_release("backup", "-p", cluster.port(1), "--out", self.path("before-upgrade.backup"))
        for node in all_nodes(cluster):
            run("members", "-p", cluster.port(node), "can-stop", node, "--wait", "1m")
            cluster.restart(node)
            run("ready", "-p", cluster.port(node), "--wait", "1m")
            self.await_writes()
        await_newest_version(cluster)

    def split(self):
        """Without FORCE, so START refuses until the plan has counted commands for a minute."""
        cluster = self.cluster
        plan(cluster, 6)
        self.assertRaisesRegex(RespError, "^REFUSED .* of 60 seconds", cluster.ask, 1, *SPLIT,
                               "START")
        self.assertIn("0 commands would", run("status", "-p", cluster.port(1), check=False).stdout)
        wait_for(lambda: cluster.ask(1, *SPLIT, "START"), "the plan's minute", SPLIT_DEADLINE)
        settle(cluster)
        self.assertEqual(describe(cluster)["partitions"], 6)

    def grow(self):
        place(self.cluster)
        for _ in range(3):
            add_node(self.cluster)
            self.await_writes()
        settle(self.cluster)
        for node in (4, 5, 6):
            self.assertGreater(stored_keys(self.cluster, node), 0)

    def undo_flush(self):
        self.follower.catch_up()
        [(flush, _, _)] = self.follower.rows("flush of keyspace 'main'")
        self.follower.replay(flush, self.path("past.backup"), "--only-db", 0)
        run("import", self.path("past.backup"), "-p", self.cluster.port(5), "--only-db", 0,
            "--missing-only")

    def test_no_acknowledged_write_is_lost(self):
        cluster = self.cluster
        self.upgrade()
        for writer in self.writers:
            writer.errors.clear()  # the restarts have closed its connection
        self.follower.start()
        self.follower.catch_up()
        self.split()
        self.grow()
        for writer in self.writers:
            writer.stop()
            self.assertEqual(writer.errors, [])
        parts = [self.contents, *self.writers]
        check_data(cluster, 6, parts)

        self.follower.catch_up()
        moment()
        cluster.ask(4, "FLUSHDB")
        self.assertEqual(cluster.ask(1, "DBSIZE"), 0)
        since = Appender(self, cluster, 6, "since")
        since.await_progress()
        self.undo_flush()
        since.await_progress()
        since.stop()
        self.assertEqual(since.errors, [])
        parts.append(since)
        for node in all_nodes(cluster):
            check_data(cluster, node, parts)
        self.assertEqual(cluster.ask(1, "DBSIZE"), sum(len(part.keys) for part in parts))
        self.assertEqual(len(self.follower.rows("hole")), 1, self.follower.output())
        self.follower.stop()
        check_no_alarm(cluster)


if __name__ == "__main__":
    unittest.main(verbosity=2)
