#!/usr/bin/env python3
"""What a node does for someone who has chosen nothing: passwords, files and first settings."""
# Test group: check

import os
import pathlib
import shutil
import socket
import subprocess
import unittest

from harness import BINARY, Cluster, RespError, run, wait_for
from servers import ServersTest

ONE_NODE = ["127.0.0.1"]


class DefaultsTest(ServersTest):
    def stop(self, *nodes):
        for node in nodes:
            self.servers[node].terminate()
            self.servers[node].wait(60)

    def expect_refusal(self, node, text):
        self.assertEqual(self.servers[node].wait(60), 1, self.read(f"log{node}"))
        self.assertIn(text, "".join(self.read(f"log{node}").splitlines()[-2:]))

    def ask_as(self, password, node, *args):
        with self.connect(node) as connection:
            connection.ask("AUTH", "default", password)
            return connection.ask(*args)


class ProtectedMode(DefaultsTest):
    def test_each_port_beyond_loopback_needs_a_password(self):
        self.configure(ONE_NODE)
        for flag, ports in (("--bind", "ports"), ("--bind-http", "client ports"),
                            ("--bind-peers", "peer port")):
            self.start(1, flag, "0.0.0.0")
            self.expect_refusal(1, f"node's {ports} without a password. Set one with requirepass")
            self.assertIn("KVORUM_PROTECTED_MODE=false", self.read("log1"))
        self.start(1, "--bind-peers", "0.0.0.0", KVORUM_PEER_SECRET="s" * 32)
        self.wait_for_writes()

    def test_a_password_or_disabled_user_in_the_data_counts(self):
        self.configure(ONE_NODE)
        self.start(1)
        self.wait_for_writes()
        self.ask(1, "ACL", "SETUSER", "admin", "on", ">root", "~*", "+@all")
        self.ask(1, "ACL", "SETUSER", "default", "off")
        self.stop(1)
        self.start(1, "--bind", "0.0.0.0")
        self.expect_refusal(1, "without a password")  # for the peer port
        self.start(1, "--bind", "0.0.0.0", "--bind-peers", "127.0.0.1")
        with wait_for(lambda: self.connect(1), "the node") as admin:
            admin.ask("AUTH", "admin", "root")
            with self.assertRaisesRegex(RespError, "must keep a password"):
                admin.ask("ACL", "SETUSER", "default", "on")
            admin.ask("ACL", "SETUSER", "default", "on", ">secret")
        self.stop(1)
        self.start(1, "--bind", "0.0.0.0")
        wait_for(lambda: self.ask_as("secret", 1, "SET", "k", "v"), "a write")

    def test_a_joiner_does_not_expose_an_open_cluster(self):
        self.configure(ONE_NODE)
        self.start(1)
        self.wait_for_writes()
        for login in ({}, {"KVORUM_PASSWORD": "any is accepted"}):
            self.launch(2, "--join", f"127.0.0.1:{self.port(1)}", "--port", str(self.port(2)),
                        "--data", self.path("node2"), "--bind", "0.0.0.0", **login)
            self.expect_refusal(2, "without a password")
        self.assertNotIn(str(self.port(2)), str(self.ask(1, "KV.MEMBERS")))

    def test_a_password_closes_the_memcached_port_until_it_has_a_user(self):
        self.configure(ONE_NODE)
        port = self.port(1) + 3000
        for flags, reply in (((), b"--plain-user"), (("--plain-user", "default"), b"VALUE k")):
            self.start(1, "--memcached", str(port), *flags, KVORUM_REQUIREPASS="secret")
            wait_for(lambda: self.ask_as("secret", 1, "SET", "k", "v"), "a write")
            with socket.create_connection(("127.0.0.1", port), 10) as client:
                client.sendall(b"get k\r\n")
                self.assertIn(reply, client.makefile("rb").readline())
            self.stop(1)

    def test_a_restore_applies_the_new_password_after_acl_changes(self):
        self.configure(ONE_NODE)
        self.start(1, KVORUM_REQUIREPASS="first")
        wait_for(lambda: self.ask_as("first", 1, "SET", "k", "v"), "a write")
        self.ask_as("first", 1, "ACL", "SETUSER", "default", "resetpass", ">second")
        run("backup", "-p", self.port(1), "--out", self.path("backup"),
            env={**os.environ, "KVORUM_PASSWORD": "second"})
        self.write("cluster.toml", self.read("cluster.toml").replace("a55", "b66"))
        for setting, password in (("first", "first"), ("third", "third"), ("", "second")):
            self.stop(1)
            shutil.rmtree(self.path("node1"))
            run("restore", self.path("backup"), "--config", self.path("cluster.toml"), "--node", 1,
                "--data", self.path("node1"))
            self.start(1, "--bind-http", "0.0.0.0", KVORUM_REQUIREPASS=setting)
            wait_for(lambda: self.ask(1, "KV.READY") == "reads:ready writes:ready", "the node")
            self.assertEqual(self.ask_as(password, 1, "GET", "k"), "v")
            other = "first" if password == "second" else "second"
            self.assertRaisesRegex(RespError, "WRONGPASS", self.ask_as, other, 1, "PING")


