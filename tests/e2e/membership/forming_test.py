"""Nodes that are started by hand: a cluster is formed once, and no two of them ever mix."""
# Test group: everyday

import os
import re
import shutil
import signal
import subprocess
import tempfile
import unittest

from harness import BINARY, ROOT, Connection, RespError, free_base_port, run, wait_for

EXAMPLE = os.path.join(ROOT, "docs/cluster.example.toml")


class Machines:
    """`kvorum server` for each node, with the file and the command of docs/cluster.example.toml."""

    def __init__(self):
        self.dir = tempfile.mkdtemp(prefix="kvorum-test-")
        self.base = free_base_port()
        self.processes = {}
        self.config = self.write_config("cluster.toml", {1, 2, 3})

    def write_config(self, name, nodes, moved=()):
        """The example with these nodes; those that moved have other ports."""
        with open(EXAMPLE, encoding="utf-8") as file:
            head, *sections = file.read().split("\n[[node]]\n")
        kept = []
        for section in sections:
            node = int(re.search(r"^id = (\d+)", section, re.M).group(1))
            shift = self.base - 7001 + (5 if node in moved else 0)
            if node in nodes:
                kept.append(re.sub(r"^(\w+_port = )(\d+)",
                                   lambda m, by=shift: m.group(1) + str(int(m.group(2)) + by),
                                   section, flags=re.M))
        path = os.path.join(self.dir, name)
        with open(path, "w", encoding="utf-8") as file:
            file.write("\n[[node]]\n".join([head, *kept]))
        return path

    def data(self, node):
        return os.path.join(self.dir, f"node{node}")

    def command(self, node, *flags, config=None, data=None):
        return [BINARY, "server", "--node", str(node), "--config", config or self.config, "--data",
                data or self.data(node), *flags]

    def start(self, node, *flags, name=None, **where):
        name = name or node
        with open(os.path.join(self.dir, f"{name}.log"), "ab") as log:
            self.processes[name] = subprocess.Popen(
                self.command(node, *(flags or ("--init",)), **where), stderr=log)

    def kill(self, name):
        self.processes[name].send_signal(signal.SIGKILL)
        self.processes.pop(name).wait()

    def log(self, name):
        with open(os.path.join(self.dir, f"{name}.log"), encoding="utf-8") as file:
            return file.read()

    def ask(self, node, *words):
        with Connection(self.base + node - 1) as connection:
            return connection.ask(*words)

    def refusal(self, node, *words):
        """Why the node refuses, once it is there."""
        def refused():
            try:
                return f"answered {self.ask(node, *words)!r}"
            except RespError as error:
                return str(error)
        return wait_for(refused, f"node {node}")

    def destroy(self):
        for name in list(self.processes):
            self.kill(name)
        shutil.rmtree(self.dir, ignore_errors=True)


