#!/usr/bin/env python3
"""The Helm chart's pods under a real control plane, each in its own namespaces, and under numbered
writes. `./dev test containers` runs this."""
# Test group: none

import base64
import functools
import http.client
import json
import re
import ssl
import sys
import unittest

from container import GATEWAY, NameServer
from control_plane import SLOW_DEADLINE, ControlPlane, Release, issue_certificate
from harness import Connection, RespError, release, run, wait_for
from hosts import enter_private_network, fields, ip
from kubelet import Kubelet
from numbered_writes import NumberedWrites

PASSWORD = "a long $password"
ROUTINE_LINE = re.compile("info partition|audit:|similar message")


@functools.cache
def control_plane():
    plane = ControlPlane(GATEWAY)
    unittest.addModuleCleanup(plane.destroy)
    plane.start_api_server()
    plane.start_controllers()
    return plane, NameServer()


class Node:
    """A client's view of the pod with this ordinal, wherever it runs now."""

    def __init__(self, test, ordinal):
        self.test, self.name = test, f"kvorum-{ordinal}"
        self.host = f"{self.name}.kvorum-headless.{test.kubelet.domain}"

    @property
    def pod(self):
        return self.test.kubelet.pods.get(self.name)

    def address(self):
        if address := self.test.kubelet.name_server.records.get(self.host):
            return address
        raise OSError(f"{self.host} does not exist")

    def connect(self, timeout=15.0):
        connection = Connection(7001, timeout, self.address())
        try:
            if self.test.tls:
                connection.file.close()
                connection.sock = self.test.tls.wrap_socket(connection.sock,
                                                            server_hostname=self.host)
                connection.file = connection.sock.makefile("rb")
            if self.test.password:
                connection.ask("AUTH", self.test.password)
        except (OSError, RespError):
            connection.close()
            raise
        return connection

    def ask(self, *args):
        with self.connect() as connection:
            return connection.ask(*args)

    def log(self):
        return self.test.kubelet.log_path(self.name).read_text()


