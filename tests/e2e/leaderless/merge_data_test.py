"""Keyspaces with conflict=merge: backup, restore, import and export."""
# Test group: everyday

import pathlib
import unittest

from harness import Connection, encode, free_base_port, run, wait_for
from merge_harness import FAR, MERGING_MAIN, Merging, ask_all
from redis_source import LIBRARY, Redis, differences, fill


class MergeData(Merging):
    extra = MERGING_MAIN
    keyspace = "main"

    def setUp(self):
        super().setUp()
        self.file = pathlib.Path(self.cluster.dir) / "file"
        self.port = ("-p", self.cluster.port(2))

    def write_on_both_sides(self):
        """Returns the merged values. The replicas may not have them all yet."""
        members = list(map(str, range(5000)))
        self.write_everywhere(1, "SET n 10 TAG 7", "SET gone v", f"SADD s {' '.join(members)}",
                              "INCRBY reset 10", f"PEXPIREAT s {FAR}")
        one, _, three = self.every()
        with self.isolated(3):
            ask_all(one, "INCRBY n 5", "INCR reset", "SREM s 0", "HINCRBYFLOAT h f 0.1",
                    "ZINCRBY z 1.5 m", "SET expired v PX 1")
            ask_all(three, "INCRBY n 2", "DEL gone reset", "SADD s new", "HSET h g v",
                    "ZINCRBY z 2 m")
        wait_for(lambda: not one.ask("EXISTS", "expired"), "the expiry")
        return {"n": "17", "reset": "1", "s": {"new", *members[1:]}, "h": {"f": "0.1", "g": "v"},
                "z": ["m", "3.5"], "gone": None, "expired": None}

    def test_a_restored_cluster_has_the_merged_values_and_goes_on_counting(self):
        values = self.write_on_both_sides()
        run("backup", *self.port, "--out", self.file)
        run("backup", "--verify", self.file)
        data, port = self.file.with_name("new"), free_base_port(2)
        run("restore", self.file, "--data", data, "--nodes", 2, "--base-port", port)
        self.addCleanup(run, "cluster", "stop", "--data", data)
        run("cluster", "start", "--data", data, "--detach")
        one, two = (self.enterContext(Connection(port + i)) for i in (0, 1))
        for node in (one, two):
            wait_for(lambda at=node: at.ask("KV.AT", "all", "EXISTS", "n"), "both replicas")
            self.expect(node, values)
            self.assertEqual(ask_all(node, "DBSIZE", "PEXPIRETIME s", "TTL n"), [5, FAR, -1])
        receipt = one.ask("KV.RECEIPT", "GET", "n")[1]
        self.assertEqual(receipt[receipt.index("tag") + 1], 7)
        self.assertEqual(ask_all(one, "KV.AT all INCR n", "KV.AT all DEL reset"), [18, 1])
        self.assertEqual(ask_all(two, "INCR n", "INCR reset", "SREM s new"), [19, 1, 1])

    def test_redis_loads_the_merged_values(self):
        values = self.write_on_both_sides()
        self.assertRegex(run("export", self.file, *self.port, check=False).stderr,
                         r"\Anot exported: the memcached flags.*\n.*which has 5 keys")
        redis = Redis(self, snapshot=f"{self.file}.incomplete")
        self.expect(redis.client, values)
        self.assertEqual(ask_all(redis.client, "PEXPIRETIME s", "TTL n"), [FAR, -1])

        self.wait_equal()
        self.cluster.kill(3)
        self.wait_links(2, 1)
        self.assertIn("may lack writes that only node 3 had",
                      run("export", self.file, *self.port, check=False).stderr)
        self.expect(Redis(self, snapshot=f"{self.file}.incomplete").client, values)

    def test_an_import_names_the_keys_that_cannot_merge_and_copies_the_rest(self):
        self.cluster.ask(1, "KV.KEYSPACE", "CREATE", "db2")
        self.open(2, "db2")
        redis = Redis(self)
        fill(redis.client)
        redis.ask("DEL", "hll:sparse", "hll:dense")
        redis.ask("FUNCTION", "LOAD", LIBRARY)
        done = run("import", redis.save(), *self.port, check=False)
        self.assertEqual(done.returncode, 1)
        refused = {"list": "list", "list:large": "list", "stream": "stream", "emptied": "stream",
                   "unused": "stream"}
        for key, kind in refused.items():
            self.assertRegex(done.stderr, rf"{key}\W+it is a {kind}, .*conflict=merge")
        self.assertIn("5 items listed above", done.stderr)
        self.assertEqual(self.open(2, "db2").ask("FCALL", "hello", 0), "hi")

        redis.ask("DEL", *refused)
        self.assertIn("no differences",
                      run("import", redis.save(), *self.port, "--replace", "--verify").stdout)
        self.wait_equal()
        self.assertEqual(differences(redis.client, self.open(3)), [])
        run("export", self.file, *self.port)
        self.assertEqual(differences(redis.client, Redis(self, snapshot=self.file).client), [])

    def test_an_append_only_file_is_replayed_without_the_refused_writes(self):
        lines = ["SADD s a b", "RPUSH queue job", "SREM s a", "INCRBY n 2", "INCR n",
                 f"PEXPIREAT n {FAR}"]
        self.file.write_bytes(b"".join(encode(*line.split()) for line in lines))
        done = run("import", self.file, *self.port, check=False)
        self.assertEqual(done.returncode, 1)
        self.assertRegex(done.stderr, "RPUSH .*queue.*REFUSED a list")
        self.expect(self.open(2), {"s": {"b"}, "n": "3", "queue": None})
        self.assertEqual(self.open(2).ask("PEXPIRETIME", "n"), FAR)


if __name__ == "__main__":
    unittest.main(verbosity=2)
