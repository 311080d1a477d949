#!/usr/bin/env python3
"""The compose file and the image's entry point, run in namespaces. `./dev test containers` runs
this."""
# Test group: none

import contextlib
import functools
import itertools
import json
import os
import pathlib
import re
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import unittest

from container import PACKAGING, Container, NameServer
from harness import Connection, RespError, wait_for
from hosts import Host, enter_private_network, fields
from numbered_writes import NumberedWrites

ENTRY_POINT = "/opt/bin/container-entrypoint.sh"
OPEN = {"KVORUM_PROTECTED_MODE": "false"}
_host_numbers = itertools.count(1)
name_server = functools.cache(NameServer)


def copy_stream(source, target):
    with contextlib.suppress(OSError):
        while data := source.recv(65536):
            target.sendall(data)
    with contextlib.suppress(OSError):
        target.shutdown(socket.SHUT_RDWR)


class PublishedPort:
    """Forwards connections to a container, as Docker's proxy does."""

    def __init__(self, port, service):
        self.target_port, self.service = port["target"], service
        self.listener = socket.create_server((port["host_ip"], int(port["published"])))
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                client = self.listener.accept()[0]
                threading.Thread(target=self.forward, args=[client], daemon=True).start()

    def forward(self, client):
        with client, contextlib.suppress(OSError):
            with socket.create_connection((self.service.host.address, self.target_port)) as server:
                threading.Thread(target=copy_stream, args=[server, client], daemon=True).start()
                copy_stream(client, server)

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()


class Service:
    """One service of a compose file. Each start gives it a new address."""

    def __init__(self, test, name, spec):
        self.name, self.spec = name, spec
        self.dir = pathlib.Path(test.enterContext(tempfile.TemporaryDirectory()))
        self.mounts = [(PACKAGING / "container-entrypoint.sh", ENTRY_POINT, True)]
        self.host = self.container = None
        test.addCleanup(self.kill)
        for port in spec.get("ports", []):
            test.addCleanup(PublishedPort(port, self).close)
        self.new_volume()

    def new_volume(self):
        self.volume = tempfile.mkdtemp(dir=self.dir)

    def start(self):
        self.host = Host(next(_host_numbers))
        name_server().records[self.name] = self.host.address
        volume, = self.spec["volumes"]
        self.container = Container(
            self.host, [ENTRY_POINT, *(self.spec.get("command") or [])],
            names=[f"c0ffee{self.host.number}"], env=self.spec.get("environment", {}),
            mounts=[*self.mounts, (self.volume, volume["target"], False)], log=self.dir / "log",
            user=100)

    def kill(self):
        if self.container:
            self.container.kill()
            self.container = None
            del name_server().records[self.name]
            self.host.destroy()

    def wait_until_healthy(self):
        def is_healthy():
            assert self.container.is_running(), (self.dir / "log").read_text()
            return self.container.run(self.spec["healthcheck"]["test"][1:]).returncode == 0
        wait_for(is_healthy, f"{self.name} to be healthy", 120)

    def connect(self, timeout=15.0):
        return Connection(int(self.spec["ports"][0]["published"]), timeout)


def ask(port, *args, password=None):
    with Connection(int(port)) as connection:
        if password:
            connection.ask("AUTH", password)
        return connection.ask(*args)


