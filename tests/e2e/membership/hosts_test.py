#!/usr/bin/env python3
"""Installation and membership changes on several machines, each in a network namespace."""
# Test group: processes

import os
import pathlib
import re
import shlex
import shutil
import sys
import textwrap
import unittest

from harness import manual_commands, wait_for
from hosts import Host, enter_private_network, fields, ip
from membership_story import SINGLE_NODE, Story, start_single_node
from page_runner import page


class HostsTest(unittest.TestCase):
    def hosts(self, *numbers):
        hosts = [Host(number) for number in numbers]
        for host in hosts:
            self.addCleanup(host.destroy)
        return hosts

    def three_nodes(self):
        """Grown from the package's single node by the manual's commands."""
        hosts = self.hosts(1, 2, 3)
        start_single_node(hosts[0])
        hosts[0].wait_ready()
        hosts[0].ask("SET", "k", "v")
        join, wait = manual_commands("operating/membership.md", "Adding a node")[:2]
        for host in hosts[1:]:
            host.start(*self.arguments(join, host))
            host.wait_ready()
        self.succeeds(hosts[0], wait)
        return hosts

    def arguments(self, line, host):
        return shlex.split(line.replace("/var/lib/kvorum", host.data)
                           .replace("/etc/kvorum", host.dir))[1:]

    def succeeds(self, host, line, **options):
        done = host.run(*self.arguments(line, host), **options)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def refused(self, host, cause, *args, **options):
        done = host.run(*args, **options)
        self.assertNotEqual(done.returncode, 0)
        self.assertIn(cause, done.stderr)


class Installation(HostsTest):
    PAGE = "operating/installation.md"

    def test_one_command_for_every_node(self):
        hosts = self.hosts(1, 2, 3)
        line, = manual_commands(self.PAGE, "One command for every node")
        for host in hosts:
            host.start(*self.arguments(line, host))
        self.expect_one_cluster(hosts)

    def test_three_machines_with_the_configuration_file(self):
        hosts = self.hosts(1, 2, 3)
        line, = manual_commands(self.PAGE, "Installing on three machines")
        sample = re.search(r"^ +cluster = .*?sentinel_port = \d+\n", page(self.PAGE), re.M | re.S)
        settings, first = textwrap.dedent(sample[0]).split("[[node]]")
        settings = re.sub("requirepass.*", "", settings)
        config = settings + "".join(
            "[[node]]" + first.replace("id = 1", f"id = {host.number}")
                              .replace("10.0.0.1", host.address) for host in hosts)
        for host in hosts:
            pathlib.Path(host.dir, "cluster.toml").write_text(config)
            own = line.replace("--node 2", f"--node {host.number}")
            host.start(*self.arguments(own.replace("10.0.0.2", host.address), host))
        self.expect_one_cluster(hosts)

    def expect_one_cluster(self, hosts):
        for host in hosts:
            host.wait_ready()
        self.assertEqual(hosts[0].ask("SET", "k", "v"), "OK")
        self.assertEqual([host.ask("GET", "k") for host in hosts], ["v"] * 3)


