#!/usr/bin/env python3
"""`kvorum server --peers`: one command line bootstraps, joins, replaces a disk and restarts."""
# Test group: processes

import os
import re
import select
import signal
import socket
import unittest
import urllib.request

from harness import RespError, release, run, wait_for
from peers_harness import PeersTest
from servers import ServersTest


class Bootstrap(PeersTest):
    def test_nodes_wait_for_all_and_then_restart_whatever_the_list_says(self):
        self.start(3, peers=self.peers(3, 1, 2))
        self.start(1)
        self.wait_for_reason(1, f"peer {self.peers(2)}: ")
        with self.assertRaisesRegex(RespError, "^LOADING this node has no data yet: peer "):
            self.ask(1, "SET", "k", "v")
        self.start(2)
        self.wait_until_ready(1, 2, 3)
        self.assertEqual(self.members(1), {1: 1, 2: 2, 3: 3})
        self.assertEqual(self.ask(3, "SELECT", 15), "OK")
        self.assertIn(f"Sentinel on port {self.port(1) + 19378}", self.read("log1"))
        self.assertEqual(self.ask(3, "SET", "k", "v"), "OK")
        self.kill(1, 2, 3)
        self.start(1, peers=self.peers(1))
        self.start(2, "--no-bootstrap", peers=self.peers(5, 6))
        wait_for(lambda: self.ask(1, "GET", "k") == "v", "the stored cluster")

    def test_a_waiting_node_describes_itself(self):
        self.start(1, KVORUM_MAX_VALUE_BYTES="48Mi")
        self.wait_for_reason(1, f"peer {self.peers(2)}: ")
        pairs = self.ask(1, "KV.MEMBERS", "DESCRIBE")
        self.assertEqual(pairs[2:4], ["address", self.peers(1)])
        self.assertIn(f"max_value_bytes = {48 << 20}", pairs)

    def test_nodes_of_the_last_release_bootstrap_with_this_one(self):
        self.start(1)
        self.start(2, program=release())
        self.start(3)
        self.wait_until_ready(1, 2, 3)
        self.assertEqual(self.members(2), {1: 1, 2: 2, 3: 3})

    def test_a_waiting_node_stops_on_sigterm_although_a_peer_hangs(self):
        with socket.create_server(("127.0.0.1", self.port(2))):
            self.start(1, "--probe-port", str(self.port(4) + 2000))
            wait_for(lambda: self.probe(4, "/healthz")[0] == 200, "liveness on the probe port")
            self.servers[1].send_signal(signal.SIGTERM)
            self.assertEqual(self.servers[1].wait(60), 0)
        self.assertEqual(os.listdir(self.path("node1")), [])

    def test_nodes_that_differ_wait_and_name_the_difference(self):
        self.start(1, peers=self.peers(1, 2))
        for flags, peers, environment, told in (
                ((), self.peers(), {}, f"it has --peers {self.peers()}, and this node"),
                (("--no-bootstrap",), None, {}, "it has --no-bootstrap"),
                ((), None, {"KVORUM_DATABASES": "4"}, "it has databases = 4, and this node"),
                ((), None, {"KVORUM_REQUIREPASS": "secret"}, "KVORUM_PASSWORD")):
            self.start(2, *flags, peers=peers or self.peers(1, 2), **environment)
            self.wait_for_reason(1, told)
            self.wait_for_log(2, "waiting: ")
            self.kill(2)
        self.start(2, peers=self.peers(1, 2))
        self.wait_until_ready(1, 2)

    def test_a_bootstrap_that_was_interrupted_continues_after_a_disk_loss(self):
        # Node 3 answers the others, but cannot ask them, so only they begin.
        self.start(3, KVORUM_PASSWORD_FILE=self.path("missing"))
        self.start(1)
        self.start(2)
        for node in (1, 2):
            self.wait_for_log(node, "start number 1")
        self.wait_for_log(1, "with --peers, start an empty node under its name")
        self.kill(1, 3)
        self.lose_disk(2)
        self.start(1)
        self.start(2)
        self.wait_for_log(1, "start number 2")
        self.wait_for_reason(2, f"peer {self.peers(3)}: ")
        self.start(3)
        self.wait_until_ready(1, 2, 3)
        self.assertEqual(self.members(3), {1: 1, 2: 2, 3: 3})

    def test_a_leaderless_main_keyspace_comes_from_the_environment(self):
        for node in (1, 2):
            self.start(node, peers=self.peers(1, 2), KVORUM_LEVEL="quorum", KVORUM_STORE="mem")
        self.wait_until_ready(1, 2)
        self.assertIn(" partitions:0 ", self.ask(1, "KV.STATUS"))  # no ordered ones
        self.assertFalse(os.path.exists(self.path("node1")))

    def test_a_second_node_with_one_name_waits(self):
        self.start(1, peers=self.peers(1))
        self.wait_until_ready(1)
        self.base -= 1  # node 2 of this test has the ports of the first, on another address
        self.start(2, "--host", "127.0.0.1", "--bind", "127.0.0.2", peers=self.peers(2))
        self.wait_for_log(2, "the cluster reaches another process")
        self.assertEqual(self.probe(2, "/readyz", "127.0.0.2")[0], 503)
        self.assertEqual(self.members(2), {2: 1})

    def test_bad_flags(self):
        for flags, told in ((("--peers", "a,a"), "--peers lists a:7001 twice"),
                            (("--peers", self.peers()), "give --port"),
                            (("--peers", "127.0.0.1:65000"), "leaves no room"),
                            (("--peers", "a", "--join", "b"), "excludes"),
                            (("--no-bootstrap",), "requires --peers")):
            done = run("server", "--data", self.path("node1"), *flags, check=False)
            self.assertEqual(done.returncode, 2, done.stderr)
            self.assertIn(told, done.stderr)

    def test_a_list_in_the_environment_is_never_ignored(self):
        self.configure(["127.0.0.1"])
        done = run("server", "--node", 1, "--config", self.path("cluster.toml"), "--init", "--data",
                   self.path("node1"), env={"KVORUM_PEERS": self.peers()}, check=False)
        self.assertEqual(done.returncode, 2)
        self.assertIn("KVORUM_PEERS cannot be used with --node", done.stderr)

    def test_the_variables_for_addresses_apply(self):
        with socket.create_server(("127.0.0.1", self.port(2))):
            self.start(1, peers=self.peers(1), KVORUM_ANNOUNCE="127.0.0.2:7001",
                       KVORUM_SENTINEL_PORT=str(self.port(2)))
            self.wait_until_ready(1)
        self.assertIn("Sentinel port; change KVORUM_SENTINEL_PORT", self.read("log1"))
        self.assertIn("announces 127.0.0.2:7001", run("members", "-p", self.port(1)).stdout)


