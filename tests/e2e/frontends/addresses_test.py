"""Announced addresses, IPv6, the node that a backup uses, and the causes in error messages."""
# Test group: everyday

import json
import os
import pathlib
import socket
import subprocess
import unittest
import urllib.request

from harness import BINARY, Connection, run, wait_for
from servers import ServersTest

DAILY_BACKUP = pathlib.Path(__file__).resolve().parents[3] / "packaging" / "daily-backup"


def has_ipv6():
    try:
        with socket.socket(socket.AF_INET6) as probe:
            probe.bind(("::1", 0))
    except OSError:
        return False
    return True


def fields(reply):
    return dict(zip(reply[::2], reply[1::2]))


class AddressTest(ServersTest):
    def start_with_sentinel(self, node, *flags):
        self.start(node, "--sentinel", str(self.port(node) + 3000), *flags)

    def stop(self, node):
        self.servers[node].terminate()
        self.servers[node].wait()

    def ask_at(self, host, port, *args):
        with Connection(port, host=host) as connection:
            return connection.ask(*args)

    def wait_for_writes_at(self, host):
        wait_for(lambda: self.ask_at(host, self.port(1), "HSET", "h", "a", 1) is not None, "writes")

    def sentinel(self, node, subcommand, host="127.0.0.1"):
        return self.ask_at(host, self.port(node) + 3000, "SENTINEL", subcommand, "mymaster")

    def backup_error(self, *flags, **environment):
        done = run("backup", "--out", self.path("backup"), *flags, check=False,
                   env={**os.environ, **environment})
        self.assertEqual(done.returncode, 1, done.stderr)
        return done.stderr


class Announcements(AddressTest):
    def data_addresses(self, node):
        instances = [self.sentinel(node, "MASTER"), *self.sentinel(node, "REPLICAS")]
        return {f"{fields(one)['ip']} {fields(one)['port']}" for one in instances}

    def test_every_node_reports_them_and_follows_a_change(self):
        self.configure(["127.0.0.1"] * 3)
        self.start_with_sentinel(1, "--announce", "one.test:7001")
        self.start_with_sentinel(2, "--announce", "[fd00::2]:7002,sentinel=5,http=0")
        self.start_with_sentinel(3, "--announce", "three.test:7003")
        expected = {"one.test 7001", "fd00::2 7002", "three.test 7003"}
        for node in (1, 2, 3):
            wait_for(lambda node=node: self.data_addresses(node) == expected, "the addresses")
        self.assertEqual([(fields(one)["ip"], fields(one)["port"])
                          for one in self.sentinel(1, "SENTINELS")],
                         [("fd00::2", "5"), ("three.test", "10003")])
        request = urllib.request.Request(f"http://127.0.0.1:{self.port(1) + 2000}/v1/cluster",
                                         headers={"Host": "one.test:9001"})
        with urllib.request.urlopen(request) as response:
            self.assertEqual(json.load(response)["consoles"],
                             [{"node": 1, "host": "one.test", "port": 9001},
                              {"node": 3, "host": "three.test", "port": 9003}])
        self.assertIn("node 2 announces [fd00::2]:7002", run("members", "-p", self.port(1)).stdout)

        self.stop(3)
        self.start_with_sentinel(3)
        expected = {"one.test 7001", "fd00::2 7002", f"127.0.0.1 {self.port(3)}"}
        wait_for(lambda: self.data_addresses(1) == expected, "the new address")

    def test_a_malformed_one_creates_nothing(self):
        self.configure(["127.0.0.1"])
        for text in ("0.0.0.0", "h:0", "h,peer=1", "h:65535"):
            done = run("server", "--node", 1, "--config", self.path("cluster.toml"), "--data",
                       self.path("node1"), "--announce", text, check=False)
            self.assertEqual(done.returncode, 2, text)
            self.assertIn("--announce", done.stderr)
        self.assertFalse(os.path.exists(self.path("node1")))

    def test_a_loopback_host_becomes_the_address_that_the_client_used(self):
        self.configure(["127.0.0.1"])
        self.start_with_sentinel(1, "--bind", "127.0.0.2")
        primary = wait_for(lambda: self.sentinel(1, "GET-MASTER-ADDR-BY-NAME", "127.0.0.2"),
                           "a primary")
        self.assertEqual(primary, ["127.0.0.2", str(self.port(1))])