class Membership(HostsTest):
    def test_growing_replacing_and_shrinking_loses_no_acknowledged_write(self):
        story = Story()
        self.addCleanup(story.destroy)
        written = [0, 0]
        for step in story.steps():
            before, written = written, [writer.acknowledged for writer in story.writers]
            self.assertTrue(all(new > old for old, new in zip(before, written)), step)
        members = story.serving[0].members()
        self.assertEqual({node: row["role"] for node, row in members.items()},
                         {4: "voter", 5: "voter", 7: "voter"})
        self.assertEqual(fields(story.serving[0].ask("KV.KEYSPACE", "DESCRIBE", "safe"))["n"], 3)
        # The same command lines, whose --join names a node that may be gone.
        for host in story.serving:
            host.stop()
        for host in story.serving[1:]:
            host.start()
        for host in story.serving[1:]:
            host.wait_ready()
        for writer in story.writers:
            self.assertEqual(writer.missing(story.serving[1]), [], writer.keyspace)

    def test_the_manual_replaces_and_removes_nodes(self):
        one, two, three = self.three_nodes()
        four, = self.hosts(4)
        join, replace = manual_commands("operating/membership.md", "Replacing a node")
        four.start(*self.arguments(join, four))
        wait_for(lambda: 4 in one.members(), "node 4")
        self.succeeds(one, replace)
        self.assertEqual(two.server.wait(30), 0)
        self.succeeds(one, manual_commands("operating/membership.md", "Removing a node")[0])
        self.assertEqual(three.server.wait(30), 0)
        listed = self.succeeds(
            one, manual_commands("operating/membership.md", "Listing the members")[0])
        self.assertEqual(re.findall(r"^(\d) +(\S+) +active +voter +up$", listed, re.M),
                         [("1", "10.0.0.1:7001"), ("4", "10.0.0.4:7001")])
        self.assertEqual(four.ask("GET", "k"), "v")
        self.refused(three, "was removed from the cluster", *three.arguments)

    def test_a_node_moves_to_another_address_without_edits_elsewhere(self):
        one, two, three = self.three_nodes()
        eight, nine = self.hosts(8, 9)
        three.stop()
        shutil.move(three.data, nine.data)
        nine.start("server", "--join", "10.0.0.2:7001", "--data", "data")
        nine.wait_ready()
        one.stop()
        shutil.move(one.data, eight.data)
        start_single_node(eight, SINGLE_NODE.replace("127.0.0.1", eight.address))
        eight.wait_ready()
        wait_for(lambda: [row["host"] for row in two.members().values()]
                 == ["10.0.0.8", "10.0.0.2", "10.0.0.9"], "the new addresses")
        two.stop()
        eight.stop()
        eight.start()
        wait_for(lambda: eight.ask("SET", "k", "w"), "a write by the two that moved")

    def test_a_lost_disk_comes_back_with_the_same_command_line(self):
        hosts = self.three_nodes()
        first_with_join = (*hosts[0].arguments, "--join", f"{hosts[1].address}:7001")
        for host, other, arguments in ((hosts[2], hosts[0], ()), (hosts[0], hosts[1], ()),
                                       (hosts[0], hosts[1], first_with_join)):
            host.stop()
            shutil.rmtree(host.data)
            host.start(*arguments)
            host.wait_ready()
            self.assertEqual(host.ask("GET", "k"), "v")
            wait_for(lambda other=other: [row["role"] for row in other.members().values()]
                     == ["voter"] * 3, "its vote")

    def test_a_join_that_cannot_work_changes_nothing(self):
        one, two, three = self.hosts(1, 2, 3)
        start_single_node(one)
        one.wait_ready()
        join = ("server", "--data", "data", "--join")
        self.refused(two, "Connection refused", *join, "10.0.0.3:7001")
        self.refused(two, "cannot connect to 10.0.0.3:8001", *join, one.address,
                     "--host", "10.0.0.3", "--bind", "0.0.0.0")
        self.refused(two, "reaches another process", *join, one.address,
                     "--host", one.address, "--bind", "0.0.0.0")
        self.refused(two, "check --host, --bind", *join, one.address, "--host", two.address,
                     "--bind", "127.0.0.1")
        self.refused(two, "id 1 belongs to the node at", *join, one.address, "--node", 1)
        self.assertFalse(os.path.exists(two.data))
        start_single_node(three, SINGLE_NODE.replace("5eed", "beef"))
        three.wait_ready()
        three.stop()
        self.refused(three, "holds a cluster of its own", *join, one.address)
        self.refused(three, "copy cluster.toml from a member", "server", "--data", "other",
                     "--config", "cluster.toml", "--join", one.address)
        self.assertEqual([row["host"] for row in one.members().values()], ["127.0.0.1"])

    def test_a_secured_cluster_takes_a_host_with_a_certificate_of_its_own(self):
        one, four = self.hosts(1, 4)
        secret = {**os.environ, "KVORUM_PASSWORD": "secret"}
        self.succeeds(one, "kvorum init 10.0.0.1 --folder cluster", env=secret)
        one.start("server", "--node", 1, "--config", "cluster/cluster.toml", "--data", "data",
                  "--init", "--bind", one.address)
        issue, join = manual_commands("operating/membership.md",
                                      "Adding a node to a secured cluster")
        self.succeeds(one, issue)
        shutil.copy(os.path.join(one.dir, "cluster", "cluster.toml"), four.dir)
        shutil.copy(os.path.join(one.dir, "cluster", four.address, "nodes.pem"), four.dir)
        listing = ("members", "--config", "cluster.toml", "-h")
        wait_for(lambda: four.run(*listing, one.address, env=secret).returncode == 0, "node 1")
        wrong = {**secret, "KVORUM_PASSWORD": "wrong"}
        wait_for(lambda: "WRONGPASS" in four.run(*listing, one.address, env=wrong).stderr, "users")
        join = self.arguments(join.removeprefix("KVORUM_PASSWORD=PASSWORD "), four)
        self.refused(four, "set KVORUM_PASSWORD", *join)
        self.refused(four, "WRONGPASS", *join, env=wrong)
        four.start(*join, env=secret)
        # The client checks that the new node's certificate names its address.
        wait_for(lambda: four.run(*listing, four.address, env=secret).stdout.count("voter") == 2,
                 "two voters")
        four.stop()
        four.start()  # without the password
        wait_for(lambda: "down" not in (four.run(*listing, four.address, env=secret).stdout
                                        or "down"), "the restart")