class Changes(PeersTest):
    def test_several_nodes_join_at_once(self):
        self.form(1)
        for node in (2, 3, 4):
            self.start(node, "--host", "127.0.0.1", peers=self.peers(1))
        self.wait_until_ready(2, 3, 4)
        wait_for(lambda: sorted(self.members(1).values()) == [1, 2, 3, 4], "four members")
        self.assertEqual(self.ask(4, "GET", "k"), "v")

    def test_the_first_node_never_bootstraps_again_after_losing_its_disk(self):
        self.form(1, 2, 3)
        budget = re.search(r"memory budget \d+ bytes", self.read("log1"))[0]
        self.kill(2, 3)
        self.lose_disk(1)
        self.start(1)
        self.wait_for_reason(1, f"peer {self.peers(2)}: ")
        self.start(2)
        self.start(3)
        self.wait_until_ready(1)
        self.assertEqual(self.members(1), {1: 1, 2: 2, 3: 3})
        self.assertIn(budget, self.read("log1"))  # it still shares the machine
        self.kill(2)
        wait_for(lambda: self.ask(1, "APPEND", "other", "") == 0, "a majority with node 1")
        self.assertEqual(self.ask(1, "GET", "k"), "v")

    def test_founders_that_lose_all_their_disks_find_the_nodes_that_have_joined(self):
        def start(node):
            self.start(node, "--host", "127.0.0.1", "--bind-peers", "0.0.0.0",
                       peers=self.peers(1, 2), KVORUM_PEER_SECRET="s" * 32, KVORUM_DATABASES="1")
        for node in (1, 2, 3, 4, 5):
            start(node)
            if node > 1:
                self.wait_until_ready(node)
        run("members", "-p", self.port(1), "wait")
        self.assertEqual(self.ask(1, "SET", "k", "v"), "OK")
        self.lose_disk(1, 2)
        self.wait_for_writes(3)
        for node in (3, 4, 5):  # so that the founders meet each other first
            self.servers[node].send_signal(signal.SIGSTOP)
        for node in (1, 2):
            start(node)
        for node in (1, 2):
            self.wait_for_log(node, f"link to node {3 - node} at 127.0.0.1:"
                                    f"{self.port(3 - node) + 1000} is up")
        for node in (3, 4, 5):
            self.servers[node].send_signal(signal.SIGCONT)
        self.wait_until_ready(1, 2)
        self.assertEqual(self.ask(1, "GET", "k"), "v")

    def test_only_a_keyspace_without_a_chosen_n_grows_with_the_cluster(self):
        def replicas(name):
            fields = self.ask(1, "KV.KEYSPACE", "DESCRIBE", name)
            return dict(zip(fields[::2], fields[1::2]))["n"]
        self.start(1, peers=self.peers(1), KVORUM_LEVEL="eventual", KVORUM_N="1",
                   KVORUM_DATABASES="1")
        self.wait_until_ready(1)
        for name, option in (("single", "n=1"), ("plain", "w=1")):
            self.ask(1, "KV.KEYSPACE", "CREATE", name, "leaderless", option)
        self.assertEqual(self.ask(1, "SET", "k", "v"), "OK")
        self.start(2, "--host", "127.0.0.1", peers=self.peers(1))
        self.wait_until_ready(2)
        run("members", "-p", self.port(1), "wait")
        self.assertEqual([replicas(name) for name in ("main", "single", "plain", "fast")],
                         [1, 1, 2, 2])
        self.assertEqual(self.ask(2, "GET", "k"), "v")

    def test_a_node_that_was_removed_while_it_was_down_acknowledges_no_write(self):
        self.configure(["127.0.0.1"] * 3, "databases = 1")
        for node in (1, 2, 3):
            ServersTest.start(self, node)
        self.wait_until_ready(1, 2, 3)
        self.servers[3].terminate()
        self.servers[3].wait(60)
        wait_for(lambda: run("members", "-p", self.port(1), "remove", 3, "--force",
                             check=False).returncode == 0, "the removal")
        for node in (1, 2):  # as if they were far away
            self.servers[node].send_signal(signal.SIGSTOP)
        ServersTest.start(self, 3)
        with wait_for(lambda: self.connect(3), "the data port") as client:
            client.send("SELECT", "fast")
            client.send("SET", "k", "lost")
            select.select([client.sock], [], [], 0.3)
            for node in (1, 2):
                self.servers[node].send_signal(signal.SIGCONT)
            with self.assertRaises((OSError, RespError)):
                client.read()
                client.read()
        self.servers[3].wait(60)
        self.assertIn("removed from the cluster", self.read("log3"))

    def test_recover_counts_empty_nodes_as_lost_and_they_join_afterwards(self):
        self.form(1, 2, 3)
        self.lose_disk(2, 3)
        for node in (2, 3):
            self.start(node)
        for node in (2, 3):
            self.wait_for_reason(node, "cannot join the cluster yet")
        done = run("recover", "-p", self.port(1), "--yes")
        self.assertRegex(done.stdout, "Lost: +node 2 at .*, node 3 at ")
        self.wait_until_ready(2, 3)
        wait_for(lambda: sorted(self.members(1).values()) == [1, 4, 5], "new ids")
        self.assertEqual(self.ask(3, "GET", "k"), "v")

    def test_recover_counts_an_empty_node_with_another_password_as_lost(self):
        login = {**os.environ, "KVORUM_PASSWORD": "secret"}
        for node in (1, 2):
            self.start(node, peers=self.peers(1, 2), KVORUM_REQUIREPASS="secret")
        self.wait_until_ready(1, 2)
        self.lose_disk(2)
        self.start(2, peers=self.peers(1, 2), KVORUM_REQUIREPASS="other")
        self.wait_for_reason(2, "WRONGPASS")
        done = run("recover", "-p", self.port(1), "--yes", env=login)
        self.assertRegex(done.stdout, "Lost: +node 2 at ")

    def test_recover_counts_running_empty_nodes_as_lost_and_they_keep_their_ids(self):
        self.configure(["127.0.0.1"] * 3)
        for node in (1, 2, 3):
            ServersTest.start(self, node)
        self.wait_until_ready(1, 2, 3)
        self.assertEqual(self.ask(1, "SET", "k", "v"), "OK")
        self.kill(1)
        self.lose_disk(2, 3)
        for node in (1, 2, 3):
            ServersTest.start(self, node)
        self.wait_for_log(2, "nodes 2 and 3 started with an empty data directory")
        for word in ("LIST", "SETTINGS"):  # it cannot know whether they need a password
            self.assertRaisesRegex(RespError, "^LOADING", self.ask, 2, "KV.MEMBERS", word)
        self.assertEqual(run("recover", "-p", self.port(2), "--yes", check=False).returncode, 1)
        shown = run("recover", "-p", self.port(1), "--yes").stdout
        self.assertRegex(shown, "Surviving: node 1 at [^,]*\nLost: +node 2 at .*, node 3 at ")
        self.assertIn("writes to keyspace 'fast' that no surviving replica", shown)
        self.wait_until_ready(2, 3)
        self.assertEqual(self.members(3), {1: 1, 2: 2, 3: 3})
        self.assertEqual(self.ask(3, "GET", "k"), "v")

    def test_a_node_that_recover_has_dropped_keeps_its_files_and_joins_again(self):
        self.form(1, 2, 3)
        self.kill(2, 3)
        run("recover", "-p", self.port(1), "--yes")
        self.start(2)
        self.assertEqual(self.servers[2].wait(60), 1)
        self.assertIn("CURRENT", os.listdir(self.path("node2/removed-node-2")))
        self.start(2)
        self.wait_until_ready(2)
        self.assertEqual(self.members(2), {1: 1, 2: 4})
        self.assertEqual(self.ask(2, "GET", "k"), "v")

    def test_a_removed_node_joins_again_only_if_it_is_listed(self):
        self.form(1, 2, 3)
        run("members", "-p", self.port(1), "remove", 3)
        self.assertEqual(self.servers[3].wait(60), 0)
        for interrupted in (False, True):
            if interrupted:  # while it moved the files
                partial = self.path("node3/removed-node.partial")
                os.rename(self.path("node3/removed-node-3"), partial)
                os.rename(f"{partial}/CURRENT", self.path("node3/CURRENT"))
            self.start(3, "--host", "127.0.0.1", peers=self.peers(1, 2))
            self.wait_for_reason(3, "joins again only if --peers lists it")
            self.assertIn("CURRENT", os.listdir(self.path("node3/removed-node-3")))
            self.kill(3)
        self.start(3, peers=self.peers(3))
        self.wait_for_reason(3, "has been a member of a cluster before")
        self.kill(3)
        self.start(3)
        self.wait_until_ready(3)
        self.assertEqual(self.members(3), {1: 1, 2: 2, 3: 4})
        self.assertEqual(self.ask(3, "GET", "k"), "v")

    def test_a_directory_from_a_configuration_file_starts(self):
        self.configure(["127.0.0.1"] * 2)
        for node in (1, 2):
            ServersTest.start(self, node)
        self.wait_for_writes()
        self.kill(1, 2)
        for node in (1, 2):
            self.start(node, peers=self.peers(1, 2))
        wait_for(lambda: self.ask(2, "HGET", "ready", "a") == "1", "the data")

    def test_restored_directories_bootstrap(self):
        self.form(1, 2)
        run("backup", "-p", self.port(1), "--out", self.path("backup"))
        self.lose_disk(1, 2)
        self.configure(["127.0.0.1"] * 2)
        for node in (1, 2):
            run("restore", self.path("backup"), "--config", self.path("cluster.toml"),
                "--node", node, "--data", self.path(f"node{node}"))
            self.start(node, peers=self.peers(1, 2))
        wait_for(lambda: self.ask(2, "GET", "k") == "v", "the restored data")

    def test_a_restore_needs_no_configuration_file(self):
        self.form(1, 2)
        run("backup", "-p", self.port(1), "--out", self.path("backup"))
        self.lose_disk(1, 2)
        restore = ("restore", self.path("backup"))
        done = run(*restore, "--node", 3, "--data", self.path("n"), check=False)
        self.assertIn("--node 3 needs --nodes 3", done.stderr)
        for node in (1, 2):
            run(*restore, "--node", node, "--data", self.path(f"node{node}"))
            self.start(node, peers=self.peers(1, 2))
        wait_for(lambda: self.ask(2, "GET", "k") == "v", "the restored data")

    def test_a_second_restore_refuses_the_session_tokens_of_the_first(self):
        def restore():
            self.lose_disk(1)
            run("restore", self.path("backup"), "--node", 1, "--data", self.path("node1"))
            self.start(1, peers=self.peers(1))
            self.wait_until_ready(1)

        def http_token():
            url = f"http://127.0.0.1:{self.port(1) + 2000}/v1/kv/k"
            with urllib.request.urlopen(url) as response:
                return response.headers["Kvorum-Session"]
        self.form(1)
        wait_for(lambda: self.ask(1, "KV.BACKUP", "FORGET") == "OK", "cluster version 22")
        run("backup", "-p", self.port(1), "--out", self.path("backup"))
        restore()
        tokens = (self.ask(1, "KV.SESSION"), http_token())
        self.assertEqual([self.ask(1, "KV.SESSION", token) for token in tokens], ["OK"] * 2)
        restore()
        for token in tokens:
            self.assertRaisesRegex(RespError, "^TOKEN", self.ask, 1, "KV.SESSION", token)


