"""Host names with several addresses, and slow name servers. It runs in namespaces of its own."""
# Test group: processes

import os
import socket
import subprocess
import sys
import threading
import unittest

from harness import run, wait_for
from hosts import INSIDE, ip
from peers_harness import PeersTest
from servers import ServersTest

NAME_SERVER = "127.0.0.53"


class NameServer:
    """Answers that every name is 127.0.0.1, after `delay` seconds; never if that is None."""

    def __init__(self, delay):
        self.delay = delay
        self.socket = socket.socket(type=socket.SOCK_DGRAM)
        self.socket.bind((NAME_SERVER, 53))
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self):
        while True:
            query, sender = self.socket.recvfrom(512)
            count = 1 if query[-3] == 1 else 0  # it has only A records
            record = bytes([192, 12, 0, 1, 0, 1, 0, 0, 0, 9, 0, 4, 127, 0, 0, 1])
            head = query[:2] + bytes([129, 128, 0, 1, 0, count, 0, 0, 0, 0])
            if self.delay is not None:
                answer = head + query[12:] + count * record
                threading.Timer(self.delay, self.socket.sendto, (answer, sender)).start()


class SystemFiles(ServersTest):
    def replace(self, name, text):
        """Of a file in /etc, in this mount namespace."""
        self.write(name, text)
        subprocess.run(["mount", "--bind", self.path(name), f"/etc/{name}"], check=True)
        self.addCleanup(subprocess.run, ["umount", f"/etc/{name}"], check=True)


class PeerNames(SystemFiles, PeersTest):
    def test_late_stale_and_new_addresses(self):
        def start_all():
            for node in (1, 2, 3):
                self.start(node, "--host", f"kv{node}.test", peers=peers)

        def ask(host, *words):
            return run("cli", "-h", host, "-p", self.port(1), *words, check=False).stdout

        def resolve(*numbers):
            self.write("hosts", "".join(f"127.0.0.{number} kv{node}.test\n"
                                        for node, number in enumerate(numbers, 1)))

        self.port = lambda node: self.base  # the nodes differ only in their addresses
        peers = "kv1.test,kv2.test,kv3.test"
        self.replace("nsswitch.conf", "hosts: files\n")
        self.replace("hosts", "")
        resolve(11, 12)
        self.start(1, "--bind", "127.0.0.11", peers=peers)
        self.start(2, "--bind", "127.0.0.12", peers=peers)
        self.start(3, "--bind", "127.0.0.13", peers=peers)
        self.wait_for_log(1, f"waiting: peer kv3.test:{self.base}: ")
        resolve(11, 12, 12)
        self.wait_for_log(1, f"the node there is kv2.test:{self.base}")
        resolve(11, 12, 13)
        wait_for(lambda: ask("kv3.test", "SET", "k", "7") == "OK\n", "the bootstrap")
        self.kill(1, 2, 3)
        resolve(13, 21, 11)
        start_all()
        wait_for(lambda: ask("kv2.test", "STRLEN", "k").split()[-1:] == ["1"], "the restart")


class Names(SystemFiles):
    def test_every_address_of_a_name_is_tried(self):
        # Nothing listens on the first two.
        self.replace("hosts", "::1 kv.test\n127.0.0.1 kv.test\n127.0.0.2 kv.test\n")
        self.replace("host.conf", "multi on\n")
        self.assertNotEqual(socket.getaddrinfo("kv.test", 1)[0][4][0], "127.0.0.2")
        self.configure(["kv.test"] * 2)
        for node in (1, 2):
            self.start(node, "--bind", "127.0.0.2", "--faults")
        wait_for(lambda: run("cli", "-h", "kv.test", "-p", self.port(1), "SET", "k", "v",
                             check=False).stdout == "OK\n", "writes")
        self.assertIn("link to node 2 at kv.test", self.read("log1"))
        run("bench", f"kv.test:{self.port(1)}", "--duration", "200ms")

    @unittest.skipIf(socket.gethostname().startswith("localhost"), "that name means loopback")
    def test_a_node_that_joins_under_its_own_name_listens_beyond_loopback(self):
        ip("address", "add", "10.0.0.2/32", "dev", "lo")
        self.addCleanup(ip, "address", "delete", "10.0.0.2/32", "dev", "lo")
        name = socket.gethostname()
        self.replace("hosts", f"127.0.1.1 {name}\n")
        self.configure(["10.0.0.2"])
        self.start(1, "--bind", "10.0.0.2", KVORUM_PROTECTED_MODE="false")
        wait_for(lambda: run("cli", "-h", "10.0.0.2", "-p", self.port(1), "SET", "k", "v",
                             check=False).stdout == "OK\n", "writes")
        self.launch(2, "--data", self.path("node2"), "--join", f"10.0.0.2:{self.port(1)}",
                    "--host", name, "--port", str(self.port(2)), KVORUM_PROTECTED_MODE="false")
        wait_for(lambda: run("cli", "-h", "10.0.0.2", "-p", self.port(2), "PING",
                             check=False).stdout == "PONG\n", "the node on the network")

    @unittest.skipIf(socket.gethostname().startswith("localhost"), "that name means loopback")
    def test_binding_the_own_name_listens_beyond_loopback(self):
        ip("address", "add", "10.0.0.2/32", "dev", "lo")
        self.addCleanup(ip, "address", "delete", "10.0.0.2/32", "dev", "lo")
        name = socket.gethostname()
        self.replace("hosts", f"127.0.1.1 {name}\n")
        self.configure(["10.0.0.2"])
        self.start(1, "--bind", name, "--bind-peers", name, "--bind-http", name,
                   KVORUM_PROTECTED_MODE="false")
        wait_for(lambda: run("cli", "-h", "10.0.0.2", "-p", self.port(1), "PING",
                             check=False).stdout == "PONG\n", "the node on the network")
        for offset in (1000, 2000):
            socket.create_connection(("10.0.0.2", self.port(1) + offset)).close()

    def test_a_slow_name_server_does_not_prevent_links(self):
        server = NameServer(delay=3)  # longer than a handshake may take
        self.replace("resolv.conf", f"nameserver {NAME_SERVER}\noptions timeout:30 attempts:5\n")
        self.replace("nsswitch.conf", "hosts: files dns\n")
        self.configure(["one.test", "127.0.0.1"])
        for node in (1, 2):
            self.start(node)
        self.wait_for_writes()
        # Node 2 reconnects to the address that it knows, and stops while a lookup hangs.
        server.delay = None
        self.servers[1].kill()
        self.servers[1].wait()
        self.start(1)
        self.wait_for_writes()
        self.servers[2].terminate()
        self.assertEqual(self.servers[2].wait(60), 0)


if __name__ == "__main__":
    if not os.environ.get(INSIDE):
        unshare = ["unshare", "--map-root-user", "--net", "--mount"]
        if subprocess.run([*unshare, "true"], capture_output=True, check=False).returncode != 0:
            print("skipped: this system does not allow user namespaces")
            sys.exit(77)
        os.environ[INSIDE] = "1"
        os.environ["PATH"] += ":/usr/sbin:/sbin"
        os.execvp("unshare", [*unshare, sys.executable, *sys.argv])
    ip("link", "set", "lo", "up")
    unittest.main(verbosity=2)