class Recovery(HostsTest):
    def test_the_manual_recovers_one_survivor_and_grows_again(self):
        one, two, three = self.three_nodes()
        token = one.ask("KV.SESSION")
        recover, = manual_commands("operating/recovery.md", "Recovering from a lost majority")
        self.refused(one, "nothing to recover", *self.arguments(recover, one))
        two.power_off()
        # Node 3 runs, and only node 1 cannot reach it.
        ip("route", "add", "blackhole", three.address, prefix=one.prefix)
        wait_for(lambda: one.members()[3]["link"] == one.members()[2]["link"] == "down", "links")
        operator, = self.hosts(9)
        self.refused(operator, "node 3 is not lost", *self.arguments(recover, one), input="yes")
        three.stop()
        ip("route", "delete", "blackhole", three.address, prefix=one.prefix)
        self.refused(one, "nothing was changed", *self.arguments(recover, one), input="no")
        shown = self.succeeds(one, recover, input="yes\n")
        self.assertIn("Lost:      node 2 at 10.0.0.2:7001, node 3 at 10.0.0.3:7001", shown)
        self.assertEqual(one.ask("GETSET", "k", "w"), "v")
        with self.assertRaisesRegex(Exception, "from before a recovery"):
            one.ask("KV.SESSION", token)
        self.refused(three, "has continued without this node", *three.arguments)
        shutil.rmtree(three.data)
        three.start()
        three.wait_ready()
        self.assertEqual(three.ask("GET", "k"), "w")
        self.succeeds(one, "kvorum members -h 10.0.0.1 wait")
        self.assertEqual(list(one.members()), [1, 4])

    def test_it_waits_until_dead_machines_are_noticed(self):
        one, two, three = self.three_nodes()
        one.power_off()
        two.power_off()
        self.succeeds(three, "kvorum recover -h 10.0.0.3 --yes")
        self.assertEqual(three.ask("GET", "k"), "v")


if __name__ == "__main__":
    if not enter_private_network():
        print("skipped: this system does not allow user namespaces")
        sys.exit(77)
    unittest.main()