class Credentials(PeersTest):
    def bootstrap_and_join(self, client, **environment):
        def cli(node, *words):
            return run("cli", "-p", self.port(node), *words, check=False,
                       env={**os.environ, "KVORUM_PASSWORD": "secret", **client}).stdout

        self.write("password", "secret\n")
        environment["KVORUM_REQUIREPASS_FILE"] = self.path("password")
        self.start(1, peers=self.peers(1, 2), **environment)
        self.wait_for_reason(1, f"peer {self.peers(2)}: ")
        self.start(2, peers=self.peers(1, 2), **environment)
        wait_for(lambda: cli(2, "SET", "k", "v") == "OK\n", "the bootstrap")
        self.write("wrong", "wrong\n")
        self.start(3, **{**environment, "KVORUM_REQUIREPASS_FILE": self.path("wrong")})
        self.wait_for_reason(3, "WRONGPASS")
        self.kill(3)
        self.start(3, **environment)
        wait_for(lambda: "v" in cli(3, "GET", "k").replace('"', "").split(), "the join")
        self.assertNotIn("secret", self.read("node3/cluster.toml"))

    def test_password_and_peer_secret(self):
        self.bootstrap_and_join({}, KVORUM_PEER_SECRET="0123456789abcdef" * 2)
        with self.assertRaisesRegex(RespError, "^NOAUTH"):
            self.ask(3, "GET", "k")

    def test_password_and_mutual_tls(self):
        run("init", "127.0.0.1", "--folder", self.path("tls"))
        client = {"KVORUM_CACERT": self.path("tls/authority.pem"),
                  "KVORUM_CERT": self.path("tls/client.pem")}
        self.bootstrap_and_join(client, KVORUM_TLS=self.path("tls/nodes.pem"),
                                KVORUM_TLS_CLIENTS_PROVE="true")


if __name__ == "__main__":
    unittest.main(verbosity=2)
