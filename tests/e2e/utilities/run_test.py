"""kvorum run: the scenarios of the repository, files of older systems, bad input, interruptions."""
# Test group: processes

import concurrent.futures
import glob
import itertools
import json
import os
import pty
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import unittest

from harness import BINARY, DEADLINE, ROOT, free_base_port, run, wait_for

SCENARIOS = sorted(glob.glob(os.path.join(ROOT, "scenarios", "*.json")))
# Nearly all of a run is waiting; more at a time would disturb each other's elections.
AT_ONCE = 3
FILES = ("log.txt", "history.jsonl", "verdict.txt", "latency.txt", "report.html")
ORDERED = ("linearizable", "lease", "sequential", "prefix", "linearizability")
PUT = {"requests": [{"type": "put", "key": "a", "value": 1}]}


def servers_of(folder):
    """The processes of the servers whose data are in this folder."""
    found = []
    for name in filter(str.isdigit, os.listdir("/proc")):
        try:
            with open(f"/proc/{name}/cmdline", "rb") as file:
                words = file.read().decode(errors="replace").split("\0")
        except OSError:
            continue
        if "server" in words[:2] and any(word.startswith(folder + "/") for word in words):
            found.append(int(name))
    return found


def read(*path):
    with open(os.path.join(*path), encoding="utf-8") as file:
        return file.read()


class Run(unittest.TestCase):
    def setUp(self):
        self.dir = tempfile.mkdtemp(prefix="kvorum-run-")
        self.addCleanup(shutil.rmtree, self.dir, ignore_errors=True)
        self.addCleanup(self.end_servers)
        self.out = os.path.join(self.dir, "out")

    def end_servers(self):
        for pid in servers_of(self.dir):
            os.kill(pid, signal.SIGKILL)

    def write(self, name, content):
        path = os.path.join(self.dir, name)
        with open(path, "w", encoding="utf-8") as file:
            file.write(content if isinstance(content, str) else json.dumps(content))
        return path

    def play(self, content, *flags, code=0):
        path = self.write("scenario.json", content)
        done = run("run", path, "--quiet", "--out", self.out, *flags, check=False)
        self.assertEqual(done.returncode, code, f"{done.stdout}\n{done.stderr}")
        self.assertEqual(servers_of(self.dir), [])
        return done

    def check_folder(self, folder, scenario):
        nodes = scenario.get("nodes") or scenario.get("num_servers") or 3
        there = set(os.listdir(folder))
        wanted = {*FILES, *(f"output_log{node}.txt" for node in range(1, nodes + 1))}
        self.assertEqual(wanted - there, set())
        for name in FILES:
            self.assertTrue(read(folder, name).strip(), name)
        level = scenario.get("level") or scenario.get("consistency_level") or "linearizable"
        orders = [name for name in there if re.fullmatch(r"order_\d+\.txt", name)]
        if level in ORDERED:
            self.assertEqual(len(orders), nodes)
            self.assertEqual(len({read(folder, name) for name in orders}), 1, "orders differ")
        else:
            self.assertEqual(orders, [])

    def check_verdict(self, folder):
        """What the verdict says of models, the judge says of the history in the folder."""
        models = re.findall(r"^yes  (\S+) (holds|is violated)", read(folder, "verdict.txt"),
                            re.MULTILINE)
        self.assertTrue(models)
        for model, outcome in models:
            done = run("check", "--model", model, os.path.join(folder, "history.jsonl"),
                       check=False)
            self.assertEqual(done.returncode, 0 if outcome == "holds" else 1, done.stdout)