class PodsTest(unittest.TestCase):
    def setUp(self):
        plane, name_server = control_plane()
        self.release = Release(plane)
        self.kubelet = Kubelet(plane, self.release.namespace, name_server)
        self.addCleanup(self.kubelet.destroy)
        self.nodes = [Node(self, ordinal) for ordinal in range(5)]
        self.values = {"backup": {"enabled": True, "keep": 2}}
        self.password = self.tls = None
        self.writers = []

    def wait(self, condition, what):
        def check():
            self.assertEqual(self.kubelet.errors, [])
            return condition()
        try:
            wait_for(check, what, SLOW_DEADLINE)
        except AssertionError as error:
            lines = [str(error)]
            for log in sorted(self.kubelet.dir.glob("*.log")):
                lines += [log.name, *[line for line in log.read_text().splitlines()
                                      if not ROUTINE_LINE.search(line)][-30:]]
            raise AssertionError("\n".join(lines)) from None

    def helm(self, action, **values):
        self.values.update(values)
        self.release.helm(action, self.values)

    def scale(self, replicas):
        self.release.kubectl("scale", "statefulset/kvorum", f"--replicas={replicas}")

    def members(self):
        """{ordinal: row of KV.MEMBERS}"""
        rows = map(fields, fields(self.nodes[0].ask("KV.MEMBERS"))["members"])
        return {int(row["host"].split(".")[0].split("-")[1]): row for row in rows}

    def ids(self):
        return {ordinal: row["id"] for ordinal, row in self.members().items()}

    def uids(self, count):
        return {node.pod.uid for node in self.nodes[:count] if node.pod}

    def wait_for_cluster(self, count, replaced=frozenset()):
        """Until exactly the first `count` pods exist, are ready and are voters."""
        def is_complete():
            pods = [node.pod for node in self.nodes]
            return (all(pod and pod.ready and pod.uid not in replaced for pod in pods[:count])
                    and not any(pods[count:])
                    and {ordinal: (row["state"], row["role"], row["link"])
                         for ordinal, row in self.members().items()}
                    == dict.fromkeys(range(count), ("active", "voter", "up")))
        self.wait(is_complete, f"a cluster of {count}")
        self.wait(lambda: self.kubelet.get("configmaps", "kvorum-state").get("data"),
                  "the record of the bootstrap")
        self.wait_for_writes()

    def start_writers(self):
        self.nodes[0].ask("KV.KEYSPACE", "CREATE", "safe", "leaderless", "durability=fsync")
        self.writers = [NumberedWrites(lambda: self.nodes, "main", "linearizable"),
                        NumberedWrites(lambda: self.nodes, "safe", "quorum")]
        for writer in self.writers:
            self.addCleanup(writer.finish)
        self.wait_for_writes()

    def wait_for_writes(self):
        before = {writer: writer.acknowledged for writer in self.writers}
        self.wait(lambda: all(writer.acknowledged > count + 20 for writer, count in before.items()),
                  "acknowledged writes")

    def assert_nothing_lost(self, count):
        for writer in self.writers:
            writer.finish()
        for writer in self.writers:
            for node in self.nodes[:count]:
                self.assertEqual(writer.missing(node), [], f"{writer.keyspace} on {node.name}")

    def expire_token(self, node):
        folder, = (path for name, path in node.pod.volumes.items() if "api-access" in name)
        (folder / "token").write_text("expired")

    def delete(self, *nodes, **hook_env):
        for node in nodes:
            node.pod.containers["kvorum"].container.env.update(hook_env)
        self.release.kubectl("delete", "pod", "--wait=false", *(node.name for node in nodes))

    def wait_for_hook(self, node, message):
        """Fails if the node stops instead of logging the message."""
        running = node.pod.containers["kvorum"]
        self.wait(lambda: running.signaled or message in node.log(), "the hook")
        self.assertFalse(running.signaled, f"{node.name} has stopped")

    def kill(self, nodes, lose_volumes=False):
        """Returns the uids of the pods."""
        pods = [node.pod for node in nodes]
        for pod in pods:
            pod.killed.set()
        for pod in pods:
            pod.join()
        if lose_volumes:
            self.release.kubectl("delete", "pvc", "--wait=false",
                                 *(f"data-{node.name}" for node in nodes))
        self.release.kubectl("delete", "pod", "--force", "--grace-period=0", "--wait=false",
                             *(node.name for node in nodes))
        return {pod.uid for pod in pods}

    def take_down(self, node):
        self.kubelet.unschedulable = {node.name}
        killed = self.kill([node])
        self.wait(lambda: node.pod and node.pod.uid not in killed, "a pending pod")
        self.wait_for_writes()

    def wait_for_replacement_in_turn(self, before):
        def is_replaced():
            pods = [pod for pod in self.kubelet.pods.values() if "kvorum" in pod.containers]
            nodes = [pod.containers["kvorum"] for pod in pods]
            if sum(node.container.is_running() and not node.signaled for node in nodes) < 2:
                self.kubelet.errors.append("two nodes are down")
            return not self.uids(3) & before
        self.wait(is_replaced, "new pods")
        self.wait_for_cluster(3)

    def back_up(self, job):
        self.release.kubectl("create", "job", job, "--from=cronjob/kvorum-backup")
        self.wait(lambda: self.kubelet.plane.api(
            "GET", f"/apis/batch/v1/namespaces/{self.release.namespace}/jobs/{job}")["status"]
            .get("succeeded"), "the backup")
        return sorted(self.kubelet.claim_path("kvorum-backup").glob("kvorum-*"))


class Lifecycle(PodsTest):
    def start_in_order(self, order):
        self.kubelet.unschedulable = {node.name for node in self.nodes[:3]}
        self.helm("install")
        for node in (self.nodes[ordinal] for ordinal in order):
            self.assertFalse(any(pod.ready for pod in self.kubelet.pods.values()))
            self.kubelet.unschedulable.remove(node.name)
            if self.kubelet.unschedulable:
                self.wait(lambda: "waiting: " in node.log(), f"{node.name} to wait")
        self.wait_for_cluster(3)
        self.assertEqual([node.pod.restarts for node in self.nodes[:3]], [0, 0, 0])

    def test_the_first_start_works_in_any_order(self):
        for order in ((0, 1, 2), (0, 2, 1), (1, 0, 2), (1, 2, 0), (2, 1, 0)):
            with self.subTest(order):
                self.start_in_order(order)
                self.nodes[order[0]].ask("SET", "k", "v")
                self.assertEqual(self.nodes[order[2]].ask("GET", "k"), "v")
            self.doCleanups()
            self.setUp()

    def test_no_acknowledged_write_is_lost(self):
        self.start_in_order((2, 0, 1))
        self.start_writers()
        ids = self.ids()

        addresses = {node.address() for node in self.nodes[:3]}
        self.wait_for_cluster(3, replaced=self.kill(self.nodes[:3]))
        self.assertFalse(addresses & {node.address() for node in self.nodes[:3]})

        for node in self.nodes[:3]:
            volume = node.pod.volumes["data"]
            self.wait_for_cluster(3, replaced=self.kill([node], lose_volumes=True))
            self.assertNotEqual(node.pod.volumes["data"], volume)

        before = self.uids(3)
        self.release.kubectl("rollout", "restart", "statefulset/kvorum")
        self.wait_for_cluster(3, replaced=before)
        self.assertEqual(self.ids(), ids)

        before = self.uids(3)
        for replicas in (5, 3, 5):
            self.helm("upgrade", replicas=replicas)
            self.wait_for_cluster(replicas)
        self.assertEqual(self.uids(3), before, "scaling has restarted pods")
        self.assertEqual(sorted(self.ids().values()), [1, 2, 3, 6, 7])

        first, second, third = (self.back_up(job) for job in ("one", "two", "three"))
        self.assertEqual([len(first), second[0], len(third), third[0]], [1, first[0], 2, second[1]])
        run("backup", "--verify", third[1])
        self.assert_nothing_lost(5)


