"""A cluster with Cluster ports, and stock clients configured as
docs/developing/cluster-clients.md says."""

import binascii
import itertools
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile

from harness import Connection, node_clients, wait_for
from sentinel_harness import NODES, ClientProcess, FailoverCluster

ROOT = pathlib.Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs" / "developing" / "cluster-clients.md"
SLOTS = 16384
PORT_OFFSET = 4000

# Each loop appends successive numbers to the lists in its arguments in turn, and repeats a failed
# write.
PYTHON_LOOP = """
import logging, sys, time
logging.disable()
keys, number, client = sys.argv[1:], 0, None
while True:
    try:
        if client is None:
            exec(CONNECT)
        client.rpush(keys[number % len(keys)], number)
        print("count", number, flush=True)
        number += 1
    except Exception as error:
        print(repr(error), flush=True)
        if "cannot pickle" in str(error):  # the bug in 4.3.4 that the manual describes
            client = None
    time.sleep(0.02)"""
JS_LOOP = """
const keys = process.argv.slice(2);
for (let number = 0; ; await new Promise((resolve) => setTimeout(resolve, 20))) {
  await client.RPUSH(keys[number % keys.length], `${number}`)
    .then(() => console.log(`count ${number++}`), (error) => console.log(`${error}`));
}"""
PHP_LOOP = r"""<?php
$keys = array_slice($argv, 1);
// It starts at the clock's value, so that it reuses no number after a restart.
for ($number = hrtime(true); ; usleep(20000)) {
  try {
    if (!isset($client)) { CONNECT }
    $length = $client->rPush($keys[$number % count($keys)], $number);
    echo $length ? "count " . $number++ : $client->getLastError(), "\n";
  } catch (Exception $error) {
    unset($client);
    echo $error->getMessage(), "\n";
  }
}"""
# redis-cli takes one address, so each attempt starts at the next node.
SHELL_LOOP = """
keys=("$@") ports=(12001 12002 12003) number=0
for ((attempt = 0; ; attempt++)); do
  reply=$(redis-cli -c -p "${ports[attempt % 3]}" rpush "${keys[number % $#]}" $number 2>&1)
  if [[ $reply =~ ^[0-9]+$ ]]; then echo "count $((number++))"; else echo "$reply"; fi
  sleep 0.05
done"""


def documented(name):
    return re.search(rf"### {name}\n\n```\w+\n(.*?)```", PAGE.read_text(), re.S)[1]


CLIENTS = {
    "redis-py": (["/usr/bin/python3"], "writer.py",
                 PYTHON_LOOP.replace("CONNECT", repr(documented("redis-py")))),
    "ioredis": (["node"], "writer.mjs", documented("ioredis") + JS_LOOP.replace("RPUSH", "rpush")),
    "node-redis": (["node"], "writer.mjs", documented("node-redis") + JS_LOOP),
    "phpredis": (["php"], "writer.php", PHP_LOOP.replace("CONNECT", documented("phpredis"))),
    "redisc": ([], "writer.go", (ROOT / "tests" / "clients" / "cluster_writer.go").read_text()),
    "redis-cli": (["bash"], "writer.sh", SHELL_LOOP),
}


def slot_of(key: str) -> int:
    """For a key without a hash tag."""
    return binascii.crc_hqx(key.encode(), 0) % SLOTS


def key_per_partition(prefix: str, partitions: int) -> list[str]:
    names = (f"{prefix}{number}" for number in itertools.count())
    return [next(key for key in names if slot_of(key) * partitions // SLOTS == partition)
            for partition in range(partitions)]


class PartitionedCluster(FailoverCluster):
    def __init__(self, partitions: int, nodes: int = len(NODES)) -> None:
        self.partitions = partitions
        super().__init__(nodes, "--partitions", partitions)

    def start(self, *extra: str) -> None:
        super().start("--redis-cluster", self.cluster_port(1), *extra)

    def cluster_port(self, node: int) -> int:
        return self.port(node) + PORT_OFFSET

    def ask_cluster_port(self, node, *args):
        with Connection(self.cluster_port(node)) as connection:
            return connection.ask(*args)

    def owners(self, among: tuple[int, ...] = NODES) -> list[int]:
        """The owner of each slot, once these nodes agree that they own all slots."""
        def seen_by(node):
            return [owner[1] - self.cluster_port(1) + 1 for first, last, owner, *_
                    in sorted(self.ask_cluster_port(node, "CLUSTER", "SLOTS"))
                    for _ in range(first, last + 1)]

        def agreed():
            first, *rest = map(seen_by, among)
            return (len(first) == SLOTS and set(first) <= set(among)
                    and all(other == first for other in rest) and first)
        return wait_for(agreed, "agreement on the slot map")


class ListWriter(ClientProcess):
    """A client process that appends to one list in each partition until it is closed."""

    def __init__(self, cluster, name):
        interpreter, file, source = CLIENTS[name]
        folder = pathlib.Path(tempfile.mkdtemp(dir=cluster.dir))
        (folder / file).write_text(re.sub(
            r"\b1200([123])\b", lambda port: str(cluster.cluster_port(int(port[1]))), source))
        (folder / "node_modules").symlink_to(os.path.join(node_clients(), "node_modules"))
        if file.endswith(".go"):
            subprocess.run(["go", "build", file], cwd=folder, check=True,
                           env={**os.environ, "GO111MODULE": "off", "GOPATH": "/usr/share/gocode",
                                "GOCACHE": str(folder / "cache")})
            file = "./writer"
        self.cluster = cluster
        self.keys = key_per_partition(name, cluster.partitions)
        super().__init__(name, [*interpreter, file, *self.keys], folder)

    def await_recovery(self):
        """Waits for writes after a fault or a repair. phpredis crashes at a redirect to an unknown
        node if the slot's previous master had no replica, so it gets one restart."""
        try:
            self.await_progress()
        except AssertionError:
            if self.name != "phpredis" or self.process.poll() != -signal.SIGSEGV:
                raise
            print("restarting phpredis after a segmentation fault", file=sys.stderr)
            self.start()
            self.await_progress()

    def lost_writes(self, node):
        acknowledged = set(self.counts)
        stored = wait_for(lambda: [self.cluster.ask(node, "LRANGE", key, 0, -1)
                                   for key in self.keys], "the lists")
        return acknowledged - set(map(int, itertools.chain(*stored)))