class Scenarios(Run):
    def test_each_of_the_repository_ends_as_it_expects(self):
        def play(path):
            out = os.path.join(self.dir, os.path.basename(path)[:-len(".json")])
            return out, run("run", path, "--quiet", "--out", out, check=False)
        self.assertTrue(SCENARIOS)
        with concurrent.futures.ThreadPoolExecutor(AT_ONCE) as pool:
            played = list(pool.map(play, SCENARIOS))
        for path, (out, done) in zip(SCENARIOS, played, strict=True):
            with self.subTest(scenario=os.path.basename(path)):
                self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
                self.assertEqual(done.stderr, "")
                self.assertIn("\nyes  ", done.stdout)
                self.assertNotRegex(done.stdout, r"(?m)^(NO|\?)  ")
                self.check_folder(out, json.loads(read(path)))
                self.check_verdict(out)
        self.assertEqual(servers_of(self.dir), [])

    def test_what_was_expected_and_is_not_so_is_named(self):
        get = {"type": "get", "key": "a"}
        base = {"clients": [{"requests": [*PUT["requests"], get]}], "until_quiet": True}
        for expect, line in (({"final": {"a": 2}}, "NO   in the end a = 2: node 3 holds 1"),
                             ({"violates": "linearizable"},
                              "NO   linearizable is violated: it holds"),
                             ({"once": [{"client0": "a=7"}]}, "NO   once: client 0 read a = 7")):
            with self.subTest(expect=expect):
                done = self.play({**base, "expect": expect}, code=1)
                self.assertIn(line, done.stdout.splitlines())
                self.assertIn(line, read(self.out, "verdict.txt").splitlines())
        self.play({**base, "expect": {"final": {"a": 1}}})

    def test_repetitions_and_their_seed(self):
        load = {"clients": 2, "operations": 5, "keys": "a-c"}
        done = self.play({"workload": load, "repeat": 2}, "--seed", 7, "--repeat", 3)
        self.assertIn("3 of 3 runs as expected", done.stdout)
        self.assertIn("seed 9;", done.stdout)  # of the last, whose files are kept
        self.assertEqual(len(read(self.out, "history.jsonl").splitlines()), 10)


class Terminal(Run):
    """What a person sees, who has a terminal and no pipe."""

    def show(self, content, *flags):
        path = self.write("scenario.json", content)
        ours, theirs = pty.openpty()
        process = subprocess.Popen([BINARY, "run", path, "--out", self.out, *flags], stdout=theirs)
        os.close(theirs)
        shown = b""
        with open(ours, "rb", buffering=0) as terminal:
            try:
                while part := terminal.read(65536):
                    shown += part
            except OSError:
                pass  # how a terminal says that nobody writes to it any more
        self.assertEqual(process.wait(timeout=DEADLINE), 0, shown)
        return shown.decode().splitlines()

    TWO = {"clients": [{"requests": [*PUT["requests"], {"type": "get", "key": "a"}]}],
           "faults": [{"do": "delay 1 2 1ms"}]}

    def test_it_says_what_came_of_the_run_and_the_log_is_in_its_file(self):
        lines = self.show(self.TWO)
        for line in ("yes  linearizable holds", "acknowledged  1 write, 1 read",
                     "lost          0 acknowledged writes", "refused       0 requests",
                     "unknown       0 requests"):
            self.assertIn(line, lines)
        self.assertRegex("\n".join(lines), r"\nlongest gap   [\d.]+ ms without an answer, from ")
        events = read(self.out, "log.txt").splitlines()
        self.assertEqual([line for line in events if line in lines],
                         [line for line in events if re.search(r" fault +delay 1 2 1ms$", line)])

    def test_verbose_shows_the_log_too(self):
        lines = self.show(self.TWO, "--verbose")
        self.assertEqual(set(read(self.out, "log.txt").splitlines()) - set(lines), set())
        self.assertIn("acknowledged  1 write, 1 read", lines)

    def test_a_pipe_gets_the_log_and_no_summary(self):
        path = self.write("scenario.json", self.TWO)
        lines = run("run", path, "--out", self.out).stdout.splitlines()
        log = read(self.out, "log.txt").splitlines()
        self.assertEqual(lines[1:1 + len(log)], log)
        self.assertEqual(lines[1 + len(log)], "yes  linearizable holds")
        self.assertRegex(lines[2 + len(log)], "^seed .*; log, history, verdict and report.html: ")
        self.assertEqual(len(lines), 3 + len(log))


