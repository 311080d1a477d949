#!/usr/bin/env python3
"""A real API server accepts the Helm chart. `./dev test containers` runs this."""
# Test group: none

import json
import re
import sys
import unittest

from container import PACKAGING
from control_plane import CHART, ControlPlane, Release
from hosts import enter_private_network

MONITORING = {"serviceMonitor": {"enabled": True, "labels": {"release": "prometheus"}},
              "alerts": {"enabled": True}, "dashboard": {"enabled": True}}
CONFIGURATIONS = {
    "defaults": {},
    "one node": {"replicas": 1, "backup": {"enabled": True}, "monitoring": MONITORING},
    "stopped": {"replicas": 0, "backup": {"enabled": True, "existingClaim": "mine"},
                "history": {"enabled": True, "existingClaim": "past"}},
    "cert-manager": {"replicas": 5, "auth": {"password": "a: \"b\" #c"},
                     "tls": {"issuerRef": {"name": "ca"}, "extraDnsNames": ["*.example.org"]},
                     "history": {"enabled": True},
                     "backup": {"enabled": True}, "monitoring": MONITORING},
    "own secrets": {"auth": {"existingSecret": "login", "existingSecretKey": "123"},
                    "peerSecret": {"existingSecret": "peers"},
                    "tls": {"existingSecret": "tls", "mutual": True},
                    "backup": {"enabled": True, "storageClass": "slow"}, "monitoring": MONITORING},
    "placement": {"spread": {"zones": "required", "machines": "required"}, "zoneFrom": "node",
                  "nodeSelector": {"disk": "ssd"}, "tolerations": [{"operator": "Exists"}],
                  "nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {
                      "nodeSelectorTerms": [{"matchExpressions": [
                          {"key": "pool", "operator": "Exists"}]}]}},
                  "priorityClassName": "high", "imagePullSecrets": [{"name": "registry"}],
                  "podLabels": {"team": "a"}, "podAnnotations": {"note": "1"},
                  "podSecurityContext": {"runAsUser": None, "runAsGroup": None, "fsGroup": None},
                  "persistence": {"size": "1Ti", "storageClass": "fast"},
                  "service": {"type": "NodePort", "annotations": {"a": "b"}},
                  "backup": {"enabled": True}, "history": {"enabled": True}},
}


