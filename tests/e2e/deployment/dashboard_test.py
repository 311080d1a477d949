"""Every query of the Grafana dashboard returns data from a Prometheus that scrapes a cluster."""
# Test group: processes

import json
import math
import os
import re
import shutil
import subprocess
import sys
import unittest
import urllib.error
import urllib.parse
import urllib.request

from harness import ROOT, ClusterTest, RespError, run, wait_for

DASHBOARD = os.path.join(ROOT, "packaging/grafana-dashboard.json")
JOB = "any-name"


class Dashboard(ClusterTest):
    def setUp(self):
        super().setUp()
        with open(DASHBOARD, encoding="utf-8") as file:
            self.dashboard = json.load(file)
        self.targets = [f"127.0.0.1:{self.cluster.port(node) + 2000}" for node in (1, 2, 3)]
        self.address = f"127.0.0.1:{self.cluster.base + 9}"  # the cluster has ten ports
        self.variables = {"__rate_interval": "1m"}
        config = os.path.join(self.cluster.dir, "prometheus.yml")
        with open(config, "w", encoding="utf-8") as file:
            json.dump({"scrape_configs": [{"job_name": JOB, "scrape_interval": "1s",
                                           "static_configs": [{"targets": self.targets}]}]}, file)
        prometheus = subprocess.Popen(
            ["prometheus", f"--config.file={config}", f"--web.listen-address={self.address}",
             f"--storage.tsdb.path={self.cluster.dir}/tsdb", "--log.level=error"])
        self.addCleanup(prometheus.wait)
        self.addCleanup(prometheus.kill)

    def query(self, expression):
        """The series whose value is a number."""
        text = re.sub(r"\$(\w+)", lambda name: self.variables[name[1]], expression)
        url = f"http://{self.address}/api/v1/query?" + urllib.parse.urlencode({"query": text})
        try:
            with urllib.request.urlopen(url, timeout=15) as response:
                result = json.load(response)["data"]["result"]
        except urllib.error.HTTPError as error:
            self.assertEqual(error.code, 503, f"{text}: {error.read()}")  # while it starts
            raise
        return [series for series in result if math.isfinite(float(series["value"][1]))]

    def select_all_values(self):
        """Sets the variables as Grafana does."""
        for variable in self.dashboard["templating"]["list"]:
            if variable["type"] == "query":
                selector, label = re.fullmatch(r"label_values\((.*), (\w+)\)",
                                               variable["query"]).groups()
                values = {series["metric"][label] for series in self.query(selector)}
                self.variables[variable["name"]] = "|".join(sorted(values))
        return self.variables["instance"].split("|") == self.targets

    def send_requests(self):
        for node in (1, 2, 3):
            with self.cluster.connect(node) as client:
                for keyspace in ("main", "fast"):
                    client.ask("SELECT", keyspace)
                    for i in range(10):
                        client.ask("SET", f"key:{i}", i)
                        client.ask("GET", f"key:{i}")
                self.assertRaises(RespError, client.ask, "GET")

    def await_data(self, expression):
        def under_load():
            self.send_requests()
            return self.query(expression)
        return wait_for(under_load, f"data for {expression}")

    def test_every_query_returns_data(self):
        wait_for(self.select_all_values, "a scrape of every node")
        self.assertEqual(self.variables["job"], JOB)
        self.assertRegex(self.variables["cluster"], r"^[0-9a-f]{16}$")
        self.cluster.ask(1, "KV.KEYSPACE", "CREATE", "cache", "maxmemory=10mb")
        run("backup", "-p", self.cluster.port(2), "--out", self.cluster.dir + "/backup")
        panels = {panel["title"]: [target["expr"] for target in panel["targets"]]
                  for panel in self.dashboard["panels"] if panel["type"] != "row"}
        for expressions in panels.values():
            for expression in expressions:
                self.await_data(expression)

        def shown(title):
            return [float(series["value"][1])
                    for expression in panels[title] for series in self.query(expression)]
        healthy = {"Nodes": [3, 3], "No leader": [0], "Missing votes": [0], "Keys": [10],
                   "Integrity alarms": [0], "Membership": [0], "Links down": [0, 0, 0]}
        for title, values in healthy.items():
            wait_for(lambda: shown(title) == values, f"{values} in the panel {title}")

        run("cluster", "add", "--data", self.cluster.data)
        self.cluster.nodes = 4
        for annotation in self.dashboard["annotations"]["list"]:
            self.await_data(annotation["expr"])


if __name__ == "__main__":
    if not shutil.which("prometheus"):
        print("skipped: prometheus is not installed")
        sys.exit(77)
    unittest.main(verbosity=2)
