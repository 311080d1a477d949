"""The samples in tests/released/: clusters on them, and summaries of what those contain."""

import hashlib
import json
import pathlib
import re
import subprocess
import tarfile
import tempfile

from harness import BINARY, ROOT, Cluster, free_base_port, run, wait_for
from replay_cases import CASES, REPRESENTATIONS, read_case, send

FOLDER = pathlib.Path(ROOT, "tests", "released")
DEADLINE_MS = 4102444800000
TAIL_WRITES = 3  # to the key `n` of the keyspace `tail`, which only its leader has logged
READ = {"string": ["GET"], "hash": ["HGETALL"], "set": ["SMEMBERS"], "list": ["LRANGE", 0, -1],
        "zset": ["ZRANGE", 0, -1, "WITHSCORES"], "stream": ["XRANGE", "-", "+"]}


def samples():
    """For each release, what its own program read from its sample."""
    return {path.stem: json.loads(path.read_text()) for path in sorted(FOLDER.glob("*.json"))}


def read_value(connection, key):
    """A string, its sorted siblings, or the elements of a collection."""
    kind = connection.ask("TYPE", key)
    command, *args = READ[kind]
    value = connection.ask(command, key, *args)
    if kind == "hash":
        return dict(zip(value[::2], value[1::2]))
    if kind == "zset":  # releases print scores differently
        return list(zip(value[::2], map(float, value[1::2])))
    if kind == "stream":  # a restore adds a start to a feed
        return [entry for entry in value if entry[1][:2] != ["event", "start"]]
    return sorted(value) if kind != "list" and isinstance(value, list) else value


def summary(connection, keys):
    """How many they are, and a checksum of them with their values."""
    values = {key: read_value(connection, key) for key in keys}
    return [len(values), hashlib.sha256(json.dumps(values, sort_keys=True).encode()).hexdigest()]


def keyspace_summary(connection, keyspace):
    connection.ask("SELECT", keyspace)
    connection.ask("KV.LEVEL", "READ", "quorum")
    found, cursor = [], None
    while cursor != "0":
        cursor, keys = connection.ask("SCAN", cursor or "0", "COUNT", 500)
        found += keys
    return summary(connection, found)


def contents(cluster, node, release, keyspaces, reads):
    """The reads are pairs of a keyspace and a command."""
    with cluster.connect(node) as connection:
        # After so long, a node first makes sure that it has not been fenced.
        found = {"keyspaces": {name: wait_for(lambda k=name: keyspace_summary(connection, k), name)
                               for name in keyspaces}}
        found["cases"] = {rule: read_case(connection, rule) for rule, case in CASES.items()
                          if case[0] == release and rule not in REPRESENTATIONS}
        found["reads"] = []
        for keyspace, command, *_ in reads:
            connection.ask("SELECT", keyspace)
            found["reads"].append([keyspace, command, send(connection, command)])
        return found


class Sample(Cluster):
    """Three stopped nodes on a copy of a release's data directories. `backup` is its backup."""

    def __init__(self, release):
        self.nodes = 3
        self.servers = []
        self.dir = tempfile.mkdtemp(prefix="kvorum-test-")
        self.data = str(pathlib.Path(self.dir, "data"))
        self.backup = pathlib.Path(self.dir, "backup")
        self.base = free_base_port(4)
        with tarfile.open(FOLDER / f"{release}.tar.xz") as archive:
            archive.extractall(self.dir)
        config = pathlib.Path(self.data, "cluster.toml")
        text = config.read_text()
        shift = self.base - int(re.search(r"resp_port = (\d+)", text)[1])
        config.write_text(re.sub(r"(_port = )(\d+)", lambda m: m[1] + str(int(m[2]) + shift), text))

    def start_all(self):
        run("cluster", "start", "--data", self.data, "--detach")

    def start_one(self, node):
        """Does not wait for a majority, as `kvorum cluster` would."""
        with open(f"{self.data}/node{node}.log", "a") as log:
            self.servers.append(subprocess.Popen(
                [BINARY, "server", "--node", str(node), "--data", f"{self.data}/node{node}",
                 "--config", f"{self.data}/cluster.toml"], stdout=log, stderr=log))

    def logs(self):
        return "".join(path.read_text(errors="replace")
                       for path in pathlib.Path(self.data).glob("node*.log"))

    def stop(self):
        while self.servers:
            server = self.servers.pop()
            server.terminate()
            server.wait()
        super().stop()