@unittest.skipUnless(has_ipv6(), "this machine has no IPv6")
class Ipv6(AddressTest):
    def test_a_wildcard_serves_both_families(self):
        self.configure(["127.0.0.1"])
        for wildcard in ("0.0.0.0", "[::]"):
            self.start(1, "--bind", wildcard, KVORUM_PROTECTED_MODE="false")
            self.wait_for_writes()
            self.assertIn(" addr=127.0.0.1:", self.ask(1, "CLIENT", "INFO"))
            self.assertIn(" addr=[::1]:", self.ask_at("::1", self.port(1), "CLIENT", "INFO"))
            self.stop(1)

    def test_a_node_joins_through_a_literal(self):
        self.configure(["[::1]"])
        self.start(1)
        self.wait_for_writes_at("::1")
        joiner = subprocess.Popen(
            [BINARY, "server", "--data", self.path("node2"), "--join", f"[::1]:{self.port(1)}",
             "--port", str(self.port(2))], stderr=subprocess.DEVNULL)
        self.addCleanup(joiner.wait)
        self.addCleanup(joiner.kill)
        table = run("members", "-h", "[::1]", "-p", self.port(1), "wait", 2).stdout
        self.assertIn(f"[::1]:{self.port(2)}", table)


class Backups(AddressTest):
    def test_the_configuration_names_the_node(self):
        self.configure(["127.0.0.2"] * 3)
        for node in (1, 2, 3):
            self.start(node, "--bind", "127.0.0.2")
        self.wait_for_writes_at("127.0.0.2")
        self.stop(1)
        done = run("backup", "--config", self.path("cluster.toml"), "--out", self.path("backup"),
                   check=False)
        # Node 1 may have stopped before it reported that `fast` is empty.
        self.assertRegex(done.stderr, "Backed up|keyspace 'fast' may lack writes")
        self.assertIn(f"127.0.0.2:{self.port(1)}: Connection refused",
                      self.backup_error("--config", self.path("cluster.toml"), "-p", self.port(1)))

    def test_the_timer_finds_a_packaged_node_at_its_bind_address(self):
        self.configure(["127.0.0.1"])
        self.start(1, "--bind", "127.0.0.2")
        self.wait_for_writes_at("127.0.0.2")
        path = os.path.dirname(os.path.abspath(BINARY)) + os.pathsep + os.environ["PATH"]
        subprocess.run([DAILY_BACKUP, self.path("cluster.toml")], check=True, env={
            "PATH": path, "STATE_DIRECTORY": self.dir, "KVORUM_OPTIONS": "--bind 127.0.0.2",
            "KVORUM_BACKUP_OPTIONS": f"-p {self.port(1)} --config {self.path('cluster.toml')}"})
        self.assertEqual(len(list(pathlib.Path(self.dir).glob("kvorum-*.backup"))), 1)


class Causes(AddressTest):
    def test_loopback_and_wrong_ports(self):
        run("init", "127.0.0.1", "--folder", self.path("a"))
        self.configure(["127.0.0.2"])
        self.start(1)
        self.wait_for_log(1, "this node listens only on the loopback address 127.0.0.1")
        self.assertIn("listens only on loopback",
                      self.backup_error("-h", "127.0.0.2", "-p", self.port(1)))
        self.assertIn("is that the port for Redis clients?",
                      self.backup_error("-p", self.port(1) + 2000))
        self.backup_error("-p", self.port(1) + 1000)
        self.wait_for_log(1, "a client has connected to the peer port")
        self.assertIn("that port does not use TLS", self.backup_error(
            "-p", self.port(1), KVORUM_CACERT=self.path("a/authority.pem")))

    def test_certificates(self):
        for folder in ("a", "b"):
            run("init", "127.0.0.1", "--folder", self.path(folder))
        self.configure(["127.0.0.1"], 'tls = "a/nodes.pem"\ntls_clients_prove = true')
        self.start(1, "--bind", "0.0.0.0")
        self.wait_for_log(1, "listening on")
        for host, ca, certificate, cause in (
                ("127.0.0.1", "b", "", "it was not issued by a CA in"),
                ("127.0.0.2", "a", "", "it is not valid for '127.0.0.2'"),
                ("127.0.0.1", "a", "", "the node requires a client certificate"),
                ("127.0.0.1", "a", self.path("b/client.pem"), "does not trust the CA")):
            error = self.backup_error("-h", host, "-p", self.port(1), KVORUM_CERT=certificate,
                                      KVORUM_CACERT=self.path(f"{ca}/authority.pem"))
            self.assertIn(cause, error)
            self.assertNotIn("outcome is unknown", error)

    def test_a_lock_file_that_cannot_be_opened_is_not_blamed_on_a_process(self):
        self.configure(["127.0.0.1"])
        self.start(1)
        self.wait_for_writes()
        self.stop(1)
        os.remove(self.path("node1/LOCK"))
        os.mkdir(self.path("node1/LOCK"))  # unlike a permission, this also stops root
        self.start(1)
        self.assertEqual(self.servers[1].wait(), 1)
        self.assertIn("cannot write to the data directory", self.read("log1"))
        self.assertNotIn("another process", self.read("log1"))


if __name__ == "__main__":
    unittest.main(verbosity=2)
