"""The Sentinel port of real nodes: replies, failover, TLS and users, a port that is taken."""
# Test group: everyday

import pathlib
import socket
import unittest

from harness import Connection, RespError, wait_for
from sentinel_harness import NODES, SentinelCluster, others
from security import tls_test

import redis


def fields(reply):
    return dict(zip(reply[::2], reply[1::2]))


class Protocol(unittest.TestCase):
    def setUp(self):
        self.cluster = SentinelCluster()
        self.addCleanup(self.cluster.destroy)

    def sentinel(self, node):
        return self.enterContext(Connection(self.cluster.sentinel_port(node)))

    def test_describes_the_cluster_and_serves_no_data(self):
        primary = self.cluster.primary()
        ask = self.sentinel(1).ask
        master = fields(ask("SENTINEL", "MASTER", "mymaster"))
        self.assertEqual([master[name] for name in ("name", "ip", "port", "flags", "quorum")],
                         ["mymaster", "127.0.0.1", str(self.cluster.port(primary)), "master", "2"])
        for kind, ports in (("REPLICAS", map(self.cluster.port, others(primary))),
                            ("SENTINELS", map(self.cluster.sentinel_port, others(1)))):
            listed = map(fields, ask("SENTINEL", kind, "mymaster"))
            self.assertEqual([int(one["port"]) for one in listed], list(ports))
        slaves = [fields(one)["flags"] for one in ask("SENTINEL", "SLAVES", "mymaster")]
        self.assertEqual(slaves, ["slave,disconnected"] * 2)  # or Predis would check their ROLE
        self.assertEqual(fields(ask("HELLO"))["mode"], "sentinel")
        self.assertIn("redis_mode:sentinel", ask("INFO"))
        self.assertEqual(ask("ROLE"), ["sentinel", ["mymaster"]])
        replicas = [["127.0.0.1", str(self.cluster.port(node)), "0"] for node in (1, 3)]
        self.assertEqual(self.cluster.ask(2, "ROLE"), ["master", 0, replicas])
        self.assertFalse(ask("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "other"))
        for command, error in (("SET k v", "unknown command"), ("MULTI", "unknown command"),
                               ("SENTINEL", "wrong number"), ("SENTINEL MASTER", "wrong number"),
                               ("SENTINEL MASTER other", "No such master"),
                               ("SENTINEL X", "unknown subcommand"),
                               ("CLIENT MAINT_NOTIFICATIONS ON", "RESP3"),
                               ("CLIENT MAINT_NOTIFICATIONS ON x", "syntax")):
            self.assertRaisesRegex(RespError, error, ask, *command.split())
        self.assertEqual(ask("SENTINEL", "FAILOVER", "mymaster"), "OK")
        wait_for(lambda: self.cluster.primary() != primary, "another primary")

    def test_a_partitioned_primary_is_replaced_and_drops_its_clients(self):
        old = self.cluster.primary()
        idle = self.enterContext(self.cluster.connect(old))
        events = self.sentinel(others(old)[0])
        events.ask("SUBSCRIBE", "+switch-master")
        self.assertEqual(events.ask("PING"), ["pong", ""])
        self.cluster.isolate(old)
        message = events.read()[2]
        new = self.cluster.primary(others(old))
        self.assertEqual(message, f"mymaster 127.0.0.1 {self.cluster.port(old)} "
                                  f"127.0.0.1 {self.cluster.port(new)}")
        self.assertRaisesRegex(OSError, "closed", idle.read)
        self.assertIsNone(self.cluster.named_by(old))
        self.cluster.heal(old)
        self.assertEqual(self.cluster.primary(), new)
        self.assertEqual(events.ask("UNSUBSCRIBE"), ["unsubscribe", "+switch-master", 0])

    def test_moving_names_another_node_only_with_the_setting(self):
        def pushed_at_stop(node, endpoint_type):
            self.cluster.primary()
            with self.cluster.connect(node) as client:
                client.send("HELLO", 3)
                client.send("CLIENT", "MAINT_NOTIFICATIONS", "ON",
                            "moving-endpoint-type", endpoint_type)
                self.assertIn(b"+OK\r\n", client.file)
                self.cluster.terminate(node)
                pushed = client.file.read()
            self.cluster.revive(node)
            return pushed

        self.assertEqual(pushed_at_stop(1, "internal-ip"), b"")
        self.assertRegex(pushed_at_stop(2, "none"), rb"(?s)MOVING.*\r\n_\r\n$")
        wait_for(lambda: self.cluster.ask(3, "CONFIG", "SET", "maint_notifications", "yes"), "OK")
        self.assertRegex(pushed_at_stop(3, "internal-ip"), rb"(?s)MOVING.*127\.0\.0\.1:\d+\r\n$")

    def test_a_node_starts_although_its_sentinel_port_is_taken(self):
        self.cluster.stop()
        with socket.create_server(("127.0.0.1", self.cluster.sentinel_port(1))):
            self.cluster.start()
        self.assertEqual(self.cluster.ask(1, "SET", "k", "v"), "OK")
        self.assertIn("without a Sentinel port",
                      pathlib.Path(self.cluster.data, "node1.log").read_text())
        self.cluster.primary((2, 3))
        self.assertEqual(len(self.sentinel(2).ask("SENTINEL", "SENTINELS", "mymaster")), 1)


class Secured(unittest.TestCase):
    setUp = tls_test.TlsTest.setUp
    start = tls_test.TlsTest.start

    def test_kvorum_init_requires_tls_and_a_login(self):
        cluster = self.start()
        addresses = [("127.0.0.1", cluster.port(node) + 3000) for node in NODES]
        tls = {"ssl": True, "ssl_ca_certs": cluster.file("authority.pem")}
        with Connection(addresses[0][1]) as plain:
            self.assertRaisesRegex(RespError, "TLS", plain.ask, "PING")
        self.assertRaises(redis.AuthenticationError,
                          redis.Redis(*addresses[0], **tls).sentinel_masters)
        login = {"password": tls_test.PASSWORD, **tls}
        client = redis.Sentinel(addresses, sentinel_kwargs=login).master_for("mymaster", **login)
        client.execute_command("ACL", "SETUSER", "shop", "on", ">secret", "+get")
        shop = redis.Redis(*addresses[0], username="shop", password="secret", **tls)
        self.assertIn("mymaster", shop.sentinel_masters())
        self.assertRaises(redis.exceptions.NoPermissionError, shop.sentinel_failover, "mymaster")


if __name__ == "__main__":
    unittest.main(verbosity=2)