class Levels(Run):
    STALE = os.path.join(ROOT, "scenarios", "sequential-not-linearizable.json")

    def test_a_scenario_at_another_level(self):
        done = self.play(json.loads(read(self.STALE)), "--level", "linearizable")
        self.assertRegex(done.stdout, "(?m)^scenario: 3 nodes, linearizable$")
        self.assertRegex(done.stdout, "(?m)^yes  linearizable holds$")
        self.assertNotIn("is violated", done.stdout)
        history = [json.loads(line) for line in read(self.out, "history.jsonl").splitlines()]
        self.assertEqual({one["level"] for one in history if "level" in one}, {"linearizable"})

    def test_levels_that_only_requests_can_name(self):
        get = {"type": "get", "key": "a"}
        for level, model in (("bounded:5v", "bounded:5v"), ("session", "levels")):
            done = self.play({"clients": [{"requests": [*PUT["requests"], get]}]}, "--level", level)
            self.assertIn(f"\nyes  {model} holds\n", done.stdout)
            history = [json.loads(line) for line in read(self.out, "history.jsonl").splitlines()]
            self.assertEqual({one["level"] for one in history if "level" in one}, {level})

    def test_a_bad_level_or_list_changes_nothing(self):
        for flag in ("--level=strong", "--level=w=4", "--compare=one,strong", "--compare=one,1",
                     "--compare=eventual,prefix+conflict=lww"):
            done = self.play({"clients": [PUT]}, flag, code=2)
            self.assertRegex(done.stderr, f"^kvorum: {flag.partition('=')[0]}: .*\n$")
            self.assertFalse(os.path.exists(self.out))

    def test_a_weaker_read_is_expected_to_meet_only_its_own_level(self):
        scenario = json.loads(read(self.STALE))
        del scenario["expect"]
        scenario["level"] = "linearizable"
        scenario["clients"][1]["level"] = "sequential"
        self.assertIn("\nyes  levels holds\n", self.play(scenario, "--sim").stdout)
        check = run("check", "--model", "linearizable", f"{self.out}/history.jsonl", check=False)
        self.assertEqual(check.returncode, 1, check.stdout)

    def test_all_levels_are_compared_except_those_that_the_scenario_rules_out(self):
        done = self.play({"level": "one", "conflict": "lexical", "clients": [PUT]},
                         "--compare=all", "--sim", "--repeat", 1)
        summary = done.stdout.partition("\nsummary:\n")[2]
        rows = {line.split()[0]: line for line in summary.splitlines() if line.startswith("  ")}
        leaderless = [f"{one}+conflict=lexical" for one in ("eventual", "session", "quorum", "all")]
        self.assertEqual(list(rows), ["level", *leaderless, "prefix", "bounded:200ms", "sequential",
                                      "lease", "linearizable"])
        self.assertRegex(rows["session+conflict=lexical"], "refuses SET$")
        self.assertIn("\nnote: Skipped causal: ", summary)
        self.assertNotIn("anomalies at each level", done.stdout)
        self.assertIn("anomalies at each level", read(self.out, "comparison.txt"))

    def test_an_application_is_compared_in_its_own_terms(self):
        scenario = {"workload": {"application": "post", "clients": 1, "operations": 2},
                    "delays": [{"from": 1, "to": 2, "ms": 300}]}
        for flags in ((), ("--sim",)):
            with self.subTest(flags=flags):
                done = self.play(scenario, "--compare=eventual,session,all", "--repeat", 1, *flags)
                self.assertRegex(done.stdout, "eventual +broken +[12] of 2 posts were missing")
                self.assertRegex(done.stdout, r"session +broken .*\n  session\+tokens +kept ")
                self.assertIn("in this run without session tokens: all (no network", done.stdout)
                self.assertIn("\nNO   invariant kept",
                              read(self.out, "eventual-violates-invariant", "verdict.txt"))
        done = self.play(scenario, "--level", "eventual", "--sim")
        self.assertRegex(done.stdout, "\ninvariant broken: [12] of 2 posts were missing")

    def test_a_level_runs_again_with_tokens_only_if_its_clients_reconnect(self):
        def compare(application, levels):
            workload = {"application": application, "clients": 1, "operations": 3}
            done = self.play({"workload": workload, "delays": [{"ms": 20}]}, f"--compare={levels}",
                             "--sim", "--seed", 1, "--repeat", 1, "--json")
            result = json.loads(done.stdout)
            return result, [(one["level"], one["session_tokens"], one["invariant"]["state"])
                            for one in result["levels"]]
        for levels in ("session,quorum", "session+tokens,quorum", "session+tokens,session,quorum"):
            result, rows = compare("cart", levels)
            self.assertEqual(rows, [("session", False, "broken"), ("session+tokens", True, "kept"),
                                    ("quorum", False, "kept")])
            self.assertEqual(result["weakest"], ["quorum"])
            self.assertEqual([note.split(":")[0] for note in result["notes"]],
                             ["Losses to conflicts are lower bounds"])
        result, rows = compare("lock", "sequential")
        self.assertEqual([row[:2] for row in rows],
                         [("sequential", False), ("sequential+tokens", True)])
        self.assertIn("as from a pool", result["clients"][0])

    def test_a_comparison_reports_never_like_an_invariant(self):
        scenario = {"pool": True, "initial": {"x": 0}, "delays": [{"ms": 300}],
                    "clients": [{"requests": [{"type": "put", "key": "x", "value": 1},
                                              {"type": "get", "key": "x"}]}],
                    "expect": {"never": [{"client0": "x=0"}]}}
        for flags in ((), ("--sim",)):
            with self.subTest(flags=flags):
                done = self.play(scenario, "--compare=eventual,all", "--repeat", 1, "--json",
                                 *flags)
                result = json.loads(done.stdout)
                self.assertEqual([one["invariant"]["state"] for one in result["levels"]],
                                 ["broken", "kept"])
                self.assertEqual((result["weakest"], result["faults_tried"]), (["all"], []))
                self.assertIn("\nNO   never client 0 read x = 0",
                              read(self.out, "eventual-violates-invariant", "verdict.txt"))

    def test_a_single_run_says_that_it_passes_tokens(self):
        scenario = {"workload": {"application": "cart", "clients": 1, "operations": 3}}
        done = self.play(scenario, "--level=session", "--sim")
        self.assertIn("3 nodes, session with session tokens\n", done.stdout)
        self.assertIn("session with session tokens", read(self.out, "report.html"))
        done = self.play(scenario, "--level=session", "--sim", "--json")
        self.assertIs(json.loads(done.stdout)["session_tokens"], True)

    COUNTER = {"level": "eventual", "conflict": "merge",
               "workload": {"application": "counter", "clients": 2, "operations": 2},
               "delays": [{"ms": 20}]}

    def test_a_conflict_rule_from_the_scenario_is_part_of_the_label(self):
        levels = "eventual,eventual+conflict=lww,eventual+conflict=merge,linearizable"
        done = self.play(self.COUNTER, f"--compare={levels}", "--sim", "--repeat", 1)
        summary = done.stdout.partition("\nsummary:\n")[2].partition("\n\n")[0]
        self.assertEqual([line.split()[:2] for line in summary.splitlines()],
                         [["level", "conflict"], ["eventual+conflict=merge", "merge"],
                          ["eventual+conflict=lww", "lww"], ["linearizable", "-"]])
        self.assertIn("invariant in this run: eventual+conflict=merge (", done.stdout)
        self.assertIn("\nnote: eventual+conflict=merge ran only once: ", done.stdout)
        self.assertIn('"weakest":["eventual+conflict=merge"]', read(self.out, "comparison.html"))

    def test_a_simulated_comparison_repeats_unless_a_count_is_given(self):
        for fields, flags, runs in (({}, (), "all 10 runs"), ({"repeat": 1}, (), "this run"),
                                    ({"repeat": 3}, ("--repeat", 2), "all 2 runs")):
            with self.subTest(fields=fields, flags=flags):
                done = self.play({**self.COUNTER, **fields}, "--compare=one", "--sim", *flags)
                self.assertIn(f"kept the invariant in {runs}: one+conflict=merge (", done.stdout)

    def test_a_run_without_reads_is_checked_on_its_final_values_or_is_undecided(self):
        self.play({"clients": [PUT]}, "--sim")
        self.check_verdict(self.out)
        done = self.play({"clients": [PUT]}, "--sim", "--level", "session", code=3)
        self.assertIn("\n?    levels holds: unsupported: nothing to check", done.stdout)
        done = self.play({"clients": [PUT]}, "--sim", "--compare=session,one", "--repeat", 1)
        self.assertRegex(done.stdout, r"\n  session .* undecided\n")

    def test_the_report_of_several_runs_is_undecided_if_one_run_is(self):
        scenario = {"workload": {"clients": 1, "operations": 1, "keys": 1}}
        done = self.play(scenario, "--sim", "--level", "session", "--seed", 1,
                         "--repeat", 2, code=3)
        self.assertIn("1 of 2 runs as expected", done.stdout)
        self.assertIn('"answer":"unknown"', read(self.out, "report.html"))

    def test_the_comparison_says_what_each_level_allowed(self):
        done = self.play(json.loads(read(self.STALE)), "--compare")
        table = done.stdout.partition("anomalies at each level:\n")[2]
        lines = itertools.takewhile(lambda line: line.startswith("  "), table.splitlines())
        levels, *rows = (re.split(r"  +", line.strip()) for line in lines)
        rows = {name: cells for name, *cells in rows}
        self.assertEqual(levels, ["eventual", "sequential", "linearizable"])
        self.assertEqual(rows["runs as expected"], ["1 of 1"] * 3)
        self.assertEqual(rows["acknowledged writes lost"], ["0"] * 3)
        self.assertEqual(rows["linearizable"][-1], "ok")
        self.assertRegex(rows["stale reads"][-1], "^0 of ")
        self.assertIn('["stale reads",', read(self.out, "comparison.html"))

    def test_the_comparison_keeps_the_history_behind_each_violation(self):
        for flags in ((), ("--sim",)):
            with self.subTest(flags=flags):
                done = self.play(json.loads(read(self.STALE)), "--compare", "--repeat", 1, *flags)
                kept = re.findall(r"(?m)^  (\S+)-violates-(\S+) \(seed \d+\)$", done.stdout)
                self.assertIn((os.path.join(self.out, "sequential"), "linearizable"), kept)
                self.assertEqual(len(kept), len(re.findall("  violation", done.stdout)))
                for level, model in kept:
                    folder = f"{level}-violates-{model}"
                    check = run("check", "--model", model, f"{folder}/history.jsonl", check=False)
                    self.assertEqual(check.returncode, 1, check.stdout)
                    self.assertIn('"answer":"violation"', read(folder, "report.html"))
                    self.assertIn(os.path.basename(folder), read(self.out, "comparison.html"))

    def test_a_simulated_comparison_depends_on_its_seed_alone(self):
        puts = [{"type": "put", "key": "x", "value": i} for i in range(50)]
        first, again, other = (
            self.play({"clients": [{"requests": puts}]}, "--compare", "--sim", "--delay", 5,
                      "--repeat", 2, "--seed", seed).stdout for seed in (1, 1, 2))
        self.assertEqual(first, again)
        self.assertNotEqual(first, other)
        _, _, mean_ms, _, _, messages, syncs = re.search("(?m)^linearizable .*", first)[0].split()
        self.assertGreaterEqual(float(mean_ms), 10, "a write takes a round trip")
        self.assertGreaterEqual(float(messages), 4)
        self.assertGreaterEqual(float(syncs), 2)

    def test_the_comparison_counts_what_killed_nodes_had_done(self):
        puts = [{"type": "put", "key": "x", "value": i} for i in range(100)]
        faults = [{"type": "fault", "do": do, "node": node} for do, node in (
            ("kill", 2), ("restart", 2), ("pause", 3), ("kill", 3), ("restart", 3))]
        done = self.play({"clients": [{"requests": puts + faults}]}, "--compare")
        row = re.search(r"^linearizable .*", done.stdout, re.M).group().split()
        self.assertEqual(row[1], "100")
        self.assertGreaterEqual(float(row[-1]), 2, "each write is synced by a majority")


