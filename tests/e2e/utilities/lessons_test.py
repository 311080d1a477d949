"""Each scenario in scenarios/ fails when the mechanism that it teaches is taken out.

A mechanism is taken out by a setting in the scenario, or by a mutant (src/base/mutants.def). The
mutants need the program of the `mutants` build; `./dev mutants` runs this file with it.
"""
# Test group: processes

import glob
import json
import os
import re
import tempfile
import unittest

from harness import ROOT, run

SCENARIOS = os.path.join(ROOT, "scenarios")
SEEDS = (1, 1001, 2001)
DIVERGED = "the replicas did not converge"


def level(name):
    """Changes the keyspace's level and keeps the expectations, unlike --level."""
    def change(scenario):
        scenario["level"] = name
        if name in ("linearizable", "sequential"):
            scenario.pop("n", None)
        for client in scenario.get("clients", []):
            for request in client["requests"]:
                request.pop("level", None)
    return change


def client_level(number, name):
    def change(scenario):
        client = scenario["clients"][number]
        client["level"] = name
        for request in client["requests"]:
            request.pop("level", None)
    return change


def clock_rate(rate):
    def change(scenario):
        for request in scenario["clients"][0]["requests"]:
            if request.get("do", "").startswith("rate "):
                request["do"] = f"rate 1 {rate}"
    return change


def without_counters(scenario):
    """A leaderless keyspace has no INCR."""
    scenario["level"] = "one"
    for request in scenario["clients"][0]["requests"]:
        if request["type"] == "incr":
            request.update(type="put", value=1)


def without_leader(scenario):
    scenario["level"] = "one"
    scenario["faults"][0]["node"] = 1


def with_local_writes(scenario):
    """Only a few runs in a hundred show the anomaly."""
    scenario.update(level="eventual", repeat=100)


def without_merging(scenario):
    scenario["conflict"] = "lww"


def with_leader(scenario):
    scenario["level"] = "linearizable"
    del scenario["conflict"]


def read_other_key(scenario):
    for request in scenario["clients"][0]["requests"]:
        if request["type"] == "get":
            request["key"] = "unrelated"
    del scenario["expect"]["never"][0]


# Scenario, mechanism, the setting or mutant that takes it out, and the failure that must follow.
# A broken invariant of the simulator does not count: the scenario's own expectation has to fail.
REMOVALS = (
    ("linearizable", "ReadIndex", level("sequential"), "NO   linearizable holds"),
    ("mutual-reads", "consensus", level("eventual"), "NO   never client 0 read b = 0"),
    ("leader-killed", "elections", "no-failover", "NO   once: client 0 read service = resumed"),
    ("leader-killed", "consensus", without_leader, "NO   linearizable holds"),
    ("no-split-brain", "quorums", level("one"), "NO   linearizable holds"),
    ("no-split-brain", "ReadIndex", level("sequential"), "NO   never client 0 read x = before"),
    ("failover-keeps-acknowledged-writes", "synchronous replication", without_counters,
     "NO   linearizable holds"),
    ("lease-within-bound", "the clock bound", clock_rate("2%"), "NO   never client 0 read x = old"),
    ("lease-slow-clock", "the slow clock", clock_rate("80%"), "NO   linearizable is violated"),
    ("lease-slow-clock", "leases", level("linearizable"), "NO   linearizable is violated"),
    ("sequential-not-linearizable", "local reads", level("linearizable"),
     "NO   linearizable is violated"),
    ("three-levels", "local reads", level("linearizable"), "NO   linearizable is violated"),
    ("three-levels", "one order of writes", level("eventual"), "NO   sequential holds"),
    ("store-buffering", "one order of writes", level("eventual"),
     "NO   never client 0 read b = 0"),
    ("two-writers-two-readers", "one order of writes", with_local_writes, "NO   sequential holds"),
    ("causal-not-sequential", "local writes", level("sequential"), "NO   sequential is violated"),
    ("question-and-answer", "causal reads", level("one"), "NO   never client 2 read answer"),
    ("question-and-answer", "dependencies", "forget-causes", "NO   never client 2 read answer"),
    ("session-moves", "sessions", client_level(0, "one"), "NO   never client 0 read x = old"),
    ("session-moves", "session tokens", "forget-session", "NO   never client 0 read x = old"),
    ("eventual", "conflict resolution", "first-stays", DIVERGED),
    ("stale-read-under-partition", "local reads", client_level(1, "quorum"),
     "NO   once: client 1 read x = old"),
    ("stale-read-under-partition", "quorum reads", client_level(2, "one"),
     "NO   never client 2 read x = old"),
    ("quorum-intersection", "W + R > N", level("w=2,r=1"), "NO   never client 1 read x = old"),
    ("quorum-intersection", "read quorum", "read-few", "NO   never client 1 read x = old"),
    ("read-repair", "the repairing read", read_other_key, "NO   never client 1 read x = old"),
    ("read-repair", "read repair", "no-read-repair", "NO   never client 1 read x = old"),
    ("four-writers", "conflict resolution", "first-stays", DIVERGED),
    ("vector-clock-conflict", "conflict detection", "hide-losers", "NO   a conflict on k"),
    ("vector-clock-conflict", "causal order", "keep-seen", "NO   no conflict on fruit"),
    ("vector-clock-conflict", "conflict resolution", "first-stays", DIVERGED),
    ("deleted-key-stays-deleted", "tombstones", "undelete", "NO   never client 0 read k = v"),
    ("counter", "one order of writes", without_leader, "NO   invariant kept"),
    ("counter-in-partition", "merging", without_merging, "NO   invariant kept"),
    ("rate-limiter", "local writes", with_leader, "NO   invariant broken"),
    ("lock", "one order of writes", level("quorum"), "the keyspace refuses KV.CAS"),
    ("shopping-cart", "quorum reads", level("eventual"), "NO   invariant kept"),
    ("bank-transfer", "sessions", level("prefix"), "NO   invariant kept"),
    ("post-then-read", "sessions", level("eventual"), "NO   invariant kept"),
)
# These show what a level costs.
WITHOUT_MECHANISM = {"three-writers-eventual", "three-writers-sequential",
                     "three-writers-linearizable", "three-regions"}


