#!/usr/bin/env python3
"""Each installation of the manual, as another machine without the password sees it."""
# Test group: processes

import contextlib
import os
import pathlib
import re
import shlex
import shutil
import socket
import subprocess
import sys
import textwrap
import unittest

from container import PACKAGING
from harness import BINARY, RespError, manual_commands, release, wait_for
from hosts import Host, enter_private_network
from page_runner import page

INSTALLATION = "operating/installation.md"
SECRET = "confidential-4111"
REQUESTS = {7001: b"GET card\r\n", 12001: b"GET card\r\n", 26379: b"SENTINEL MASTERS\r\n",
            9001: b"GET /v1/kv/card HTTP/1.1\r\nHost: 10.0.0.1\r\n\r\n", 11211: b"get card\r\n"}


def environment(**variables):
    return {**os.environ, **{f"KVORUM_{name.upper()}": value for name, value in variables.items()}}


def ask(host, password, *args):
    with host.connect() as connection:
        connection.ask("AUTH", password)
        return connection.ask(*args)


class SecureTest(unittest.TestCase):
    def hosts(self, *numbers):
        hosts = [Host(number) for number in numbers]
        for host in hosts:
            self.addCleanup(host.destroy)
        return hosts

    def arguments(self, line, host):
        return shlex.split(line.replace("/var/lib/kvorum", host.data)
                           .replace("--node 2", f"--node {host.number}")
                           .replace("--bind 10.0.0.2", f"--bind {host.address}"))[1:]

    def configure(self, hosts, password="PASSWORD"):
        """With the manual's file. Returns its command line."""
        sample = re.search(r"^ +cluster = .*?sentinel_port = \d+\n", page(INSTALLATION),
                           re.M | re.S)
        settings, first = textwrap.dedent(sample[0]).split("[[node]]")
        settings = settings.replace("PASSWORD", password).replace('requirepass = ""', "")
        config = settings + "".join(
            "[[node]]" + first.replace("id = 1", f"id = {host.number}")
                              .replace("10.0.0.1", host.address) for host in hosts)
        for host in hosts:
            pathlib.Path(host.dir, "cluster.toml").write_text(config)
        return manual_commands(INSTALLATION, "Installing on three machines")[-1]

    def wait_ready(self, *hosts):
        for host in hosts:
            host.wait_ready()

    def expect_closed(self, hosts, stranger):
        """To clients, and to a server that starts as the last node while that is down."""
        for port, request in REQUESTS.items():
            with contextlib.suppress(ConnectionRefusedError), socket.create_connection(
                    (hosts[0].address, port), 15) as connection:
                connection.sendall(request)
                self.assertRegex(connection.recv(4096), b"NOAUTH|401|no authentication", port)
        cluster = re.findall(r"of cluster (\w+):", hosts[0].log())[-1]
        if len(hosts) > 1:
            hosts[-1].stop()
        nodes = [*hosts[:max(len(hosts) - 1, 1)], stranger]
        pathlib.Path(stranger.dir, "cluster.toml").write_text(f'cluster = "{cluster}"\n' + "".join(
            f'[[node]]\nid = {node}\nhost = "{host.address}"\nresp_port = 7001\npeer_port = 8001\n'
            for node, host in enumerate(nodes, 1)))
        for variables in ({"protected_mode": "false"}, {"requirepass": "guess"}):
            pathlib.Path(stranger.dir, "log").write_text("")
            stranger.start("server", "--node", len(nodes), "--config", "cluster.toml", "--data",
                           "data", "--bind", stranger.address, env=environment(**variables))
            wait_for(lambda: re.search(r"link to node 1 .* failed", stranger.log()), "a refusal")
            stranger.stop()
            self.assertNotIn("is up", stranger.log())
            self.assertNotRegex(stranger.log(), "configuration lists|not a member")  # no handshake
            for file in pathlib.Path(stranger.data).iterdir():
                self.assertNotIn(SECRET.encode(), file.read_bytes())
            shutil.rmtree(stranger.data)