class Report(Run):
    def data(self):
        """What the page is made of."""
        page = read(self.out, "report.html")
        return json.loads(re.search('id="data">(.*?)</script>', page, re.DOTALL).group(1))

    def test_the_invariant_names_each_item_that_vanished(self):
        self.play({"workload": {"application": "cart", "clients": 1, "operations": 3},
                   "delays": [{"ms": 300}]}, "--sim", "--level", "eventual")
        invariant = self.data()["invariant"]
        self.assertEqual((invariant["state"], invariant["text"]),
                         ("broken", "2 of 3 items vanished from carts"))
        self.assertRegex(*invariant["examples"], r"^cart\S*: lost the items 0\.\d, 0\.\d$")

    def test_nodes_show_what_they_held_and_who_led(self):
        self.play({"initial": {"x": 1}, "clients": [
            {"requests": [{"type": "put", "key": "x", "value": 2}]}]})
        data = self.data()
        for node in (1, 2, 3):
            held = [value for at, _, key, value in data["held"] if (at, key) == (node, "x")]
            self.assertEqual(held, ["1", "2"])
        self.assertTrue(data["led"])
        self.assertTrue(all(term > 0 for _, term, _, _ in data["led"]))


def older(level, writes, words=("type", "set", "get"), spelling="consistency_level"):
    """A file of 2024's form: a client per server, which sets one key and then gets another."""
    kind, put, get = words
    base = free_base_port(len(writes))
    ports = {str(i): [0, base + 1000 + i, base + i] for i in range(len(writes))}
    clients = [{"client_number": i, "server_number": i,
                "requests": [{kind: put, "key": key, "value": value}, {kind: "sleep"},
                             {kind: get, "key": wanted}]}
               for i, (key, value, wanted) in enumerate(writes)]
    return {"num_servers": len(writes), spelling: level, "port_number": ports, "clients": clients}


