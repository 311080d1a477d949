#!/usr/bin/env python3
"""The Debian package's scripts, run below a temporary root."""
# Test group: check

import os
import pathlib
import re
import subprocess
import unittest

from harness import BINARY, ROOT, wait_for
from servers import ServersTest

NETWORK = 'KVORUM_OPTIONS="--bind 0.0.0.0"'


class PackageScripts(ServersTest):
    def setUp(self):
        super().setUp()
        self.root = pathlib.Path(self.dir)
        for folder in ("etc/default", "etc/kvorum", "var/lib/kvorum", "bin"):
            (self.root / folder).mkdir(parents=True)
        for tool in ("adduser", "chgrp"):
            (self.root / "bin" / tool).symlink_to("/bin/true")
        (self.root / "bin/kvorum").symlink_to(os.path.abspath(BINARY))

    def script(self, name, *args):
        text = pathlib.Path(ROOT, "packaging", name).read_text()
        text = re.sub(r" -[og] kvorum", "", re.sub(r"/(etc|var|run)/", rf"{self.dir}/\1/", text))
        return subprocess.run(["sh", "-c", text, name, *args], capture_output=True, text=True,
                              env={"PATH": f"{self.dir}/bin:{os.environ['PATH']}"}, check=False)

    def upgrade(self, variables, settings="", version="0.8.0"):
        """The script's message, which is empty if it allows the upgrade."""
        self.configure(["127.0.0.1"], settings)
        self.write("etc/kvorum/cluster.toml", self.read("cluster.toml"))
        self.write("etc/default/kvorum", f"KVORUM_NODE=1\nKVORUM_OPTIONS=\n{variables}\n")
        self.write("var/lib/kvorum/CURRENT", "")
        done = self.script("preinst", "upgrade", version)
        self.assertEqual(done.returncode, 1 if done.stderr else 0, done.stderr)
        return done.stderr

    def test_new_and_existing_configuration_is_closed_to_other_users(self):
        files = [self.root / "etc/kvorum/cluster.toml", self.root / "etc/default/kvorum"]
        for _ in range(2):
            self.assertEqual(self.script("postinst", "configure").stderr, "")
            for file in files:
                self.assertEqual(file.stat().st_mode & 0o777, 0o640)
                file.chmod(0o644)

    def test_the_configuration_decides_where_it_can(self):
        for variables, settings, is_refused in (
                ("", "", False),
                ('KVORUM_OPTIONS="--bind=127.0.0.2 --zone a"', "", False),
                ('KVORUM_OPTIONS="--join 127.0.0.1:7001"', "", False),
                (NETWORK, "", True),
                ("KVORUM_BIND_HTTP=10.0.0.2", "", True),
                ('KVORUM_OPTIONS="--join 10.0.0.1:7001"', "", True),
                (f"{NETWORK}\n#KVORUM_REQUIREPASS=secret", '# requirepass = "..."', True),
                (NETWORK, 'requirepass = ""', True),
                (NETWORK, 'requirepass = "#secret"  # a comment', False),
                (f"{NETWORK}\nKVORUM_REQUIREPASS_FILE=/run/password", "", False),
                (f"{NETWORK}\nKVORUM_PROTECTED_MODE='No'", "", False),
                (NETWORK, 'tls = "nodes.pem"', True),
                (NETWORK, 'tls = "nodes.pem"\ntls_clients_prove = true', False),
                (NETWORK, 'tls = "a.pem"\ntls_clients_prove = true\ntls_required = false', True),
                ("KVORUM_BIND_PEERS=10.0.0.2", 'peer_secret = "secret"', False)):
            message = self.upgrade(variables, settings)
            self.assertEqual("KVORUM_PROTECTED_MODE=false" in message, is_refused,
                             (variables, settings, message))
        self.assertEqual(self.upgrade(NETWORK, version="0.9.0"), "")

    def test_the_environment_file_is_read_as_systemd_reads_it(self):
        for variables, is_refused in (
                ('KVORUM_OPTIONS="--zone eu \\\n  --bind 0.0.0.0"', True),
                ("KVORUM_OPTIONS=--zone eu \\\n  --bind 0.0.0.0", True),
                ("KVORUM_OPTIONS='--zone eu\n  --bind 0.0.0.0'", True),
                ('KVORUM_OPTIONS="--zone eu " \'--bind 0.0.0.0\'', True),
                ("KVORUM_OPTIONS=--zone eu # --bind 0.0.0.0", True),
                ('KVORUM_OPTIONS="--bind \\"127.0.0.1\\""', False),
                (f'{NETWORK}\nNOTE="a\nKVORUM_REQUIREPASS=b\n"', True),
                (f"{NETWORK}\n; KVORUM_REQUIREPASS=a\nexport KVORUM_REQUIREPASS=b", True),
                (f"{NETWORK}\nKVORUM_REQUIREPASS=a\nKVORUM_REQUIREPASS=", True),
                (f"{NETWORK}\r\n  KVORUM_PROTECTED_MODE = fal\\se \r", False),
                ("KVORUM_PROTECTED_MODE=false # private network", True)):
            self.assertEqual(self.upgrade(variables) != "", is_refused, variables)

    def test_otherwise_the_running_node_does(self):
        self.assertIn("does not answer", self.upgrade(NETWORK))
        self.start(1)
        self.wait_for_writes()
        self.assertIn("has no password.", self.upgrade(NETWORK))
        with self.connect(1) as admin:
            admin.ask("ACL", "SETUSER", "admin", "on", ">root", "+@all")
            admin.ask("AUTH", "admin", "root")
            admin.ask("ACL", "SETUSER", "default", "off")
            self.assertIn("to protect the peer port", self.upgrade(NETWORK))
            self.assertEqual(self.upgrade(NETWORK, 'peer_secret = "secret"'), "")
            admin.ask("ACL", "SETUSER", "default", "on", ">secret")
        wait_for(lambda: self.upgrade(NETWORK) == "", "the upgrade to be allowed", 10)


if __name__ == "__main__":
    unittest.main()
