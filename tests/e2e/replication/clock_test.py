"""Wall clocks that are wrong, on real processes: no deadline moves."""
# Test group: processes

import glob
import os
import pathlib
import time
import unittest

from harness import BINARY, ClusterTest, run, wait_for

MINUTES = 60_000


class Clocks(ClusterTest):
    def fault(self, node, words):
        return self.cluster.ask(node, "KV.FAULT", *words.split())

    def wait_off(self, node, off):
        """Until the node knows that its clock is off, or right."""
        wait_for(lambda: ("clock-ahead-ms" in self.cluster.status(node)) == off, "a look at clocks")

    def expect_lock_for_a_second(self, node):
        began = time.monotonic()
        self.assertEqual(self.cluster.ask(node, "SET", "lock", "me", "NX", "PX", 1000), "OK")
        wait_for(lambda: self.cluster.ask(node, "SET", "lock", "you", "NX", "PX", 10), "the lock",
                 deadline=15)  # seconds; the clocks are wrong by more
        self.assertGreater(time.monotonic() - began, 0.9)

    def expect_lives(self, node, key, keyspace=0):
        with self.cluster.connect(node) as client:
            client.ask("SELECT", keyspace)
            self.assertEqual(client.ask("GET", key), "v")
            left = client.ask("PTTL", key)
            self.assertTrue(4 * MINUTES < left <= 5 * MINUTES, left)

    def test_a_step_that_was_taken_back_holds_no_lock(self):
        leader = self.cluster.leader()
        self.fault(leader, f"clock {leader} 20s")
        self.wait_off(leader, True)
        self.assertEqual(self.cluster.ask(leader, "SET", "during", "v", "PX", 1000), "OK")
        self.fault(leader, "reset")
        self.wait_off(leader, False)
        self.expect_lock_for_a_second(leader)

    def test_a_clock_that_is_ten_minutes_off_ends_no_life(self):
        for step in "600s", "-600s":
            leader = self.cluster.leader()
            with self.cluster.connect(leader) as client:
                client.ask("SET", "k", "v", "EX", 300)
                client.ask("SELECT", 1)
                client.ask("KV.AT", "all", "SET", "k", "v", "EX", 300)
                self.fault(leader, f"clock {leader} {step}")
                self.wait_off(leader, True)
                client.ask("KV.AT", "all", "SET", "l", "v", "EX", 300)
            for node in 1, 2, 3:
                self.expect_lives(node, "k")
                self.expect_lives(node, "k", 1)
                self.expect_lives(node, "l", 1)
            self.cluster.kill(leader)
            self.expect_lock_for_a_second(self.cluster.leader())
            self.cluster.restart(leader)
            for node in 1, 2, 3:
                with self.cluster.connect(node) as client:
                    client.ask("SELECT", 1)
                    for key in "k", "l":
                        wait_for(lambda: client.ask("KV.AT", "all", "SET", key, "w") == "OK",
                                 "all replicas")

    def turn_clock(self, seconds):
        step = os.path.join(self.cluster.dir, "step")
        with open(step + ".new", "w", encoding="ascii") as file:
            file.write(f"{seconds:+}\n")
        os.replace(step + ".new", step)

    def restart_under_faketime(self, node):
        """The node's wall clock then follows turn_clock()."""
        program = os.path.dirname(os.path.abspath(BINARY))
        allocator = os.path.normpath(f"{program}/../../tests/libglibc_malloc.so")
        faketime, = glob.glob("/usr/lib/*/faketime/libfaketime.so.1")
        self.cluster.kill(node)
        run("cluster", "restart", node, "--data", self.cluster.data,
            env=dict(os.environ, LD_PRELOAD=f"{allocator}:{faketime}", FAKETIME_NO_CACHE="1",
                     FAKETIME_DONT_FAKE_MONOTONIC="1",
                     FAKETIME_TIMESTAMP_FILE=os.path.join(self.cluster.dir, "step")))

    def test_the_peer_secret_does_not_expire(self):
        self.cluster.stop()
        config = pathlib.Path(self.cluster.data, "cluster.toml")
        config.with_name("peers.key").write_text("s" * 32)
        config.write_text('peer_secret = "peers.key"\n' + config.read_text())
        self.cluster.start()
        self.turn_clock(0)
        self.restart_under_faketime(1)
        self.turn_clock(400 * 24 * 3600)
        self.wait_off(1, True)
        self.cluster.kill(2)
        self.cluster.restart(2)
        self.cluster.kill(3)
        wait_for(lambda: self.cluster.ask(2, "SET", "k", "v") == "OK", "new links with node 1")

    def test_a_process_whose_clock_steps(self):
        """As with a wrong time server."""
        self.turn_clock(600)
        victim = self.cluster.leader()
        self.cluster.ask(victim, "SET", "k", "v", "EX", 300)
        self.restart_under_faketime(victim)
        self.wait_off(victim, True)
        wait_for(lambda: self.cluster.ask(victim, "KV.LEAD") == "OK"
                 and self.cluster.leader([victim]) == victim, "it to lead")
        self.expect_lives(victim, "k")
        self.expect_lock_for_a_second(victim)
        self.turn_clock(0)
        self.wait_off(victim, False)
        self.expect_lives(victim, "k")
        self.expect_lock_for_a_second(victim)


if __name__ == "__main__":
    unittest.main()
