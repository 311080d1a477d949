"""What the tools show at a node without a replica. topologies_test.py runs other tests there."""
# Test group: processes

import unittest

from frontends import http_test
from forwarding_harness import WithoutReplica
from harness import ClusterTest, run


class Tools(WithoutReplica, ClusterTest):
    def test_bench_and_cli(self):
        port = ("-p", self.cluster.port(1))
        run("bench", *port, "--keys", 300, "--fill", "--requests", 1000, "--pipeline", 8,
            "--warm-up", "0s")
        run("cli", *port, input="SET k 1\nMULTI\nINCR k\nEXEC\n")
        self.assertEqual([self.cluster.ask(4, "DBSIZE"), self.cluster.ask(4, "GET", "k")],
                         [301, "2"])
        self.assertEqual(self.cluster.ask(1, "KV.DIGEST"), self.cluster.ask(4, "KV.DIGEST"))

    def test_the_key_inspector_names_the_type(self):
        self.cluster.ask(1, "HSET", "hash", "f", "v")
        self.addCleanup(self.cluster.ask, 1, "DEL", "hash")
        shown = http_test.ask(self.cluster, 1, "GET", "/v1/replicas/hash").json()
        self.assertIn("hash", [version["type"] for replica in shown["replicas"]
                               for version in replica["versions"]])


if __name__ == "__main__":
    unittest.main(verbosity=2)
