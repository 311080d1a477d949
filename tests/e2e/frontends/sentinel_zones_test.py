"""Applications in three regions follow the Sentinel names of their zones through the loss and the
return of each region."""
# Test group: processes

import re
import subprocess
import unittest

from harness import BINARY, Connection, RespError, wait_for
from sentinel_harness import NODES, SentinelCluster, Writer, others

ZONES = {1: "eu", 2: "us", 3: "ap"}
DELAYS = {(1, 2): "35ms", (1, 3): "75ms", (2, 3): "75ms"}
RETURN_SECONDS = 40

# Apart from the connection's name, by which the test finds it, these are the libraries' defaults.
SETUPS = {
    "redis-py": """import redis
client = redis.Sentinel([("127.0.0.1", port) for port in {ports}]).master_for(
    "{master}", client_name="{key}")""",
    "ioredis": """import Redis from "ioredis";
const client = new Redis({{ name: "{master}", connectionName: "{key}",
  sentinels: {ports}.map((port) => ({{ host: "127.0.0.1", port }})) }}).on("error", () => {{}});""",
    "node-redis": """import {{ createSentinel }} from "redis";
const client = await createSentinel({{ name: "{master}", nodeClientOptions: {{ name: "{key}" }},
  sentinelRootNodes: {ports}.map((port) => ({{ host: "127.0.0.1", port }})) }})
  .on("error", () => {{}}).connect();""",
}
# An application goes on after a failed request.
LOOPS = {
    "redis-py": """
import sys, time
while True:
    try:
        print("count", client.incr(sys.argv[1]), flush=True)
    except redis.RedisError as error:
        print(error, flush=True)
    time.sleep(0.01)""",
    "ioredis": """
for (;;) {
  await client.incr(process.argv[2]).then((count) => console.log("count", count), console.error);
  await new Promise((resolve) => setTimeout(resolve, 10));
}""",
}
LOOPS["node-redis"] = LOOPS["ioredis"]


class ZonedCluster(SentinelCluster):
    def start(self, *extra):
        super().start("--zones", ",".join(ZONES.values()), *extra)

    def add_distances(self):
        for (one, other), delay in DELAYS.items():
            wait_for(lambda a=one, b=other, d=delay: self.ask(a, "KV.FAULT", "DELAY", a, b, d),
                     "a delay")

    def client_names(self, node):
        return set(re.findall(r" name=(\S+)", self.ask(node, "CLIENT", "LIST")))


class ZoneNames(unittest.TestCase):
    def setUp(self):
        self.cluster = ZonedCluster()
        self.addCleanup(self.cluster.destroy)
        wait_for(lambda: self.cluster.ask(1, "KV.KEYSPACE", "ALTER", "main", "leaders=eu,us"),
                 "the zones")

    def start(self, library, master):
        key = f"{library}-{master}"
        ports = [self.cluster.sentinel_port(node) for node in NODES]
        setup = SETUPS[library].format(ports=ports, master=master, key=key)
        writer = Writer(self.cluster, library, setup, key=key, loop=LOOPS[library])
        self.addCleanup(writer.close)
        writer.await_progress()
        return writer

    def test_every_sentinel_names_the_same_node_of_a_zone(self):
        for asked in NODES:
            with Connection(self.cluster.sentinel_port(asked)) as sentinel:
                for node, zone in ZONES.items():
                    address = wait_for(lambda z=zone, s=sentinel: s.ask(
                        "SENTINEL", "GET-MASTER-ADDR-BY-NAME", f"mymaster.{z}"), "the name")
                    self.assertEqual(int(address[1]), self.cluster.port(node))
                self.assertFalse(sentinel.ask("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster.x"))
        with self.assertRaisesRegex(RespError, "Sentinel's names of zones"):
            self.cluster.ask(1, "KV.KEYSPACE", "CREATE", "mymaster.eu")

    def test_a_stand_in_closes_a_blocked_client_but_no_tool(self):
        wait_for(lambda: self.cluster.primary() == 1, "the preferred zone", RETURN_SECONDS)
        self.cluster.crash(1)
        wait_for(lambda: self.cluster.primary(others(1)) == 2, "the stand-in")
        tool = self.enterContext(subprocess.Popen(
            [BINARY, "cli", "-p", str(self.cluster.port(2))],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        self.addCleanup(tool.kill)
        print("CLIENT ID", file=tool.stdin, flush=True)
        first_id = tool.stdout.readline()
        with self.cluster.connect(2, timeout=2 * RETURN_SECONDS) as worker:
            self.cluster.revive(1)
            with self.assertRaisesRegex(OSError, "connection closed"):
                worker.ask("BLPOP", "jobs", 0)
        self.assertEqual(self.cluster.primary(), 1)
        self.assertEqual(tool.communicate("CLIENT ID\n", RETURN_SECONDS)[0], first_id)

    def test_applications_return_to_their_region(self):
        homes = {"mymaster": 1, **{f"mymaster.{zone}": node for node, zone in ZONES.items()}}
        writers = {self.start(library, master): home
                   for master, home in homes.items() for library in SETUPS}

        def are_at_home():
            names = {node: self.cluster.client_names(node) for node in NODES}
            return all(writer.name in names[home] for writer, home in writers.items())

        for lost in NODES:
            self.cluster.add_distances()
            wait_for(are_at_home, "each application in its region", RETURN_SECONDS)
            self.cluster.crash(lost)
            for writer in writers:
                writer.await_progress()
            if lost == 1:
                self.assertEqual(self.cluster.primary(others(1)), 2)
            self.cluster.revive(lost)
        wait_for(are_at_home, "each application in its region", RETURN_SECONDS)
        for writer in writers:
            writer.await_progress()
            counts = list(writer.counts)
            self.assertEqual(counts, sorted(set(counts)), "an acknowledged write was lost")


if __name__ == "__main__":
    unittest.main(verbosity=2)
