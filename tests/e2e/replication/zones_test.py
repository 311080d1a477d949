"""A placed keyspace on machines in three zones, each machine in a network namespace."""
# Test group: processes

import itertools
import pathlib
import shutil
import sys
import tempfile
import time
import unittest

from harness import run, wait_for
from hosts import Host, enter_private_network, ip
from placement_harness import PLACE, Workload, placement
from queue_harness import command_for
from sentinel_harness import ClientProcess

PARTITIONS = 12
CLUSTER_PORT = 12001


def zone_of(node):
    return "abc"[(node - 1) % 3]


def longest_gap(times, since):
    return max(end - start for start, end in itertools.pairwise(times) if end > since)


class Zones(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.hosts = [Host(number) for number in range(1, 7)]
        for host in self.hosts:
            self.addCleanup(host.destroy)
        self.enqueued = set()

    def start_node(self, host, *flags):
        host.start("server", "--node", host.number, "--data", host.data, "--bind", host.address,
                   "--zone", zone_of(host.number), *flags)

    def start_cluster(self, hosts, cluster_id, backup=None):
        config = self.folder / f"{cluster_id}.toml"
        config.write_text(f'cluster = "{cluster_id}"\npartitions = {PARTITIONS}\n' + "".join(
            f'[[node]]\nid = {host.number}\nhost = "{host.address}"\nresp_port = 7001\n'
            f"peer_port = 8001\nredis_cluster_port = {CLUSTER_PORT}\n" for host in hosts))
        for host in hosts:
            if backup:
                run("restore", backup, "--config", config, "--node", host.number,
                    "--data", host.data)
            self.start_node(host, "--config", config, "--init")
        self.settle(hosts)

    def start_queue(self):
        self.queue = ClientProcess(
            "BullMQ", [*command_for("endless_jobs.js"), str(len(self.enqueued)),
                       *(f"{host.address}:{CLUSTER_PORT}" for host in self.hosts)], self.folder)
        self.addCleanup(self.queue.close)

    def members(self, *args):
        run("members", "-h", self.hosts[2].address, *args)

    def settle(self, hosts):
        for host in hosts:
            host.wait_ready()
        self.members("wait")

    def await_progress(self):
        self.workload.await_progress()
        self.queue.await_progress()

    def expect_spread(self, nodes):
        holders = placement(self.hosts[2].ask("INFO", "topology")).values()
        self.assertEqual([sorted(map(zone_of, held)) for held in holders],
                         [["a", "b", "c"]] * PARTITIONS)
        self.assertEqual([sum(node in held for held in holders) for node in nodes],
                         [3 * PARTITIONS // len(nodes)] * len(nodes))

    def place(self):
        wait_for(lambda: self.hosts[0].ask(*PLACE), "replicas=3")
        self.members("wait")

    def grow(self):
        for host in self.hosts[3:]:
            self.start_node(host, "--join", f"{self.hosts[0].address}:7001")
        self.settle(self.hosts)
        self.expect_spread(range(1, 7))

    def fail_zone(self):
        """That of the queue's leader."""
        reply = self.hosts[0].ask("KV.WHERE", "{bull}")
        zone = zone_of(reply[reply.index("leader") + 1])
        self.failed = [host for host in self.hosts if zone_of(host.number) == zone]
        for host in self.failed:
            host.power_off()
        self.await_jobs()

    def return_zone(self):
        for host in self.failed:
            ip("link", "set", f"host{host.number}", "up")
            host.start()
        self.settle(self.hosts)

    def back_up(self):
        run("backup", "-h", self.hosts[4].address, "--out", self.folder / "backup")

    def restore(self):
        """The clients stop before this backup, so that one history spans both clusters."""
        self.workload.stop()
        self.queue.close()
        self.back_up()
        self.enqueued.update(self.queue.counts)
        self.assertTrue(self.pending_jobs(), "the backup has a backlog")
        for host in self.hosts:
            host.server.kill()
            host.server.wait()
            shutil.rmtree(host.data)
        self.start_cluster(self.hosts, "bb", self.folder / "backup")
        self.expect_spread(range(1, 7))
        self.workload.start()
        self.start_queue()
        self.await_progress()

    def shrink(self):
        for node in (1, 2, 6):
            self.members("remove", node)
            self.assertEqual(self.hosts[node - 1].server.wait(30), 0)
        self.expect_spread((3, 4, 5))

    def pending_jobs(self):
        return self.enqueued - set(map(int, (self.folder / "done.log").read_text().split()))

    def await_jobs(self):
        self.queue.await_progress()
        self.enqueued.update(self.queue.counts)
        wait_for(lambda: not self.pending_jobs(), "every enqueued job to run")

    def measure(self, step):
        start = time.monotonic()
        step()
        self.await_progress()
        gaps = (max(longest_gap(times, start) for times in self.workload.successes),
                longest_gap(self.queue.times, start))
        print(f"{step.__name__}: gaps of {gaps[0]:.2f} s for keys and {gaps[1]:.2f} s for jobs")
        return max(gaps)

    def test_growth_a_zone_failure_a_restore_and_shrinking_lose_nothing(self):
        self.start_cluster(self.hosts[:3], "aa")
        self.workload = Workload([(host.address, CLUSTER_PORT) for host in self.hosts], PARTITIONS)
        self.addCleanup(self.workload.stop)
        self.start_queue()
        self.await_progress()
        gaps = [self.measure(self.place), self.measure(self.grow)]
        self.measure(self.fail_zone)
        gaps += [self.measure(self.return_zone), self.measure(self.back_up)]
        self.restore()
        gaps.append(self.measure(self.shrink))
        self.await_jobs()
        print(f"{len(self.enqueued)} jobs ran; history: {self.workload.check()}")
        print(f"the longest gap outside the failure and the restore: {max(gaps):.2f} s")


if __name__ == "__main__":
    if not enter_private_network():
        print("skipped: this system does not allow user namespaces")
        sys.exit(77)
    unittest.main()