class Lessons(unittest.TestCase):
    def play(self, name, seed, removal=None, expect=None):
        """The exit code and the output of a simulated run."""
        with open(os.path.join(SCENARIOS, f"{name}.json"), encoding="utf-8") as file:
            scenario = json.load(file)
        if callable(removal):
            removal(scenario)
        if expect:
            scenario["expect"] = expect
        mutant = ("--mutant", removal) if isinstance(removal, str) else ()
        with tempfile.TemporaryDirectory(prefix="kvorum-lesson-") as folder:
            path = os.path.join(folder, "lesson.json")
            with open(path, "w", encoding="utf-8") as file:
                json.dump(scenario, file)
            done = run(*mutant, "run", path, "--sim", "--seed", seed, "--quiet",
                       "--out", os.path.join(folder, "out"), check=False)
        return done.returncode, done.stdout + done.stderr

    def check_failures(self, removals):
        for name, mechanism, removal, failure in removals:
            for seed in SEEDS:
                with self.subTest(scenario=name, without=mechanism, seed=seed):
                    code, output = self.play(name, seed, removal)
                    self.assertRegex(output, re.escape(failure))
                    self.assertEqual(code, 1, output)

    def test_every_scenario_is_listed(self):
        names = {os.path.basename(path)[:-len(".json")] for path in glob.glob(f"{SCENARIOS}/*")}
        self.assertEqual(names, {name for name, *_ in REMOVALS} | WITHOUT_MECHANISM)

    def test_each_passes_with_its_mechanism(self):
        for name in sorted({name for name, *_ in REMOVALS}):
            for seed in SEEDS:
                with self.subTest(scenario=name, seed=seed):
                    code, output = self.play(name, seed)
                    self.assertEqual(code, 0, output)

    def test_the_lessons_about_sessions_need_tokens(self):
        for name, needs in (("shopping-cart", "session"), ("post-then-read", "causal"),
                            ("bank-transfer", "sequential")):
            with self.subTest(name), tempfile.TemporaryDirectory(prefix="kvorum-lesson-") as out:
                done = run("run", os.path.join(SCENARIOS, f"{name}.json"), "--sim", "--seed", 1,
                           "--repeat", 3, f"--compare={needs},lease", "--json", "--out", out)
                result = json.loads(done.stdout)
                self.assertEqual([one["invariant"]["state"] for one in result["levels"]],
                                 ["broken", "kept", "kept"])
                self.assertEqual(result["weakest"], ["lease"])

    def test_each_fails_when_a_setting_takes_its_mechanism_out(self):
        self.check_failures(row for row in REMOVALS if callable(row[2]))

    def test_each_fails_when_a_mutant_takes_its_mechanism_out(self):
        if run("--mutants", check=False).returncode != 0:
            self.skipTest("needs the mutants build")
        self.check_failures(row for row in REMOVALS if not callable(row[2]))

    def test_the_quorum_model_detects_the_mutant_that_reads_too_few(self):
        if run("--mutants", check=False).returncode != 0:
            self.skipTest("needs the mutants build")
        for model in ("quorum", "levels"):
            for seed in SEEDS:
                with self.subTest(model=model, seed=seed):
                    expect = {"model": model}
                    code, output = self.play("quorum-intersection", seed, None, expect)
                    self.assertEqual(code, 0, output)
                    code, output = self.play("quorum-intersection", seed, "read-few", expect)
                    self.assertIn(f"NO   {model} holds", output)
                    self.assertIn("(R + W > N, 2 + 2 > 3)", " ".join(output.split()))
                    self.assertEqual(code, 1, output)


if __name__ == "__main__":
    unittest.main(verbosity=2)
