"""The web console on nine nodes in three zones, with placed keyspaces."""
# Test group: processes

import unittest

from console_harness import ConsoleTest
from harness import run, wait_for

from frontends.http_test import ask

PARTITIONS = 6


class LargeCluster(ConsoleTest):
    cluster_arguments = (9, "--zones", "east,west,north")

    def placement(self, keyspace, node=1):
        return [one for one in ask(self.cluster, node, "GET", "/v1/cluster").json()["placement"]
                if one["keyspace"] == keyspace]

    def populate(self):
        for name, option in (("shop", f"partitions={PARTITIONS}"), ("cache", "maxmemory=8mb")):
            self.cluster.ask(1, "KV.KEYSPACE", "CREATE", name, "ordered", option)
            wait_for(lambda: self.cluster.ask(1, "KV.KEYSPACE", "ALTER", name, "replicas=3"), name)
        run("members", "-p", self.cluster.port(1), "wait")
        with self.cluster.connect(1) as client:
            client.ask("SELECT", "shop")
            for key in range(40):
                client.ask("SET", f"item:{key}", "a value that needs a wide box " * 4)

    def stop_first_partition(self):
        """Kills two of its three replicas, but not node 1."""
        holders = map(int, self.placement("shop")[0]["resident"].split("+"))
        victims = sorted(holders)[1:]
        for node in victims:
            self.cluster.kill(node)
        return victims

    def test_tables_summarize_the_cluster_before_and_during_an_outage(self):
        self.populate()
        self.open()
        self.expect("#map .link", *[r"^[\d.]+$"] * 36)
        self.fill("#links", leaders="cache")
        wait_for(lambda: self.texts("#map .leads") == [str(self.placement("cache")[0]["leader"])],
                 "one leader")
        self.expect("#placement-list tbody tr", f"^shop{PARTITIONS}40.*×", "^cache10")
        self.request("#read", "OK", known="shop", key="item:1")
        self.shoot("large-cluster")
        self.fault("8 9", "#cut")
        self.expect("[data-link='8 9']", "^cut$")
        self.click("#heal-all")
        victims = self.stop_first_partition()
        self.expect("#placement-list tr:first-child .bad", "without leader",
                    *[f"^{node} .*down" for node in victims])
        self.click("#tabs [data-tab=load]")
        self.expect("#resource-list .badge", *["no report"] * 2)
        self.shoot("large-load")
        self.click("#tabs [data-tab=keys]")
        self.fill("#browser", known="shop")
        self.expect("#browser-note", r"^[1-9]\d* keys Slots 0-\d+.* have no leader")
        self.shoot("large-keys")
        self.click("#tabs [data-tab=overview]")
        self.expect("#health", "unavailable")
        self.expect("#problems .bad", rf"{victims[0]}.*{victims[1]}.*shop.*What to do")
        self.expect("#member-list .zone", "east . of 3", "north . of 3", "west . of 3")
        self.expect("#used-list [data-name=shop] .bad", r"^\d unavailable$")
        self.shoot("large-outage")


if __name__ == "__main__":
    unittest.main()
