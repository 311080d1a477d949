#!/usr/bin/env python3
"""`kvorum cluster add` and `remove`, `kvorum members` and `kvorum recover` on one machine."""
# Test group: processes

import contextlib
import http.client
import json
import os
import re
import shlex
import shutil
import subprocess
import unittest

from harness import (BINARY, Cluster, ClusterTest, RespError, free_base_port, manual_commands, run,
                     wait_for)
from hosts import fields


def failure(*args, **options):
    done = run(*args, check=False, stdin=subprocess.DEVNULL, **options)
    assert done.returncode != 0, done.stdout
    return done.stderr


def fill(cluster, node, keyspace, count):
    with cluster.connect(node) as connection:
        connection.ask("SELECT", keyspace)
        for i in range(count):
            connection.send("KV.AT", "quorum", "SET", f"k{i}", i)
        assert [connection.read() for _ in range(count)] == ["OK"] * count


def read_all(cluster, node, keyspace, count, level="quorum"):
    with cluster.connect(node) as connection:
        connection.ask("SELECT", keyspace)
        for i in range(count):
            connection.send("KV.AT", level, "GET", f"k{i}")
        return [connection.read() for _ in range(count)]


def probe(cluster, node, path):
    connection = http.client.HTTPConnection("127.0.0.1", cluster.port(node) + 2000, timeout=10)
    with contextlib.closing(connection):
        connection.request("GET", path)
        response = connection.getresponse()
        return response.status, json.load(response)


def numbers(count):
    return [str(i) for i in range(count)]


class CanStop(ClusterTest):
    def test_the_exit_status_is_the_answer(self):
        def expect(status, text, *args, through=1):
            done = run("members", "can-stop", *args, "-p", self.cluster.port(through), check=False)
            self.assertIn(text, done.stdout + done.stderr)
            self.assertEqual(done.returncode, status)
        expect(0, "node 2 can stop", 2, "--wait", "60s")
        expect(1, "nodes 2 and 3 cannot stop:\n  the cluster's metadata", 3, 2)
        expect(2, "there is no node 9", 9, "--wait", "1h")
        expect(2, "NODE is missing")
        self.cluster.ask(1, "KV.KEYSPACE", "CREATE", "wide", "leaderless", "w=3")
        expect(1, "for w=3", 2)
        expect(0, "node 2 can stop", 2, "--ignore-unavoidable", "--wait", "60s")
        run("cluster", "kill", 3, "--data", self.cluster.data)
        expect(1, "node 2 would stop, node 3 ", 2)
        expect(3, "cannot tell whether node 2 can stop", 2, through=3)


