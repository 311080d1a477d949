"""KV.RANGE pages through real clusters, also while they upgrade from the last release."""
# Test group: processes

import os
import shutil
import subprocess
import unittest

from harness import BINARY, Cluster, ClusterTest, encode, release, wait_for
from placement_harness import place

CONFIG = sorted(f"config:{i}" for i in range(250))


def fill(cluster, keyspace):
    def select():
        return cluster.ask(1, "SELECT", keyspace) == "OK"

    wait_for(select, "the keyspace")
    keys = CONFIG + [f"session:{i}" for i in range(3000)]
    with cluster.connect(1) as client:
        client.ask("SELECT", keyspace)
        client.send_raw(b"".join(encode("SET", key, "v") for key in keys))
        for _ in keys:
            client.read()


def list_config(cluster, keyspace, nodes):
    """Asks another node for each page."""
    keys, after = [], ()
    for page in range(100):
        with cluster.connect(nodes[page % len(nodes)]) as client:
            client.ask("SELECT", keyspace)
            cursor, found = client.ask("KV.RANGE", "PREFIX", "config:", *after)
        keys += found
        if cursor is None:
            return keys
        after = ("AFTER", cursor)
    raise AssertionError("the listing does not end")


class Pages(ClusterTest):
    def test_cursors_work_at_any_node_and_after_a_crash(self):
        self.cluster.ask(1, "KV.KEYSPACE", "CREATE", "parts", "ordered", "partitions=8")
        keyspaces = ("main", "parts", "fast")
        for keyspace in keyspaces:
            fill(self.cluster, keyspace)
            self.assertEqual(list_config(self.cluster, keyspace, (1, 2, 3)), CONFIG)
        self.cluster.kill(2)
        self.cluster.restart(2)
        for keyspace in keyspaces:
            wait_for(lambda: list_config(self.cluster, keyspace, (2,)) == CONFIG, "the same keys")


class MixedVersions(unittest.TestCase):
    def control(self, program, *args):
        subprocess.run([program, "cluster", *map(str, args), "--data", self.cluster.data],
                       capture_output=True, timeout=120, check=True)

    def test_a_new_node_lists_the_partitions_of_old_ones(self):
        self.cluster = cluster = Cluster(4)
        self.addCleanup(cluster.destroy)
        cluster.stop()
        for node in (1, 2, 3, 4):
            shutil.rmtree(os.path.join(cluster.data, f"node{node}"))
        os.remove(os.path.join(cluster.data, "formed"))
        self.control(release(), "start", "--detach")
        cluster.ask(1, "KV.KEYSPACE", "CREATE", "placed", "ordered", "partitions=8")
        place(cluster, "placed")
        for keyspace in ("placed", "fast"):
            fill(cluster, keyspace)
        self.control(BINARY, "restart", 4)
        for keyspace in ("placed", "fast"):
            wait_for(lambda: list_config(cluster, keyspace, (4,)) == CONFIG, "all keys")


if __name__ == "__main__":
    unittest.main(verbosity=2)