class SecuredLifecycle(Lifecycle):
    """With a password and mutual TLS. The test issues the certificate that the chart requests."""

    test_the_first_start_works_in_any_order = None

    def setUp(self):
        super().setUp()
        self.password = PASSWORD
        self.values.update(auth={"password": PASSWORD},
                           tls={"issuerRef": {"name": "ca"}, "mutual": True},
                           monitoring={"serviceMonitor": {"enabled": True}})

    def helm(self, action, **values):
        super().helm(action, **values)
        if self.tls or not self.values["tls"]:
            return
        folder, wanted = self.kubelet.dir, self.release.get("certificate/kvorum")["spec"]
        issue_certificate(folder / "ca", "/CN=ca")
        issue_certificate(folder / "client", "/CN=client", issuer=folder / "ca")
        issue_certificate(folder / "tls", f"/CN={wanted['commonName']}",
                          [f"DNS:{name}" for name in wanted["dnsNames"]], folder / "ca")
        self.release.kubectl("create", "secret", "generic", wanted["secretName"],
                             *(f"--from-file={folder / name}"
                               for name in ("tls.crt", "tls.key", "ca.crt")))
        self.tls = ssl.create_default_context(cafile=folder / "ca.crt")
        self.tls.load_cert_chain(folder / "client.crt", folder / "client.key")

    def test_tls_can_be_enabled_on_a_running_cluster(self):
        tls = {"issuerRef": {"name": "ca"}}
        self.helm("install", tls={})
        self.wait_for_cluster(3)
        self.start_writers()
        for settings in ({"tls_required": False}, {}):
            before = self.uids(3)
            self.helm("upgrade", tls=tls, settings=settings)
            self.wait_for_cluster(3, replaced=before)
        wait_for(lambda: "note:" not in self.nodes[0].ask("KV.STATUS"), "no problems")
        self.assert_nothing_lost(3)

    def secret(self, reference):
        data = self.kubelet.get("secrets", reference["name"])["data"]
        return base64.b64decode(data[reference["key"]]).decode()

    def test_only_the_service_monitors_credentials_can_scrape(self):
        self.helm("install")
        self.wait_for_cluster(3)
        endpoint, = self.release.get("servicemonitor/kvorum")["spec"]["endpoints"]
        tls, login = endpoint["tlsConfig"], endpoint["basicAuth"]
        context = ssl.create_default_context(cadata=self.secret(tls["ca"]["secret"]))

        def scrape(password):
            connection = http.client.HTTPConnection(self.nodes[1].address(), 9001, timeout=30)
            self.addCleanup(connection.close)
            connection.connect()
            connection.sock = context.wrap_socket(connection.sock,
                                                  server_hostname=tls["serverName"])
            basic = base64.b64encode(f"{self.secret(login['username'])}:{password}".encode())
            connection.request("GET", endpoint["path"], None, {"Authorization": b"Basic " + basic})
            return connection.getresponse().status

        self.assertRaises(OSError, scrape, PASSWORD)
        pem = self.kubelet.dir / "scraper.pem"
        pem.write_text(self.secret(tls["cert"]["secret"]) + self.secret(tls["keySecret"]))
        context.load_cert_chain(pem)
        self.assertEqual([scrape("wrong"), scrape(self.secret(login["password"]))], [401, 200])