class Installations(SecureTest):
    PORTS = {"redis_cluster_port": "12001", "memcached_port": "11211"}

    def expect_secure(self, hosts, stranger):
        self.wait_ready(*hosts)
        self.assertEqual(ask(hosts[0], "PASSWORD", "SET", "card", SECRET), "OK")
        self.expect_closed(hosts, stranger)

    def expect_refusal(self, host):
        self.assertEqual(host.server.wait(30), 1)
        self.assertIn("without a password", host.log())

    def test_one_command(self):
        *hosts, stranger = self.hosts(1, 2, 3, 9)
        line, = manual_commands(INSTALLATION, "One command for every node")
        self.assertIn(f"    export KVORUM_REQUIREPASS=PASSWORD\n    {line}", page(INSTALLATION))
        hosts[0].start(*self.arguments(line, hosts[0]))
        self.expect_refusal(hosts[0])
        for host in hosts:
            host.start(*self.arguments(line, host),
                       env=environment(requirepass="PASSWORD", **self.PORTS))
        self.wait_ready(*hosts)
        # A tool in that environment sends the password only to its own machine.
        for host, reply in ((hosts[0], "PONG"), (hosts[1], "NOAUTH")):
            done = hosts[0].run("cli", "-h", host.address, "PING",
                                env=environment(requirepass="PASSWORD"))
            self.assertIn(reply, done.stdout + done.stderr)
        self.expect_secure(hosts, stranger)

    def test_the_configuration_file(self):
        *hosts, stranger = self.hosts(1, 2, 3, 9)
        hosts[0].start(*self.arguments(self.configure(hosts, ""), hosts[0]))
        self.expect_refusal(hosts[0])
        line = self.configure(hosts)
        for host in hosts:
            host.start(*self.arguments(line, host), env=environment(**self.PORTS))
        self.expect_secure(hosts, stranger)

    def test_the_image(self):
        host, stranger = self.hosts(1, 9)
        text = re.search(r"<<EOF\n(.*?)EOF", (PACKAGING / "postinst").read_text(), re.S)[1]
        pathlib.Path(host.dir, "cluster.toml").write_text(re.sub(r"\$\(.*\)", "auto", text))

        def start(**variables):
            env = environment(data="data", config="cluster.toml", **variables)
            env["PATH"] = os.path.dirname(os.path.abspath(BINARY)) + ":" + env["PATH"]
            with open(os.path.join(host.dir, "log"), "ab") as log:
                host.server = subprocess.Popen(
                    [*host.prefix, PACKAGING / "container-entrypoint.sh"],
                    stderr=log, cwd=host.dir, env=env)
        start()
        self.expect_refusal(host)
        start(requirepass="PASSWORD")
        self.expect_secure([host], stranger)