THREE = (("a", 10, "a"), ("b", 20, "a"), ("a", 30, "b"))


class OlderFiles(Run):
    def test_all_levels_and_both_spellings(self):
        for level, model, writes, words in (
                ("linearizability", "linearizable", THREE, ("type", "set", "get")),
                ("sequential", "sequential", THREE, ("request_type", "write", "read")),
                ("eventual", "convergence", THREE, ("type", "set", "get")),
                ("linearizability", "linearizable", (("a", 10, "b"), ("b", 20, "a")),
                 ("request_type", "write", "get")),
                ("sequential", "sequential", (*THREE, ("a", 20, "a")), ("type", "set", "get")),
                ("eventual", "convergence", tuple(("a", 100 * i, "a") for i in (1, 2, 3, 4)),
                 ("type", "set", "get"))):
            with self.subTest(level=level, servers=len(writes), words=words):
                scenario = older(level, writes, words)
                done = self.play(scenario)
                self.assertRegex(done.stdout, rf"(?m)^yes  {model} holds$")
                self.check_folder(self.out, scenario)
                self.check_verdict(self.out)
                log = read(self.out, "log.txt")
                for kind in ("connected", "request", "reply", "slept", "finished"):
                    self.assertEqual(len(re.findall(rf"client \d+ +{kind} ", log)),
                                     len(writes) * (2 if kind in ("request", "reply") else 1))
                config = read(self.out, "cluster", "cluster.toml")
                for ports in scenario["port_number"].values():
                    self.assertIn(f"resp_port = {ports[2]}\n", config)

    def test_keys_begin_as_zero(self):
        scenario = older("linearizability", THREE)
        for client in scenario["clients"]:
            client["requests"] = [{"type": "get", "key": "b"}]
        self.play(scenario)
        self.assertEqual(len(re.findall('"op":"get","key":"b","value":"0"',
                                        read(self.out, "history.jsonl"))), 3)

    def test_a_list_of_servers_gives_ports_and_delays(self):
        base = free_base_port(4)
        servers = "".join(f"{i + 1} 127.0.0.1 {base + i}\n" for i in range(4))
        links = self.write("config", "20 40\n" + servers)  # seconds there, milliseconds here
        self.play(older("linearizability", THREE), "--links", links, "--unit", "ms")
        self.assertIn(f"resp_port = {base + 3}\n", read(self.out, "cluster", "cluster.toml"))
        # Each waits for a majority, which is a message there and one back.
        self.assertEqual(self.least_latencies(), 6)

    def least_latencies(self):
        """Counts the answers of all logs, none of which came before a round trip."""
        asked, answered = {}, 0
        line = re.compile(r"(\d+),(\d+),(get|put),(\w+),(\d+),(req|resp),(\d*)")
        for node in range(1, 5):
            for text in read(self.out, f"output_log{node}.txt").splitlines():
                _, client, op, key, ms, side, value = line.fullmatch(text).groups()
                self.assertEqual(bool(value), side == "resp" or op == "put", text)
                if side == "req":
                    asked[client] = (op, key, int(ms))
                    continue
                self.assertEqual(asked[client][:2], (op, key))
                self.assertGreaterEqual(int(ms) - asked[client][2], 2 * 20 - 1)  # whole ms
                answered += 1
        return answered

    def test_a_matrix_of_mean_delays(self):
        base = free_base_port(3)
        links = self.write("links.json", {
            "addresses": [f"127.0.0.1:{base}", ["127.0.0.1", base + 1], "127.0.0.1"],
            "delays": [[0, 10, 2.5], [10, 0, 5], [2.5, 5, 0]]})
        self.play(older("linearizability", THREE), "--links", links)
        self.assertIn(f"resp_port = {base + 1}\n", read(self.out, "cluster", "cluster.toml"))

    def test_bad_files_of_links(self):
        for text in ("1\n", "2 1\n1 h 7001\n", "{}", '{"addresses": ["a"], "delays": [[1, 2]]}'):
            with self.subTest(text=text):
                links = self.write("links", text)
                done = self.play(older("eventual", THREE), "--links", links, code=2)
                self.assertRegex(done.stderr, rf"^kvorum: {links}: .*\n$")


