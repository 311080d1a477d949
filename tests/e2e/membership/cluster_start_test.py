"""`kvorum cluster start`: quorum flags at an ordered level, its banner, and files with secrets."""
# Test group: processes

import http.client
import json
import os
import re
import shlex
import shutil
import socket
import subprocess
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor

from harness import BINARY, DEADLINE, Connection, free_base_port, run, wait_for


class ClusterStart(unittest.TestCase):
    def setUp(self):
        self.dir = tempfile.mkdtemp(prefix="kvorum-start-")
        self.addCleanup(shutil.rmtree, self.dir)
        self.data = os.path.join(self.dir, "data")
        self.addCleanup(run, "cluster", "stop", "--data", self.data, check=False)
        self.base = free_base_port(3)

    def start(self, *flags, **options):
        return run("cluster", "start", "--data", self.data, "--base-port", self.base,
                   "--sentinel", 0, "--detach", *flags, **options)

    def mode(self, name):
        return os.stat(os.path.join(self.data, name)).st_mode & 0o777

    def test_linearizable_accepts_quorums_up_to_a_majority(self):
        for flag in ("-W", "-R"):
            done = self.start("--level", "linearizable", flag, 3, check=False)
            self.assertEqual(done.returncode, 2, done.stderr)
        for _ in ("a new cluster", "the existing one"):
            self.start("--nodes", 2, "--level", "linearizability", "-W", 2, "-R", 2)
            self.assertEqual(run("cli", "-p", self.base, "INCR", "n").returncode, 0)
            run("cluster", "stop", "--data", self.data)

    def test_the_shell_in_the_banner_fails_over(self):
        flags = shlex.split(re.search("(?m)^Try:.* cli (.*)$", self.start().stdout)[1])
        run("cli", *flags, "SET", "fruit", "plum")
        run("cluster", "kill", 1, "--hard", "--data", self.data)
        self.assertIn("plum", run("cli", *flags, "GET", "fruit").stdout)

    def get(self, path):
        connection = http.client.HTTPConnection("127.0.0.1", self.base + 2000, timeout=15)
        self.addCleanup(connection.close)
        connection.request("GET", path)
        response = connection.getresponse()
        return response.status, json.load(response)

    def test_a_node_that_loads_says_so(self):
        self.start("--nodes", 1)
        run("cli", "-p", self.base, "SET", "fruit", "plum")
        run("cluster", "kill", 1, "--data", self.data)
        # A pipe in place of the first file that the node reads stands for a slow disk.
        path = os.path.join(self.data, "node1", "FORMAT")
        os.rename(path, path + ".kept")
        os.mkfifo(path)
        report = "loading data: opening the data directory"
        with open(os.path.join(self.data, "cluster.toml"), "r+", encoding="utf-8") as config:
            text = re.sub(r"(?m)^log_level\b.*\n", "", config.read())
            config.seek(0)
            config.write('log_level = "warn"\n' + text)  # the log has no reports then
            config.truncate()
        with ThreadPoolExecutor() as pool, open(path, "r+b", buffering=0) as pipe:
            restart = pool.submit(run, "cluster", "restart", 1, "--data", self.data)
            wait_for(lambda: report in run("cluster", "status", "--data", self.data).stdout, report)
            self.assertEqual(self.get("/healthz")[0], 200)
            self.assertEqual(self.get("/readyz"),
                             (503, {"reads": "loading", "writes": "loading", "reason": report}))
            self.assertRaises(ConnectionRefusedError, Connection, self.base)
            self.assertFalse(restart.done())
            os.rename(path + ".kept", path)
            with open(path, "rb") as kept:
                pipe.write(kept.read())
        restart.result()
        wait_for(lambda: self.get("/readyz")[0] == 200, "the node's own HTTP port")
        self.assertIn("plum", run("cli", "-p", self.base, "GET", "fruit").stdout)

    def stall_the_next_start(self):
        """Leaves a stopped node whose next start waits for a pipe, as for a slow disk."""
        self.start("--nodes", 1)
        run("cluster", "kill", 1, "--data", self.data)
        path = os.path.join(self.data, "node1", "FORMAT")
        os.rename(path, path + ".kept")
        os.mkfifo(path)
        self.addCleanup(os.close, os.open(path, os.O_RDWR))

    def server_arguments(self):
        return ["server", "--node", "1", "--config", os.path.join(self.data, "cluster.toml"),
                "--data", os.path.join(self.data, "node1")]

    def start_loading_server(self):
        self.stall_the_next_start()
        server = subprocess.Popen([BINARY, *self.server_arguments()], stderr=subprocess.PIPE,
                                  text=True)
        self.addCleanup(server.communicate)
        self.addCleanup(server.kill)
        self.assertTrue(any("loading data" in line for line in server.stderr))
        return server

    def test_a_node_that_loads_handles_sigterm(self):
        server = self.start_loading_server()
        server.terminate()
        # The default action, which process 1 lacks, would give -15.
        self.assertEqual(server.wait(DEADLINE), 0)

    def test_no_other_program_takes_the_port_of_a_node_that_loads(self):
        self.start_loading_server()
        with self.assertRaisesRegex(OSError, "in use"):
            socket.create_server(("127.0.0.1", self.base)).close()

    def test_a_taken_port_or_socket_is_reported_before_the_node_loads(self):
        self.stall_the_next_start()
        with socket.create_server(("127.0.0.1", self.base)):
            done = run(*self.server_arguments(), check=False)
        self.assertIn(f"port {self.base} is in use", done.stderr)
        path = os.path.join(self.dir, "socket")
        with socket.create_server(path, family=socket.AF_UNIX):
            done = run(*self.server_arguments(), "--unix-socket", path, check=False)
        self.assertIn(f"cannot listen on {path}", done.stderr)

    def test_a_configuration_with_a_password_is_private(self):
        os.mkdir(self.data)
        with open(os.path.join(self.data, "cluster.toml.new"), "w", encoding="utf-8") as leftover:
            os.fchmod(leftover.fileno(), 0o666)
            options = {"env": {**os.environ, "KVORUM_PASSWORD": "secret"}, "umask": 0}
            self.start("--nodes", 1, "--requirepass", **options)
            self.assertEqual(os.fstat(leftover.fileno()).st_size, 0, "others may have it open")
        self.assertEqual(self.mode("cluster.toml"), 0o600)
        run("cluster", "add", "--data", self.data, **options)
        self.assertEqual(self.mode("cluster.toml"), 0o600)


if __name__ == "__main__":
    unittest.main(verbosity=2)
