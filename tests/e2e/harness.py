"""Real kvorum processes for tests: a RESP client, a cluster in a temporary directory, waiting."""

import contextlib
import functools
import importlib
import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
import unittest

# Where Debian puts what tools/packages.txt installs; another Python may come first.
sys.path.append("/usr/lib/python3/dist-packages")

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path.append(os.path.join(ROOT, "tools"))
importlib.import_module("test_output").observe()

CLUSTER_VERSION = "22"  # the newest one that the program supports
BINARY = os.environ.get("KVORUM_BIN", "build/release/src/app/kvorum")
# The C++ library that a copy of the program needs.
LIBRARIES = os.path.normpath(os.path.join(os.path.realpath(BINARY), "../../lib/kvorum"))
release = importlib.import_module("releases").release
DEADLINE = 60.0  # generous: a condition that holds ends the wait at once


class RespError(Exception):
    """An error reply."""


class Connection:
    """A blocking RESP2 client: RespError for error replies, OSError when the connection breaks."""

    def __init__(self, port, timeout=15.0, host="127.0.0.1"):
        self.sock = socket.create_connection((host, port), timeout=timeout)
        self.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.file = self.sock.makefile("rb")

    def close(self):
        self.file.close()
        self.sock.close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def send_raw(self, data):
        self.sock.sendall(data)

    def read(self):
        line = self.file.readline()
        if not line.endswith(b"\r\n"):
            raise OSError("connection closed")
        kind, rest = line[:1], line[1:-2]
        if kind == b"+":
            return rest.decode()
        if kind == b"-":
            return RespError(rest.decode())
        if kind == b":":
            return int(rest)
        if kind == b"$":
            size = int(rest)
            if size < 0:
                return None
            return self.file.read(size + 2)[:-2].decode("utf-8", "surrogateescape")
        if kind == b"*":
            return [self.read() for _ in range(int(rest))]
        raise OSError(f"not RESP: {line!r}")

    def send(self, *args):
        self.send_raw(encode(*args))

    def ask(self, *args):
        self.send(*args)
        reply = self.read()
        if isinstance(reply, RespError):
            raise reply
        return reply


def read_raw(file):
    """The bytes of one request or reply."""
    line = file.readline()
    count = int(line[1:]) if line[:1] in (b"$", b"*") else -1
    if line[:1] == b"$" and count >= 0:
        return line + file.read(count + 2)
    return line + b"".join(read_raw(file) for _ in range(count))


def encode(*args):
    out = [b"*%d\r\n" % len(args)]
    for arg in args:
        data = arg if isinstance(arg, bytes) else str(arg).encode("utf-8", "surrogateescape")
        out.append(b"$%d\r\n%s\r\n" % (len(data), data))
    return b"".join(out)


def wait_for(condition, what, deadline=DEADLINE):
    """Polls until condition() is truthy, returns it; OSError and RespError count as "not yet"."""
    end = time.monotonic() + deadline
    last = None
    while time.monotonic() < end:
        try:
            value = condition()
            if value:
                return value
        except (OSError, RespError) as error:
            last = error
        threading.Event().wait(0.02)
    raise AssertionError(f"gave up waiting for {what} (last error: {last})")


# A cluster's ports lie up to 4,009 above its base, and below those that the system gives out.
_BASES = [base for block in (17001, 22001, 27001, 12001) for base in range(block, block + 1000, 10)]


def free_base_port(nodes=3):
    """A base port whose ports for clients and peers are all free. No other thread or test gets it
    while this process lives, so a node that was killed finds its ports again."""
    for base in _BASES:
        claim = socket.socket(socket.AF_UNIX)
        try:
            claim.bind(f"\0kvorum-test-ports-{base}")
            for offset in range(0, 5000, 1000):
                for i in range(nodes):
                    with socket.socket() as probe:
                        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                        probe.bind(("127.0.0.1", base + offset + i))
        except OSError:
            claim.close()
            continue
        claim.detach()  # it stays open
        return base
    raise AssertionError("all ports for tests are taken")


def thread_cpu_seconds(pid: int) -> tuple[float, list[float]]:
    """The CPU time of a server's logic thread, and of each of its I/O threads."""
    def read(thread, name):
        with open(f"/proc/{pid}/task/{thread}/{name}") as file:
            return file.read()

    def seconds(thread):
        return int(read(thread, "schedstat").split()[0]) / 1e9

    io = []
    for thread in sorted(os.listdir(f"/proc/{pid}/task")):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # a thread that ended
            if read(thread, "comm").startswith("kvorum-io-"):
                io.append(seconds(thread))
    return seconds(pid), io


