"""Settings from environment variables, the probe port and `kvorum ready`."""
# Test group: everyday

import base64
import http.client
import os
import subprocess
import unittest
from unittest import mock

from harness import BINARY, Cluster, RespError, run, wait_for
from servers import ServersTest

SERVICE_LINKS = {
    "KVORUM_PORT": "tcp://127.0.0.1:7001", "KVORUM_HTTP_PORT": "tcp://127.0.0.1:9001",
    "KVORUM_SERVICE_HOST": "127.0.0.1", "KVORUM_SERVICE_PORT": "7001",
    "KVORUM_SERVICE_PORT_REDIS": "7001", "KVORUM_PORT_7001_TCP": "tcp://127.0.0.1:7001",
    "KVORUM_PORT_7001_TCP_ADDR": "127.0.0.1", "KVORUM_HEADLESS_PORT_8001_TCP_PROTO": "tcp",
}


class Environment(ServersTest):
    def variables(self, node=1, **more):
        return {"KVORUM_NODE": str(node), "KVORUM_CONFIG": self.path("cluster.toml"),
                "KVORUM_DATA": self.path(f"node{node}"), "KVORUM_INIT": "yes", **more}

    def ready(self, variables, *flags):
        return run("ready", *flags, env=variables, cwd=self.dir, check=False)

    def probe(self, path, port=None, method="GET", login=None):
        connection = http.client.HTTPConnection("127.0.0.1", port or self.port(1) + 3000,
                                                timeout=15)
        self.addCleanup(connection.close)
        headers = {"Authorization": "Basic " + base64.b64encode(login).decode()} if login else {}
        connection.request(method, path, headers=headers)
        return connection.getresponse().status

    def test_a_flag_overrides_a_variable_which_overrides_the_file(self):
        self.configure(["127.0.0.1"], 'databases = 2\nlog_level = "error"')
        self.launch(1, "--data", self.path("flag"), "--log-level", "info", **self.variables(
            KVORUM_DATABASES="4", KVORUM_LOG_LEVEL="warn", KVORUM_HTTP_PORT=str(self.base + 3000)))
        self.wait_for_writes()
        wait_for(lambda: self.ask(1, "SELECT", 3), "the fourth database")
        self.assertIn("listening on", self.read("log1"))
        self.assertEqual(self.probe("/metrics"), 200)
        self.assertTrue(os.path.isdir(self.path("flag")))
        self.assertFalse(os.path.exists(self.path("node1")))

    def test_a_malformed_variable_is_named_and_changes_nothing(self):
        self.configure(["127.0.0.1"])
        for name, value, cause in (
                ("KVORUM_NODE", "first", "first"), ("KVORUM_INIT", "maybe", "true or false"),
                ("KVORUM_STORE", "disk", "rocks"), ("KVORUM_JOIN", "127.0.0.1:x", "not a port"),
                ("KVORUM_PEER_PORT", "70000", "from 1 to 65535"),
                ("KVORUM_MAX_VALUE_BYTES", "large", "large"),
                ("KVORUM_REQUIREPASS_FILE", self.path("absent"), "No such file"),
                ("KVORUM_TLS_CERTIFICATE", self.dir, "Is a directory")):
            with self.subTest(name):
                done = run("server", env=self.variables(**{name: value}), check=False)
                self.assertEqual(done.returncode, 2)
                self.assertRegex(done.stderr, f"^kvorum: {name}.*{cause}.*\n$")
                self.assertFalse(os.path.exists(self.path("node1")))
        self.assertIn("--data", run("server", "--help", env={"KVORUM_NODE": "first"}).stdout)

    def test_an_ordered_level_accepts_the_quorums_that_it_meets(self):
        self.configure(["127.0.0.1"] * 3)
        quorums = {"KVORUM_LEVEL": "linearizability", "KVORUM_W": "2", "KVORUM_R": "2"}
        done = run("server", env=self.variables(**{**quorums, "KVORUM_W": "3"}), check=False)
        self.assertEqual(done.returncode, 2)
        self.assertIn("is ordered", done.stderr)
        for node in (1, 2, 3):
            self.launch(node, **self.variables(node, **quorums))
        self.wait_for_writes()

    def test_only_unknown_and_unusable_variables_warn(self):
        self.configure(["127.0.0.1"])
        self.start(1, **SERVICE_LINKS, KVORUM_NODE="ignored", KVORUM_OPTIONS="--faults",
                   KVORUM_PASSWORD="a client's", KVORUM_HEARTBEAT="20", KVORUM_HOST="localhost")
        self.wait_for_writes()
        warnings = [line for line in self.read("log1").splitlines() if "KVORUM_" in line]
        self.assertEqual(len(warnings), 2, warnings)
        self.assertIn("KVORUM_HEARTBEAT is not a setting", warnings[0])
        self.assertIn("KVORUM_HOST is ignored", warnings[1])
        for command in (["cli", "-p", self.port(1), "ping"], ["members", "-p", self.port(1)],
                        ["backup", "-p", self.port(1), "--out", self.path("backup")],
                        ["ready", "--config", self.path("cluster.toml"), "--wait", "60s"]):
            self.assertNotIn("KVORUM_", run(*command, env=SERVICE_LINKS, cwd=self.dir).stderr)

    def test_a_node_joins_with_variables_alone(self):
        self.configure(["127.0.0.1"])
        self.write("password", "\ufeffopen sesame\r\n")
        secrets = {"KVORUM_REQUIREPASS_FILE": self.path("password"), "KVORUM_PEER_SECRET": "s" * 32}
        self.start(1, **secrets)
        run("ready", "-p", self.port(1), "-h", "127.0.0.1", "--wait", "60s")
        variables = {**secrets, "KVORUM_JOIN": f"127.0.0.1:{self.port(1)}",
                     "KVORUM_HOST": "127.0.0.1", "KVORUM_PORT": str(self.port(2)),
                     "KVORUM_DATA": self.path("node2")}
        for expected in (1, 2):  # the second start has the saved settings
            self.launch(2, **variables)
            self.assertEqual(self.ready(variables, "--wait", "60s").stdout, "ready\n")
            # A tool beside the server takes its password, unless it has its own.
            for login, code in (({}, 0), ({"KVORUM_USER": "nobody"}, 1)):
                done = run("status", "-p", self.port(2), env={**variables, **login}, check=False)
                self.assertEqual("NOAUTH" in done.stderr, bool(code), done.stderr)
            with self.connect(2) as connection:
                self.assertRaisesRegex(RespError, "NOAUTH", connection.ask, "GET", "n")
                connection.ask("AUTH", "open sesame")
                self.assertEqual(connection.ask("INCR", "n"), expected)
            self.servers[2].terminate()
            self.servers[2].wait()
        for secret in ("sesame", "s" * 32):
            self.assertNotIn(secret, self.read("node2/cluster.toml") + self.read("log2"))

    def test_the_nodes_of_a_local_cluster_ignore_server_variables(self):
        with mock.patch.dict(os.environ, KVORUM_REQUIREPASS="x", KVORUM_PEER_PORT="none"):
            cluster = Cluster(1)
        self.addCleanup(cluster.destroy)
        self.assertEqual(cluster.ask(1, "SET", "a", 1), "OK")

    def test_ready_waits_for_the_server_of_its_environment(self):
        self.configure(["127.0.0.1"] * 2, 'requirepass = "secret"')
        variables = self.variables(2, KVORUM_PASSWORD="wrong")
        done = self.ready(variables, "--wait", "200ms")
        self.assertEqual(done.returncode, 1)
        self.assertIn(f"127.0.0.1:{self.port(2)}", done.stderr)
        self.start(2)
        wait_for(lambda: "not-formed" in self.ready(variables).stderr, "the reason")
        for flags in ((), ("--reads",), ("--writes",)):
            self.assertEqual(self.ready(variables, *flags).returncode, 1)
        with subprocess.Popen([BINARY, "ready", "--wait", "60s"], env=variables, cwd=self.dir,
                              stdout=subprocess.PIPE, text=True) as waiting:
            self.start(1)
            self.assertEqual(waiting.stdout.read(), "ready\n")
        self.assertEqual(waiting.returncode, 0)
        peers = f"127.0.0.1:{self.port(3)},127.0.0.1:{self.port(2)}"
        listed = {"KVORUM_PEERS": peers, "KVORUM_PORT": str(self.port(2))}
        self.assertEqual(self.ready(listed, "--wait", "60s").returncode, 0)
        self.assertEqual(self.ready({"KVORUM_PORT": "redis"}).returncode, 2)
        self.assertEqual(self.ready(variables, "--wait", "soon").returncode, 2)

    def test_the_probe_port_serves_only_probes_under_mutual_tls_and_passwords(self):
        run("init", "--folder", self.path("made"), "127.0.0.1")
        self.configure(["127.0.0.1"], 'tls = "made/nodes.pem"\ntls_clients_prove = true\n'
                       'requirepass = "secret"')
        self.start(1, KVORUM_PROBE_PORT=str(self.port(1) + 3000))
        wait_for(lambda: self.probe("/readyz") == 200, "readiness")
        for path in ("/healthz", "/readyz/reads", "/readyz/writes"):
            self.assertEqual(self.probe(path), 200)
        for path in ("/", "/metrics", "/v1/status", "/v1/kv/ready", "/console", "/readyz/other"):
            self.assertEqual(self.probe(path, login=b"default:secret"), 404)
        self.assertEqual(self.probe("/v1/kv/a", method="DELETE", login=b"default:secret"), 404)
        self.assertEqual(self.probe("/healthz", login=b"default:wrong"), 200)
        self.assertEqual(self.probe("/readyz", port=self.port(1) + 2000), 400)
        self.assertNotIn("failed login", self.read("log1"))


if __name__ == "__main__":
    unittest.main(verbosity=2)