class Membership(ClusterTest):
    def local(self, line, **options):
        return run(*shlex.split(line)[1:], "--data", self.cluster.data, **options).stdout

    def test_the_manual_adds_and_removes_a_node_and_the_data_follows(self):
        cluster = self.cluster
        cluster.nodes = 4
        fill(cluster, 1, "fast", 500)
        add, remove = manual_commands("operating/membership.md", "On one machine")
        self.assertIn("node 4 has joined", self.local(add))
        self.assertIn("node 2 is removed", self.local(remove))
        self.assertIsNone(cluster.pid(2))
        run("cluster", "stop", "--data", cluster.data)
        run("cluster", "start", "--data", cluster.data, "--detach")
        for node in (1, 3, 4):
            self.assertIn(" rows:500 ", cluster.ask(node, "KV.STATUS"))
        self.assertEqual(read_all(cluster, 4, "fast", 500, "one"), numbers(500))

    def test_a_node_can_be_started_while_an_add_or_remove_waits_for_it(self):
        cluster = self.cluster
        cluster.nodes = 4
        for change in (["add"], ["remove", "3"]):
            cluster.kill(2)
            with subprocess.Popen([BINARY, "cluster", *change, "--data", cluster.data], text=True,
                                  stdout=subprocess.DEVNULL, stderr=subprocess.PIPE) as waiting:
                try:
                    self.assertIn("waiting: ", waiting.stderr.readline())
                    cluster.restart(2)
                    self.assertEqual(waiting.wait(120), 0)
                finally:
                    waiting.kill()

    def test_a_cancelled_removal_fails_the_command_that_waits_for_it(self):
        cluster = self.cluster
        cluster.nodes = 4
        members = ("members", "-p", str(cluster.port(1)))
        self.local("kvorum cluster add")
        fill(cluster, 1, "fast", 100)
        cluster.kill(2)  # the removal waits for it
        for command, node in (("members", []), ("cluster", [3])):
            with subprocess.Popen([BINARY, command, "remove", "3", "--data", cluster.data],
                                  text=True, stdout=subprocess.PIPE,
                                  stderr=subprocess.PIPE) as waiting:
                try:
                    self.assertIn("waiting: ", waiting.stderr.readline())
                    self.assertIn("node 3 stays", run(*members, "cancel", *node).stdout)
                    output, errors = waiting.communicate(timeout=60)
                finally:
                    waiting.kill()
            self.assertEqual((waiting.returncode, output), (1, ""))
            self.assertIn("the removal of node 3 was cancelled", errors)
        self.assertIn("is not being removed", run(*members, "cancel", 3).stdout)
        self.assertIn("no node is leaving", failure(*members, "cancel"))
        self.assertEqual(run(*members, "remove", 2, "--force").stdout.count("voter"), 3)
        self.assertIn("too late", failure(*members, "cancel", 2))
        self.assertEqual(read_all(cluster, 3, "fast", 100), numbers(100))

    def test_readyz_and_members_wait_include_the_vote_of_a_new_disk(self):
        cluster = self.cluster
        cluster.ask(1, "SET", "k", "v")
        cluster.kill(3)
        shutil.rmtree(os.path.join(cluster.data, "node3"))
        run("cluster", "restart", 3, "--data", cluster.data)
        wait_for(lambda: probe(cluster, 3, "/readyz/writes")[0] == 200, "service without a vote")
        self.assertEqual(probe(cluster, 3, "/readyz"),
                         (503, {"reads": "ready", "writes": "ready", "redundancy": "no-vote"}))
        run("members", "-p", cluster.port(1), "wait", 3)
        self.assertEqual(probe(cluster, 3, "/readyz")[0], 200)
        cluster.kill(2)
        wait_for(lambda: cluster.ask(3, "GET", "k") == "v", "a majority with the new disk")

    def test_a_member_starts_although_its_join_address_is_another_cluster(self):
        other = Cluster(1)
        self.addCleanup(other.destroy)
        cluster = self.cluster
        cluster.ask(1, "SET", "k", "v")
        cluster.kill(3)
        server = subprocess.Popen(
            [BINARY, "server", "--node", "3", "--join", f"127.0.0.1:{other.port(1)}", "--config",
             os.path.join(cluster.data, "cluster.toml"), "--data",
             os.path.join(cluster.data, "node3")], stderr=subprocess.DEVNULL)
        self.addCleanup(server.wait)
        self.addCleanup(server.kill)
        wait_for(lambda: cluster.ask(3, "GET", "k") == "v", "the member")

    def test_a_typo_never_costs_the_quorum(self):
        cluster = self.cluster
        members = ("members", "-p", cluster.port(1))
        wait_for(lambda: fields(cluster.ask(1, "KV.MEMBERS"))["settled"], "the member list")
        cluster.kill(3)
        wait_for(lambda: "down" in run(*members).stdout, "the link to go down")
        self.assertIn("there is no node 4", failure(*members, "remove", 4))
        self.assertIn("removing node 2 needs a majority", failure(*members, "remove", 2))
        self.assertIn("node 5 is not a member", failure(*members, "replace", 3, 5))
        self.assertIn("loses the writes", failure(*members, "remove", 3))
        self.assertEqual(run(*members).stdout.count("active"), 3)
        self.assertIn("loses the writes", run(*members, "remove", 3, "--force").stderr)
        run(*members, "remove", 3)  # it is done already
        run(*members, "remove", 2)
        self.assertIn("node 1 is the last voter", failure(*members, "remove", 1))
        self.assertEqual(cluster.ask(1, "SET", "k", "v"), "OK")
        run("cluster", "restart", 3, "--data", cluster.data, check=False)
        wait_for(lambda: cluster.pid(3) is None, "the removed node to stop by itself")

    def test_a_cluster_without_one_founder_has_all_features_and_can_remove_it(self):
        cluster = self.cluster
        cluster.stop()
        for node in (1, 2):
            data = os.path.join(cluster.data, f"node{node}")
            shutil.rmtree(data)
            server = subprocess.Popen(
                [BINARY, "server", "--node", str(node), "--data", data, "--init", "--without", "3",
                 "--config", os.path.join(cluster.data, "cluster.toml")], stderr=subprocess.DEVNULL)
            self.addCleanup(server.wait)
            self.addCleanup(server.kill)
        wait_for(lambda: cluster.ask(1, "SET", "k", "v") and cluster.ask(2, "GET", "k"), "writes")
        self.assertEqual(cluster.ask(1, "HSET", "hash", "a", 1), 1)
        run("members", "-p", cluster.port(1), "remove", 3)
        self.assertEqual(cluster.ask(2, "RPUSH", "list", "a"), 1)

    def test_the_leaders_of_a_keyspace_spread_over_a_new_node(self):
        cluster = self.cluster
        cluster.nodes = 4
        cluster.ask(1, "KV.KEYSPACE", "CREATE", "wide", "ordered", "partitions=8")
        run("cluster", "add", "--data", cluster.data)

        def leaders():
            found = re.findall(r"^partition:(\d+) leader:(\d+)", cluster.ask(4, "KV.STATUS"), re.M)
            return sorted(int(leader) for partition, leader in found if int(partition) > 1)
        wait_for(lambda: leaders() == [1, 1, 2, 2, 3, 3, 4, 4], "two leaders on each node")


