"""A cluster that `kvorum init` closed: TLS for clients, HTTP and peers, and who is refused."""
# Test group: check

import contextlib
import os
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import time
import unittest
from unittest import mock

from audit_harness import Audit
from harness import ROOT, Cluster, Connection, free_base_port, node_clients, run, wait_for
from utilities.shell_test import Shell

import redis  # where the harness told Python to look, too

PASSWORD = "correct horse"


class Closed(Cluster):
    """Three nodes on this machine from the files of `kvorum init`."""

    def __init__(self, folder, clients_prove=False):
        self.nodes = 3
        self.dir = folder
        self.data = os.path.join(folder, "data")
        self.base = free_base_port(3)
        run("init", "--folder", self.data, *["127.0.0.1"] * 3)
        path = os.path.join(self.data, "cluster.toml")
        with open(path, encoding="utf-8") as file:
            text = file.read()
        for first, offset in ((7001, 0), (8001, 1000), (9001, 2000), (26379, 3000)):
            for i in range(3):
                text = text.replace(f" = {first + i}\n", f" = {self.base + offset + i}\n")
        if clients_prove:
            text = text.replace("prove = false", "prove = true")
        with open(path, "w", encoding="utf-8") as file:
            file.write(text)
        self.summary = run("cluster", "start", "--data", self.data, "--detach").stdout

    def file(self, name):
        return os.path.join(self.data, name)