class Chart(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.plane = ControlPlane("127.0.0.1")
        cls.addClassCleanup(cls.plane.destroy)
        cls.plane.start_api_server()

    def test_the_api_server_accepts_every_configuration(self):
        for name, values in CONFIGURATIONS.items():
            with self.subTest(name):
                self.plane.run("helm", "lint", "--strict", CHART, "-f", "-",
                               stdin=json.dumps({"auth": {"password": "a"}} | values))
                Release(self.plane).apply(values)

    def test_the_longest_release_name_fits(self):
        Release(self.plane, "a.b" + "c" * 50).apply(CONFIGURATIONS["cert-manager"])

    def test_an_installation_can_be_upgraded_to_other_configurations(self):
        release = Release(self.plane, "shop")
        notes = release.helm("install", {}).stdout
        self.assertIn(f"shop-kvorum.{release.namespace}.svc.cluster.local", notes)
        self.assertIn("has no password", notes)
        for name in ("cert-manager", "own secrets"):
            self.assertNotIn("WARNING", release.helm("upgrade", CONFIGURATIONS[name]).stdout)

    def test_rendering_is_repeatable(self):
        release = Release(self.plane)
        first, second = (release.helm("template", CONFIGURATIONS["cert-manager"], *flags).stdout
                         for flags in ([], ["--is-upgrade"]))
        self.assertEqual(first, second)

    def test_settings_become_variables(self):
        release = Release(self.plane)
        release.apply({"settings": {"max_value_bytes": 33554432, "level": "lease",
                                    "tls_required": False}})
        container = release.get("statefulset/kvorum")["spec"]["template"]["spec"]["containers"][0]
        env = {variable["name"]: variable.get("value") for variable in container["env"]}
        self.assertEqual((env["KVORUM_MAX_VALUE_BYTES"], env["KVORUM_LEVEL"],
                          env["KVORUM_TLS_REQUIRED"]), ("33554432", "lease", "false"))

    def test_only_a_zone_from_the_node_needs_a_cluster_role(self):
        release = Release(self.plane)
        for source in ("pod", "node", "none"):
            text = release.helm("template", {"zoneFrom": source}).stdout
            self.assertEqual("kind: ClusterRole" in text, source == "node")
            self.assertEqual("name: KVORUM_ZONE" in text, source == "pod")

    def test_a_required_spread_can_name_a_number_of_zones(self):
        for spread, domains in (({}, None), ({"zones": "required"}, None),
                                ({"zones": "required", "minDomains": 3}, 3)):
            release = Release(self.plane)
            release.apply({"spread": spread})
            pod = release.get("statefulset/kvorum")["spec"]["template"]["spec"]
            self.assertEqual(pod["topologySpreadConstraints"][0].get("minDomains"), domains)

    def test_at_most_one_follower_runs_and_none_beside_a_stopped_cluster(self):
        for nodes, followers in ((5, 1), (0, 0)):
            release = Release(self.plane)
            release.apply({"replicas": nodes, "history": {"enabled": True}})
            spec = release.get("deployment/kvorum-history")["spec"]
            self.assertEqual((spec["replicas"], spec["strategy"]["type"]), (followers, "Recreate"))

    def test_bad_values_are_refused_with_their_name(self):
        release = Release(self.plane)
        for values, cause in (
                ({"replica": 5}, "replica"), ({"replicas": 65}, "replicas"),
                ({"backup": {"keep": 0}}, "keep"), ({"tls": {"mutual": True}}, "tls.mutual needs"),
                ({"history": {"keep": 0}}, "keep"),
                ({"auth": {"password": "a", "existingSecret": "b"}}, "not both"),
                ({"auth": {}}, "set auth.existingSecret or auth.password"),
                ({"tls": {"issuerRef": {"name": "a"}, "existingSecret": "b"}}, "not both"),
                ({"tls": {"issuerRef": {"kind": "Issuer"}}}, "needs a name"),
                ({"spread": {"minDomains": 3}}, "minDomains needs"),
                ({"scaleDown": {"ignoreZones": "no"}}, "ignoreZones"),
                ({"zoneFrom": "rack"}, "zoneFrom"), ({"settings": {"zone": "a"}}, "is managed"),
                ({"settings": {"requirepass": "a"}}, "settings.requirepass is managed")):
            with self.subTest(values):
                refused = release.helm("template", values, check=False)
                self.assertNotEqual(refused.returncode, 0)
                self.assertIn(cause, refused.stderr)

    def test_a_packaged_chart_has_the_alert_rules_and_the_dashboard(self):
        version = re.search(r"project\(kvorum VERSION (\S+)",
                            (PACKAGING.parent / "CMakeLists.txt").read_text())[1]
        release = Release(self.plane)
        self.plane.run("helm", "package", CHART, "--destination", self.plane.dir)
        self.plane.run("helm", "-n", release.namespace, "install", "kvorum",
                       self.plane.dir / f"kvorum-{version}.tgz", "-f", "-",
                       stdin=json.dumps({"monitoring": MONITORING, "auth": {"password": "a"}}))
        groups = release.get("prometheusrule/kvorum")["spec"]["groups"]
        self.assertEqual([rule["alert"] for group in groups for rule in group["rules"]],
                         re.findall(r"- alert: (\w+)",
                                    (PACKAGING / "prometheus-alerts.yml").read_text()))
        self.assertEqual(release.get("configmap/kvorum-dashboard")["data"]["kvorum.json"],
                         (PACKAGING / "grafana-dashboard.json").read_text())
        container = release.get("statefulset/kvorum")["spec"]["template"]["spec"]["containers"][0]
        self.assertEqual(container["image"], f"kvorum:{version}")


if __name__ == "__main__":
    if not enter_private_network():
        sys.exit("this system does not allow user namespaces")
    unittest.main()
