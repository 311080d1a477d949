"""`kvorum cluster start --links`: the topology files of `kvorum run` on a running cluster."""
# Test group: processes

import json
import os
import shutil
import tempfile
import unittest

from harness import Connection, free_base_port, run, wait_for


class Links(unittest.TestCase):
    def setUp(self):
        self.dir = tempfile.mkdtemp(prefix="kvorum-links-")
        self.addCleanup(shutil.rmtree, self.dir)
        self.data = os.path.join(self.dir, "data")
        self.addCleanup(run, "cluster", "stop", "--data", self.data, check=False)
        self.base = free_base_port(2)

    def start(self, text, *flags):
        path = os.path.join(self.dir, "links")
        with open(path, "w", encoding="utf-8") as file:
            file.write(text)
        return run("cluster", "start", "--data", self.data, "--detach", "--links", path, *flags,
                   check=False)

    def servers(self, delays):
        """Node 1 has the higher port."""
        return f"{delays}\n1 127.0.0.1 {self.base + 1}\n2 127.0.0.1 {self.base}\n"

    def rules(self, port):
        with Connection(port) as connection:
            return str(connection.ask("KV.FAULT", "STATUS"))

    def test_a_list_of_servers_sets_ports_and_delays_that_survive_a_restart(self):
        done = self.start(self.servers("20 40"), "--unit", "ms")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertRegex(self.rules(self.base + 1), "delay 1 2 30ms jitter 10ms")
        self.assertRegex(self.rules(self.base), "delay 2 1 30ms jitter 10ms")
        with Connection(self.base) as connection:
            self.assertEqual(connection.ask("SET", "k", "v"), "OK")
        run("cluster", "restart", 2, "--data", self.data)
        wait_for(lambda: "delay 2 1 30ms" in self.rules(self.base), "the delay of node 2")

        run("cluster", "stop", "--data", self.data)
        for text, complaint in ((self.servers("1 2"), "need election_timeout_ms = 8000"),
                                ("0 0\n1 h 7001\n", "different servers or ports")):
            done = self.start(text)
            self.assertEqual(done.returncode, 2)
            self.assertIn(complaint, done.stderr)
        done = run("cluster", "start", "--data", self.data, "--detach")
        self.assertIn("links between nodes are delayed", done.stdout)
        self.assertRegex(self.rules(self.base), "delay 2 1 30ms jitter 10ms")

        run("cluster", "stop", "--data", self.data)
        self.assertEqual(self.start(self.servers("0 0")).returncode, 0)
        run("cluster", "restart", 2, "--data", self.data)
        self.assertNotIn("delay", self.rules(self.base))

    def test_a_matrix_delays_each_direction_and_long_delays_raise_the_timeouts(self):
        done = self.start(json.dumps({"addresses": [f"127.0.0.1:{self.base}", "127.0.0.1"],
                                      "delays": [[0, 50], [0, 0]]}))
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertRegex(self.rules(self.base), "delay 1 2 50ms jitter 50ms")
        self.assertNotIn("delay 2 1", self.rules(self.base + 1))
        with open(os.path.join(self.data, "cluster.toml"), encoding="utf-8") as file:
            self.assertIn("election_timeout_ms = 400\n", file.read())

    def test_an_explicit_unit_applies_to_a_matrix(self):
        done = self.start(json.dumps({"addresses": [f"127.0.0.1:{self.base}", "127.0.0.1"],
                                      "delays": [[0, 0.05], [0, 0]]}), "--unit", "s")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertRegex(self.rules(self.base), "delay 1 2 50ms jitter 50ms")

    def test_no_start_waits_for_the_raised_election_timeout(self):
        for _ in ("a new cluster", "an existing one"):
            done = self.start(self.servers("100 200"))  # the timeout is far longer than the test's
            self.assertEqual(done.returncode, 0, done.stderr)
            run("cluster", "stop", "--data", self.data)
        with open(os.path.join(self.data, "cluster.toml"), encoding="utf-8") as file:
            self.assertIn("election_timeout_ms = 800000\n", file.read())

    def test_bad_input_creates_nothing(self):
        same_port = json.dumps({"addresses": ["a:7001", "b:7001"], "delays": [[0, 1], [1, 0]]})
        for text, flags in (("1\n", ()), ("{}", ()), (same_port, ()),
                            (self.servers("0 0"), ("--nodes", 3))):
            with self.subTest(text=text):
                self.assertEqual(self.start(text, *flags).returncode, 2)
                self.assertFalse(os.path.exists(self.data))


if __name__ == "__main__":
    unittest.main()
