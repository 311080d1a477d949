"""Certificates of another CA: intermediates, reloads that must be refused, and expiry."""
# Test group: check

import os
import re
import signal
import ssl
import subprocess
import time
import unittest
import urllib.request

from harness import run, wait_for
from servers import ServersTest

DAY = 86400
LEAF = "basicConstraints=CA:FALSE\nsubjectAltName=IP:127.0.0.1\n"
CA = "basicConstraints=critical,CA:TRUE\n"


class Certificates(ServersTest):
    def setUp(self):
        super().setUp()
        self.issue("root", None, CA)
        self.issue("middle", "root", CA)
        self.issue("node", "middle", LEAF)

    def openssl(self, *args):
        return subprocess.run(["openssl", *map(str, args)], cwd=self.dir, capture_output=True,
                              text=True, check=True).stdout

    def issue(self, name, issuer, extensions, days=90):
        self.openssl("req", "-new", "-nodes", "-newkey", "ec", "-pkeyopt",
                     "ec_paramgen_curve:P-256", "-subj", f"/CN={name}", "-keyout", f"{name}.key",
                     "-out", "request")
        self.write("extensions", extensions)
        signer = (["-CA", f"{issuer}.crt", "-CAkey", f"{issuer}.key"] if issuer
                  else ["-key", f"{name}.key"])
        self.openssl("x509", "-req", "-in", "request", *signer, "-days", days, "-extfile",
                     "extensions", "-out", f"{name}.crt")

    def install(self, *authorities):
        names = ["node.crt", "node.key", *(f"{name}.crt" for name in authorities)]
        self.write("nodes.pem", "".join(map(self.read, names)))

    def context(self):
        context = ssl.create_default_context(cafile=self.path("root.crt"))
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        return context

    def connect(self, node):
        connection = super().connect(node)
        connection.file.close()
        connection.sock = self.context().wrap_socket(connection.sock, server_hostname="127.0.0.1")
        connection.file = connection.sock.makefile("rb")
        return connection

    def start_nodes(self, count):
        self.configure(["127.0.0.1"] * count, 'tls = "nodes.pem"')
        for node in range(1, count + 1):
            self.start(node)

    def reload(self, logged):
        before = len(self.read("log1"))
        self.servers[1].send_signal(signal.SIGHUP)
        wait_for(lambda: re.search(logged, self.read("log1")[before:]), logged)

    def days_left(self):
        address = f"https://127.0.0.1:{self.port(1) + 2000}/metrics"
        with urllib.request.urlopen(address, timeout=15, context=self.context()) as answer:
            found = re.search(r"^kvorum_tls_certificate_expiry_timestamp_seconds (\S+)",
                              answer.read().decode(), re.M)
        return round((float(found[1]) - time.time()) / DAY)

    def test_an_intermediate_ca_needs_no_root(self):
        self.install("middle")
        self.start_nodes(2)
        self.wait_for_writes()
        self.assertNotIn("may reject", self.read("log1"))
        for authority in ("root.crt", "middle.crt"):
            done = run("cli", "-p", self.port(1), "ping",
                       env={"KVORUM_CACERT": self.path(authority)})
            self.assertEqual(done.stdout, "PONG\n")

    def test_a_reload_keeps_a_good_certificate_in_place_of_an_unusable_one(self):
        self.install("middle", "root")
        self.start_nodes(2)
        self.wait_for_writes()
        self.issue("old", "root", CA, days=0)
        for issuer, usage, days, authorities, why in (
                ("middle", "", 0, ["middle", "root"], ": certificate has expired"),
                ("old", "", 9, ["old", "root"], "CA: certificate has expired"),
                ("middle", "serverAuth", 9, ["middle", "root"], "does not allow clientAuth"),
                ("middle", "clientAuth", 9, ["middle", "root"], "does not allow serverAuth"),
                ("middle", "", 9, ["root"], "issuer certificate"),
                ("middle", "", 9, [], "lacks the CA that signed it")):
            with self.subTest(why):
                self.issue("node", issuer, LEAF + (usage and f"extendedKeyUsage={usage}\n"), days)
                self.install(*authorities)
                issued = time.time()
                wait_for(lambda issued=issued: days > 0 or time.time() > issued + 1, "expiry")
                self.reload(f"{why}; the previous certificate")
                self.assertEqual(self.days_left(), 90)

    def test_a_reload_warns_of_a_subject_that_the_other_nodes_do_not_have(self):
        self.install("middle", "root")
        self.start_nodes(2)
        self.wait_for_writes()
        self.issue("other", "middle", LEAF)
        for suffix in ("crt", "key"):
            self.write(f"node.{suffix}", self.read(f"other.{suffix}"))
        self.install("middle", "root")
        self.reload("subject has changed from /CN=node to /CN=other")

    def test_a_single_node_needs_only_a_server_certificate(self):
        self.install("middle")
        self.start_nodes(1)
        self.wait_for_writes()
        self.issue("node", "root", LEAF + "extendedKeyUsage=serverAuth\n", days=60)
        self.install()
        self.reload("are reloaded")
        self.assertEqual(self.days_left(), 60)

    def test_the_earliest_expiry_of_the_chain_is_announced(self):
        self.install("middle", "root")
        self.start_nodes(1)
        self.wait_for_writes()
        self.assertNotIn("certificate", self.ask(1, "KV.STATUS") + self.read("log1"))
        self.issue("middle", "root", CA, days=10)
        self.issue("node", "middle", LEAF)
        self.install("middle", "root")
        self.reload("expires within 1[01] days")
        self.assertRegex(self.ask(1, "KV.STATUS"), "note: .* expires within 1[01] days")
        self.assertEqual(self.days_left(), 10)

    def test_a_root_above_an_intermediate_ca_is_announced(self):
        self.issue("root", None, CA, days=10)
        self.issue("middle", "root", CA)
        self.issue("lower", "middle", CA)
        self.issue("node", "lower", LEAF)
        self.install("lower", "middle", "root")
        self.start_nodes(1)
        self.wait_for_log(1, "expires within")
        self.wait_for_writes()
        self.assertEqual(self.days_left(), 10)
        # The same root, renewed.
        self.openssl("x509", "-in", "root.crt", "-key", "root.key", "-days", 50, "-out", "new.crt")
        self.install("lower", "middle", "root", "new")
        self.reload("are reloaded")
        self.assertEqual(self.days_left(), 50)

    def test_init_limits_the_validity_of_the_nodes_certificate(self):
        def days(name):
            dates = self.openssl("x509", "-in", f"made/{name}", "-noout", "-dates")
            begin, end = map(ssl.cert_time_to_seconds, re.findall("=(.*)", dates))
            return (end - begin + 1) / DAY

        init = ("init", "--data", self.path("made"), "127.0.0.1")
        self.assertEqual(run(*init, "--days", 0, check=False).returncode, 2)
        run(*init, "--days", 825)
        run(*init, "--days", 90, "--add")
        self.assertEqual([days("nodes.pem"), days("127.0.0.1/nodes.pem")], [825, 90])
        self.assertEqual([days("authority.pem"), days("client.pem")], [3650, 3650])

    def test_init_names_an_invalid_host(self):
        for args in (["a", "b:7001"], ["http://a"], ["--add", "[::1]:7001"], ["--add", ".."]):
            done = run("init", "--data", self.path("made"), *args, check=False)
            self.assertEqual(done.returncode, 2)
            self.assertEqual(done.stderr, f"kvorum: '{args[-1]}' is not a host: give a name or "
                                          "an address without a port, such as 10.0.0.5\n")
            self.assertFalse(os.path.exists(self.path("made")))

    def test_the_certificates_of_init_pass_strict_verification(self):
        run("init", "--folder", self.path("made"), "127.0.0.1")
        self.assertNotIn("Authority Key Identifier",
                         self.openssl("x509", "-in", "made/authority.pem", "-text"))
        self.openssl("verify", "-x509_strict", "-CAfile", "made/authority.pem", "made/nodes.pem",
                     "made/client.pem", "made/authority.pem")


if __name__ == "__main__":
    unittest.main(verbosity=2)
