"""The procedures of the course systems, in empty directories and with terminals. They use the
default ports, so they run in a network namespace."""
# Test group: processes

import contextlib
import json
import os
import pathlib
import re
import signal
import socket
import sys
import tempfile
import termios
import unittest
import urllib.request

from harness import BINARY, Connection, RespError, run, wait_for
from hosts import enter_private_network
from page_runner import PageRunner, page, steps
from terminal import Terminal

PAGE = "getting-started/course-systems.md"
PROGRAM = os.path.abspath(BINARY)
MATRIX = json.dumps({"addresses": ["a:7401", "b:7402"], "delays": [[0, 1], [1, 0]]})


class Page(unittest.TestCase):
    def test_each_command_beside_an_original_one_is_a_step_of_the_page(self):
        text = page(PAGE)
        commands = re.findall(r"\| `(kvorum [^`]+)`", text.partition("\n## ")[0])
        self.assertGreater(len(commands), 9)
        for command in commands:
            self.assertTrue(any(step.startswith(command) for step, _ in steps(text)), command)

    def test_every_procedure_in_reading_order(self):
        folder = self.enterContext(tempfile.TemporaryDirectory(prefix="kvorum-test-"))
        visualizer = self.enterContext(socket.socket(type=socket.SOCK_DGRAM))
        visualizer.bind(("127.0.0.1", 1234))
        visualizer.settimeout(10)
        course = pathlib.Path(folder, "course")
        reader = self.enterContext(PageRunner(folder, 7001, {"/tmp/course": str(course)}))
        self.assertGreater(reader.follow(PAGE), 50)
        self.assertRegex(visualizer.recv(1024), b"^START,")
        for node, clients in ((1, "12"), (2, "1")):
            rows = (course / f"driver/kvorum-data/output_log{node}.txt").read_text().splitlines()
            self.assertEqual(sorted(row.split(",")[1] for row in rows), sorted(clients * 20))