class Compose(unittest.TestCase):
    def specs(self, **variables):
        if "KVORUM_PASSWORD" not in variables:
            variables |= {"KVORUM_PASSWORD": "", **OPEN}
        return json.loads(subprocess.check_output(
            ["docker-compose", "-f", PACKAGING / "compose.yaml", "config", "--format", "json"],
            env={"PATH": os.environ["PATH"], **variables}))["services"]

    def up(self, **variables):
        services = [Service(self, *item) for item in self.specs(**variables).items()]
        self.start(services)
        return services

    def start(self, services):
        for service in reversed(services):
            service.start()
        for service in services:
            service.wait_until_healthy()

    def test_it_asks_for_a_password(self):
        done = subprocess.run(["docker-compose", "-f", PACKAGING / "compose.yaml", "config"],
                              env={"PATH": os.environ["PATH"]}, capture_output=True, text=True)
        self.assertNotEqual(done.returncode, 0)
        self.assertIn("choose a password", done.stderr)

    def test_each_node_has_a_memory_limit(self):
        for variables, limit in (({}, 1 << 30), ({"KVORUM_MEMORY_LIMIT": "4g"}, 4 << 30)):
            self.assertEqual([int(spec["mem_limit"]) for spec in self.specs(**variables).values()],
                             [limit] * 3)

    def test_the_manual_builds_the_image_that_compose_and_the_chart_use(self):
        chart = subprocess.check_output(
            ["helm", "template", PACKAGING / "helm/kvorum", "--set", "auth.password=a"], text=True)
        images = set(re.findall(r'image: "(.*)"', chart))
        images.update(spec["image"] for spec in self.specs().values())
        for path in ("../docs/operating/containers.md", "Containerfile", "compose.yaml"):
            images.update(re.findall(r"(?:build -t |docker tag |docker push REGISTRY/)(\S+)",
                                     (PACKAGING / path).read_text()))
        self.assertEqual(len(images), 1, images)

    def test_no_acknowledged_write_is_lost(self):
        services = self.up()
        writer = NumberedWrites(lambda: services, "main", "linearizable")
        self.addCleanup(writer.finish)
        for lost in (services, *([service] for service in services)):
            count = writer.acknowledged
            wait_for(lambda: writer.acknowledged > count + 20, "acknowledged writes")
            for service in lost:
                service.kill()
            if len(lost) == 1:
                lost[0].new_volume()
            self.start(lost)
        writer.finish()
        for service in services:
            self.assertEqual(writer.missing(service), [])

    def test_sentinel_clients_on_the_host_follow_a_failover(self):
        services = self.up(KVORUM_PASSWORD="secret")
        login = functools.partial(ask, password="secret")

        def primary(sentinel):
            return login(sentinel, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")

        def others():
            return sorted((row["ip"], row["port"])
                          for row in map(fields, login(26379, "SENTINEL", "SENTINELS", "mymaster")))
        wait_for(lambda: others() == [("127.0.0.1", "26380"), ("127.0.0.1", "26381")], "sentinels")
        wait_for(lambda: sorted(node[:2] for node in login(12001, "CLUSTER", "SLOTS")[0][2:])
                 == [["127.0.0.1", port] for port in (12001, 12002, 12003)], "the Cluster ports")
        host, port = wait_for(lambda: primary(26379), "a primary")
        self.assertEqual(host, "127.0.0.1")
        self.assertEqual(login(port, "SET", "k", "v"), "OK")
        with Connection(int(port)) as stranger:
            self.assertRaisesRegex(RespError, "^NOAUTH", stranger.ask, "GET", "k")
        self.assertIn("peer_port_unauthenticated:0", login(port, "INFO"))
        index = int(port) - 7001
        services[index].container.signal(signal.SIGTERM)
        self.assertEqual(services[index].container.process.wait(60), 0)
        sentinel = 26379 + (index + 1) % 3
        wait_for(lambda: login(primary(sentinel)[1], "GET", "k") == "v", "the next primary")


class Image(unittest.TestCase):
    """With the cluster.toml that the package's script writes and the Containerfile edits."""

    OLD_COMMAND = ["server", "--node", "1", "--config", "/etc/kvorum/cluster.toml", "--data",
                   "/var/lib/kvorum", "--init", "--bind", "0.0.0.0"]

    def service(self, name, cluster=None, **spec):
        spec["environment"] = OPEN | spec.get("environment", {})
        service = Service(self, name, {"volumes": [{"target": "/var/lib/kvorum"}],
                                       "healthcheck": {"test": ["CMD", "kvorum", "ready"]}, **spec})
        service.mounts.append((service.dir / "cluster.toml", "/etc/kvorum/cluster.toml", True))
        self.write_config(service, cluster)
        return service

    def write_config(self, service, cluster):
        """Without a cluster id, as in the image."""
        text = re.search(r"<<EOF\n(.*?)EOF", (PACKAGING / "postinst").read_text(), re.S)[1]
        path = service.dir / "cluster.toml"
        path.write_text(re.sub(r"\$\(.*\)", cluster or "1", text))
        if cluster is None:
            edit = re.search(r"sed -i '(.*)'", (PACKAGING / "Containerfile").read_text())[1]
            subprocess.run(["sed", "-i", edit, path], check=True)

    def start(self, service):
        """Returns the cluster id."""
        service.kill()
        service.start()
        service.wait_until_healthy()
        return re.findall(r"of cluster (\w+):", (service.dir / "log").read_text())[-1]

    def test_the_build_context_has_what_the_image_copies_and_the_user_is_numeric(self):
        recipe = (PACKAGING / "Containerfile").read_text()
        ignored = (PACKAGING.parent / ".dockerignore").read_text()
        self.assertEqual(re.findall(r"^!(.*)", ignored, re.M),
                         re.findall(r"^COPY (\S+)", recipe, re.M))
        uid, gid = re.search(r"--uid (\d+) --gid (\d+)", recipe).groups()
        self.assertIn(f"\nUSER {uid}:{gid}\n", recipe)

    def test_each_volume_gets_a_cluster_id_and_keeps_it(self):
        one, two = self.service("one"), self.service("two", command=self.OLD_COMMAND)
        ids = [self.start(service) for service in (one, two, one, two)]
        self.assertNotEqual(ids[0], ids[1])
        self.assertEqual(ids[:2], ids[2:])

    def test_a_volume_of_an_image_with_a_cluster_id_still_opens(self):
        service = self.service("one", cluster="5eed00c0ffee1234")
        self.assertEqual(self.start(service), "5eed00c0ffee1234")
        service.host.ask("SET", "k", "v")
        self.write_config(service, None)
        self.assertEqual(self.start(service), "5eed00c0ffee1234")
        self.assertEqual(service.host.ask("GET", "k"), "v")

    def test_other_containers_can_join(self):
        one = self.service("one")
        cluster = self.start(one)
        one.host.ask("SET", "k", "v")
        for service in (
                self.service("two", command=["server", "--join", "one:7001", "--data",
                                             "/var/lib/kvorum", "--bind", "0.0.0.0"]),
                self.service("three", environment={"KVORUM_JOIN": "one:7001"})):
            self.assertEqual(self.start(service), cluster)
            self.assertEqual(service.host.ask("GET", "k"), "v")


if __name__ == "__main__":
    if not enter_private_network():
        sys.exit("this system does not allow user namespaces")
    unittest.main()