class BadInput(Run):
    def refused(self, content, *flags):
        done = self.play(content, *flags, code=2)
        self.assertEqual(len(done.stderr.splitlines()), 1, done.stderr)
        self.assertEqual(done.stdout, "")
        return done.stderr

    def test_files(self):
        for content, why in (
                ("{", r"line 1, column 2: "),
                ("[]", "must be an object"),
                ({"nodez": 3, "clients": [PUT]}, "nodez: unknown field; did you mean 'nodes'"),
                ({"clients": [{"requests": [{"type": "gett", "key": "a"}]}]},
                 r"clients\[0\].requests\[0\].type: 'gett' is not a valid request; "
                 "did you mean 'get'"),
                ({"level": "w=4,r=1", "clients": [PUT]}, "level: .*3 replicas"),
                ({"level": "eventual", "w": 4, "clients": [PUT]}, "w: 4 is more than the 3"),
                ({"level": "stron", "clients": [PUT]}, "'stron' is not a valid level"),
                ({"clients": [{"node": 9, **PUT}]}, "node 9 is not in the cluster of 3"),
                ({"nodes": 3}, "neither clients nor a workload")):
            with self.subTest(content=content):
                self.assertRegex(self.refused(content), r"^kvorum: .*scenario\.json: .*" + why)
                self.assertFalse(os.path.exists(self.out))

    def test_a_file_that_is_not_there(self):
        done = run("run", os.path.join(self.dir, "none.json"), check=False)
        self.assertEqual((done.returncode, done.stdout), (2, ""))
        self.assertRegex(done.stderr, "^kvorum: .*none.json: No such file or directory\n$")

    def test_a_folder_that_is_not_a_runs_stays_as_it_is(self):
        os.makedirs(os.path.join(self.out, "photos"))
        kept = self.write(os.path.join("out", "letter.txt"), "dear")
        verdict = self.write(os.path.join("out", "verdict.txt"), "guilty")
        self.assertRegex(self.refused({"clients": [PUT]}), "which is not from a run")
        self.assertEqual((read(kept), read(verdict)), ("dear", "guilty"))
        self.assertTrue(os.path.isdir(os.path.join(self.out, "photos")))

    def test_a_file_is_no_folder(self):
        kept = self.write("out", "")
        self.assertRegex(self.refused({"clients": [PUT]}), "Not a directory")
        self.assertTrue(os.path.isfile(kept))

    def test_a_port_that_is_taken(self):
        with socket.create_server(("127.0.0.1", 0)) as door:
            port = door.getsockname()[1]
            done = self.play({"nodes": 2, "ports": [0, port], "clients": [PUT]}, code=1)
        self.assertEqual(done.stderr, f"kvorum: port {port} is in use\n")
        self.play({"nodes": 2, "ports": [0, port], "clients": [PUT]})  # into the same folder


