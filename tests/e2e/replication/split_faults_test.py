"""A crash, a full disk or a lost majority in any phase of a split leaves the old or the new layout
whole, and the split can then be finished."""
# Test group: processes

import contextlib
import itertools
import os
import pathlib
import re
import select
import shutil
import signal
import sys
import unittest

from harness import DEADLINE, ClusterTest, RespError, run, wait_for
from history_harness import QUOTA
from placement_harness import settle
from sentinel_harness import NODES, FailoverCluster, others
from split_harness import (SPLIT, SPLIT_DEADLINE, Appender, Contents, await_end, check_data,
                           check_layout, describe, plan, split, start)

# In the last one, the controller's node has the new table, and the children have no leaders yet.
PHASES = ("copy", "hold", "seal", "switch")
DELAY = "60ms"  # of each message, so that a phase lasts long enough to be seen


class FaultTest(ClusterTest):
    cluster_type = FailoverCluster

    def setUp(self):
        super().setUp()
        self.contents = Contents(self.cluster)
        self.writers = {node: Appender(self, self.cluster, node) for node in NODES}
        self.partitions = 1

    def await_writes(self, nodes=NODES):
        for node in nodes:
            self.writers[node].await_progress()

    def controller(self):
        """The leader of group 0."""
        return wait_for(lambda: int(re.search(
            r"^partition:0 leader:(\d+)", self.cluster.ask(1, "KV.STATUS"), re.M)[1]), "its leader")

    def assign_roles(self):
        """Returns the controller, the parents' leader and the remaining node."""
        self.await_writes()
        controller = self.controller()
        leader, follower = others(controller)
        self.cluster.lead(leader)
        return {"controller": controller, "leader": leader, "follower": follower}

    def split_until(self, phase, controller):
        """Starts to double the partitions. Returns False if it has missed the phase, as it can on
        a busy machine."""
        def current():
            return describe(self.cluster, controller).get("split", "switch")

        plan(self.cluster, 2 * self.partitions, node=controller)
        for one, other in itertools.combinations(NODES, 2):
            self.cluster.ask(one, "KV.FAULT", "DELAY", one, other, DELAY)
        start(self.cluster, controller)
        awaited = (*PHASES[PHASES.index(phase):], "cancelled")
        seen = wait_for(lambda: (now := current()) in awaited and now, phase, SPLIT_DEADLINE)
        self.assertNotEqual(seen, "cancelled", describe(self.cluster, controller))
        if seen != phase:
            print(f"the fault for '{phase}' comes only in '{seen}'", file=sys.stderr)
        return seen == phase

    def kill_in(self, phase, controller, victims):
        """Like split_until(), but then kills the victims, and waits until they have exited."""
        processes = [os.pidfd_open(self.cluster.pid(node)) for node in victims]
        for process in processes:
            self.addCleanup(os.close, process)
        is_in_time = self.split_until(phase, controller)
        for process in processes:
            signal.pidfd_send_signal(process, signal.SIGKILL)
        for process in processes:
            self.assertTrue(select.select([process], [], [], DEADLINE)[0], "the node's exit")
        return is_in_time

    def end_delays(self, nodes=NODES):
        for node in nodes:
            with contextlib.suppress(RespError):  # UNKNOWN, because of the dead nodes
                self.cluster.ask(node, "KV.FAULT", "HEAL")

    def check_and_finish(self, nodes=NODES):
        """Checks the layout that the ended split has left. If it is the old one, splits again."""
        def check(partitions):
            self.await_writes(nodes)
            check_layout(self.cluster, partitions, [self.contents, *self.writers.values()], nodes)

        outcome = describe(self.cluster, nodes[0])["partitions"]
        self.assertIn(outcome, (self.partitions, 2 * self.partitions))
        check(outcome)
        self.partitions *= 2
        if outcome != self.partitions:
            split(self.cluster, self.partitions, node=nodes[0])
            check(self.partitions)

    def check_stopped(self, nodes=NODES):
        for writer in self.writers.values():
            writer.stop()
        with self.cluster.connect(nodes[0]) as connection:
            for writer in self.writers.values():
                writer.check(connection)
        wait_for(lambda: len({self.cluster.ask(node, "KV.DIGEST") for node in nodes}) == 1,
                 "equal digests")


