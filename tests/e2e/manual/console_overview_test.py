"""The console's opening page shows what the server reports about the cluster's health."""
# Test group: processes

import re
import shlex
import unittest

from console_harness import MARKUP, ConsoleTest
from harness import run, wait_for

from frontends.http_test import ask


class Overview(ConsoleTest):
    cluster_arguments = (3, "--zones", "west,east,north")

    def expect_the_servers_report(self, state):
        def agrees():
            health = ask(self.cluster, 1, "GET", "/v1/health").json()
            shown = self.texts("#problems li")
            return (self.texts("#health, #verdict") == [state, health["summary"]]
                    and len(shown) == len(health["problems"])
                    and all(problem[part].replace("`", "") in text
                            for problem, text in zip(health["problems"], shown)
                            for part in ("severity", "cause", "effect", "remedy")))
        wait_for(agrees, f"the server's report of the state {state}")

    def test_it_follows_an_outage_and_the_recovery(self):
        self.open(tab=None)
        self.assertRegex(self.find("#verdict").text, "^All data is available")
        self.expect("#member-list tbody tr", "^Zone east 1 of 1", "^Node 2 up", "^Zone north",
                    "^Node 3 up", "^Zone west", "^Node 1 up")
        self.expect("#member-list [data-node='2'] td", "up", r"^127.0.0.1:\d+$", r"^\d+\.\d+",
                    r"^\d+\ss$", r"^\d", "%$", "/s$", "/s$", "iB", "iB of")
        self.expect("#used-list tbody tr", "^main ordered.*1 failure", "^fast leaderless")
        self.expect("#summary :is(.warn, .bad)")
        self.expect("#totals", "Last backupnone recorded")
        self.assertEqual(self.driver.get_log("browser"), [])
        self.shoot("overview")
        self.cluster.kill(3)
        self.expect_the_servers_report("degraded")
        self.expect("#member-list [data-node='3'] .badge", "down")
        self.expect("#totals .warn", "^Under-replicated[1-9]")
        self.expect("#totals", r"Requests≥.*Errors≥.*Memory≥.*Disk free≥")
        self.expect("#event-list", "alarm [^.]*3")
        self.cluster.kill(2)
        self.expect_the_servers_report("unavailable")
        self.expect("#used-list [data-name=main] .bad", "1 unavailable")
        self.assertNotRegex(self.find("main").text, "undefined|NaN|null|`")
        self.shoot("overview-outage")
        self.cluster.restart(2)
        self.cluster.restart(3)
        self.expect_the_servers_report("healthy")

    def test_the_remedy_for_dead_nodes_of_a_local_cluster_works(self):
        self.open(tab=None)
        self.cluster.kill(2)
        self.cluster.kill(3)
        for node, kind in ((2, "majority-lost"), (3, "zone-down")):
            command = f"kvorum cluster restart {node} --data {self.cluster.data}"
            self.expect(f"#problems [data-kind={kind}] .remedy", re.escape(command))
            self.assertIn(f"`{command}`",
                          run("status", "--data", self.cluster.data, check=False).stdout)
            self.shoot("overview-remedy")
            run(*shlex.split(command)[1:])
        self.expect("#health", "healthy")

    def test_it_names_the_policy_that_tolerates_no_failure(self):
        self.cluster.ask(1, "KV.POLICY", "SET", "fast", "secret:", "r=3")
        self.open(tab=None)
        self.expect("#verdict", "no more node failures: keyspace 'fast' needs 3 of 3 nodes for a "
                    r"prefix policy's level r=3 \(KV.POLICY LIST shows its prefix\)\.$")
        self.shoot("overview-policy")

    def test_isolated_nodes_are_not_reported_as_dead(self):
        self.open(tab=None)
        for node in (2, 3):
            self.cluster.ask(node, "KV.FAULT", "cut", node, "*")
        self.expect("#health", "unavailable")
        self.expect("#member-list .badge", "unreachable", "unreachable", "up")
        self.expect("#problems .remedy", *["Run KV.FAULT heal"] * 2)
        self.shoot("overview-isolated")

    def test_only_the_dead_node_is_to_be_started_if_another_is_isolated(self):
        self.open(tab=None)
        self.cluster.kill(3)
        self.cluster.ask(2, "KV.FAULT", "cut", 2, "*")
        self.expect("#problems .remedy", "Run KV.FAULT heal",
                    f"^[^2]*Start node 3, [^2]*cluster restart 3 --data {self.cluster.data} [^2]*$")

    def test_a_page_without_access_to_the_other_nodes_knows_whom_it_has_isolated(self):
        self.open()
        self.driver.execute_script("""
            const original = window.fetch;
            window.fetch = (url, options) => (String(url).startsWith("http")
              ? Promise.reject(new TypeError("offline")) : original(url, options));""")
        self.click("[aria-label='Isolate node 2']")
        self.expect("#isolation button", "Isolate 1", "Reconnect 2", "Isolate 3")
        self.click("[aria-label='Isolate node 3']")
        self.expect("#health", "unavailable")
        self.expect("#problems .remedy", "^What to do: Run KV.FAULT heal")
        self.click("#heal-all")
        self.expect("#health", "healthy")

    def test_slow_requests_show_arguments_only_to_those_who_may_see_them(self):
        self.cluster.ask(1, "ACL", "SETUSER", "viewer", "on", ">two", "+info", "+kv.status")
        self.open(tab=None)

        # A node reports only a few of its slow requests at a time.
        def is_longer_than_shown():
            for node, argument in ((1, MARKUP), (2, "of-node-2")):
                self.cluster.ask(node, "EVAL", "for i = 1, 5e6 do end", 0, argument)
            return self.texts("#slow-list button")
        wait_for(is_longer_than_shown, "many slow requests")
        self.expect("#slow-list li", *["ago.*s$"] * 8)
        self.click("#slow-list button")
        self.expect("#slow-list li:nth-child(9)", "ago")
        self.expect("#slow-list", r"EVAL in main on node\s2")
        self.expect("#slow-list", re.escape(MARKUP))
        self.expect("main img")
        self.click("#account")
        self.sign_in("viewer", "two")
        self.expect("#slow-list", r"EVAL in main on node\s1")
        self.assertNotRegex(self.texts("body")[0], "onerror|of-node-2")
        self.assertNotIn("slowlog", str(self.cluster.ask(1, "ACL", "LOG")))

    def test_a_link_to_a_key_opens_the_inspector(self):
        self.cluster.ask(1, "SET", "k", "linked")
        self.driver.get(f"{self.origin(1)}/console#keyspace=main&key=k")
        self.expect("#replicas .value", "linked")


if __name__ == "__main__":
    unittest.main()
