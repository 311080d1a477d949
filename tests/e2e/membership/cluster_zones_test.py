"""`kvorum cluster --zones`, and zones in KV.FAULT."""
# Test group: processes

import os
import tempfile
import unittest
import urllib.request

from harness import ClusterTest, RespError, free_base_port, run, wait_for

UNKNOWN = "unknown zone 'sa'; the zones are eu, us, ap"


class Zones(ClusterTest):
    nodes = 4
    extra = ("--zones", "eu,us,ap")

    def command(self, *args, check=True):
        return run("cluster", *args, "--data", self.cluster.data, check=check)

    def registered_zones(self):
        reply = self.cluster.ask(1, "KV.MEMBERS")
        return [member[member.index("zone") + 1] for member in reply[reply.index("members") + 1]]

    def rules(self):
        return sorted(rule.split(":")[0] for node in range(1, self.nodes + 1)
                      for rule in self.cluster.ask(node, "KV.FAULT", "status"))

    def test_a_rule_for_zones_replaces_the_last_one_at_any_node(self):
        self.cluster.ask(3, "KV.FAULT", "delay", "eu", "us", "5ms")
        self.assertEqual(self.rules(), ["delay 1 2 5ms", "delay 2 4 5ms"])
        url = f"http://127.0.0.1:{self.cluster.port(4) + 2000}/v1/faults"
        urllib.request.urlopen(url, b"delay us eu 7ms", timeout=15).close()
        self.assertEqual(self.rules(), ["delay 1 2 7ms", "delay 2 4 7ms"])
        self.cluster.ask(2, "KV.FAULT", "heal", "eu", "*")
        with self.assertRaisesRegex(RespError, f"^ERR KV.FAULT: {UNKNOWN}$"):
            self.cluster.ask(1, "KV.FAULT", "cut", "eu", "sa")
        self.assertEqual(self.rules(), [])

    def test_zones_are_kept_through_restarts_and_replacements(self):
        self.assertEqual(self.command("kill", "eu", "--hard").stdout,
                         "node 1 killed\nnode 4 killed\n")
        wait_for(lambda: self.cluster.ask(2, "SET", "k", "v"), "a write without eu")
        self.command("restart", "eu")
        self.cluster.stop()
        self.assertIn("differs from the existing cluster (eu,us,ap)",
                      self.command("start", "--detach", "--zones", "a,b", check=False).stderr)
        self.cluster.start()
        for args in (("kill", "sa"), ("add", "--zone", "sa")):
            done = self.command(*args, check=False)
            self.assertEqual((done.returncode, done.stderr), (2, f"kvorum: {UNKNOWN}\n"))
        self.assertIn("node 5 has joined zone ap", self.command("add", "--zone", "ap").stdout)
        self.command("remove", 3)
        self.command("add")
        zones = ["eu", "us", "eu", "ap", "us"]
        self.assertEqual(self.registered_zones(), zones)
        rows = self.command("status").stdout.split("\n\n")[0].splitlines()[1:]
        self.assertEqual([row.split()[-1] for row in rows], ["zone", *zones])


class BadInput(unittest.TestCase):
    def test_a_bad_list_creates_nothing(self):
        data = os.path.join(self.enterContext(tempfile.TemporaryDirectory()), "data")
        self.addCleanup(run, "cluster", "stop", "--data", data, check=False)
        base = free_base_port()
        for zones, message in {"eu,us,": "'' is not a zone", "": "'' is not a zone",
                               "eu us": "is not a zone", "eu,eu": "listed twice",
                               "3": "would mean a node", "leader": "would mean a node",
                               "a,b,c,d": "4 zones need as many nodes"}.items():
            done = run("cluster", "start", "--data", data, "--base-port", base, "--detach",
                       "--zones", zones, check=False)
            self.assertEqual(done.returncode, 2, zones)
            self.assertIn(message, done.stderr)
            self.assertFalse(os.path.exists(data))


if __name__ == "__main__":
    unittest.main(verbosity=2)