class Scaling(PodsTest):
    def test_kubectl_scale_removes_members_and_brings_their_names_back(self):
        self.release.apply({"replicas": 1})
        self.wait_for_cluster(1)
        self.start_writers()
        for replicas in (5, 2, 3):
            self.scale(replicas)
            self.wait_for_cluster(replicas)
        self.assertEqual(self.ids()[2], 6)
        # The list of peers names only this pod.
        self.wait_for_cluster(3, replaced=self.kill(self.nodes[:1], lose_volumes=True))
        self.assert_nothing_lost(3)

    def test_a_pod_keeps_serving_while_its_removal_is_refused(self):
        self.helm("install")
        self.wait_for_cluster(3)
        self.nodes[0].ask("KV.KEYSPACE", "CREATE", "wide", "leaderless", "w=3")
        self.helm("upgrade", replicas=1)
        for node in self.nodes[1:3]:
            self.wait(lambda: "keyspace 'wide' has w=3" in node.log(), "the refusal")
        self.assertEqual(self.nodes[2].ask("SET", "k", "v"), "OK")
        self.nodes[0].ask("KV.KEYSPACE", "DROP", "wide")
        self.wait_for_cluster(1)
        self.assertEqual(self.nodes[0].ask("GET", "k"), "v")

    def test_a_node_that_is_down_at_a_scale_down_is_removed_and_can_come_back(self):
        self.release.apply({"replicas": 4})
        self.wait_for_cluster(4)
        self.nodes[0].ask("KV.KEYSPACE", "DROP", "fast")  # it may not be marked as unused yet
        self.kubelet.unschedulable = {"kvorum-3"}
        self.kill(self.nodes[3:4])
        self.release.apply({"replicas": 3})
        self.wait_for_cluster(3)
        self.kubelet.unschedulable = set()
        self.release.apply({"replicas": 4})
        self.wait_for_cluster(4)
        self.assertEqual(self.ids()[3], 5)

    def test_a_node_that_is_down_stays_a_member_if_it_may_have_leaderless_writes(self):
        self.helm("install")
        self.wait_for_cluster(3)
        with self.nodes[0].connect() as connection:
            connection.ask("SELECT", "fast")
            connection.ask("KV.AT", "all", "SET", "k", "v")
            connection.ask("FLUSHDB")  # empty replicas prove nothing about the one that is down
        self.kubelet.unschedulable = {"kvorum-2"}
        self.kill(self.nodes[2:3])
        self.scale(2)
        self.wait(lambda: "Start it first, or add --force" in self.nodes[0].log(), "the refusal")
        self.assertEqual(self.members()[2]["state"], "active")

    def test_a_scale_down_works_while_the_password_changes(self):
        self.helm("install", replicas=5, auth={"password": PASSWORD},
                  peerSecret={"existingSecret": "peers"})
        self.release.kubectl("create", "secret", "generic", "peers",
                             f"--from-literal=peer-secret={'0123' * 8}")
        self.password = PASSWORD
        self.wait_for_cluster(5)
        wait_for(lambda: "note:" not in self.nodes[0].ask("KV.STATUS"), "no problems")
        self.start_writers()
        before = self.uids(3)
        for node in self.nodes:  # as the kubelet does when the secret changes
            file = node.pod.volumes["auth"] / "password"
            file.unlink()
            file.write_text("new")
        self.password = "new"
        self.helm("upgrade", replicas=3, auth={"password": "new"})
        self.wait_for_cluster(3, replaced=before)
        self.assert_nothing_lost(3)

    def test_a_pod_does_not_stop_without_an_answer_from_the_api_server(self):
        self.helm("install", replicas=2)
        self.wait_for_cluster(2)
        running = self.nodes[0].pod.containers["kvorum"]
        running.container.env["KUBERNETES_SERVICE_PORT"] = "1"  # for the hook; nothing listens
        self.release.kubectl("delete", "pod", "kvorum-0", "--wait=false")
        self.wait(lambda: "cannot tell a restart" in self.nodes[0].log(), "the hook's message")
        self.assertEqual(self.nodes[0].ask("SET", "k", "v"), "OK")
        self.assertIsNone(running.hook.poll())

    def test_the_only_member_stops_although_its_token_is_refused(self):
        self.helm("install", replicas=1)
        self.wait_for_cluster(1)
        before = self.uids(1)
        self.expire_token(self.nodes[0])
        self.delete(self.nodes[0])
        self.wait_for_cluster(1, replaced=before)

    def test_stopping_and_uninstalling_remove_no_member(self):
        self.helm("install")
        self.wait_for_cluster(3)
        self.start_writers()
        ids = self.ids()
        self.scale(0)
        self.wait(lambda: not self.kubelet.pods, "the pods to stop")
        self.scale(3)
        self.wait_for_cluster(3)
        self.kubelet.plane.run("helm", "-n", self.release.namespace, "uninstall", "kvorum")
        self.wait(lambda: not self.kubelet.pods, "the pods to stop")
        self.helm("install")
        self.wait_for_cluster(3)
        self.assertEqual(self.ids(), ids)
        self.assert_nothing_lost(3)

    def test_only_a_cluster_that_never_ran_is_bootstrapped(self):
        self.kubelet.unschedulable = {"kvorum-4"}
        self.helm("install", replicas=5)
        self.wait(lambda: all("waiting: " in node.log() for node in self.nodes[:4]), "four pods")
        self.helm("upgrade", replicas=3)
        self.release.kubectl("delete", "pod", "kvorum-0", "kvorum-1", "kvorum-2")
        self.wait_for_cluster(3)
        self.helm("upgrade")
        self.kill(self.nodes[:3], lose_volumes=True)
        for node in self.nodes[:3]:
            self.wait(lambda: "--no-bootstrap" in node.log() and node.address(), "a waiting node")
            self.assertRaisesRegex(RespError, "^LOADING", node.ask, "SET", "k", "v")


