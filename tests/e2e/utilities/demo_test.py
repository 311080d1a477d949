"""`kvorum demo`: what each demonstration prints, that it can fail, and that it cleans up."""
# Test group: check

import fcntl
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile
import tomllib
import unittest
from unittest import mock

from harness import BINARY, DEADLINE, LIBRARIES, ROOT, Connection, run, wait_for

SUCCESS = "Every outcome was as expected"


class DemoTest(unittest.TestCase):
    def setUp(self):
        self.dir = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="kvorum-")))
        self.place = {"cwd": self.dir, "env": {**os.environ, "TMPDIR": str(self.dir)}}

    def assert_nothing_is_left(self):
        self.assertEqual(list(self.dir.iterdir()), [])
        self.assertEqual(subprocess.run(["pgrep", "-f", str(self.dir)], check=False).returncode, 1)

    def expect(self, name, *patterns, program=os.path.abspath(BINARY)):
        """The demonstration succeeds, and prints these in this order."""
        done = subprocess.run([program, "demo", name], capture_output=True, text=True,
                              timeout=2 * DEADLINE, check=False, **self.place)
        self.assertEqual((done.returncode, done.stderr), (0, ""), done.stdout)
        rest = done.stdout
        for pattern in (*patterns, SUCCESS):
            found = re.search(pattern, rest)
            self.assertTrue(found, f"{pattern} is missing in:\n{done.stdout}")
            rest = rest[found.end():]
        self.assert_nothing_is_left()
        return done.stdout


class Output(DemoTest):
    def test_sequential_with_a_program_outside_the_checkout(self):
        self.enterContext(mock.patch.dict(os.environ, LD_LIBRARY_PATH=LIBRARIES))
        installed = shutil.copy(BINARY, self.enterContext(tempfile.TemporaryDirectory()))
        self.expect("sequential", "put x = 1: ok", "hold 3", "put x = 2: ok",
                    r"client 1 at node 3 .* get x: 1\n", "yes  sequential holds",
                    "yes  linearizable is violated", program=installed)

    def test_quorum(self):
        self.expect("quorum", "N = 3, W = 2, R = 2", r"node 1> put x 1\s+OK", "node 1 got SIGKILL",
                    r'now connected to node 2.*\s+"1"', r"node 2> put x 2\s+OK",
                    r'node 2> get x one\s+.*now connected to node 3.*\s+"2"',
                    r"node 3> put x 3\s+\(error\) NOQUORUM 1 of 3 replicas are up, w=2",
                    "node 2 is running", r'node 3> get x\s+"2"')

    def test_vector_clocks(self):
        self.expect("vector-clocks", r"4 +\{n1:\d+,n2:\d+\} +equal", '"pear"', '"cherry"',
                    r"1 +\{.*\} +concurrent with 2; ahead of 3, 4", r"3 +\{.*\} +behind 1, 2",
                    "conflict  k = pear of node 1 lost to a concurrent write of node 2",
                    *[r"\} +equal"] * 4)

    def test_levels(self):
        self.expect("levels",
                    "nodes: linearizable", "put a = 10: ok", "get a: failed",
                    "yes  linearizable holds",
                    "nodes: sequential", "put b = 20: (failed|unknown)", "get a: 0",
                    "yes  sequential holds", "yes  linearizable is violated",
                    "nodes: eventual", "get b: 0", "put b = 20: ok", "get a: 0",
                    "yes  convergence holds", "yes  sequential is violated")

    def test_read_repair(self):
        self.expect("read-repair", r'node 3> get x one\s+"old"', "behind 1, 2",
                    r'node 1> get x all\s+"new"', r"repair +x = new to node 3 \(read repair\)",
                    r'node 3> get x one\s+"new"')

    def test_the_readme_has_a_row_for_each(self):
        listed = re.findall(r"^kvorum demo \S+", run("demo").stdout, re.M)
        readme = pathlib.Path(ROOT, "README.md").read_text()
        self.assertEqual(len(listed), 5)
        self.assertCountEqual(re.findall(r"\| `(kvorum demo \S+)` \|$", readme, re.M), listed)
        self.assertEqual(run("demo", "paxos", check=False).returncode, 2)


class Failures(DemoTest):
    def start_paused(self, name):
        """Starts a demonstration whose output pipe is full before its first step. Returns the
        process, the pipe, and a connection to node 1."""
        introduction = self.expect(name).partition("\n1. ")[0]
        reader, writer = os.pipe()
        capacity = fcntl.fcntl(writer, fcntl.F_SETPIPE_SZ, 4096)
        os.write(writer, b"\n" * (capacity - len(introduction)))
        process = self.enterContext(subprocess.Popen(
            [os.path.abspath(BINARY), "demo", name], stdout=writer, stderr=subprocess.PIPE,
            text=True, **self.place))
        self.addCleanup(process.kill)
        os.close(writer)
        pipe = self.enterContext(open(reader, encoding="utf-8"))
        config = wait_for(lambda: next(self.dir.glob("*/1/cluster.toml"), None), "the cluster")
        port = tomllib.loads(config.read_text())["node"][0]["resp_port"]
        run("ready", "-p", port, "--wait", DEADLINE)
        return process, pipe, self.enterContext(Connection(port))

    def assert_fails(self, process, output, reason):
        self.assertNotIn(SUCCESS, output)
        self.assertIn(f"the demonstration failed: {reason}", process.stderr.read(), output)
        self.assertEqual(process.wait(DEADLINE), 1)
        self.assert_nothing_is_left()

    def test_a_shell_command_with_another_result(self):
        process, pipe, node = self.start_paused("read-repair")
        wait_for(lambda: node.ask("KV.AT", "all", "SET", "x", "taken"), "a write")
        output = pipe.read()
        self.assertIn("exists already", output)
        self.assert_fails(process, output, "`insert x old all` did not have the expected result")

    def test_a_history_without_the_stale_read(self):
        process, pipe, node = self.start_paused("sequential")
        wait_for(lambda: node.ask("KV.POLICY", "SET", "main", "x", "linearizable"), "a policy")
        output = pipe.read()
        self.assertIn("NO   linearizable is violated", output)
        self.assert_fails(process, output, "the history is not the expected one")

    def test_a_partitioned_node_that_serves_a_read(self):
        process, pipe, node = self.start_paused("levels")
        wait_for(lambda: node.ask("KV.POLICY", "SET", "main", "a", "sequential"), "a policy")
        self.assert_fails(process, pipe.read(), "the requests to node 3 did not all fail")

    def test_ctrl_c(self):
        process, pipe, _ = self.start_paused("quorum")
        process.send_signal(signal.SIGINT)
        self.assert_fails(process, pipe.read(), "interrupted")


if __name__ == "__main__":
    unittest.main(verbosity=2)