class LoneBootstrap(DefaultsTest):
    def grow_and_lose_the_first_disk(self, cluster, password, setting='requirepass = "first"',
                                     is_configured=False, is_rolled_back=False, founders=(1,)):
        def join(node, **environment):
            self.launch(node, "--join", f"127.0.0.1:{self.port(1)}", "--port", str(self.port(node)),
                        "--data", self.path(f"node{node}"), KVORUM_PASSWORD="first", **environment)
        joiners = [node for node in (1, 2, 3) if node not in founders]
        self.configure(ONE_NODE * len(founders), setting + "\ndatabases = 1")
        self.write("cluster.toml", self.read("cluster.toml").replace("a55", cluster))
        for node in founders:
            self.start(node)
        wait_for(lambda: self.ask_as("first", 1, "SET", "k", "real"), "a write")
        for node in joiners:
            join(node, **{"KVORUM_REQUIREPASS": "first"} if is_configured else {})
            wait_for(lambda node=node: self.ask_as("first", node, "GET", "k"), "the join")
        run("members", "-p", self.port(1), "wait", env={**os.environ, "KVORUM_PASSWORD": "first"})
        if is_configured:
            self.stop(joiners[0])
            join(joiners[0], KVORUM_REQUIREPASS=password)
        elif is_rolled_back:
            self.stop(1)
            self.start(1, KVORUM_REQUIREPASS=password)
        else:
            self.ask_as("first", 1, "ACL", "SETUSER", "default", "resetpass", ">" + password)
        for node in (1, 2, 3):
            wait_for(lambda node=node: len(self.ask_as(password, node, "KV.MEMBERS", "PASSWORDS"))
                     == 1, "the end of the previous password")
        self.stop(1, 2, 3)
        for node in founders:
            shutil.rmtree(self.path(f"node{node}"))
            self.start(node)
        wait_for(lambda: self.ask_as("first", 1, "SET", "k", "stray"), "the empty cluster")
        for node in joiners:
            join(node)
        company = "alone" if len(founders) == 1 else "with node"
        for node in founders:
            self.expect_refusal(node, f"has bootstrapped an empty cluster {company}")
        self.start(1)
        self.expect_refusal(1, "superseded")

    def test_it_stops_keeps_its_files_and_can_rejoin(self):
        self.grow_and_lose_the_first_disk("a55", "first")
        os.rename(self.path("node1"), self.path("stray"))
        self.start(1, "--join", f"127.0.0.1:{self.port(2)}", KVORUM_PASSWORD="first")
        wait_for(lambda: self.ask_as("first", 1, "GET", "k") == "real", "the real data")
        self.stop(1, 2, 3)
        os.remove(self.path("stray/superseded"))
        self.launch(1, "--node", "1", "--config", self.path("cluster.toml"), "--data",
                    self.path("stray"))
        wait_for(lambda: self.ask_as("first", 1, "GET", "k") == "stray", "its own data")

    def test_it_stops_with_a_generated_id_and_an_outdated_password(self):
        self.grow_and_lose_the_first_disk("auto", "second")

    def test_it_stops_if_another_node_has_changed_requirepass(self):
        self.grow_and_lose_the_first_disk("a55", "second", is_configured=True)

    def test_several_founders_stop_if_another_node_has_changed_requirepass(self):
        self.grow_and_lose_the_first_disk("a55", "second", is_configured=True, founders=(1, 2))

    def test_it_stops_if_its_requirepass_is_rolled_back(self):
        self.grow_and_lose_the_first_disk("a55", "second", is_rolled_back=True)

    def test_it_stops_if_the_cluster_got_its_password_by_acl(self):
        self.grow_and_lose_the_first_disk("a55", "second", setting="")


