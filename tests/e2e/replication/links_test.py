"""--links of `kvorum cluster start` and `kvorum server`: the topology files of `kvorum run`."""
# Test group: processes

import json
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

from harness import BINARY, Connection, free_base_port, run, wait_for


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


class Servers(unittest.TestCase):
    def setUp(self):
        self.dir = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.base = free_base_port(2)
        (self.dir / "links").write_text(f"2 4\n0 h {self.base + 1}\n1 h {self.base}\n")

    def start(self, node, *flags):
        return self.launch(node, "--links", "links", "--unit", "ms", "--node", node, "--verbose",
                           *flags, KVORUM_W="1")

    def launch(self, node, *arguments, **variables):
        with open(self.dir / f"{node}.log", "w") as log:
            server = subprocess.Popen(
                [os.path.abspath(BINARY), "server", *map(str, arguments)], cwd=self.dir, stdout=log,
                stderr=log, env={**os.environ, **variables})
        self.addCleanup(server.wait)
        self.addCleanup(server.kill)
        return server

    def connect(self):
        run("ready", "-p", self.base + 1, "--wait", "60s")
        return self.enterContext(Connection(self.base + 1))

    def dump(self, connection, last):
        connection.ask("KV.DUMP")
        log = self.dir / "1.log"
        wait_for(lambda: f"dump      {last}" in log.read_text(), "the dump")
        return [line.partition(" dump      ")[2].partition("  ")[0]
                for line in log.read_text().rpartition("KV.DUMP: ok")[2].splitlines()
                if " dump      " in line]

    def test_the_file_and_the_flags_describe_the_cluster(self):
        flags = ("--level", "eventual", "-N", "2", "-W", "2", "-R", "1", "--conflict", "lexical")
        first, _ = (self.start(node, *flags) for node in (1, 2))
        connection = self.connect()
        self.assertRegex(str(connection.ask("KV.FAULT", "STATUS")), "delay 1 2 3ms jitter 1ms")
        self.assertRegex(str(connection.ask("KV.KEYSPACE", "DESCRIBE", "main")),
                         "'n', 2, 'w', 2, 'r', 1, 'conflict', 'lexical'")
        self.assertEqual(self.dump(connection, "(no keys)"), ["(no keys)"])
        for key in "ba":
            connection.ask("SET", key, key.upper())
        self.assertEqual(self.dump(connection, "b"), ["a = A", "b = B"])
        self.assertRegex(run("cli", "-p", self.base, "--table", "dump").stdout, r'"b" +n1:2 ')
        first.terminate()
        first.wait()
        self.assertEqual(self.start(1, "--level", "linearizable").wait(60), 1)
        self.assertIn("create a new cluster", (self.dir / "1.log").read_text())

    def test_arguments_stand_for_flags_and_a_restart_needs_only_the_id(self):
        (self.dir / "config").write_text(f"0 0\n1 h {self.base + 1}\n2 h {self.base}\n")
        first = self.launch(1, 1, "eventual", 2, 1)
        wait_for(lambda: "waits for all 2 servers of config" in (self.dir / "1.log").read_text(),
                 "the advice")
        self.launch(2, "--links", "config", "--node", 2, "--level", "eventual", "-W", 2, "-R", 1)
        self.assertEqual(self.connect().ask("SET", "k", "v"), "OK")
        first.terminate()
        first.wait()
        self.launch(1, 1, KVORUM_FAULTS="false")
        connection = self.connect()
        self.assertIn("'w', 2, 'r', 1", str(connection.ask("KV.KEYSPACE", "DESCRIBE", "main")))
        self.assertEqual(connection.ask("GET", "k"), "v")
        self.assertIn("fault_injection:0", connection.ask("INFO", "everything"))

    def test_a_majority_can_start_without_the_other_servers(self):
        self.base = free_base_port(3)
        (self.dir / "config.json").write_text(json.dumps({
            "addresses": [f"h:{self.base + i}" for i in range(3)], "delays": [[0] * 3] * 3}))
        for node in (1, 2):
            self.launch(node, node, "eventual", 2, 2, "--init", "--without", 3)
        self.assertEqual(self.connect().ask("SET", "k", "v"), "OK")

    def test_delays_are_refused_if_faults_are_turned_off(self):
        self.assertEqual(self.launch(1, 1, "--links", "links", KVORUM_FAULTS="false").wait(60), 2)
        self.assertIn("KVORUM_FAULTS", (self.dir / "1.log").read_text())

    def test_the_dump_of_an_ordered_keyspace_has_a_limit(self):
        for node in (1, 2):
            self.start(node, "--level", "linearizability", "-W", "2", "-R", "2")
        connection = self.connect()
        connection.ask("HSET", "h", "f", "v")
        connection.ask("SET", "s", "v")
        self.assertRegex(str(self.dump(connection, "s")), r"'h = \(\d+ bytes\)', 's = v'")
        connection.ask("MSET", *(word for i in range(1000) for word in (f"k{i}", i)))
        self.assertEqual(len(self.dump(connection, "(more keys)")), 1001)

    def test_servers_with_different_levels_form_no_cluster(self):
        self.start(1, "--level", "eventual")
        second = self.start(2, "--level", "quorum")
        wait_for(lambda: re.search("warn.* cluster", (self.dir / "1.log").read_text()), "a warning")
        self.assertNotEqual(run("ready", "-p", self.base, check=False).returncode, 0)
        second.terminate()
        second.wait()
        shutil.rmtree(self.dir / "server2")
        self.start(2, "--level", "eventual")
        self.connect()

    def test_bad_flags_get_one_error(self):
        for flags, error in (((), "are the nodes 1 to 2"),
                             (("--node", 3), "are the nodes 1 to 2"),
                             ((0,), "even if the file counts from 0"),
                             (("eventual",), "ID: must be a number"),
                             ((1, "strong"), "'strong' is not a valid default level"),
                             ((1, "--node", 2), "--node can be given only once"),
                             (("--node", 1, "--level", "one", "-W", 3), "-W: "),
                             ((1, "one", 1, 3), "-R: "),
                             ((1, "one", "-N", 3), "-N: "),
                             ((1, "linearizable", 2, 3), "-R: "),
                             ((1, "causal", "--conflict", "lexical"), "--conflict: "),
                             (("--node", 1, "--level", "session"), "ALTER main level=session"),
                             (("--node", 1, "--config", "x"), "excludes")):
            done = run("server", "--links", "links", *flags, cwd=self.dir, check=False)
            self.assertEqual((done.returncode, done.stderr.count("\n")), (2, 1), done.stderr)
            self.assertIn(error, done.stderr)
        done = run("server", "--join", f"127.0.0.1:{self.base}", "--data", "joiner", "-W", 2,
                   cwd=self.dir, check=False)
        self.assertEqual(done.returncode, 2)
        self.assertIn("excludes", done.stderr)
        self.assertEqual(os.listdir(self.dir), ["links"])
        self.assertNotIn("session", run("server", "--help").stdout)


if __name__ == "__main__":
    unittest.main()
