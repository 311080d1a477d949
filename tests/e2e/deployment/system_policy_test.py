"""How a node fits into its system: the TLS policy of OpenSSL, and the restarts of systemd."""
# Test group: everyday

import os
import pathlib
import re
import socket
import ssl
import subprocess
import tempfile
import unittest

from harness import BINARY, Connection, free_base_port, wait_for

UNIT = pathlib.Path(__file__).resolve().parents[3] / "packaging/kvorum.service"
STATIC, EPHEMERAL = "AES128-GCM-SHA256", "ECDHE-RSA-AES128-GCM-SHA256"


class SingleNode(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.port = free_base_port(1)

    def server_command(self, settings=""):
        config = self.folder / "cluster.toml"
        config.write_text(f'cluster = "7e57"\n{settings}\n[[node]]\nid = 1\n'
                          f"resp_port = {self.port}\npeer_port = {self.port + 1000}\n")
        return [BINARY, "server", "--node", "1", "--config", config, "--init",
                "--data", self.folder / "data"]

    def start(self, settings="", **variables):
        server = self.enterContext(subprocess.Popen(
            self.server_command(settings), env={**os.environ, **variables},
            stderr=subprocess.DEVNULL))
        self.addCleanup(server.kill)
        return server


class TlsPolicy(SingleNode):
    def start_under(self, policy):
        """With an RSA key, because only that allows ciphers without forward secrecy."""
        key, certificate = self.folder / "key.pem", self.folder / "certificate.pem"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj",
                        "/CN=node", "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key,
                        "-out", certificate], capture_output=True, check=True)
        key.write_text(certificate.read_text() + key.read_text())
        system = self.folder / "openssl.cnf"
        system.write_text("openssl_conf = all\n[all]\nssl_conf = tls\n"
                          f"[tls]\nsystem_default = policy\n[policy]\n{policy}\n")
        self.start(f'tls = "{key}"', OPENSSL_CONF=str(system))
        wait_for(lambda: self.cipher(ssl.TLSVersion.TLSv1_3), "a handshake")

    def cipher(self, version, offered="DEFAULT"):
        """None if the handshake fails."""
        context = ssl.create_default_context(cafile=self.folder / "certificate.pem")
        context.maximum_version = version
        context.set_ciphers(offered)
        with socket.create_connection(("127.0.0.1", self.port), 30) as plain:
            try:
                with context.wrap_socket(plain, server_hostname="127.0.0.1") as secured:
                    return secured.cipher()[0]
            except OSError:
                return None

    def test_a_stricter_minimum_version_stays(self):
        self.start_under("MinProtocol = TLSv1.3")
        self.assertIsNone(self.cipher(ssl.TLSVersion.TLSv1_2))

    def test_forward_secrecy_is_preferred_within_the_list_of_the_system(self):
        self.start_under(f"CipherString = {STATIC}:{EPHEMERAL}")
        for offered, chosen in ((f"{STATIC}:{EPHEMERAL}", EPHEMERAL), (STATIC, STATIC),
                                ("ECDHE-RSA-AES256-GCM-SHA384", None)):
            self.assertEqual(self.cipher(ssl.TLSVersion.TLSv1_2, offered), chosen)


class Restarts(SingleNode):
    def exit_code(self, pid):
        script = f'SYSTEMD_EXEC_PID={pid} exec "$@"'
        return subprocess.run(["sh", "-c", script, "sh", *self.server_command()],
                              capture_output=True, timeout=60, check=False).returncode

    def test_only_damaged_data_ends_the_restarts_of_the_service(self):
        def write():
            with Connection(self.port) as client:
                return client.ask("SET", "k", "v")

        server = self.start()
        wait_for(write, "a write")
        self.assertEqual(self.exit_code("$$"), 1, "its ports are taken")
        server.terminate()
        server.wait(60)
        final = re.search(r"^RestartPreventExitStatus=(\d+)$", UNIT.read_text(), re.M)[1]
        manifest = self.folder / "data" / (self.folder / "data/CURRENT").read_text().strip()
        manifest.unlink()
        self.assertEqual(self.exit_code("$$"), int(final), "the manifest is missing")
        manifest.mkdir()
        self.assertEqual(self.exit_code("$$"), 1, "reading the manifest fails")
        (self.folder / "data/CURRENT").write_text("damaged")
        self.assertEqual(self.exit_code("$$"), int(final))
        self.assertEqual(self.exit_code(os.getpid()), 1, "it is not the service's process")


if __name__ == "__main__":
    unittest.main(verbosity=2)