def needs_redis_7_0(test):
    """Skips a comparison with redis-server if that is a later version, which replies otherwise."""
    @functools.wraps(test)
    def guarded(self):
        if " v=7.0." not in subprocess.check_output(["redis-server", "--version"], text=True):
            self.skipTest("compares replies with those of Redis 7.0")
        test(self)
    return guarded


def newer_server(name, variable):
    """The program that the variable names, or the one that `./dev` has installed, or Debian's."""
    installed = os.path.join(ROOT, "build", "servers", name, "bin", name)
    return os.environ.get(variable, installed if os.path.exists(installed) else name)


def node_clients():
    """The folder tests/clients, with its npm packages."""
    folder = os.path.join(ROOT, "tests", "clients")
    if not os.path.exists(os.path.join(folder, "node_modules", ".package-lock.json")):
        raise AssertionError("the npm packages are not installed: run ./dev setup test")
    return folder


def path_of_test(name):
    """The file NAME_test.py in its area, or None."""
    return next(pathlib.Path(__file__).parent.glob(f"*/{name}_test.py"), None)


def manual_commands(page, heading):
    """The `kvorum` command lines in one section of a page in docs/."""
    with open(os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../docs", page)) as file:
        section = re.split(r"^#+ ", file.read().split(f"# {heading}\n")[1], flags=re.M)[0]
    return re.findall(r"^ {4,}((?:\S+ )*kvorum\b.*)$", section, re.M)


def run(*args, check=True, **kwargs):
    """Runs the kvorum program; returns the finished process with text output."""
    done = subprocess.run([BINARY, *map(str, args)], capture_output=True, text=True, timeout=120,
                          **kwargs)
    if check and done.returncode != 0:
        raise AssertionError(f"kvorum {args}: exit {done.returncode}\n{done.stdout}\n{done.stderr}")
    return done


class Cluster:
    """`kvorum cluster start` in a temporary directory."""

    def __init__(self, nodes=3, *extra, prepare=lambda folder: None):
        """`prepare` is called with the directory before anything is in it."""
        self.nodes = nodes
        self.dir = tempfile.mkdtemp(prefix="kvorum-test-")
        prepare(self.dir)
        self.data = os.path.join(self.dir, "data")
        self.base = free_base_port(nodes)
        self.start(*extra)

    def start(self, *extra):
        """A new cluster has only `main` and `fast`, unless the test asks for more databases."""
        if "--databases" not in extra and not os.path.exists(f"{self.data}/cluster.toml"):
            extra = (*extra, "--databases", 1)
        run("cluster", "start", "--nodes", self.nodes, "--base-port", self.base,
            "--data", self.data, "--detach", *extra)

    def port(self, node):
        return self.base + node - 1

    def connect(self, node, timeout=15.0):
        return Connection(self.port(node), timeout)

    def ask(self, node, *args):
        with self.connect(node) as connection:
            return connection.ask(*args)

    def status(self, node):
        """First line of KV.STATUS as a dictionary."""
        line = self.ask(node, "KV.STATUS").splitlines()[0]
        return dict(word.split(":", 1) for word in line.split() if ":" in word)

    def replicas(self):
        """The nodes that hold `main`."""
        return range(1, self.nodes + 1)

    def digests(self):
        return {self.ask(node, "KV.DIGEST") for node in self.replicas()}

    def leader(self, among=None):
        def find():
            for node in among or range(1, self.nodes + 1):
                try:
                    if self.status(node).get("role") == "leader":
                        return node
                except (OSError, RespError):
                    pass
            return None
        return wait_for(find, "a leader")

    def pid(self, node):
        for name in os.listdir("/proc"):
            if name.isdigit():
                try:
                    with open(f"/proc/{name}/cmdline", "rb") as file:
                        words = file.read().decode().split("\0")
                except OSError:
                    continue
                if "server" in words[:2] and os.path.join(self.data, f"node{node}") in words:
                    return int(name)
        return None

    def signal(self, node, number):
        os.kill(self.pid(node), number)

    def kill(self, node):
        run("cluster", "kill", node, "--hard", "--data", self.data)

    def restart(self, node):
        run("cluster", "restart", node, "--data", self.data)

    def stop(self):
        for node in range(1, self.nodes + 1):
            pid = self.pid(node)
            if pid:
                os.kill(pid, signal.SIGCONT)
        run("cluster", "stop", "--data", self.data, check=False)
        for node in range(1, self.nodes + 1):
            pid = self.pid(node)
            if pid:
                os.kill(pid, signal.SIGKILL)

    def destroy(self):
        self.stop()
        shutil.rmtree(self.dir, ignore_errors=True)


class ClusterTest(unittest.TestCase):
    """A test case with a cluster of its own."""

    cluster_type = Cluster
    nodes = 3
    extra = ()

    def setUp(self):
        self.cluster = self.cluster_type(self.nodes, *self.extra)
        self.addCleanup(self.cluster.destroy)