class Majority(PodsTest):
    def setUp(self):
        super().setUp()
        self.helm("install")
        self.wait_for_cluster(3)

    def test_a_rolling_restart_waits_for_a_pod_that_is_down(self):
        self.start_writers()
        last = self.nodes[2]
        for down in self.nodes[:3]:
            self.take_down(down)
            before = self.uids(3)
            self.release.kubectl("rollout", "restart", "statefulset/kvorum")
            if down is not last:
                self.wait(lambda: f"majority: waiting for {down.name}" in last.log(), "the hook")
                self.expire_token(last)
            self.wait_for_writes()
            self.assertTrue(all(node.pod.uid in before for node in self.nodes[:3] if node != down))
            self.kubelet.unschedulable = set()
            self.wait_for_cluster(3, replaced=before)
        self.assert_nothing_lost(3)

    def test_a_scale_down_waits_for_a_pod_that_is_down(self):
        self.start_writers()
        for down in self.nodes[:2]:
            self.take_down(down)
            seen = len(self.nodes[2].log())
            self.scale(2)
            self.wait(lambda: re.search("kvorum: .*majority", self.nodes[2].log()[seen:]),
                      "the refusal")
            self.wait_for_writes()
            self.kubelet.unschedulable = set()
            self.wait_for_cluster(2)
            self.scale(3)
            self.wait_for_cluster(3)
        self.take_down(self.nodes[2])
        self.scale(2)
        self.wait(lambda: "Start it first" in self.nodes[0].log(), "the refusal")
        self.wait_for_writes()
        self.assert_nothing_lost(2)

    def test_pods_that_are_deleted_together_stop_one_at_a_time(self):
        self.nodes[0].ask("KV.KEYSPACE", "CREATE", "wide", "leaderless", "w=3")
        self.start_writers()
        before = self.uids(3)
        self.release.kubectl("delete", "pod", "--all", "--wait=false")
        self.wait_for_replacement_in_turn(before)
        self.assert_nothing_lost(3)

    def test_pods_stop_in_a_fixed_order_if_they_may_not_read_pods(self):
        self.release.kubectl("patch", "role/kvorum", "--type=json", "--patch", """[
            {"op": "test", "path": "/rules/1/resources", "value": ["pods"]},
            {"op": "remove", "path": "/rules/1"}]""")
        before = self.uids(3)
        self.delete(*self.nodes[:2])
        self.wait_for_hook(self.nodes[0], "waiting for kvorum-1 kvorum-2")
        self.wait_for_hook(self.nodes[1], "waiting for kvorum-2")
        self.delete(self.nodes[2])
        self.wait_for_replacement_in_turn(before)

    def test_a_tls_error_in_the_hook_does_not_stop_a_pod(self):
        self.take_down(self.nodes[0])
        self.delete(self.nodes[2], KVORUM_CACERT="/missing.crt")
        self.assertIn(b"/missing.crt", self.nodes[2].pod.containers["kvorum"].container.run(
            ["kvorum", "ready"]).stderr)
        self.wait_for_hook(self.nodes[2], "stopping could cost the majority")
        self.assertEqual(self.nodes[1].ask("SET", "k", "v"), "OK")

    def test_a_pod_does_not_wait_if_its_port_is_closed(self):
        uid = self.nodes[2].pod.uid
        self.delete(self.nodes[2], KVORUM_PORT="1", KUBERNETES_SERVICE_PORT="1",
                    KVORUM_BIND="127.0.0.1")
        self.wait(lambda: uid not in self.uids(3), "the pod to stop")

    def test_a_replaced_pod_is_not_ahead_after_the_token_expires(self):
        self.take_down(self.nodes[0])
        before = {node.pod.uid for node in self.nodes[1:3]}
        self.delete(*self.nodes[1:3])
        self.wait_for_hook(self.nodes[2], "waiting for kvorum-0 kvorum-1")
        self.expire_token(self.nodes[2])
        self.kubelet.unschedulable = set()
        self.wait_for_cluster(3, replaced=before)

    def test_a_surplus_pod_counts_without_a_member_list(self):
        self.nodes[0].ask("KV.KEYSPACE", "CREATE", "wide", "leaderless", "w=3")
        self.scale(2)
        self.wait(lambda: "keyspace 'wide' has w=3" in self.nodes[2].log(), "the refusal")
        self.take_down(self.nodes[1])
        self.delete(self.nodes[0], KVORUM_PASSWORD_FILE="/missing")
        self.assertIn(b"/missing", self.nodes[0].pod.containers["kvorum"].container.run(
            ["kvorum", "members"]).stderr)
        self.wait_for_hook(self.nodes[0], "majority: waiting for kvorum-1")

    def test_an_expired_token_does_not_end_a_scale_down(self):
        self.nodes[0].ask("KV.KEYSPACE", "CREATE", "first", "leaderless", "w=3")
        self.nodes[0].ask("KV.KEYSPACE", "CREATE", "second", "leaderless", "w=3")
        self.scale(1)
        for keyspace in ("first", "second"):
            for node in self.nodes[1:3]:
                self.wait(lambda: f"keyspace '{keyspace}' has w=3" in node.log(), "the refusal")
                self.expire_token(node)
            self.nodes[0].ask("KV.KEYSPACE", "DROP", keyspace)
        self.wait_for_cluster(1)

    def test_no_pod_waits_when_the_stateful_set_is_deleted(self):
        for cascade in ("foreground", "background"):
            self.wait_for_cluster(3)
            self.release.kubectl("delete", "statefulset/kvorum", f"--cascade={cascade}")
            self.wait(lambda: not self.kubelet.pods, "the pods to stop")
            self.helm("upgrade")

    def test_no_pod_waits_when_the_namespace_is_deleted(self):
        self.release.kubectl("delete", "namespace", self.release.namespace, "--wait=false")
        self.release.kubectl("delete", "pod", "--all", "--wait=false")  # as its controller does
        self.wait(lambda: not self.kubelet.pods, "the pods to stop")

    def test_a_pod_does_not_wait_when_the_majority_is_already_lost(self):
        self.kubelet.unschedulable = {"kvorum-0", "kvorum-1"}
        self.kill(self.nodes[:2])
        uid = self.nodes[2].pod.uid
        self.release.kubectl("delete", "pod", "kvorum-2", "--wait=false")
        self.wait(lambda: uid not in self.uids(3), "the pod to stop")

    def test_a_restarted_node_is_not_ready_without_a_link_to_a_running_voter(self):
        leader, other, restarted = self.nodes[:3]
        route = ("blackhole", restarted.address())
        ip("route", "add", *route, prefix=other.pod.host.prefix)
        restarted.pod.containers["kvorum"].container.kill()

        def lacks_link():
            leader.ask("KV.LEAD")
            return restarted.ask("KV.READY") == "reads:ready writes:ready redundancy:no-link"
        self.wait(lacks_link, "the reason")
        self.wait(lambda: other.ask("KV.READY") == "reads:ready writes:ready", "the other node")
        ip("route", "delete", *route, prefix=other.pod.host.prefix)
        self.wait_for_cluster(3)


