"""Two nodes name the same cause and remedy for a problem, and following the remedy ends it."""
# Test group: processes

import contextlib
import json
import os
import re
import threading
import unittest
import urllib.parse

from harness import ClusterTest, run, wait_for
from slow_link_harness import ProxiedCluster


class Reports:
    """Reads INFO health, which the HTTP API and the console pass on, and `kvorum status`."""

    def own_problems(self, node):
        lines = re.findall(r"^problem\d+:(.*?)\r", self.cluster.ask(node, "INFO", "health"), re.M)
        return [{name: urllib.parse.unquote(value)
                 for name, value in re.findall(r"(\w+)=([^,]*)", line)} for line in lines]

    def status_problems(self, node):
        done = run("status", "--json", "-p", self.cluster.port(node), check=False)
        if not done.stdout:
            raise OSError(done.stderr)
        return json.loads(done.stdout)["problems"]

    def wait_for_problem(self, node, read, kind, cause):
        """Returns the problem once it is reported, and no other one blames a node or a link."""
        def find():
            problems = [one for one in read(node) if one["kind"] not in ("catching-up", "healing")]
            if [one["kind"] for one in problems] != [kind] or not re.search(
                    cause, problems[0]["cause"]):
                raise OSError(problems)
            return problems[0]
        return wait_for(find, f"{kind} at node {node}")

    def expect(self, kind, cause, remedy, nodes=(1, 2)):
        for node in nodes:
            for read in self.own_problems, self.status_problems:
                problem = self.wait_for_problem(node, read, kind, cause)
                self.assertRegex(problem["remedy"], remedy)
        return problem

    def run_remedy(self, problem, node):
        self.cluster.ask(node, *re.search("`(.*?)`", problem["remedy"])[1].split())

    def wait_until_solved(self):
        def has_none(node):
            if problems := self.own_problems(node):
                raise OSError(problems)
            return True
        for node in 1, 2, 3:
            wait_for(lambda: has_none(node), f"no problems at node {node}")
        wait_for(lambda: self.cluster.ask(3, "SET", "probe", "written"), "a write")


class Nodes(Reports, ClusterTest):
    def setUp(self):
        super().setUp()
        self.wait_until_solved()

    def wait_until_node_3_reports(self, expected):
        for node in 1, 2:
            wait_for(lambda: ("id=3,reporting=1" in self.cluster.ask(node, "INFO", "topology"))
                     == expected, f"reporting={expected} at node {node}")

    def test_a_dead_node_and_a_crash_loop(self):
        self.cluster.kill(3)
        self.expect("node-down", "^Node 3 is down", "^Start node 3")
        self.cluster.restart(3)
        self.wait_until_solved()
        # The test stands in for a kernel that kills the node after each start.
        for _ in range(2):
            self.cluster.kill(3)
            self.wait_until_node_3_reports(False)
            self.cluster.restart(3)
            self.wait_until_node_3_reports(True)
        self.cluster.kill(3)
        self.expect("crash-loop", "^Node 3 is in a crash loop", "out-of-memory.* start node 3")
        self.cluster.restart(3)
        self.wait_until_solved()

    def test_orderly_restarts_are_no_crash_loop(self):
        for _ in range(3):
            run("cluster", "restart", 3, "--data", self.cluster.data)
            self.wait_until_solved()
        self.cluster.kill(3)
        self.cluster.restart(3)
        self.wait_until_solved()
        self.assertNotIn("crash", self.cluster.ask(1, "INFO", "events"))

    def test_an_injected_fault(self):
        self.cluster.ask(1, "KV.FAULT", "drop", 3, "*", "100%", "oneway")
        cause = "^An injected fault breaks links: drop 3 1 100%.*; drop 3 2 100%"
        for node in 1, 3:
            problem = self.wait_for_problem(node, self.status_problems, "fault", cause)
            self.assertRegex(problem["remedy"], "^Run `KV.FAULT heal`")
        self.wait_for_problem(3, self.own_problems, "fault", cause)
        # The rules are at node 3, whose reports are lost.
        unheard = self.wait_for_problem(2, self.own_problems, "node-unresponsive", "^Node 3")
        self.assertIn("`KV.FAULT heal`", unheard["remedy"])
        self.run_remedy(problem, 1)
        self.wait_until_solved()

    def test_disabled_healing(self):
        self.cluster.ask(1, "CONFIG", "SET", "replace-replicas-after", 0)
        problem = self.expect("healing-off", "^Healing is off", "`CONFIG SET replace-replicas")
        self.run_remedy(problem, 2)
        self.wait_until_solved()


class Links(Reports, unittest.TestCase):
    def setUp(self):
        self.cluster = ProxiedCluster(3)
        self.addCleanup(self.cluster.close)
        self.into_node_3 = self.cluster.links[3]
        self.wait_until_solved()
        for keyspace in "main", "1":
            self.cluster.lead(1, keyspace)

    def test_a_one_way_cut(self):
        self.into_node_3.is_blocked = True
        problem = self.expect(
            "link-one-way", "^Messages from node 1 do not reach node 3; messages from node 2 do",
            "firewall .* in that direction")
        self.assertIn("one-way", problem["effect"])
        self.into_node_3.is_blocked = False
        self.wait_until_solved()

    @contextlib.contextmanager
    def writing(self, bytes_per_second):
        stop = threading.Event()

        def write():
            with self.cluster.connect(1) as connection:
                while not stop.wait(0.05):
                    connection.send("SET", "k", os.urandom(bytes_per_second // 20))
                    connection.read()

        writer = threading.Thread(target=write)
        writer.start()
        try:
            yield
        finally:
            stop.set()
            writer.join()

    def test_a_full_link(self):
        self.into_node_3.bytes_per_second = 100_000
        with self.writing(bytes_per_second=200_000):
            self.expect("link-full", "^Node 1 has a full link to node 3", "^Reduce the traffic")
        self.wait_until_solved()


if __name__ == "__main__":
    unittest.main(verbosity=2)