class Interrupted(Run):
    SLEEPS = {"clients": [{"requests": [PUT["requests"][0], {"type": "sleep", "ms": 3_600_000}]}]}
    # Slow links make clients patient, and nobody answers.
    WAITS = {"delays": [{"ms": 2000}], "clients": [{"requests": [
        *({"type": "fault", "do": "pause", "node": node} for node in (1, 2, 3)),
        *PUT["requests"]]}]}

    def begin(self, content, until):
        path = self.write("scenario.json", content)
        process = subprocess.Popen([BINARY, "run", path, "--out", self.out], text=True,
                                   stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        self.addCleanup(process.stdout.close)
        self.addCleanup(process.stderr.close)
        self.addCleanup(process.kill)
        for line in process.stdout:
            if re.search(until, line):
                return process
        raise AssertionError(process.stderr.read())

    def test_by_ctrl_c(self):
        for content, until in ((self.SLEEPS, "slept"), (self.WAITS, "request")):
            with self.subTest(until=until):
                process = self.begin(content, until)
                self.assertEqual(len(servers_of(self.dir)), 3)
                process.send_signal(signal.SIGINT)
                self.assertEqual(process.wait(timeout=DEADLINE), 1)
                self.assertEqual(process.stderr.read(), "kvorum: interrupted\n")
                self.assertEqual(servers_of(self.dir), [])
        self.play({"clients": [PUT]})  # into the same folder

    def test_before_the_cluster_serves(self):
        process = self.begin(self.SLEEPS, "nodes")
        wait_for(lambda: servers_of(self.dir), "a server")
        process.send_signal(signal.SIGTERM)
        self.assertEqual(process.wait(timeout=DEADLINE), 1)
        self.assertEqual(servers_of(self.dir), [])

    def test_servers_die_with_a_run_that_is_killed(self):
        frozen = {"clients": [{"requests": [{"type": "fault", "do": "pause", "node": 2},
                                            *self.SLEEPS["clients"][0]["requests"]]}]}
        process = self.begin(frozen, "slept")
        self.assertEqual(len(servers_of(self.dir)), 3)
        process.kill()
        process.wait()
        wait_for(lambda: not servers_of(self.dir), "the servers to end, the frozen one too")


if __name__ == "__main__":
    unittest.main(verbosity=2)
