"""A cluster with Sentinel ports, and stock clients configured as
docs/developing/connect.md says."""

import os
import pathlib
import re
import signal
import subprocess
import tempfile
import threading
import time

from harness import Cluster, Connection, node_clients, run, wait_for

PAGE = pathlib.Path(__file__).resolve().parents[2] / "docs" / "developing" / "connect.md"
NODES = (1, 2, 3)

# Each loop writes, prints a line and pauses. It handles no errors: that is up to the client.
JS_LOOP = """
for (;;) {
  console.log("count", await client.incr(process.argv[2]));
  await new Promise((resolve) => setTimeout(resolve, 10));
}"""
PYTHON_LOOP = """
import sys, time
while True:
    print("count", client.incr(sys.argv[1]), flush=True)
    time.sleep(0.01)"""
RUBY_LOOP = """
$stdout.sync = true
loop { puts "count #{client.incr(ARGV[0])}"; sleep 0.01 }"""
CLIENTS = {
    "redis-py": ("/usr/bin/python3", "writer.py", PYTHON_LOOP),
    "ioredis": ("node", "writer.mjs", JS_LOOP),
    "node-redis": ("node", "writer.mjs", JS_LOOP),
    "redis-rb": ("/usr/bin/ruby", "writer.rb", RUBY_LOOP),
}


class FailoverCluster(Cluster):
    def lead(self, node: int) -> None:
        wait_for(lambda: self.ask(node, "KV.LEAD") and self.leader() == node, "its leadership")

    def isolate(self, node: int) -> None:
        """A silent network partition between nodes; clients still reach all of them."""
        for other in others(node):
            self.ask(node, "KV.FAULT", "HOLD", node, other)

    def heal(self, node: int) -> None:
        self.ask(node, "KV.FAULT", "HEAL")

    def crash(self, node: int) -> None:
        self.signal(node, signal.SIGKILL)

    def terminate(self, node: int) -> None:
        self.signal(node, signal.SIGTERM)

    def revive(self, node: int) -> None:
        wait_for(lambda: self.pid(node) is None, "the node's exit")

        def restart() -> bool:
            done = run("cluster", "restart", node, "--data", self.data, check=False)
            if done.returncode != 0:
                raise OSError(done.stdout + done.stderr)
            return True
        wait_for(restart, "its restart")

    def close(self) -> None:
        self.destroy()


class SentinelCluster(FailoverCluster):
    def start(self, *extra: str) -> None:
        super().start("--sentinel", self.sentinel_port(1), *extra)

    def sentinel_port(self, node: int) -> int:
        return self.port(node) + 3000

    def named_by(self, node: int) -> int | None:
        with Connection(self.sentinel_port(node)) as connection:
            address = connection.ask("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
        return int(address[1]) - self.base + 1 if address else None

    def primary(self, among: tuple[int, ...] = NODES) -> int:
        def agreed():
            named = {self.named_by(node) for node in among}
            return len(named) == 1 and named.pop()
        return wait_for(agreed, "agreement on the primary")


def others(node: int) -> tuple[int, ...]:
    return tuple(other for other in NODES if other != node)


class ClientProcess:
    """A program that prints "count N" for each acknowledged write."""

    def __init__(self, name: str, command: list[str], folder: pathlib.Path) -> None:
        self.name = name
        self.counts: list[int] = []
        self.times: list[float] = []
        self.messages = ""
        self.command = command
        self.folder = folder
        self.start()

    def start(self) -> None:
        self.process = subprocess.Popen(self.command, cwd=self.folder, text=True,
                                        stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        threading.Thread(target=self.collect, args=[self.process], daemon=True).start()

    def collect(self, process: subprocess.Popen) -> None:
        with process.stdout as lines:
            for line in lines:
                if line.startswith("count "):
                    self.times.append(time.monotonic())
                    self.counts.append(int(line.split()[1]))
                else:
                    self.messages += line

    def await_progress(self) -> None:
        goal = len(self.counts) + 20
        try:
            wait_for(lambda: len(self.counts) >= goal or self.process.poll() is not None,
                     f"writes by {self.name}")
        except AssertionError as error:
            error.add_note(self.messages[-2000:])
            raise
        assert self.process.poll() is None, (
            f"{self.name} exited with status {self.process.returncode}:\n{self.messages}")

    def close(self) -> None:
        self.process.kill()
        self.process.wait()


class Writer(ClientProcess):
    """A client process that increments a key, by default `name`, until it is closed."""

    def __init__(self, cluster: SentinelCluster, name: str, setup: str = "", key: str = "",
                 loop: str = "", interpreter: str = "") -> None:
        usual_interpreter, file, plain_loop = CLIENTS[name]
        if not setup:
            setup = re.search(rf"### Sentinel: {name}\n\n```\w+\n(.*?)```", PAGE.read_text(),
                              re.S)[1]
            setup = re.sub(r"\b263(79|80|81)\b",
                           lambda port: str(cluster.sentinel_port(int(port[0]) - 26378)), setup)
        folder = pathlib.Path(tempfile.mkdtemp(dir=cluster.dir))
        (folder / file).write_text(setup + (loop or plain_loop))
        (folder / "node_modules").symlink_to(os.path.join(node_clients(), "node_modules"))
        command = [interpreter or usual_interpreter, file, key or name]
        super().__init__(key or name, command, folder)
