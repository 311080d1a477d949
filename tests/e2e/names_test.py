"""Host names with several addresses, and slow name servers. It runs in namespaces of its own."""

import os
import socket
import subprocess
import sys
import threading
import unittest

from harness import run, wait_for
from hosts import INSIDE, ip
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


class Names(ServersTest):
    def replace(self, name, text):
        """Of a file in /etc, in this mount namespace."""
        self.write(name, text)
        subprocess.run(["mount", "--bind", self.path(name), f"/etc/{name}"], check=True)
        self.addCleanup(subprocess.run, ["umount", f"/etc/{name}"], check=True)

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
            sys.exit(77)
        os.environ[INSIDE] = "1"
        os.environ["PATH"] += ":/usr/sbin:/sbin"
        os.execvp("unshare", [*unshare, sys.executable, *sys.argv])
    ip("link", "set", "lo", "up")
    unittest.main(verbosity=2)
