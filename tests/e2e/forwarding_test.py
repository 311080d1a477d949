"""The tests of commands, clients and tools once more, at nodes without a replica."""

import unittest

import blocking_test
import clients_test
import export_test
import fronts_test
import http_test
import import_test
import large_writes_test
import redis_test
import rights_test
import scripts_test
from forwarding_harness import WithoutReplica
from harness import ClusterTest, RespError, run


class Redis(WithoutReplica, redis_test.SameAsRedis):
    pass


class Clients(WithoutReplica, clients_test.StockClients):
    test_djangos_cache_counts_each_increment = None  # fronts_test has configured Django


class Blocking(WithoutReplica, blocking_test.Blocking):
    pass


class Scripts(WithoutReplica, scripts_test.RealScripts):
    pass


class Permissions(WithoutReplica, rights_test.Rights):
    pass


class LargeWrites(WithoutReplica, large_writes_test.LargeWrites):
    pass


class LargeValues(WithoutReplica, large_writes_test.VeryLargeValues):
    test_the_effects_of_a_script_exceed_the_largest_value = None  # its request and reply are small


class Http(WithoutReplica, http_test.Ordered):
    test_without_a_majority_nothing_is_pretended = None  # it kills no replica here


class Memcached(WithoutReplica, fronts_test.Memcached):
    test_a_killed_node_and_a_lost_majority = None  # it kills no replica here


class Import(WithoutReplica, import_test.Snapshots):
    test_following = import_test.Following.test_a_source_under_load_is_copied_exactly


class Export(WithoutReplica, export_test.Export):
    pass


class Tools(WithoutReplica, ClusterTest):
    def test_bench_and_cli(self):
        port = ("-p", self.cluster.port(1))
        run("bench", *port, "--keys", 300, "--fill", "--requests", 1000, "--pipeline", 8,
            "--warm-up", "0s")
        run("cli", *port, input="SET k 1\nMULTI\nINCR k\nEXEC\n")
        self.assertEqual([self.cluster.ask(4, "DBSIZE"), self.cluster.ask(4, "GET", "k")],
                         [301, "2"])
        self.assertRaisesRegex(RespError, "^REFUSED", self.cluster.ask, 1, "KV.DIGEST")

    def test_the_key_inspector_names_the_type(self):
        self.cluster.ask(1, "HSET", "hash", "f", "v")
        self.addCleanup(self.cluster.ask, 1, "DEL", "hash")
        shown = http_test.ask(self.cluster, 1, "GET", "/v1/replicas/hash").json()
        self.assertIn("hash", [version["type"] for replica in shown["replicas"]
                               for version in replica["versions"]])


if __name__ == "__main__":
    unittest.main(verbosity=2)
