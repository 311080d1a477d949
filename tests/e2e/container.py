"""What tests need of a container engine: isolated processes, and a name server for them."""

import contextlib
import json
import os
import pathlib
import signal
import socket
import subprocess
import tempfile
import threading

from harness import BINARY, LIBRARIES
from hosts import NETWORK

GATEWAY = f"{NETWORK}.254"
PACKAGING = pathlib.Path(__file__).resolve().parents[2] / "packaging"
SYSTEM_PATHS = ["/usr", "/bin", "/lib", "/lib64", "/etc/alternatives", "/etc/ld.so.cache"]


class NameServer:
    """Answers from `records`, a dict of IPv4 addresses by name. Other names do not exist."""

    def __init__(self):
        self.records = {}
        self.socket = socket.socket(type=socket.SOCK_DGRAM)
        self.socket.bind((GATEWAY, 53))
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self):
        while True:
            query, sender = self.socket.recvfrom(512)
            labels, at = [], 12
            while query[at]:
                labels.append(query[at + 1:at + 1 + query[at]].decode())
                at += 1 + query[at]
            address = self.records.get(".".join(labels))
            found = address is not None and query[at + 2] == 1  # type A
            head = query[:2] + bytes([133, 128 if address else 131, 0, 1, 0, found, 0, 0, 0, 0])
            record = bytes([192, 12, 0, 1, 0, 1, 0, 0, 0, 5, 0, 4])
            answer = record + socket.inet_aton(address) if found else b""
            self.socket.sendto(head + query[12:at + 5] + answer, sender)


class Container:
    """A command that runs as process 1 in the network of a Host, without capabilities, and with a
    read-only root that has this machine's /usr and the program under test.

    `names` are the host's own names. `mounts` has (source, target, is_read_only). The container
    ends with the thread that has created it."""

    def __init__(self, host, command, *, names, env, mounts, log, user, program=None):
        self.env = {"PATH": "/opt/bin:/usr/bin:/bin", **env}
        etc = {"resolv.conf": f"nameserver {GATEWAY}\n", "nsswitch.conf": "hosts: files dns\n",
               "hosts": f"127.0.0.1 localhost\n{host.address} {' '.join(names)}\n"}
        folder = pathlib.Path(tempfile.mkdtemp(dir=host.dir))
        for name, text in etc.items():
            (folder / name).write_text(text)
        libraries = [(path.resolve(), f"/opt/lib/kvorum/{path.name}", True)
                     for path in pathlib.Path(LIBRARIES).glob("*.so.*")]
        mounts = [*((path, path, True) for path in SYSTEM_PATHS if os.path.exists(path)),
                  *((folder / name, f"/etc/{name}", True) for name in etc),
                  (os.path.abspath(program or BINARY), "/opt/bin/kvorum", True),
                  *libraries, *mounts]
        reader, writer = os.pipe()
        sandbox = ["bwrap", "--unshare-user", "--uid", user, "--gid", user, "--unshare-pid",
                   "--as-pid-1", "--unshare-uts", "--hostname", names[-1], "--die-with-parent",
                   "--info-fd", writer, "--proc", "/proc", "--chdir", "/", "--clearenv"]
        for device in ("/dev/null", "/dev/urandom"):
            sandbox += ["--dev-bind", device, device]
        for source, target, is_read_only in mounts:
            sandbox += ["--ro-bind" if is_read_only else "--bind", source, target]
        for name, value in self.env.items():
            sandbox += ["--setenv", name, value]
        with open(log, "ab") as output:
            self.process = subprocess.Popen(
                [*host.prefix, *map(str, sandbox), "--remount-ro", "/", *command],
                stdin=subprocess.DEVNULL, stdout=output, stderr=output, pass_fds=[writer])
        os.close(writer)
        with os.fdopen(reader) as info:
            self.pid = json.load(info)["child-pid"]
        while self.is_running() and self.is_in_setup():
            threading.Event().wait(0.01)

    def is_in_setup(self):
        with contextlib.suppress(OSError):
            return pathlib.Path(f"/proc/{self.pid}/comm").read_text() == "bwrap\n"

    def is_running(self):
        return self.process.poll() is None

    def exec_command(self, command):
        """The command line that runs `command` inside."""
        return ["nsenter", "--target", str(self.pid), "--user", "--preserve-credentials", "--mount",
                "--net", "--uts", "--pid", "--root", "--wd", "env", "-i",
                *(f"{name}={value}" for name, value in self.env.items()), *command]

    def run(self, command, **options):
        return subprocess.run(self.exec_command(command), capture_output=True, timeout=120,
                              check=False, **options)

    def signal(self, number):
        if self.is_running():
            with contextlib.suppress(ProcessLookupError):
                os.kill(self.pid, number)

    def kill(self):
        self.signal(signal.SIGKILL)
        self.process.wait()
