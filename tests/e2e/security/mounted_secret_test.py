"""TLS from tls.crt, tls.key and ca.crt, as cert-manager writes and Kubernetes mounts them."""
# Test group: processes

import base64
import http.client
import os
import socket
import ssl
import subprocess
import tempfile
import unittest

from harness import run, wait_for
from servers import ServersTest

CA = "basicConstraints=critical,CA:TRUE\n"
NODE = "subjectAltName=critical,DNS:*.kvorum.default.svc,DNS:localhost\n"
POD = "kvorum-0.kvorum.default.svc"
FILES = ("tls.crt", "tls.key", "ca.crt")


class MountedSecret(ServersTest):
    def setUp(self):
        super().setUp()
        self.issue("root", None, CA, "/CN=root")
        self.issue("middle", "root", CA, "/CN=middle")
        self.issue("node", "middle", NODE)

    def issue(self, name, issuer, extensions, subject="/"):
        self.write("extensions", extensions)
        signer = (["-CA", f"{issuer}.crt", "-CAkey", f"{issuer}.key"] if issuer
                  else ["-key", f"{name}.key"])
        for args in (["req", "-new", "-nodes", "-newkey", "ec", "-pkeyopt",
                      "ec_paramgen_curve:P-256", "-subj", subject, "-keyout", f"{name}.key",
                      "-out", "request"],
                     ["x509", "-req", "-in", "request", *signer, "-days", "90", "-extfile",
                      "extensions", "-out", f"{name}.crt"]):
            subprocess.run(["openssl", *args], cwd=self.dir, capture_output=True, check=True)

    def join(self, *names):
        return "".join(self.read(f"{name}.crt") for name in names)

    def mount(self, node, chain, key, authorities):
        """Replaces the node's files at once, by renaming a symbolic link to their directory."""
        folder = self.path(f"tls{node}")
        os.makedirs(folder, exist_ok=True)
        version = tempfile.mkdtemp(dir=folder)
        for name, text in zip(FILES, (chain, self.read(f"{key}.key"), authorities)):
            self.write(f"{version}/{name}", text)
            if not os.path.islink(f"{folder}/{name}"):
                os.symlink(f"..data/{name}", f"{folder}/{name}")
        os.symlink(version, f"{folder}/..new")
        os.rename(f"{folder}/..new", f"{folder}/..data")

    def remount(self, node, logged, *files):
        before = len(self.read(f"log{node}"))
        self.mount(node, *files)
        wait_for(lambda: logged in self.read(f"log{node}")[before:], logged)

    def variables(self, node):
        return {"KVORUM_TLS_CERTIFICATE": self.path(f"tls{node}/tls.crt"),
                "KVORUM_TLS_KEY": self.path(f"tls{node}/tls.key"),
                "KVORUM_TLS_CA": self.path(f"tls{node}/ca.crt"), "KVORUM_TLS_CLIENTS_PROVE": "true"}

    def start_nodes(self, count):
        self.configure(["localhost"] * count)
        for node in range(1, count + 1):
            self.mount(node, self.join("node", "middle"), "node", self.join("root"))
            self.start(node, **self.variables(node))
        for node in range(1, count + 1):
            self.wait_until_ready(node)

    def wait_until_ready(self, node):
        run("ready", "--wait", "60s", cwd=self.dir, env={
            **self.variables(node), "KVORUM_BIND": "0.0.0.0", "KVORUM_PORT": str(self.port(node))})

    def client(self, node, command, *args, env=None):
        return run(command, "-h", "localhost", "-p", self.port(node), *args, cwd=self.dir,
                   env=env or self.variables(node)).stdout

    def handshake(self, port, chain, key, authority="root"):
        context = ssl.create_default_context(cafile=self.path(f"{authority}.crt"))
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        context.maximum_version = ssl.TLSVersion.TLSv1_2  # which reports a rejection at once
        self.write("client.chain", chain)
        context.load_cert_chain(self.path("client.chain"), self.path(f"{key}.key"))
        plain = socket.create_connection(("127.0.0.1", port), 15)
        return context.wrap_socket(plain, server_hostname=POD)

    def served(self, node):
        with self.handshake(self.port(node), self.join("node", "middle"), "node") as connection:
            return ssl.DER_cert_to_PEM_cert(connection.getpeercert(True))

    def test_one_wildcard_certificate_serves_nodes_clients_and_a_join(self):
        self.start_nodes(2)
        self.assertNotIn("may reject", self.read("log1"))
        self.assertEqual(self.client(1, "cli", "set", "a", "1"), "OK\n")
        self.client(2, "backup", "--out", self.path("backup"))
        self.launch(3, **self.variables(1), KVORUM_JOIN=f"localhost:{self.port(1)}",
                    KVORUM_HOST="localhost", KVORUM_BIND="127.0.0.1",
                    KVORUM_PORT=str(self.port(3)), KVORUM_DATA=self.path("node3"))
        self.client(1, "members", "wait", 3)
        client = dict(zip(("KVORUM_CERT", "KVORUM_KEY", "KVORUM_CACERT"),
                          (self.path(f"tls1/{name}") for name in FILES)))
        self.assertEqual(self.client(3, "cli", "get", "a", env=client), '"1"\n')
        named = run("ready", "-h", "127.0.0.1", "-p", self.port(1), env=client, check=False)
        self.assertEqual(named.returncode, 1)  # the certificate does not name this address

    def test_a_client_certificate_without_a_subject_is_not_that_of_a_node(self):
        self.start_nodes(1)
        self.issue("app", "root", "subjectAltName=critical,DNS:app.default.svc,DNS:localhost\n")
        self.handshake(self.port(1), self.join("app"), "app").close()
        self.assertRaises(OSError, self.handshake, self.port(1) + 1000, self.join("app"), "app")
        self.wait_for_log(1, "must share an alternative name")
        self.issue("renewed", "root", NODE)
        self.handshake(self.port(1) + 1000, self.join("renewed"), "renewed").close()

    def test_metrics_are_scraped_with_a_certificate_and_a_password(self):
        self.start_nodes(1)
        self.client(1, "cli", *"acl setuser prometheus on >scrape +info +kv.status".split())
        self.client(1, "cli", *"acl setuser default >secret".split())
        login = {"Authorization": "Basic " + base64.b64encode(b"prometheus:scrape").decode()}
        for headers, status in ((login, 200), ({}, 401)):
            connection = http.client.HTTPConnection("localhost")
            self.addCleanup(connection.close)
            connection.sock = self.handshake(self.port(1) + 2000, self.join("node", "middle"),
                                             "node")
            connection.request("GET", "/metrics", headers=headers)
            self.assertEqual(connection.getresponse().status, status)

    def test_changed_files_are_reloaded_unless_they_are_incomplete_or_do_not_match(self):
        self.start_nodes(1)
        self.issue("renewed", "middle", NODE)
        chain, root = self.join("renewed", "middle"), self.join("root")
        for cause, *files in (("private key of", chain, "node", root),
                              ("a certificate and its chain", chain[:-200], "renewed", root),
                              ("CA certificates", chain, "renewed", root[:-200])):
            with self.subTest(cause):
                self.remount(1, cause, *files)
                self.assertEqual(self.served(1), self.join("node"))
        self.remount(1, "are reloaded", chain, "renewed", root)
        self.assertEqual(self.served(1), self.join("renewed"))

    def test_the_ca_is_replaced_while_the_cluster_serves(self):
        self.start_nodes(3)
        self.issue("new-root", None, CA, "/CN=new root")
        self.issue("new", "new-root", NODE)
        both = self.join("root", "new-root")
        count = 0
        for files in ((self.join("node", "middle"), "node", both), (self.join("new"), "new", both),
                      (self.join("new"), "new", self.join("new-root"))):
            for node in (1, 2, 3):
                self.remount(node, "are reloaded", *files)
                count += 1
                self.assertEqual(self.client(node, "cli", "incr", "n"), f"(integer) {count}\n")
                if node == 1:  # its new links meet nodes that are one step behind
                    self.servers[1].terminate()
                    self.servers[1].wait()
                    self.start(1, **self.variables(1))
                    self.wait_until_ready(1)
        self.assertRaises(OSError, self.handshake, self.port(2), self.join("node", "middle"),
                          "node", "new-root")


if __name__ == "__main__":
    unittest.main(verbosity=2)