class ZonedPodsTest(PodsTest):
    def install(self, zones, **values):
        self.kubelet.zones = {node.name: zone for node, zone in zip(self.nodes, zones)}
        self.helm("install", replicas=len(zones), **values)
        self.wait(lambda: {ordinal: row.get("zone") for ordinal, row in self.members().items()}
                  == dict(enumerate(zones)), "the zones")
        self.wait_until_settled()

    def wait_until_settled(self):
        self.wait(lambda: fields(self.nodes[0].ask("KV.MEMBERS"))["settled"]
                  and all(pod.ready for pod in self.kubelet.pods.values()), "a settled cluster")


class Zones(ZonedPodsTest):
    def test_a_scale_down_gives_up_a_zone_only_if_that_is_allowed(self):
        self.install("aabc")
        before = self.uids(3)
        self.helm("upgrade", replicas=3)
        self.wait_for_hook(self.nodes[3], "too few zones")
        self.helm("upgrade", scaleDown={"ignoreZones": True})
        self.wait_for_cluster(3)
        self.assertEqual(self.uids(3), before)

    def test_a_second_pod_of_five_stops_unless_a_leaderless_level_needs_it(self):
        self.install("aaaaa")
        self.nodes[0].ask("KV.KEYSPACE", "CREATE", "wide", "leaderless", "n=5", "w=4")
        self.take_down(self.nodes[1])
        old = self.nodes[2].pod.uid
        self.delete(self.nodes[2])
        self.wait_for_hook(self.nodes[2], "must remain for w=4")
        self.nodes[0].ask("KV.KEYSPACE", "DROP", "wide")
        self.wait(lambda: old not in self.uids(5), "the restart")

    def test_a_voter_restarts_although_zones_keep_a_node_a_learner(self):
        self.install("abca", zoneFrom="node")
        self.assertEqual([row["role"] for row in self.members().values()].count("voter"), 3)
        old = self.nodes[1].pod.uid
        self.delete(self.nodes[1])
        self.wait(lambda: old not in self.uids(4), "the restart")

    def test_a_restart_waits_for_the_majority_of_a_placed_partition(self):
        self.install("abcab")
        self.wait(lambda: self.nodes[0].ask("KV.KEYSPACE", "ALTER", "main", "replicas=3"),
                  "the placement")
        self.wait_until_settled()
        holders = fields(self.nodes[0].ask("KV.WHERE", "k"))["nodes"]
        _, down, deleted = (self.nodes[ordinal] for ordinal, node in sorted(self.ids().items())
                            if node in holders)
        self.kubelet.unschedulable = {down.name}
        self.kill([down])
        old = deleted.pod.uid
        self.delete(deleted)
        self.wait_for_hook(deleted, f"waiting for {down.name}")
        self.kubelet.unschedulable = set()
        self.wait(lambda: old not in self.uids(5), "the restart")