class Crashes(FaultTest):
    def crash_in(self, phase, role):
        cluster = self.cluster
        roles = self.assign_roles()
        victims = NODES if role == "all" else (roles[role],)
        is_in_time = self.kill_in(phase, roles["controller"], victims)
        if role == "all":
            cluster.start()
        else:
            self.end_delays(others(roles[role]))
            self.await_writes(others(roles[role]))  # without waiting for the victim
            cluster.revive(roles[role])
        self.await_writes()
        # DESCRIBE reads the node's own table, which is current after a write to group 0.
        wait_for(lambda: cluster.ask(1, "ACL", "SETUSER", role), "a write to group 0")
        if phase != "copy":
            self.cancel_paused_split()
        await_end(cluster)
        self.check_and_finish()
        return is_in_time

    def cancel_paused_split(self):
        """After a hold that has failed, the split would try again only after 30 s."""
        wait_for(lambda: describe(self.cluster).get("split") not in ("hold", "seal"), "the outcome")
        if describe(self.cluster).get("split") == "copy":
            with contextlib.suppress(RespError):  # it has switched meanwhile
                self.cluster.ask(1, *SPLIT, "CANCEL")

    def crash_each_node_in(self, phase):
        in_time = [self.crash_in(phase, role)
                   for role in ("leader", "controller", "follower", "all")]
        self.assertTrue(any(in_time), "no crash has hit the phase")
        self.check_stopped()

    def test_while_the_replicas_copy(self):
        self.crash_each_node_in("copy")

    def test_while_commands_are_held(self):
        self.crash_each_node_in("hold")

    def test_while_the_parents_are_sealed(self):
        self.crash_each_node_in("seal")

    def test_at_the_switch(self):
        self.crash_each_node_in("switch")


class FullDisk(FaultTest):
    """Node 3 has a disk quota."""

    def setUp(self):
        super().setUp()
        self.quota = pathlib.Path(self.cluster.dir, "quota")
        self.directory = os.path.join(self.cluster.data, "node3")
        run("cluster", "restart", 3, "--data", self.cluster.data,
            env={**os.environ, "LD_PRELOAD": QUOTA, "QUOTA_FILE": str(self.quota),
                 "QUOTA_DIRECTORY": self.directory})

    def is_full(self):
        return "writes:disk-full" in self.cluster.ask(3, "KV.READY")

    def limit_disk(self):
        self.quota.write_text(str(wait_for(
            lambda: sum(file.stat().st_size for file in os.scandir(self.directory)), "the size")))

    def await_full_disk(self):
        """A node notices a quota only when a write fails."""
        def fill():
            if self.is_full():
                return True
            self.cluster.ask(1, "SET", "filler", os.urandom(256 << 10))
            return False
        wait_for(fill, "the full disk")

    def free_disk(self):
        self.quota.write_text(str(1 << 30))
        wait_for(lambda: not self.is_full(), "free space")
        wait_for(lambda: self.cluster.ask(1, "DEL", "filler") is not None, "the deletion")

    def test_a_replica_without_space_cancels_the_split(self):
        self.await_writes()
        self.cluster.lead(1)
        plan(self.cluster, 2)
        self.limit_disk()
        self.await_full_disk()
        start(self.cluster)
        fields = await_end(self.cluster)
        self.assertEqual((fields["partitions"], fields.get("split")), (1, "cancelled"))
        self.assertRegex(fields["split-reason"], "^node 3, .*disk")
        self.free_disk()
        self.check_and_finish()
        self.check_stopped()

    def test_a_disk_that_fills_during_the_split(self):
        pid = self.cluster.pid(3)
        for phase in ("copy", "seal", "switch"):
            self.await_writes()
            self.cluster.lead(1)
            self.split_until(phase, self.controller())
            self.limit_disk()
            self.end_delays()
            self.await_full_disk()
            await_end(self.cluster)
            self.free_disk()
            self.check_and_finish()
        self.check_stopped()
        self.assertEqual(self.cluster.pid(3), pid)


class LostMajority(FaultTest):
    def recover_from(self, role, phase):
        cluster = self.cluster
        roles = self.assign_roles()
        survivor = roles[role]
        lost = others(survivor)
        replicated = {node: len(self.writers[node].acknowledged) for node in lost}
        check_data(cluster, survivor, self.writers.values())
        self.kill_in(phase, roles["controller"], lost)
        for node in lost:
            shutil.rmtree(os.path.join(cluster.data, f"node{node}"))
            # The survivor may lack the last writes that the lost nodes have acknowledged.
            writer = self.writers[node]
            writer.stop()
            writer.unknown += writer.acknowledged[replicated[node]:]
            del writer.acknowledged[replicated[node]:]
        run("recover", "-p", cluster.port(survivor), "--yes")
        settle(cluster, survivor)
        self.assertIn(describe(cluster, survivor).get("split"), (None, "plan", "cancelled"))
        self.check_and_finish((survivor,))
        self.check_stopped((survivor,))

    def test_while_the_replicas_copy(self):
        self.recover_from("follower", "copy")

    def test_while_commands_are_held(self):
        self.recover_from("leader", "hold")

    def test_while_the_parents_are_sealed(self):
        self.recover_from("controller", "seal")

    def test_at_a_switch_that_the_survivor_has_applied(self):
        self.recover_from("controller", "switch")

    def test_at_a_switch_that_the_survivor_has_not_heard_of(self):
        self.recover_from("follower", "switch")


if __name__ == "__main__":
    unittest.main(verbosity=2)