class Lifetime(SecureTest):
    def status(self, host, password):
        return host.run("status", "-h", host.address, env=environment(password=password)).stdout

    def test_an_upgraded_cluster_closes_its_peer_port_and_can_be_maintained(self):
        one, two, three, four, stranger = self.hosts(1, 2, 3, 4, 9)
        hosts = [one, two, three]
        line = self.configure(hosts, "first")
        for host in hosts:
            host.program = release(1)  # the last one with an open peer port
            host.start(*self.arguments(line, host))
        self.wait_ready(*hosts)
        ask(one, "first", "SET", "card", SECRET)
        self.upgrade(hosts)
        self.expect_closed(hosts, stranger)
        self.change_the_password_without_the_last_node(hosts)
        two.stop()
        shutil.rmtree(two.data)
        two.start()
        self.wait_ready(two)
        self.assertEqual(ask(two, "second", "GET", "card"), SECRET)
        self.add_as_another_user(one, four)
        self.enable_tls([*hosts, four])
        self.reset_the_password(hosts)

    def upgrade(self, hosts):
        for host in hosts:
            host.stop()
        for host in hosts:
            host.program = BINARY
            host.start()
        self.wait_ready(*hosts)
        for host in hosts:
            wait_for(lambda host=host: "peer_port_unauthenticated:0" in ask(host, "first", "INFO"),
                     "the peer port to close")
        wait_for(lambda: any("now needs the password" in host.log() for host in hosts), "new links")

    def change_the_password_without_the_last_node(self, hosts):
        one, two, three = hosts
        self.configure(hosts, "second")
        one.stop()
        one.start()
        wait_for(lambda: ask(two, "second", "PING"), "the new password")
        self.assertRaisesRegex(RespError, "WRONGPASS", ask, two, "first", "PING")
        wait_for(lambda: "waiting for node 3" in " ".join(self.status(two, "second").split()),
                 "the missing member in kvorum status")
        three.start()
        self.wait_ready(*hosts)
        wait_for(lambda: len(ask(two, "second", "KV.MEMBERS", "PASSWORDS")) == 1, "one password")

    def add_as_another_user(self, member, host):
        ask(member, "second", "ACL", "SETUSER", "admin", "on", ">root", "+@admin")
        join = manual_commands("operating/membership.md", "Adding a node")[0]
        host.start(*self.arguments(join, host), env=environment(user="admin", password="root"))
        self.wait_ready(host)
        host.stop()
        host.start()
        self.wait_ready(host)
        self.assertEqual(ask(host, "second", "GET", "card"), SECRET)

    def enable_tls(self, hosts):
        folder = os.path.join(hosts[0].dir, "new")
        hosts[0].run("init", *(host.address for host in hosts), "--folder", folder)
        self.tls = {"tls": f"{folder}/nodes.pem", "cacert": f"{folder}/authority.pem"}
        for required in ("false", "true"):
            for host in hosts:
                host.stop()
                host.start(env=environment(tls=self.tls["tls"], tls_required=required))
                self.expect_secret(host, "second")

    def expect_secret(self, host, password):
        env = environment(password=password, cacert=self.tls["cacert"])
        wait_for(lambda: host.run("ready", "-h", host.address, env=env).returncode == 0
                 and SECRET in host.run("cli", "-h", host.address, "GET", "card", env=env).stdout,
                 f"the value at {host.address}")

    def reset_the_password(self, hosts):
        one, two, _ = hosts
        one.stop()
        reset = one.run("recover", "--reset-password", "--data", one.data,
                        env=environment(password="third"))
        self.assertEqual(reset.returncode, 0, reset.stderr)
        one.start(env=environment(tls=self.tls["tls"]))
        self.expect_secret(two, "third")

    def test_a_backup_is_restored_on_three_machines(self):
        hosts = self.hosts(1, 2, 3)
        line = self.configure(hosts, "first")
        for host in hosts:
            host.start(*self.arguments(line, host))
        self.wait_ready(*hosts)
        ask(hosts[0], "first", "SET", "card", SECRET)
        backup = os.path.join(hosts[0].dir, "backup")
        hosts[0].run("backup", "-h", hosts[0].address, "--out", backup,
                     env=environment(password="first"))
        for setting, password in (("second", "second"), ("", "first")):
            self.configure(hosts, setting)
            for host in hosts:
                host.stop()
                shutil.rmtree(host.data)
                config = pathlib.Path(host.dir, "cluster.toml")
                config.write_text(config.read_text().replace("5eed", "beef"))
                host.run("restore", backup, "--config", config, "--node", host.number, "--data",
                         host.data)
            for host in hosts:
                host.start()
            self.wait_ready(*hosts)
            for host in hosts:
                self.assertEqual(ask(host, password, "GET", "card"), SECRET)
                self.assertNotIn("", ask(host, password, "KV.MEMBERS", "PASSWORDS"))


if __name__ == "__main__":
    if not enter_private_network():
        print("skipped: this system does not allow user namespaces")
        sys.exit(77)
    del os.environ["KVORUM_PROTECTED_MODE"]
    unittest.main()