class Upgrade(ZonedPodsTest):
    """The kubelet updates the scripts of running pods, so the last release runs this hook."""

    def setUp(self):
        super().setUp()
        self.kubelet.programs["kvorum:old"] = release()
        self.values["image"] = {"tag": "old"}

    def test_old_pods_that_are_deleted_together_stop_one_at_a_time(self):
        self.install("abc")
        before = self.uids(3)
        self.delete(*self.nodes[:3])
        self.wait_for_replacement_in_turn(before)

    def test_old_and_new_pods_of_a_mixed_cluster_wait_for_one_that_is_down(self):
        def update_from(ordinal):
            self.release.kubectl("patch", "statefulset/kvorum", "--patch", json.dumps(
                {"spec": {"updateStrategy": {"rollingUpdate": {"partition": ordinal}}}}))
        self.install("abc")
        self.wait(lambda: self.nodes[0].ask("KV.KEYSPACE", "ALTER", "main", "replicas=3"),
                  "the placement")
        self.wait_until_settled()
        self.start_writers()
        update_from(2)
        before = self.uids(3) - self.uids(2)
        self.helm("upgrade", image={"tag": "new"})
        self.wait_for_cluster(3, replaced=before)
        for node, image in ((self.nodes[1], "kvorum:old"), (self.nodes[2], "kvorum:new")):
            self.assertEqual(node.pod.spec["containers"][0]["image"], image)
            self.take_down(self.nodes[0])
            before = {node.pod.uid}
            self.delete(node)
            self.wait_for_hook(node, f"waiting for {self.nodes[0].name}")
            self.wait_for_writes()
            self.kubelet.unschedulable = set()
            self.wait_for_cluster(3, replaced=before)
        before = self.uids(2)
        update_from(0)
        self.wait_for_replacement_in_turn(before)
        self.wait(lambda: "yes" in self.nodes[0].ask("KV.MEMBERS", "CANSTOP", 1), "an answer")
        self.assert_nothing_lost(3)