class BootstrapSettings(DefaultsTest):
    FIRST = {"KVORUM_LEVEL": "eventual", "KVORUM_DATABASES": "2"}

    def test_a_changed_setting_is_refused_until_the_cluster_has_it(self):
        self.configure(ONE_NODE)
        self.start(1, **self.FIRST)
        wait_for(lambda: self.ask(1, "SET", "k", "v"), "a write")
        self.stop(1)
        for name, value, remedy in (
                ("LEVEL", "linearizable", "create a new cluster"),
                ("LEVEL", "causal", "create a new cluster"),
                ("PARTITIONS", "5", "create a new cluster"),
                ("CONFLICT", "siblings", "create a new cluster"),
                ("STORE", "mem", "has store = rocks"),
                ("MAX_VALUE_BYTES", "1000", "has max_value_bytes = 16777216"),
                ("DATABASES", "3", "KV.KEYSPACE CREATE"),
                ("DURABILITY", "fsync", "KV.KEYSPACE ALTER main durability=fsync")):
            self.start(1, **self.FIRST | {f"KVORUM_{name}": value})
            self.expect_refusal(1, remedy)
            self.assertIn(f"{name.lower()} = {value}", self.read("log1"))
        self.start(1, **self.FIRST, KVORUM_DURABILITY="interval:100ms")
        wait_for(lambda: self.ask(1, "KV.KEYSPACE", "ALTER", "main", "durability=fsync"), "ALTER")
        for durability in ("fsync", ""):
            self.stop(1)
            self.start(1, **self.FIRST, KVORUM_DURABILITY=durability)
            wait_for(lambda: self.ask(1, "KV.READY") == "reads:ready writes:ready", "the node")
            self.assertEqual(self.ask(1, "ACL", "SETUSER", "after-the-comparison"), "OK")

    def test_a_new_cluster_has_16_databases_and_an_existing_one_keeps_its_own(self):
        for first, names in (({}, ["main", *(f"db{n}" for n in range(1, 16)), "fast"]),
                             ({"KVORUM_DATABASES": "1"}, ["main", "fast"])):
            self.configure(ONE_NODE)
            for environment in (first, {}):
                self.start(1, **environment)
                self.wait_for_writes()
                self.assertEqual(self.ask(1, "KV.KEYSPACE", "LIST"), names)
                self.stop(1)
            shutil.rmtree(self.path("node1"))


class Files(DefaultsTest):
    def setUp(self):
        super().setUp()
        self.addCleanup(os.umask, os.umask(0o022))

    def open_to_others(self, folder):
        root = pathlib.Path(folder)
        return sorted(path.name for path in (root, *root.rglob("*")) if path.stat().st_mode & 0o007)

    def test_existing_data_is_closed_and_a_shared_directory_is_not(self):
        self.configure(ONE_NODE)
        data = pathlib.Path(self.path("node1"))
        data.mkdir()
        for other, expected in ((None, []), (None, []), ("notes.log", ["node1", "notes.log"])):
            if other:
                (data / other).touch()
            subprocess.run(["chmod", "-R", "o+rX", data], check=True)
            self.start(1)
            self.wait_for_writes()
            self.stop(1)
            self.assertEqual(self.open_to_others(data), expected)

    def test_logs_recordings_reports_and_restores_are_closed(self):
        cluster = Cluster(1, "--verbose", "--databases", 1)
        self.addCleanup(cluster.destroy)
        self.assertEqual(self.open_to_others(cluster.data), [])
        out = pathlib.Path(self.path("out"))
        (out / "restored").mkdir(parents=True)
        for name in ("history", "report.html"):
            (out / name).touch()
        for command in (("SET", "k", "v"), ("GET", "k")):
            run("cli", "-p", cluster.port(1), "--record", out / "history", *command)
        run("check", out / "history", "--html", out / "report.html")
        run("backup", "-p", cluster.port(1), "--out", out / "backup")
        self.configure(ONE_NODE)
        run("restore", out / "backup", "--config", self.path("cluster.toml"), "--node", 1,
            "--data", out / "restored")
        subprocess.run([BINARY, "init", "127.0.0.1", "--folder", out], check=True,
                       capture_output=True)
        self.assertEqual(self.open_to_others(out), ["authority.pem", "out"])


if __name__ == "__main__":
    unittest.main()