class Recovery(unittest.TestCase):
    def cluster(self, nodes, *extra):
        cluster = Cluster(nodes, *extra)
        self.addCleanup(cluster.destroy)
        return cluster

    def lose(self, cluster, *nodes):
        for node in nodes:
            cluster.kill(node)
            shutil.rmtree(os.path.join(cluster.data, f"node{node}"))

    def test_each_partition_continues_from_the_best_log_of_all_survivors(self):
        cluster = self.cluster(5)
        cluster.ask(1, "KV.KEYSPACE", "CREATE", "other", "ordered")
        cluster.kill(2)
        fill(cluster, 1, "main", 200)  # only node 1 survives with these
        run("cluster", "kill", 1, "--data", cluster.data)
        self.lose(cluster, 3, 4, 5)
        line, = manual_commands("operating/recovery.md", "On one machine")
        shown = run(*shlex.split(line.replace("./kvorum-data", cluster.data))[1:],
                    input="yes\n").stdout
        self.assertRegex(shown, r"main +\d+ +\d+ +node 1\n")
        self.assertIn("ALL DATA of 2 of the 12 partitions of keyspace 'fast'", shown)
        self.assertEqual(read_all(cluster, 2, "main", 200), numbers(200))
        cluster.nodes = 6
        self.assertIn("node 6 has joined", run("cluster", "add", "--data", cluster.data).stdout)
        cluster.kill(1)
        wait_for(lambda: read_all(cluster, 6, "main", 200) == numbers(200), "a new leader")

    def test_a_pending_removal_is_cancelled(self):
        cluster = self.cluster(5)
        cluster.ask(1, "SET", "k", "v")
        self.lose(cluster, 5)  # the removal cannot finish without it
        run("members", "-p", cluster.port(1), "remove", 1, "--no-wait")
        self.lose(cluster, 3, 4)
        shown = run("recover", "-p", cluster.port(1), "--yes").stdout
        self.assertIn("The removal of node 1 is cancelled", shown)
        self.assertIn(f"--join 127.0.0.1:{cluster.port(1)} ", shown)

    def damage(self, cluster, node, *lost):
        cluster.ask(node, "SET", "k", "v")
        wait_for(lambda: cluster.ask(2, "GET", "k") == "v", "the write on node 2")
        self.lose(cluster, *lost)
        cluster.ask(node, "KV.FAULT", "CORRUPT", 1, "k", "SILENT")
        wait_for(lambda: "integrity:damaged" in cluster.ask(node, "KV.STATUS"), "the alarm")

    def test_a_damaged_replica_is_repaired_from_the_other_survivor(self):
        cluster = self.cluster(4)
        self.damage(cluster, 1, 3, 4)
        shown = run("recover", "-p", cluster.port(1), "--yes").stdout
        self.assertIn("the replica on node 1 is damaged", shown)
        self.assertEqual(cluster.ask(2, "GET", "k"), "v")
        wait_for(lambda: cluster.ask(1, "GET", "k") == "v", "the repair")

    def test_a_damaged_sole_survivor_is_used_only_when_told_to(self):
        cluster = self.cluster(2)
        self.damage(cluster, 1, 2)
        recover = ("recover", "-p", cluster.port(1), "--yes")
        self.assertIn("--salvage; nothing was changed",
                      failure(*recover, "--empty-lost-partitions"))
        line, = manual_commands("operating/recovery.md",
                                "Damaged, incomplete and outdated replicas")
        salvage = shlex.split(line.replace("-h 10.0.0.1", f"-p {cluster.port(1)}"))[1:]
        self.assertIn("on node 1, is damaged", run(*salvage, input="yes\n").stdout)
        self.assertEqual(cluster.ask(1, "SET", "other", 1), "OK")

    def test_a_node_on_an_older_copy_of_its_disk_exits_once_and_regains_its_vote(self):
        cluster = self.cluster(3)
        own, copy = (os.path.join(cluster.data, name) for name in ("node3", "copy"))
        cluster.kill(3)
        shutil.copytree(own, copy)
        run("cluster", "restart", 3, "--data", cluster.data)
        wait_for(lambda: cluster.ask(3, "SET", "k", "v") == "OK", "a write")
        self.lose(cluster, 3)
        os.rename(copy, own)
        self.assertIn("older copy of its data directory", failure(
            "server", "--node", 3, "--config", os.path.join(cluster.data, "cluster.toml"),
            "--data", own))
        run("cluster", "restart", 3, "--data", cluster.data)
        run("members", "-p", cluster.port(1), "wait", 3)
        cluster.kill(1)
        wait_for(lambda: cluster.ask(3, "GET", "k") == "v", "a majority with node 3")

    def test_a_copied_directory_waits_for_every_voter_and_survives_a_recovery(self):
        cluster = self.cluster(3)
        cluster.ask(1, "SET", "k", "v")
        self.assertEqual(cluster.ask(3, "GET", "k"), "v")
        own, copy = (os.path.join(cluster.data, name) for name in ("node3", "copy"))
        cluster.kill(1)
        cluster.kill(3)
        shutil.copytree(own, copy)
        shutil.rmtree(own)
        os.rename(copy, own)
        run("cluster", "restart", 3, "--data", cluster.data)
        wait_for(lambda: "until it has met node 1" in cluster.ask(3, "KV.STATUS"), "the note")
        run("recover", "-p", cluster.port(2), "--yes")
        wait_for(lambda: cluster.ask(3, "GET", "k") == "v", "the copy to serve")

    def test_a_lost_node_that_returns_exits_and_keeps_its_data(self):
        cluster = self.cluster(3)
        cluster.ask(1, "SET", "k", "v")
        cluster.kill(2)
        cluster.kill(3)
        run("recover", "-p", cluster.port(1), "--yes")
        for _ in range(2):
            self.assertIn("has continued without this node", failure(
                "server", "--node", 2, "--config", os.path.join(cluster.data, "cluster.toml"),
                "--data", os.path.join(cluster.data, "node2")))
        self.assertEqual(cluster.ask(1, "GET", "k"), "v")

    def test_a_lost_password_is_reset_from_a_data_directory(self):
        cluster = self.cluster(3)
        with cluster.connect(1) as connection:
            connection.ask("SET", "k", "v")
            connection.ask("ACL", "SETUSER", "app", "on", ">app", "~*", "+get")
            connection.ask("ACL", "SETUSER", "default", "resetpass", ">forgotten", "-@admin")
        self.assertIn("stop one node",
                      failure("recover", "--reset-password", "--data", cluster.data))
        data = os.path.join(cluster.data, "node2")
        self.assertIn("another process", failure("recover", "--reset-password", "--data", data))
        cluster.kill(2)
        line = manual_commands("operating/recovery.md", "Resetting a lost password")[1]
        arguments = shlex.split(line.replace("/var/lib/kvorum", data))
        shown = run(*arguments[arguments.index("recover"):]).stdout
        password = re.search(r"default: (\S+)", shown)[1]
        environment = {**os.environ, "KVORUM_PASSWORD": password}
        run("cluster", "restart", 2, "--data", cluster.data, env=environment)

        def ask(node, user, secret, *args):
            with cluster.connect(node) as connection:
                connection.ask("AUTH", user, secret)
                return connection.ask(*args)
        wait_for(lambda: ask(3, "default", password, "ACL", "USERS") == ["app", "default"], "reset")
        self.assertEqual(ask(1, "app", "app", "GET", "k"), "v")
        wait_for(lambda: ask(1, "default", password, "ACL", "SETUSER", "default", "resetpass",
                             ">newer"), "another password")
        environment["KVORUM_PASSWORD"] = "newer"
        run("cluster", "restart", 2, "--data", cluster.data, env=environment)
        with self.assertRaisesRegex(RespError, "WRONGPASS"):
            ask(2, "default", password, "PING")

    def test_password_and_majority_can_be_lost_together(self):
        cluster = self.cluster(3)
        cluster.ask(1, "SET", "k", "v")
        cluster.ask(1, "ACL", "SETUSER", "default", "resetpass", ">forgotten")
        self.lose(cluster, 2, 3)
        cluster.kill(1)
        environment = {**os.environ, "KVORUM_PASSWORD": "new"}
        run("recover", "--reset-password", "--data", cluster.data, env=environment)
        run("recover", "--yes", "--data", cluster.data, env=environment)
        self.assertIn("v", run("cli", "-p", cluster.port(1), "GET", "k", env=environment).stdout)

    def test_bad_arguments(self):
        self.assertIn("not a data directory", failure("recover", "--reset-password", "--data", "/"))
        self.assertIn("Connection refused", failure("recover", "-p", free_base_port()))
        self.assertIn("--config is required", failure("server", "--node", 1, "--data", "/none"))


class RemovalFromZones(ClusterTest):
    nodes = 4
    extra = ("--zones", "eu,us,ap")

    def test_the_last_node_of_a_zone_needs_the_override(self):
        members = ("members", "-p", self.cluster.port(1))
        wait_for(lambda: all("zone" in member for member in
                             fields(self.cluster.ask(1, "KV.MEMBERS"))["members"]), "the zones")
        run(*members, "wait")
        self.assertIn("--ignore-zones", failure(*members, "remove", 3, "--force"))
        done = run(*members, "remove", 3, "--ignore-zones")
        self.assertIn("the loss of one zone", done.stderr)
        self.assertEqual(done.stdout.count("voter"), 3)


if __name__ == "__main__":
    unittest.main()
