"""Machines for tests: network namespaces on one bridge, each with its own address."""

import os
import shutil
import subprocess
import sys
import tempfile

from harness import BINARY, Connection, RespError, wait_for

NETWORK = "10.0.0"
INSIDE = "KVORUM_TEST_NAMESPACE"


def enter_private_network():
    """Restarts this program in user and network namespaces of its own, which need no privileges.
    Returns False if the system does not allow that."""
    if os.environ.get(INSIDE):
        os.environ["KVORUM_PROTECTED_MODE"] = "false"  # secure_hosts_test.py keeps it on
        ip("link", "set", "lo", "up")
        ip("link", "add", "bridge0", "type", "bridge")
        ip("address", "add", f"{NETWORK}.254/24", "dev", "bridge0")
        ip("link", "set", "bridge0", "up")
        return True
    unshare = ["unshare", "--map-root-user", "--net"]
    if subprocess.run([*unshare, "true"], capture_output=True, check=False).returncode != 0:
        return False
    os.environ[INSIDE] = "1"
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    os.execvp("unshare", [*unshare, sys.executable, *sys.argv])
    return False


def ip(*args, prefix=()):
    subprocess.run([*prefix, "ip", *map(str, args)], check=True)


class Host:
    """One machine, with the address 10.0.0.NUMBER and a directory of its own."""

    def __init__(self, number):
        self.number = number
        self.address = f"{NETWORK}.{number}"
        self.dir = tempfile.mkdtemp(prefix="kvorum-host-")
        self.data = os.path.join(self.dir, "data")
        self.program = BINARY
        self.server = None
        self.arguments = ()
        self.holder = subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; exec cat"],
                                       stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.holder.stdout.readline()
        self.prefix = ["nsenter", "--net", "--target", str(self.holder.pid)]
        ip("link", "add", f"host{number}", "type", "veth", "peer", "eth0", "netns", self.holder.pid)
        ip("link", "set", f"host{number}", "master", "bridge0", "up")
        ip("link", "set", "lo", "up", prefix=self.prefix)
        ip("address", "add", f"{self.address}/24", "dev", "eth0", prefix=self.prefix)
        ip("link", "set", "eth0", "up", prefix=self.prefix)

    def command(self, *args):
        return [*self.prefix, os.path.abspath(self.program), *map(str, args)]

    def run(self, *args, **options):
        return subprocess.run(self.command(*args), capture_output=True, text=True, timeout=120,
                              cwd=self.dir, check=False, **options)

    def start(self, *args, **options):
        """Starts `kvorum ARGS`; without arguments, the same command line as before."""
        self.arguments = args or self.arguments
        with open(os.path.join(self.dir, "log"), "ab") as log:
            self.server = subprocess.Popen(self.command(*self.arguments), stdout=log, stderr=log,
                                           cwd=self.dir, **options)

    def stop(self):
        self.server.terminate()
        self.server.wait(30)

    def power_off(self):
        """As when the machine dies: its peers get no answer and no reset."""
        ip("link", "set", f"host{self.number}", "down")
        self.server.kill()
        self.server.wait()

    def log(self):
        with open(os.path.join(self.dir, "log")) as log:
            return log.read()

    def connect(self, timeout=15.0):
        return Connection(7001, timeout, self.address)

    def ask(self, *args):
        with self.connect() as connection:
            return connection.ask(*args)

    def wait_ready(self):
        def ready():
            if self.server.poll() is not None:
                raise AssertionError(f"the node on {self.address} ended:\n{self.log()}")
            return self.ask("KV.READY") == "reads:ready writes:ready"
        wait_for(ready, f"the node on {self.address} to be ready")

    def members(self):
        """KV.MEMBERS as {id: {field: value}}."""
        rows = fields(self.ask("KV.MEMBERS"))["members"]
        return {row["id"]: row for row in map(fields, rows)}

    def destroy(self):
        if self.server:
            self.server.kill()
            self.server.wait()
        ip("link", "delete", f"host{self.number}")
        self.holder.communicate()
        shutil.rmtree(self.dir, ignore_errors=True)


def fields(reply):
    if isinstance(reply, RespError):
        raise reply
    return dict(zip(reply[::2], reply[1::2]))
