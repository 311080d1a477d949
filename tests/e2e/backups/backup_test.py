"""kvorum backup and kvorum restore, with real processes and files."""
# Test group: processes

import fcntl
import gzip
import os
import pathlib
import random
import re
import shutil
import signal
import subprocess
import threading
import unittest

from harness import (BINARY, ClusterTest, Connection, encode, free_base_port, run, wait_for)

PAGE = pathlib.Path(__file__).resolve().parents[3] / "docs" / "operating" / "backup.md"
ACCOUNTS = 50


class Backups(ClusterTest):
    extra = ("--databases", 3)

    def setUp(self):
        super().setUp()
        self.folder = pathlib.Path(self.cluster.dir)
        self.file = self.folder / "backup"
        self.new = self.folder / "new"

    def back_up(self, node=2):
        return run("backup", "-p", self.cluster.port(node), "--out", self.file)

    def start_restored(self, nodes):
        port = free_base_port(nodes)
        run("restore", self.file, "--data", self.new, "--nodes", nodes, "--base-port", port)
        self.addCleanup(run, "cluster", "stop", "--data", self.new)
        run("cluster", "start", "--data", self.new, "--detach")
        return self.enterContext(Connection(port + nodes - 1))

    def transfer(self, node, stop):
        with self.cluster.connect(node) as client:
            while not stop.is_set():
                amount = random.randrange(1, 10)
                source, target = random.sample(range(ACCOUNTS), 2)
                client.send_raw(encode("MULTI") + encode("DECRBY", source, amount)
                                + encode("INCRBY", target, amount) + encode("EXEC"))
                for _ in range(4):
                    client.read()

    def count_in_turn(self, stop):
        """Raises database 1's counter and then database 2's, through different nodes."""
        with self.cluster.connect(1) as first, self.cluster.connect(3) as second:
            first.ask("SELECT", 1)
            second.ask("SELECT", 2)
            while not stop.is_set():
                first.ask("INCR", "n")
                second.ask("INCR", "n")

    def test_a_backup_under_load_is_a_consistent_cut(self):
        self.cluster.ask(1, "MSET", *(word for i in range(ACCOUNTS) for word in (i, 100)))
        stop = threading.Event()
        threads = [threading.Thread(target=self.transfer, args=(node, stop)) for node in (1, 3)]
        threads.append(threading.Thread(target=self.count_in_turn, args=(stop,)))
        for thread in threads:
            thread.start()
        try:
            with self.cluster.connect(2) as client:
                client.ask("SELECT", 2)
                wait_for(lambda: int(client.ask("GET", "n") or 0) > 20, "the load")
            self.back_up()
        finally:
            stop.set()
            for thread in threads:
                thread.join()
        client = self.start_restored(5)
        balances = [int(balance) for balance in client.ask("MGET", *range(ACCOUNTS))]
        self.assertEqual(sum(balances), 100 * ACCOUNTS)
        self.assertNotEqual(set(balances), {100})
        first, second = (client.ask("SELECT", db) and int(client.ask("GET", "n")) for db in (1, 2))
        self.assertGreater(second, 20)
        self.assertIn(first - second, (0, 1))

    def test_bad_input_changes_nothing(self):
        self.cluster.ask(1, "SET", "k", "x" * 100_000)
        self.back_up()
        self.assertEqual(self.file.stat().st_mode & 0o777, 0o600)
        whole = self.file.read_bytes()
        for contents, cause in ((whole[:-1], "incomplete"), (b"", "incomplete"),
                                (whole.replace(b"xx", b"xy", 1), "damaged"),
                                (b"REDIS0011" + whole, "not a kvorum backup"),
                                (gzip.compress(whole), "decompress it")):
            self.file.write_bytes(contents)
            for command in (("backup", "--verify", self.file),
                            ("restore", self.file, "--data", self.new / "below")):
                done = run(*command, check=False)
                self.assertEqual(done.returncode, 1)
                self.assertIn(cause, done.stderr)
            self.assertFalse(self.new.exists())
        self.file.write_bytes(whole)
        original = pathlib.Path(self.cluster.data) / "cluster.toml"
        for flags, cause in ((("--data", self.cluster.data), "never overwrites"),
                             (("--data", self.file), "a file is in the way"),
                             (("--data", self.new, "--config", original, "--node", 1),
                              "the id of the cluster")):
            done = run("restore", self.file, *flags, check=False)
            self.assertEqual(done.returncode, 2)
            self.assertIn(cause, done.stderr)
        limited = subprocess.run(["prlimit", "--fsize=50000", BINARY, "restore", self.file,
                                  "--data", self.new], capture_output=True, check=False)
        self.assertEqual(limited.returncode, 1, limited.stderr)
        self.assertFalse(self.new.exists())
        self.assertEqual(self.cluster.ask(1, "STRLEN", "k"), 100_000)

    def test_a_failed_restore_never_empties_a_directory_that_another_process_holds(self):
        self.cluster.ask(1, "SET", "k", "x" * 4_000_000)
        self.back_up()
        command = [BINARY, "restore", "-", "--data", self.new]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stderr=subprocess.PIPE) as restore:
            restore.stdin.write(self.file.read_bytes()[:-1])
            restore.stdin.flush()
            wait_for((self.new / "node3" / "CURRENT").exists, "the data directories")
            # With a new lock file, this process can take the database over.
            held = self.new / "node1"
            (held / "LOCK").unlink()
            lock = self.enterContext((held / "LOCK").open("w"))
            fcntl.lockf(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            self.assertIn(b"nothing was restored", restore.communicate()[1])
        self.assertTrue((held / "CURRENT").exists())
        self.assertEqual(list(self.new.iterdir()), [held])

    def test_a_path_through_a_missing_directory_does_not_hide_existing_data(self):
        self.back_up()
        config = self.folder / "new.toml"
        config.write_text('cluster = "aa"\n[[node]]\nid = 1\nresp_port = 7001\npeer_port = 8001\n')
        self.new.mkdir()
        (self.new / "file").write_text("kept")
        done = run("restore", self.file, "--config", config, "--node", 1,
                   "--data", self.folder / "missing" / ".." / "new", check=False)
        self.assertEqual(done.returncode, 2)
        self.assertIn("never overwrites", done.stderr)
        self.assertEqual(list(self.new.iterdir()), [self.new / "file"])

    def test_an_interrupted_backup_leaves_the_previous_file(self):
        self.file.write_text("previous")
        for node in (1, 3):
            self.cluster.kill(node)
        backup = subprocess.Popen(
            [BINARY, "backup", "-p", str(self.cluster.port(2)), "--out", self.file],
            stderr=subprocess.PIPE, text=True)
        wait_for(lambda: "backup started" in (self.folder / "data/node2.log").read_text(), "it")
        backup.send_signal(signal.SIGTERM)
        self.assertIn("no backup was made", backup.communicate()[1])
        self.assertEqual(backup.returncode, 1)
        self.assertEqual([path.read_text() for path in self.folder.glob("backup*")], ["previous"])

    def test_each_host_restores_its_own_node_and_the_password_survives(self):
        self.cluster.ask(1, "SET", "k", "v")
        self.cluster.ask(1, "ACL", "SETUSER", "default", "resetpass", ">secret")
        done = run("backup", "-p", self.cluster.port(1), "--out", self.file, check=False)
        self.assertIn("NOAUTH", done.stderr)
        run("backup", "-p", self.cluster.port(1), "--out", self.file,
            env={**os.environ, "KVORUM_PASSWORD": "secret"})
        local = self.folder / "local"
        run("restore", self.file, "--data", local, "--nodes", 1, "--base-port", free_base_port(1))
        for login in ({}, {"KVORUM_PASSWORD": "wrong"}):
            done = run("cluster", "start", "--data", local, "--detach", check=False,
                       env={**os.environ, **login})
            self.assertIn("needs the cluster's password in KVORUM_PASSWORD", done.stderr)
        port, config = free_base_port(), self.folder / "new.toml"
        config.write_text('cluster = "00000000000000aa"\n' + "".join(
            f"[[node]]\nid = {10 + i}\nresp_port = {port + i}\npeer_port = {port + 1000 + i}\n"
            for i in range(3)))
        for node in (10, 11, 12):
            flags = ["--config", config, "--node", str(node), "--data", self.new / str(node)]
            run("restore", self.file, *flags)
            server = subprocess.Popen([BINARY, "server", "--init", *flags],
                                      stderr=subprocess.DEVNULL)
            self.addCleanup(server.wait)
            self.addCleanup(server.kill)
        client = self.enterContext(wait_for(lambda: Connection(port + 2), "node 12"))
        wait_for(lambda: client.ask("AUTH", "secret"), "the users")
        self.assertEqual(wait_for(lambda: client.ask("GET", "k"), "a leader"), "v")

    def test_the_commands_of_the_manual(self):
        self.cluster.ask(1, "SET", "greeting", "hello")
        self.cluster.ask(1, "KV.KEYSPACE", "DROP", "fast")
        self.cluster.ask(1, "KV.KEYSPACE", "CREATE", "db3")
        with self.cluster.connect(1) as client:
            client.ask("SELECT", 3)
            client.ask("SET", "cart", "milk")
        port = free_base_port(5)
        shutil.copy(os.path.join(self.cluster.data, "cluster.toml"), self.folder)
        script = "".join(re.findall(r"```sh\n(.*?)```", PAGE.read_text(), re.S))
        ports = {"7001": self.cluster.port(1), "7101": port}
        script = re.sub("7001|7101", lambda found: str(ports[found[0]]), script)
        self.addCleanup(run, "cluster", "stop", "--data", self.folder / "restored", check=False)
        path = os.path.dirname(os.path.abspath(BINARY)) + os.pathsep + os.environ["PATH"]
        said = subprocess.check_output(["bash", "-eo", "pipefail", "-c", script], text=True,
                                       cwd=self.folder, env={**os.environ, "PATH": path})
        self.assertEqual(said.count("The backup is intact: 2 keys"), 2)
        self.assertEqual(said.count("Imported 1 key"), 2)
        self.assertIn("\nhello\n", said)


if __name__ == "__main__":
    unittest.main(verbosity=2)