class Disasters(PodsTest):
    def test_a_full_disk_does_not_hide_a_lost_majority(self):
        self.helm("install", settings={"reserve_bytes": "1000000Gi"})
        for node in self.nodes[:3]:
            self.wait(lambda: node.ask("KV.READY") == "reads:ready writes:disk-full", "a full disk")
        self.kubelet.unschedulable = {"kvorum-0", "kvorum-1"}
        self.kill(self.nodes[:2])
        uid = self.nodes[2].pod.uid
        self.delete(self.nodes[2])
        self.wait(lambda: uid not in self.uids(3), "the pod to stop")

    def test_the_bootstrap_mark_returns_after_a_forced_upgrade(self):
        def state():
            return self.kubelet.get("configmaps", "kvorum-state").get("data")
        self.helm("install", replicas=1, backup={})
        self.wait_for_cluster(1)
        for lose_volume in (False, True):
            if lose_volume:
                self.kill(self.nodes[:1], lose_volumes=True)
                self.wait(lambda: "--no-bootstrap" in self.nodes[0].log(), "a waiting node")
            before = self.kubelet.get("configmaps", "kvorum-state")["metadata"]["resourceVersion"]
            self.release.helm("upgrade", self.values, "--force-replace", "--server-side=false")
            self.wait(state, "the mark")
            after = self.kubelet.get("configmaps", "kvorum-state")["metadata"]["resourceVersion"]
            self.assertNotEqual(before, after)

    def test_a_backup_can_be_copied_out_after_an_uninstall(self):
        self.helm("install", replicas=1)
        self.wait_for_cluster(1)
        backup, = self.back_up("job")
        values = json.loads(self.kubelet.plane.run("helm", "-n", self.release.namespace, "get",
                                                   "values", "kvorum", "-o", "json").stdout)
        self.kubelet.plane.run("helm", "-n", self.release.namespace, "uninstall", "kvorum")
        reader = self.release.helm("template", values, "--set", "backup.reader=true",
                                   "--show-only", "templates/backup-reader.yaml")
        self.release.kubectl("apply", "--warnings-as-errors", "-f", "-", stdin=reader.stdout)
        self.wait(lambda: getattr(self.kubelet.pods.get("kvorum-backup-reader"), "ready", False),
                  "the reader")
        container = self.kubelet.pods["kvorum-backup-reader"].containers["reader"].container
        self.assertEqual(container.run(["cat", f"/backups/{backup.name}"]).stdout,
                         backup.read_bytes())
        self.release.kubectl("delete", "pod", "kvorum-backup-reader")

    def test_a_past_backup_can_be_made_in_the_pod_of_the_history(self):
        def replay():
            pods = [pod for name, pod in list(self.kubelet.pods.items())
                    if name.startswith("kvorum-history-") and pod.ready]
            return pods and pods[0].containers["history"].container.run(
                "kvorum backup --from /backups/history --at latest --out -".split()).stdout

        def has_the_key():
            past.write_bytes(replay() or b"")
            return "intact: 1 key" in run("backup", "--verify", past, check=False).stdout
        past = self.kubelet.dir / "past.backup"
        self.helm("install", replicas=1, history={"enabled": True})
        self.wait_for_cluster(1)
        self.nodes[0].ask("SET", "k", "v")
        self.wait(has_the_key, "a history with the key")

    def test_one_survivor_recovers_the_cluster(self):
        self.helm("install")
        self.wait_for_cluster(3)
        self.nodes[0].ask("SET", "k", "v")
        lost = self.kill(self.nodes[1:3], lose_volumes=True)
        for node in self.nodes[1:3]:
            self.wait(lambda: "cannot join the cluster yet" in node.log(), "a waiting node")
        done = self.nodes[0].pod.containers["kvorum"].container.run(
            ["sh", "-c", "kvorum recover -h $KVORUM_HOST"], input=b"yes\n")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.wait_for_cluster(3, replaced=lost)
        self.assertEqual(self.nodes[2].ask("GET", "k"), "v")

    def test_a_new_installation_starts_from_a_backup(self):
        self.helm("install", replicas=1)
        self.wait_for_cluster(1)
        self.nodes[0].ask("SET", "k", "v")
        backup = self.back_up("job")[0].read_bytes()
        self.doCleanups()
        self.setUp()

        def restore(node, data):
            container = node.pod.containers["kvorum"].container
            return container.run(["sh", "/scripts/pod.sh", "restore"], input=data).returncode
        self.helm("install", restore=True)
        for node in self.nodes[:3]:
            # A container can write its log before the kubelet lists it.
            self.wait(lambda: "waiting for a backup" in node.log() and node.pod.containers,
                      f"{node.name} to wait")
            self.assertEqual([restore(node, data) for data in (backup[:-9], backup, backup)],
                             [1, 0, 1])
        self.wait_for_cluster(3)
        self.helm("upgrade", replicas=4)
        self.wait_for_cluster(4)
        self.wait_for_cluster(4, replaced=self.kill(self.nodes[:4]))
        self.assertEqual(self.nodes[3].ask("GET", "k"), "v")


if __name__ == "__main__":
    if not enter_private_network():
        sys.exit("this system does not allow user namespaces")
    unittest.main()