class Servers(unittest.TestCase):
    def setUp(self):
        self.dir = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def terminal(self, *arguments):
        terminal = Terminal([PROGRAM, *map(str, arguments)], self.dir, os.environ)
        self.addCleanup(terminal.close)
        return terminal

    def start(self, *arguments):
        return self.terminal("server", *arguments)

    def cli(self, *arguments):
        return run("cli", *arguments, cwd=self.dir).stdout

    def rows(self, server):
        """Without their session and time."""
        rows = (self.dir / f"output_log{server}.txt").read_text().splitlines()
        return [re.sub(r"^\d+,(.*),\d{13},", r"\1,", row) for row in rows]

    def test_the_prompt_outlives_log_lines_and_the_server_outlives_its_input(self):
        first, second = (self.start(server, "eventual", 2, 2) for server in (1, 2))
        run("ready", "-p", 7002, "--wait", "60s")
        second.type("put x Äpfel")
        second.expect("OK")
        client = self.terminal("cli", 2)
        second.expect(r"> \Z")
        second.press("get ")
        client.type("delay 300\nget x\ndump")
        client.expect(r'(?s)"Äpfel".*"Äpfel"')
        second.expect(r"dump      x = Äpfel.*\n127.0.0.1:7002> get \Z")
        second.press("x\nshow-all\n")
        second.expect(r'(?s)"Äpfel".*Äpfel.*> \Z')
        self.assertNotIn("dump  ", second.output())
        first.expect(r"> \Z")
        first.press("\x04")
        first.expect("the server runs until Ctrl-C")
        self.assertEqual(self.cli(1, "get", "x"), '"Äpfel"\n')
        self.assertEqual(first.interrupt(), 0)

    def test_a_background_job_leaves_the_terminal_alone_and_prints_its_dump(self):
        jobs = f"{PROGRAM} server 1 eventual 2 & {PROGRAM} server 2 eventual 2 & read; kill %1 %2"
        shell = Terminal(["bash", "-mc", jobs + "; wait"], self.dir, os.environ)
        self.addCleanup(shell.close)
        self.addCleanup(shell.process.wait, 60)
        self.addCleanup(shell.press, "\n")
        run("ready", "-p", 7001, "--wait", "60s")
        self.cli(1, "put", "x", "apple")
        self.cli(1, "dump")
        shell.expect("dump      x = apple")
        self.assertNotIn("7001> ", shell.output())

    def test_ctrl_z_returns_the_terminal_and_the_prompt_follows_the_job(self):
        # Unlike bash, dash leaves the modes of a stopped job's terminal as they are.
        jobs = f"{PROGRAM} server 1; bg; echo detached; read line; echo read $line; fg"
        shell = Terminal(["dash", "-mc", jobs], self.dir, os.environ)
        self.addCleanup(shell.close)

        def echoes():
            return termios.tcgetattr(shell.master)[3] & termios.ECHO
        shell.expect("7001> ")
        server = os.pidfd_open(os.tcgetpgrp(shell.master))
        self.addCleanup(os.close, server)

        @self.addCleanup
        def kill():
            with contextlib.suppress(ProcessLookupError):
                signal.pidfd_send_signal(server, signal.SIGKILL)
        shell.press("exit")
        shell.expect("exit")
        shell.press("\x1a")
        shell.expect("detached")
        self.assertTrue(echoes())
        shell.press("this\n")
        shell.expect("(?s)read this.*7001> exit")
        self.assertFalse(echoes())
        shell.press("\n")
        self.assertEqual(shell.process.wait(60), 0)

    def test_the_log_has_each_request_and_continues_after_a_restart(self):
        first, second = (self.start(server, "linearizability") for server in (1, 2))
        run("ready", "-p", 7001, "--wait", "60s")
        with Connection(7001) as connection:
            for command in ("GET a", "SET a 1,2", "SET a 3 NX", "SET b 4 XX", "INCRBY n 5",
                            "PING", "DEL n"):
                connection.ask(*command.split())
            self.assertRaises(RespError, connection.ask, "INCR", "a")
            connection.ask("GET", "a")
        urllib.request.urlopen(urllib.request.Request(
            "http://127.0.0.1:9001/put", b'{"key":"a","value":"5"}', method="PUT")).close()
        self.assertEqual(first.interrupt(), 0)
        self.start(1)
        run("ready", "-p", 7001, "--wait", "60s")
        self.cli(1, "put", "a", 6)
        self.assertEqual(self.rows(1), [
            "1,get,a,req,", "1,get,a,resp,", "1,put,a,req,1%2C2", "1,put,a,resp,1%2C2",
            "1,cas,a,req,3,", "1,cas,a,resp,,", "1,put,b,req,4",
            "2,incr,n,req,5", "2,incr,n,resp,5", "2,delete,n,req,", "2,delete,n,resp,",
            "2,incr,a,req,1", "3,get,a,req,", "3,get,a,resp,1%2C2",
            "4,put,a,req,5", "4,put,a,resp,5", "5,put,a,req,6", "5,put,a,resp,6"])
        with socket.create_connection(("127.0.0.1", 7002)) as pipeline:
            pipeline.sendall(b"GET a\r\nGET a\r\nPING\r\nSET a 7\r\nGET a\r\n" * 20)
            wait_for(lambda: len(self.rows(2)) == 160, "all responses")
        done = run("check", "--model", "linearizable", "output_log1.txt", cwd=self.dir)
        self.assertIn("the 2 logs of this run", done.stderr)
        self.assertNotIn("warning", done.stderr)
        self.cli(2, "SET", "a", 8, "EX", 100)
        second.expect("output_log2.txt has no row for SET")
        self.cli(1, "get", "a")
        done = run("check", "output_log1.txt", cwd=self.dir, check=False)
        self.assertEqual(done.returncode, 2)
        self.assertIn("output_log2.txt:161: the log lacks the effect of SET", done.stderr)

    def test_w_and_r_decide_the_number_of_servers_which_a_restart_keeps(self):
        servers = [self.start(server, "eventual", 4, 1) for server in (1, 2, 3, 4)]
        servers[0].expect("there are 4 servers on the loopback address, ports 7001 to 7004")
        run("ready", "-p", 7004, "--wait", "60s")
        self.assertEqual(servers[3].interrupt(), 0)
        self.start(4).expect("server 4 is node 4 of 4, at level eventual")
        run("ready", "-p", 7004, "--wait", "60s")
        self.assertEqual(self.cli(4, "put", "x", 1), "OK\n")

    def test_a_directory_keeps_its_node_and_level(self):
        (self.dir / "config.json").write_text(MATRIX)
        for first, second, node, level in (((1,), (1, "eventual"), 2, "eventual"),
                                           ((2, "sequential"), (2,), 2, "sequential")):
            for arguments in (first, second):
                server = self.start(*arguments)
                server.expect(f"server {first[0]} is node {node} of 2, at level {level},")
                server.expect("7402> ")
                self.assertEqual(server.interrupt(), 0)

    def test_a_client_counts_as_the_servers_do_and_another_level_is_refused(self):
        (self.dir / "config.json").write_text(MATRIX)
        first, _ = (self.start(server) for server in (0, 1))
        run("ready", "-p", 7401, "--wait", "60s")
        for server in (0, 1):
            self.assertIn(f"tcp_port:{7401 + server}", self.cli(server, "--table", "info"))
        self.cli(0, "put", "x", 1, "all")
        self.assertEqual(first.interrupt(), 0)
        self.start(0, "linearizability").expect("remove server0 and the others' directories")

    def test_an_id_without_a_server_gets_one_error_and_creates_nothing(self):
        def refuses(*arguments, error):
            done = run(*arguments, cwd=self.dir, check=False)
            self.assertEqual((done.returncode, done.stderr.count("\n")), (2, 1), done.stderr)
            self.assertIn(error, done.stderr)
        refuses("server", 3, "eventual", 2, 2, error="a line 'id ip port' for each server")
        refuses("server", 5, "linearizability", 3, 3, error="there are 4 servers")
        refuses("server", 0, error='"delays": [[0, 10], [10, 0]]')
        refuses("cli", 0, error="there is no server 0")
        refuses("cli", 2, "-p", 7001, error="excludes")
        refuses("cli", "--random", "get", "x", error="exclude each other")
        (self.dir / "config.json").write_text(MATRIX)
        refuses("server", 2, error="are the nodes 0 to 1")
        refuses("server", 0, "eventual", error="1 to 2 with a level, and 0 to 1 without one")
        refuses("cli", 3, error="config.json has the servers 1 to 2")
        self.assertEqual(os.listdir(self.dir), ["config.json"])


if __name__ == "__main__":
    if not enter_private_network():
        print("skipped: this system does not allow user namespaces")
        sys.exit(77)
    unittest.main()
