"""A user that is limited to one database learns nothing of another, through any protocol."""

import base64
import http.client
import pathlib
import socket
import unittest

from harness import DEADLINE, ClusterTest, Connection, RespError, free_base_port, run, wait_for

HTTP, MEMCACHED, THREE_BYTE = 2000, 3000, 4000  # above the port of Redis clients
DENIED = "NOPERM No permissions to access database"


class DatabaseRules(ClusterTest):
    extra = ("--databases", 3, "--memcached", "--three-byte")

    def setUp(self) -> None:
        super().setUp()
        self.admin = self.enterContext(self.cluster.connect(1))
        wait_for(lambda: self.admin.ask("ACL", "SETUSER", "shop", "on", ">pw", "~*", "&*", "+@all",
                                        "db=1"), "the cluster version")
        self.admin.ask("MSET", "secret", "hidden", "x", "7")
        self.shop = self.log_in(self.cluster.port(2))
        self.shop.ask("SELECT", 1)
        self.shop.ask("SET", "mine", "own")

    def log_in(self, port: int) -> Connection:
        connection = self.enterContext(Connection(port))
        connection.ask("AUTH", "shop", "pw")
        return connection

    def expect_limited(self, port: int) -> None:
        client = self.log_in(port)
        for command in (("GET", "secret"), ("KEYS", "*"), ("SELECT", 2), ("FLUSHALL",), ("SYNC",),
                        ("KV.BACKUP", "START")):
            with self.assertRaisesRegex(RespError, DENIED):
                client.ask(*command)
        client.ask("SELECT", "db1")
        self.assertEqual(client.ask("KEYS", "*"), ["mine"])

    def test_resp_before_and_after_a_restart_and_a_restore(self) -> None:
        self.expect_limited(self.cluster.port(3))
        self.cluster.kill(3)
        self.cluster.restart(3)
        wait_for(lambda: self.cluster.ask(3, "GET", "x"), "the restart")
        self.expect_limited(self.cluster.port(3))
        backup, data = (pathlib.Path(self.cluster.dir) / name for name in ("backup", "restored"))
        port = free_base_port(1)
        run("backup", "-p", self.cluster.port(1), "--out", backup)
        run("restore", backup, "--data", data, "--nodes", 1, "--base-port", port)
        self.addCleanup(run, "cluster", "stop", "--data", data)
        run("cluster", "start", "--data", data, "--detach")
        self.expect_limited(port)

    def test_notifications_and_monitor(self) -> None:
        self.admin.ask("CONFIG", "SET", "notify-keyspace-events", "KEA")
        subscriber, monitor = (self.log_in(self.cluster.port(node)) for node in (3, 1))
        subscriber.ask("PSUBSCRIBE", "*")
        monitor.ask("MONITOR")
        self.admin.ask("SET", "secret", "changed")
        self.admin.ask("SELECT", 1)
        self.admin.ask("SET", "mine", "changed")
        self.assertEqual(subscriber.read(), ["pmessage", "*", "__keyspace@1__:mine", "set"])
        self.assertIn('"SET" "mine"', monitor.read())

    def test_http(self) -> None:
        self.admin.ask("KV.POLICY", "SET", "main", "secret:", "prefix")
        self.admin.ask("GET", "secret:1")
        connection = http.client.HTTPConnection("127.0.0.1", self.cluster.port(2) + HTTP,
                                                timeout=DEADLINE)
        self.addCleanup(connection.close)
        login = {"Authorization": "Basic " + base64.b64encode(b"shop:pw").decode()}

        def get(path: str, headers: dict[str, str]) -> tuple[int, str]:
            connection.request("GET", path, headers=headers)
            response = connection.getresponse()
            return response.status, response.read().decode()

        for path in ("/v1/kv/secret", "/v1/kv", "/v1/keys", "/v1/replicas/secret",
                     "/v1/kv/secret?keyspace=2", "/get?key=secret", "/get-prefix?key=s"):
            # The connection has another user and another keyspace before each request.
            self.assertEqual(get("/v1/kv/secret", {}), (200, "hidden"))
            for _ in range(2):
                status, body = get(path, login)
                self.assertEqual(status, 403, f"{path}: {body}")
                self.assertEqual(get("/v1/kv/mine?keyspace=1", login), (200, "own"))
        for path in ("/v1/status", "/v1/advice", "/v1/cluster", "/v1/policies/prefixes",
                     "/metrics", "/readyz"):
            status, body = get(path, login)
            self.assertEqual(status, 200, f"{path}: {body}")
            self.assertNotIn("secret:", body)

    def test_protocols_without_a_login_have_the_rules_of_default(self) -> None:
        def talk(offset: int, request: bytes) -> bytes:
            address = ("127.0.0.1", self.cluster.port(2) + offset)
            with socket.create_connection(address, timeout=DEADLINE) as sock:
                sock.sendall(request)
                sock.shutdown(socket.SHUT_WR)
                with sock.makefile("rb") as file:
                    return file.read()

        reads = ((MEMCACHED, b"get secret\r\n", b"hidden"), (THREE_BYTE, b"gx", b"7"),
                 (THREE_BYTE, b"d", b"A"), (0, b"GET secret\r\n", b"hidden"))
        for offset, request, value in reads:
            self.assertIn(value, talk(offset, request))
        self.admin.ask("ACL", "SETUSER", "default", "db=1")
        for offset, request, value in (*reads, (MEMCACHED, b"flush_all\r\n", b"OK")):
            reply = talk(offset, request)
            self.assertIn(b"NOPERM", reply)
            self.assertNotIn(value, reply)


if __name__ == "__main__":
    unittest.main()