class TlsTest(unittest.TestCase):
    def setUp(self):
        environment = mock.patch.dict(os.environ, KVORUM_PASSWORD=PASSWORD)
        environment.start()
        self.addCleanup(environment.stop)
        self.folder = tempfile.mkdtemp(prefix="kvorum-tls-")
        self.addCleanup(shutil.rmtree, self.folder, True)

    def start(self, **options):
        cluster = Closed(self.folder, **options)
        self.addCleanup(cluster.stop)
        return cluster

    def log(self, cluster, node):
        with open(cluster.file(f"node{node}.log"), encoding="utf-8") as file:
            return file.read()

    def redis_cli(self, cluster, *args, tls=("--tls",)):
        done = subprocess.run(
            ["redis-cli", "-p", str(cluster.port(2)), "--no-auth-warning", "-a", PASSWORD, *tls,
             "--cacert", cluster.file("authority.pem"), *args],
            capture_output=True, text=True, timeout=20, check=False)
        return done.stdout.strip() + done.stderr.strip()

    def test_hints_name_the_ca_and_not_the_file_with_the_nodes_key(self):
        cluster = self.start()
        restarted = run("cluster", "restart", 2, "--data", cluster.data).stdout
        for hint in (cluster.summary, restarted):
            self.assertRegex(hint, r"--tls --cacert \S*/authority\.pem")
            self.assertNotIn("nodes.pem", hint)

    def test_the_shell_fails_over_from_one_address(self):
        cluster = self.start()
        os.environ["KVORUM_CACERT"] = cluster.file("authority.pem")
        shell = Shell("-u", f"rediss://localhost:{cluster.port(2)}/3")
        shell.type("put k v")
        shell.answered(1)
        cluster.kill(2)
        shell.type("get k")
        self.assertEqual(shell.end()[:2], (0, ["OK", '"v"']))

    def test_an_audit_reaches_all_nodes(self):
        cluster = self.start(clients_prove=True)
        audit = Audit(self, cluster)
        run("cli", "--data", cluster.data, input="set k v\nget k\n")
        audit.finish(0)

    def test_clients(self):
        cluster = self.start()
        self.assertEqual(self.redis_cli(cluster, "set", "a", "1"), "OK")
        self.assertEqual(self.redis_cli(cluster, "-n", "15", "incr", "a"), "1")
        url = f"rediss://:{PASSWORD.replace(' ', '%20')}@localhost:{cluster.port(3)}"
        client = redis.Redis.from_url(url, ssl_ca_certs=cluster.file("authority.pem"))
        large = b"x" * 3_000_000
        self.assertTrue(client.set("large", large))
        self.assertEqual(client.get("large"), large)
        with client.pipeline(transaction=False) as pipeline:
            for i in range(2000):
                pipeline.set(f"k{i}", i)
            self.assertEqual(pipeline.execute(), [True] * 2000)
        curl = ["curl", "-s", "--cacert", cluster.file("authority.pem"),
                "-u", f"default:{PASSWORD}"]
        address = f"localhost:{cluster.base + 2000}/v1/kv/a"
        got = subprocess.run([*curl, f"https://{address}"], capture_output=True, check=True)
        self.assertEqual(got.stdout, b"1")
        plain = subprocess.run([*curl, f"http://{address}"], capture_output=True, check=True)
        self.assertIn(b"requires HTTPS", plain.stdout)
        own = run("cli", "--data", cluster.data, "-p", cluster.port(1), "dbsize")
        self.assertEqual(own.stdout, "(integer) 2002\n")
        load = run("bench", "--data", cluster.data, "--requests", 2000, "--pipeline", 16,
                   "--value-size", 5000, "--warm-up", "0s", "--json", "-", "--quiet")
        self.assertIn('"ended": "done"', load.stdout)
        self.assertIn('"errors": []', load.stdout)

    def test_strangers(self):
        cluster = self.start()
        with Connection(cluster.port(1)) as connection:
            connection.send("PING")
            self.assertIn("requires TLS", str(connection.read()))
        with socket.create_connection(("127.0.0.1", cluster.port(1))) as half:
            half.sendall(b"\x16\x03\x01")
            self.assertEqual(self.redis_cli(cluster, "ping"), "PONG")
        peer = cluster.base + 1000
        client = cluster.file("client.pem")
        for certificate in ([], ["-cert", client, "-key", client]):
            done = subprocess.run(
                ["openssl", "s_client", "-connect", f"127.0.0.1:{peer}", "-tls1_2", *certificate],
                input=b"", capture_output=True, timeout=20, check=False)
            self.assertNotEqual(done.returncode, 0, done)
        with socket.create_connection(("127.0.0.1", peer), timeout=20) as plain:
            plain.sendall(b"a frame, perhaps")
            with contextlib.suppress(ConnectionResetError):
                while plain.recv(1000):
                    pass
        self.assertRegex(self.log(cluster, 1), "peer connection from .* is refused: TLS: ")

    def test_clients_that_prove_who_they_are(self):
        cluster = self.start(clients_prove=True)
        self.assertNotEqual(self.redis_cli(cluster, "ping"), "PONG")
        client = cluster.file("client.pem")
        tls = ("--tls", "--cert", client, "--key", client)
        self.assertEqual(self.redis_cli(cluster, "ping", tls=tls), "PONG")

    def test_new_certificates_without_a_restart(self):
        cluster = self.start()
        other = os.path.join(self.folder, "other")
        run("init", "--folder", other, "127.0.0.1")
        shutil.copy(os.path.join(other, "authority.pem"), cluster.file("authority.pem"))
        self.assertNotEqual(self.redis_cli(cluster, "ping"), "PONG")
        shutil.copy(os.path.join(other, "nodes.pem"), cluster.file("nodes.pem"))
        cluster.signal(2, signal.SIGHUP)
        wait_for(lambda: self.redis_cli(cluster, "ping") == "PONG", "the new certificate")
        with open(cluster.file("nodes.pem"), "w", encoding="utf-8") as file:
            file.write("no certificate")
        cluster.signal(2, signal.SIGHUP)
        wait_for(lambda: "secret stay in use" in self.log(cluster, 2), "a refusal")
        self.assertEqual(self.redis_cli(cluster, "ping"), "PONG")

    def configure(self, cluster, *lines, without=()):
        """Writes these settings of the whole cluster, and restarts one node after the other."""
        path = os.path.join(cluster.data, "cluster.toml")
        with open(path, encoding="utf-8") as file:
            old = [line for line in file.read().splitlines() if line not in without]
        with open(path, "w", encoding="utf-8") as file:
            file.write("\n".join([*lines, *old]) + "\n")
        for node in (1, 2, 3):
            cluster.restart(node)
            yield node

    def open_cluster(self):
        cluster = Cluster(3)
        self.addCleanup(cluster.destroy)
        run("init", "--folder", self.folder, *["127.0.0.1"] * 3)
        shutil.copy(os.path.join(self.folder, "nodes.pem"), cluster.data)
        shutil.copy(os.path.join(self.folder, "authority.pem"), cluster.data)
        cluster.file = lambda name: os.path.join(cluster.data, name)
        return cluster

    def test_a_cluster_changes_over_while_it_serves(self):
        cluster = self.open_cluster()
        count = 0
        for node in self.configure(cluster, 'tls = "nodes.pem"', "tls_required = false"):
            for other in (1, 2, 3):
                count = wait_for(lambda at=other: cluster.ask(at, "INCR", "n"), "a write")
            self.wait_links(cluster, node)
        self.assertEqual(count, 9)
        self.assertEqual(self.cli(cluster, 2, "get", "n"), '"9"')
        with Connection(cluster.port(2)) as connection:
            connection.ask("PING")
            self.assertIn("unencrypted_clients:1", self.cli(cluster, 2, "info"))
        wait_for(lambda: "unencrypted_clients:0" in self.cli(cluster, 2, "info"), "its close")
        for node in self.configure(cluster, without=["tls_required = false"]):
            self.wait_links(cluster, node)
            wait_for(lambda at=node: "integer" in self.cli(cluster, at, "incr", "n"), "a write")
            with Connection(cluster.port(node)) as connection:
                connection.send("PING")
                self.assertIn("requires TLS", str(connection.read()))

    def cli(self, cluster, node, *words):
        """Over TLS, if the cluster's configuration has it."""
        done = run("cli", "--data", cluster.data, "-p", cluster.port(node), *words, check=False)
        return done.stdout.strip()

    def wait_links(self, cluster, node):
        wait_for(lambda: self.cli(cluster, node, "kv.status").count("link:up") == 2, "both links")

    def test_nodes_that_know_a_secret(self):
        cluster = self.open_cluster()
        with open(cluster.file("peers.key"), "w", encoding="utf-8") as file:
            file.write("a secret of more than 32 characters\n")
        for _ in self.configure(cluster, 'peer_secret = "peers.key"', "tls_required = false"):
            pass
        for node in self.configure(cluster, without=["tls_required = false"]):
            self.wait_links(cluster, node)
        wait_for(lambda: cluster.ask(1, "SET", "a", "1") == "OK", "a write")
        peer = ("openssl", "s_client", "-connect", f"127.0.0.1:{cluster.base + 1000}",
                "-psk_identity", "kvorum peer", "-psk")
        for key in ("00" * 32, "ff" * 32):
            done = subprocess.run([*peer, key], input=b"", capture_output=True, timeout=20,
                                  check=False)
            self.assertNotEqual(done.returncode, 0, done)
        wait_for(lambda: re.search("peer connection from .* is refused: TLS: ",
                                   self.log(cluster, 1)), "a line of the log")
        self.assertNotIn("a secret", self.log(cluster, 1))

    def test_who_asks_without_a_password_is_told(self):
        cluster = self.start()
        without = {k: v for k, v in os.environ.items() if k != "KVORUM_PASSWORD"}
        status = run("cluster", "status", "--data", cluster.data, env=without).stdout
        self.assertEqual(status.count("NOAUTH Authentication required"), 3, status)

    def test_a_scenario(self):
        out = os.path.join(self.folder, "run")
        done = run("run", os.path.join(ROOT, "scenarios", "linearizable.json"), "--quiet", "--out",
                   out)
        self.assertIn("yes  linearizable holds", done.stdout)
        with open(os.path.join(out, "cluster", "cluster.toml"), encoding="utf-8") as file:
            self.assertRegex(file.read(), 'requirepass = "#.*\n.*tls = "nodes.pem"')
        for folder, _, names in os.walk(out):
            for name in names:
                with open(os.path.join(folder, name), "rb") as file:
                    self.assertNotIn(PASSWORD.encode(), file.read(), name)

    def test_ioredis(self):
        cluster = self.start()
        clients = node_clients()
        program = """
import { readFileSync } from "node:fs";
import Redis from "ioredis";
const { PORT, CA, KVORUM_PASSWORD: password } = process.env;
const redis = new Redis({ port: Number(PORT), password, tls: { ca: readFileSync(CA) } });
console.log(await redis.set("a", "1"), await redis.get("a"));
redis.disconnect();
"""
        done = subprocess.run(
            ["node", "--input-type=module", "-e", program], cwd=clients, capture_output=True,
            text=True, timeout=60, check=False,
            env={**os.environ, "PORT": str(cluster.port(1)), "CA": cluster.file("authority.pem")})
        self.assertEqual(done.stdout, "OK 1\n", done.stderr)

    def test_certificates_that_nobody_should_believe(self):
        cluster = self.start(clients_prove=True)
        other = os.path.join(self.folder, "other")
        run("init", "--folder", other, "127.0.0.1")
        request = ["openssl", "req", "-new", "-nodes", "-newkey", "ec", "-pkeyopt",
                   "ec_paramgen_curve:P-256", "-subj", "/O=x/CN=client"]
        signed = ["openssl", "x509", "-req", "-days", "0", "-CA", cluster.file("authority.pem"),
                  "-CAkey", cluster.file("authority.key"), "-set_serial", "7"]
        expired = os.path.join(self.folder, "expired.pem")
        key = os.path.join(self.folder, "key.pem")
        made = subprocess.run([*request, "-keyout", key], capture_output=True, check=True)
        made = subprocess.run(signed, input=made.stdout, capture_output=True, check=True)
        with open(key, "rb") as file, open(expired, "wb") as both:
            both.write(made.stdout + file.read())
        issued = time.time()
        wait_for(lambda: time.time() > issued + 1, "its expiry")
        for certificate, why in ((expired, "certificate has expired"),
                                 (os.path.join(other, "client.pem"), "local issuer certificate")):
            tls = ("--tls", "--cert", certificate, "--key", certificate)

            def refused(tls=tls, why=why):
                self.assertNotEqual(self.redis_cli(cluster, "ping", tls=tls), "PONG")
                return why in self.log(cluster, 2)  # which has a line now and then
            wait_for(refused, why)
        self.assertEqual(run("cli", "--data", cluster.data, "-p", cluster.port(1), "ping").stdout,
                         "PONG\n")


if __name__ == "__main__":
    unittest.main(verbosity=2)