class Forming(unittest.TestCase):
    def setUp(self):
        self.machines = Machines()
        self.addCleanup(self.machines.destroy)

    def form(self):
        for node in (1, 2, 3):
            self.machines.start(node)
        wait_for(lambda: self.machines.ask(1, "SET", "k", "v") == "OK", "the cluster")
        for node in (1, 2, 3):
            wait_for(lambda n=node: self.machines.ask(n, "KV.AT", "prefix", "GET", "k") == "v",
                     "the value everywhere")

    def test_two_of_three_wiped_nodes_join_the_one_that_has_the_data(self):
        self.form()
        for node in (2, 3):
            self.machines.kill(node)
            os.rename(self.machines.data(node), self.machines.data(node) + ".old")
        for node in (2, 3):
            self.machines.start(node)
        for words in (("GET", "k"), ("SET", "k", "w")):
            self.assertRegex(self.machines.refusal(1, *words),
                             "^NOLEADER nodes 2 and 3 started with an empty data directory")
            # If node 1 was still leading, a wiped node cannot tell whether the other one may vote.
            for node in (2, 3):
                self.assertRegex(self.machines.refusal(node, *words), "^(NOLEADER|LOADING) ")
        self.assertEqual(self.machines.ask(1, "KV.AT", "prefix", "GET", "k"), "v")
        for node in (2, 3):
            self.machines.kill(node)
            shutil.rmtree(self.machines.data(node))
            os.rename(self.machines.data(node) + ".old", self.machines.data(node))
            self.machines.start(node)
        wait_for(lambda: self.machines.ask(2, "GET", "k") == "v", "the old directories to serve")
        wait_for(lambda: self.machines.ask(3, "SET", "k", "w") == "OK", "node 3 to serve")

    def test_nodes_with_other_lists_do_not_mix_and_both_sides_say_so(self):
        alone = self.machines.write_config("alone.toml", {1})
        self.machines.start(1, config=alone)
        for node in (2, 3):
            self.machines.start(node)
        wait_for(lambda: self.machines.ask(1, "SET", "k", "alone") == "OK", "a cluster of one")
        wait_for(lambda: "the peer's configuration lists nodes 1, and this node's lists 1 2 3"
                 in self.machines.log(2), "node 2 to tell")
        self.assertRegex(self.machines.refusal(2, "SET", "k", "v"),
                         "^LOADING the cluster is not bootstrapped yet: "
                         "waiting for node 1 to connect")
        self.machines.kill(1)
        self.machines.start(1)
        wait_for(lambda: self.machines.ask(1, "GET", "k") == "alone", "the stored list to count")
        self.assertIn("node 3 is in the configuration, but is not a member", self.machines.log(1))
        self.assertRegex(self.machines.refusal(2, "GET", "k"), "^LOADING")
        self.machines.kill(1)
        shutil.rmtree(self.machines.data(1))
        self.machines.start(1)
        wait_for(lambda: self.machines.ask(2, "SET", "k", "v") == "OK", "the cluster of three")
        self.assertEqual(self.machines.ask(1, "GET", "k"), "v")

    def test_a_longer_list_is_told_by_both_sides(self):
        self.machines.start(1, config=self.machines.write_config("two.toml", {1, 2}))
        self.machines.start(2)
        for node, told in ((1, "lists nodes 1 2 3, and this node's lists 1 2:"),
                           (2, "lists nodes 1 2, and this node's lists 1 2 3:")):
            wait_for(lambda n=node, text=told: text in self.machines.log(n), f"node {node}")

    def test_a_node_that_is_lost_can_be_left_out(self):
        for node in (1, 2):
            self.machines.start(node)
        wait_for(lambda: "waiting for node 3 to connect with an empty data directory"
                 in self.machines.log(1),
                 "node 1 to say whom it waits for")
        for node in (1, 2):
            self.machines.kill(node)
            self.machines.start(node, "--init", "--without", "3")
        wait_for(lambda: self.machines.ask(1, "SET", "k", "v") == "OK", "the cluster")
        self.machines.start(3)
        wait_for(lambda: self.machines.ask(3, "GET", "k") == "v", "node 3 to join")

    def test_nobody_is_left_out_by_mistake(self):
        for flags, why in ((("--without", "3"), "requires --init"),
                           (("--init", "--without", "1"), "that is this node"),
                           (("--init", "--without", "7"), "has no such node"),
                           (("--init", "--without", "2", "--without", "3"),
                            "1 of 3 nodes are not a majority")):
            done = run(*self.machines.command(1, *flags)[1:], check=False)
            self.assertNotEqual(done.returncode, 0)
            self.assertIn(why, done.stderr)
            self.assertFalse(os.path.exists(self.machines.data(1)))

    def test_a_second_machine_with_the_id_of_one_that_lives_is_refused(self):
        self.form()
        elsewhere = self.machines.write_config("elsewhere.toml", {1, 2, 3}, moved={2})
        self.machines.start(2, name="double", config=elsewhere, data=self.machines.data("2b"))
        wait_for(lambda: "another node 2 is running" in self.machines.log("double"), "the double")
        wait_for(lambda: "node 2 is already running with a different data directory"
                 in self.machines.log(1), "node 1")
        self.assertEqual(self.machines.ask(2, "SET", "k", "w"), "OK")
        self.assertEqual(self.machines.ask(2, "GET", "k"), "w")


if __name__ == "__main__":
    unittest.main(verbosity=2)
