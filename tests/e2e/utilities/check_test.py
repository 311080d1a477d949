"""kvorum check from the command line: lines, exit codes, bad input, every form of file."""
# Test group: everyday

import bz2
import gzip
import json
import lzma
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import textwrap
import unittest

from harness import ROOT, run

LINE = re.compile(r"^(?P<file>.+): (?P<answer>ok|violation|unknown) ops=(?P<ops>\d+)"
                  r" time=(?P<time>\d+\.\d{3})( reason=(?P<reason>\w+))?"
                  r"( model=(?P<model>\S+))?$")


def operation(client, op, key, value, start, end, ok=True, **more):
    return json.dumps({"client": client, "op": op, "key": key, "value": value, "ok": ok,
                       "start_ns": start, "end_ns": end, **more}) + "\n"


GOOD = (operation(0, "put", "x", "1", 0, 10) + operation(1, "get", "x", "1", 20, 30) +
        operation(0, "put", "x", "2", 40, None, ok=None))
# A get of what an ended put had replaced.
STALE = (operation(0, "put", "x", "1", 0, 10) + operation(0, "put", "x", "2", 20, 30) +
         operation(1, "get", "x", "1", 40, 50))
# No model allows a value that nobody wrote.
MADE_UP = operation(0, "put", "x", "1", 0, 10) + operation(1, "get", "x", "9", 20, 30)


class Check(unittest.TestCase):
    def setUp(self):
        self.dir = tempfile.mkdtemp(prefix="kvorum-check-")
        self.addCleanup(shutil.rmtree, self.dir)

    def write(self, name, text):
        path = os.path.join(self.dir, name)
        with open(path, "wb") as file:
            file.write(text if isinstance(text, bytes) else text.encode())
        return path

    def check(self, *words, code=0):
        done = run("check", *words, check=False)
        self.assertEqual(done.returncode, code, f"{done.stdout}\n{done.stderr}")
        return done

    def answers(self, done):
        return [match.groupdict() for match in map(LINE.match, done.stdout.splitlines()) if match]


class Answers(Check):
    def test_ok(self):
        path = self.write("good.jsonl", GOOD)
        done = self.check("--model", "linearizable", path)
        self.assertRegex(done.stdout, rf"^{re.escape(path)}: ok ops=3 time=\d+\.\d\d\d\n$")
        self.assertEqual(done.stderr, "")

    def test_a_violation_is_explained_and_can_be_repeated(self):
        path = self.write("stale file.jsonl", STALE)
        done = self.check("--model", "linearizable", "--initial", "y=5", path, code=1)
        first, *rest = done.stdout.splitlines()
        self.assertRegex(first, r": violation ops=3 time=\d+\.\d\d\d$")
        self.assertTrue(all(line == "" or line.startswith("  ") for line in rest), done.stdout)
        self.assertTrue(all(len(line) <= 110 for line in rest[:-1]), done.stdout)
        self.assertIn("├", done.stdout)
        repeat = re.search(r"repeat +(.*)", done.stdout).group(1)
        self.assertIn(f" check --model linearizable --initial y=5 '{path}'", repeat)
        pasted = subprocess.run(["bash", "-c", repeat], capture_output=True, text=True, check=False)
        self.assertEqual((pasted.returncode, pasted.stdout.splitlines()[1:]), (1, rest))

    def test_a_line_per_file_and_the_worst_code(self):
        good, stale = self.write("good.jsonl", GOOD), self.write("stale.jsonl", STALE)
        done = self.check("--model", "linearizable", good, stale, good, code=1)
        self.assertEqual([a["answer"] for a in self.answers(done)], ["ok", "violation", "ok"])
        done = self.check("--model", "linearizable", stale, os.path.join(self.dir, "none"), code=2)
        self.assertEqual([a["answer"] for a in self.answers(done)], ["violation"])
        self.assertIn("none: No such file", done.stderr)

    def test_several_models(self):
        path = self.write("stale.jsonl", STALE)
        done = self.check("--model", "linearizable,sequential", path, code=1)
        self.assertEqual([(a["model"], a["answer"]) for a in self.answers(done)],
                         [("linearizable", "violation"), ("sequential", "ok")])
        self.check("--model", "sequential", path)

    def test_all_models(self):
        done = self.check("--model", "all", self.write("stale.jsonl", STALE))
        found = {a["model"]: a["answer"] for a in self.answers(done)}
        self.assertEqual(found["linearizable"], "violation")
        self.assertEqual(found["sequential"], "ok")
        self.assertIn("\nstrongest=sequential\n", done.stdout)
        done = self.check("--model", "all", self.write("good.jsonl", GOOD))
        self.assertIn("\nstrongest=linearizable\n", done.stdout)

    def test_no_time_is_unknown(self):
        lines = "".join(operation(i % 40, "append", "x", f"{i}", i, i + 400) for i in range(40000))
        path = self.write("hard.jsonl", lines + operation(99, "get", "x", "no", 1, 50000))
        done = run("check", "--model", "linearizable", "--budget", "0s", path, check=False)
        answer = self.answers(done)[0]
        if answer["answer"] == "unknown":  # a quick refutation is as good
            self.assertEqual((done.returncode, answer["reason"]), (3, "time"))

    def test_warnings_do_not_touch_the_answer(self):
        lines = operation(0, "put", "x", "1", 0, 30) + operation(0, "get", "y", None, 10, 20)
        done = self.check(self.write("overlap.jsonl", lines))
        self.assertEqual(len(done.stdout.splitlines()), 1)
        self.assertIn("warning", done.stderr)
        self.assertIn("client 0", done.stderr)
        padded = self.check(self.write("padded.csv", "0,put,x,1,req, 1\n0,put,x,2,resp,\n"
                                                     "0,get,x,3,req,\n0,get,x,4,resp,1\n"))
        self.assertEqual((done.stderr.count("overlap.jsonl"), padded.stderr.count("padded.csv")),
                         (1, 1))

    def test_stats(self):
        done = self.check("--stats", self.write("good.jsonl", GOOD))
        self.assertIn("  keys=1 reads/key=1.0 never-read=0 unknown=33.3% concurrency=1\n",
                      done.stdout)


class Forms(Check):
    def test_gzip(self):
        self.check(self.write("good.gz", gzip.compress(GOOD.encode())))
        done = self.check(self.write("cut.gz", gzip.compress(GOOD.encode())[:-5]), code=2)
        self.assertIn("cut.gz: the gzip data end too early", done.stderr)

    def test_edn(self):
        events = "".join(
            f"{{:process {p}, :type :{t}, :f :{f}, :value {v}}}\n" for p, t, f, v in
            [(0, "invoke", "write", 1), (0, "ok", "write", 1), (0, "invoke", "write", 2),
             (0, "ok", "write", 2), (1, "invoke", "read", "nil"), (1, "ok", "read", 1)])
        done = self.check(self.write("stale.edn", events), code=1)
        self.assertEqual(self.answers(done)[0]["ops"], "3")

    def test_csv_files_together(self):
        a = self.write("a.csv", "7,0,put,x,1,req,1\n7,0,put,x,2,resp,1\n")
        b = self.write("b.csv", "7,0,get,x,5,req,\n7,0,get,x,6,resp,0\n")
        done = self.check("--together", "--initial", "x=0", a, b, code=1)
        self.assertIn(f"{a} {b}: violation ops=2", done.stdout)
        self.assertIn("--together", done.stdout)
        self.check("--together", "--initial", "x=0", "--clock-error", "2ms", a, b)
        self.check("--together", "--initial", "x=0", "--clock-error", "2MS", "--budget", "10",
                   "--memory", "512mb", a, b)

    def test_the_logs_of_a_run_are_one_history(self):
        wait = {"type": "await", "client": 0, "requests": 1}
        scenario = {"nodes": 3, "initial": {"light": "on"}, "clients": [
            {"node": 1, "requests": [{"type": "put", "key": "door", "value": "open"}]},
            {"node": 2, "requests": [wait, {"type": "get", "key": "door"},
                                     {"type": "get", "key": "light"}]}]}
        out = os.path.join(self.dir, "out")
        run("run", self.write("s.json", json.dumps(scenario)), "--sim", "--quiet", "--out", out)
        logs = [os.path.join(out, f"output_log{node}.txt") for node in (1, 2, 3)]
        for files in (logs, logs[1:2], logs[2:], ["--together", *logs]):
            answers = self.answers(self.check(*files))
            self.assertEqual([(one["answer"], one["ops"]) for one in answers], [("ok", "3")])
        other = self.write("out/output_log4.txt", "7,0,get,x,5,req,\n7,0,get,x,6,resp,0\n")
        answers = self.answers(self.check(*logs, other, code=1))
        self.assertEqual([one["answer"] for one in answers], ["ok", "violation"])

    def test_a_workload_needs_its_model(self):
        path = self.write("set.edn", "{:type :ok :f :add :value 1}\n{:type :ok :f :read :value []}")
        self.assertIn("1 of 1 elements are lost", self.check("-m", "set", path, code=1).stdout)
        self.assertIn("set.edn:1: the bank workload", self.check("-m", "bank", path, code=2).stderr)
        self.assertIn("different workloads", self.check("-m", "set,bank", path, code=2).stderr)

    def test_packed(self):
        for pack in (lzma, bz2):
            done = self.check(self.write("h", pack.compress(STALE.encode())), code=2)
            self.assertIn("unpack it if it is an archive", done.stderr)
        self.check(self.write("h.gz", gzip.compress(STALE.encode())), code=1)

    def test_saved_by_other_programs(self):
        rows = ("client,op,key,ms,kind,value\n0,put,colour,0,req,10\n0,put,colour,4,resp,\n"
                "1,put,colour,8,req,20\n1,put,colour,12,resp,\n"
                "2,get,colour,13,req,\n2,get,colour,14,resp,10\n")
        events = "".join(f"{process}\t:{type}\t:{f}\t{value}\n" for process, type, f, value in
                         [(0, "invoke", "write", 1), (0, "ok", "write", 1),
                          (0, "invoke", "write", 2), (0, "ok", "write", 2),
                          (1, "invoke", "read", "nil"), (1, "ok", "read", 1)])
        log = "".join(f"2024-12-18 01:01:09,222{{GMT}}\tINFO\t[jepsen worker] jepsen.util: {line}\n"
                      for line in events.splitlines())
        for text in (STALE, rows, rows.replace(",", ";"), rows.replace(",", "\t"), events, log):
            for encoding in ("utf-8", "utf-8-sig"):
                for end in ("\n", "\r\n"):
                    path = self.write("saved", text.replace("\n", end).encode(encoding))
                    with self.subTest(encoding=encoding, end=end, text=text):
                        self.assertIn("violation ops=3", self.check(path, code=1).stdout)

    def test_jepsens_clients_may_have_names(self):
        events = [{"type": type, "f": f, "value": value, "process": process, "time": time}
                  for time, (process, type, f, value) in enumerate(
                      [("a", "invoke", "write", 1), ("a", "ok", "write", 1),
                       ("nemesis", "info", "cut", None),
                       ("a", "invoke", "write", 2), ("a", "ok", "write", 2),
                       ("b", "invoke", "read", None), ("b", "ok", "read", 1)])]
        done = self.check(self.write("named.json", json.dumps(events)), code=1)
        self.assertIn("violation ops=3", done.stdout)
        self.assertIn("\n  nemesis events ignored: 1\n", done.stdout)
        self.assertIn("client b get register = 1", done.stdout)

    def test_a_cycle_of_jepsen_transactions(self):
        path = self.write("skew.edn", "".join(
            f"{{:process {process} :type :{kind} :f :txn :value [[:r {process} nil]"
            f" [:append {1 - process} 1]]}}\n" for kind in ("invoke", "ok") for process in (0, 1)))
        done = self.check(path, code=1)
        self.assertIn("  cycle    T1 -rw-> T2 -rw-> T1\n", done.stdout)
        self.assertIn("  holds    snapshot-isolation\n", done.stdout)
        result = json.loads(self.check("--model", "serializability", "--json", path, code=1).stdout)
        self.assertEqual((result["model"], result["anomaly"]["type"]), ("serializable", "G2-item"))
        self.assertIn("\nstrongest=snapshot-isolation\n", self.check("-m", "all", path).stdout)

    def test_models_by_the_names_of_levels(self):
        path = self.write("final.jsonl", GOOD + operation(2, "get", "x", "1", 50, 60, final=True))
        done = self.check("--model", "Linearizability, eventual, session", path)
        self.assertEqual(re.findall(r"model=(\S+)", done.stdout),
                         ["linearizable", "convergence", "read-your-writes", "monotonic-reads",
                          "monotonic-writes", "writes-follow-reads"])

    def test_an_empty_cell_is_no_violation(self):
        self.check(self.write("empty.csv", '0,put,x,0,req,""\n0,put,x,1,resp,\n'
                                           '1,get,x,2,req,\n1,get,x,3,resp,""\n'))

    def test_a_register_that_began_with_a_value(self):
        path = self.write("zero.edn", "{:type :invoke, :f :read, :process 2, :time 10}\n"
                                      "{:type :ok, :f :read, :value 0, :process 2, :time 20}\n"
                                      "{:type :invoke, :f :write, :value 1, :process 2, :time 30}\n"
                                      "{:type :ok, :f :write, :value 1, :process 2, :time 40}\n")
        hint = "if register held 0 before the first operation: --initial register=0"
        self.assertIn(hint, self.check(path, code=1).stdout)
        self.assertIn(hint, self.check("--model", "all", path, code=1).stdout)
        self.check("--initial", "register=0", path)

    def test_no_history(self):
        for text in ("", "client,op,key,ms,kind,value\n", "[]"):
            for model in ("linearizable", "all"):
                done = self.check("--model", model, self.write("none", text), code=2)
                self.assertIn("none: the file contains no operations", done.stderr)
                self.assertEqual(done.stdout, "")
        self.check(self.write("error", "Error: the recorder stopped, see its log\n"), code=2)
        good, empty = self.write("good.jsonl", GOOD), self.write("empty.jsonl", "")
        self.check("--together", good, empty)

    def test_nothing_to_judge(self):
        refused = "".join(operation(i, "put", "x", "1", 0, 10, ok=False) for i in range(3))
        for text in (refused, operation(0, "put", "x", "1", 0, 10)):
            path = self.write("refused.jsonl", text)
            done = self.check(path, code=3)
            self.assertIn("reason=unsupported\n  nothing to check", done.stdout)
            self.assertIn("\nstrongest=none\n", self.check("--model", "all", path, code=3).stdout)

    def test_standard_input(self):
        done = run("check", "-", check=False, input=GOOD)
        self.assertRegex(done.stdout, "^-: ok ops=3 ")


class Reports(Check):
    def test_json(self):
        path = self.write("stale.jsonl", STALE)
        done = self.check("--json", "--model", "linearizable,sequential", path, code=1)
        bad, good = map(json.loads, done.stdout.splitlines())
        self.assertEqual((bad["file"], bad["model"], bad["answer"], bad["ops"]),
                         (path, "linearizable", "violation", 3))
        self.assertEqual({o["line"] for o in bad["core"]} - {1, 2, 3}, set())
        self.assertTrue(bad["sentence"])
        self.assertGreaterEqual(bad["seconds"], 0)
        self.assertEqual(good["answer"], "ok")

    def test_html(self):
        page = os.path.join(self.dir, "page.html")
        self.check("--html", page, self.write("stale.jsonl", STALE), code=1)
        with open(page, encoding="utf-8") as file:
            text = file.read()
        data = json.loads(text.split('id="data">')[1].split("</script>")[0])
        self.assertEqual((data["answer"], data["total"]), ("violation", 3))
        self.assertNotRegex(text.split('id="data">')[0], "https?://")

    def test_html_that_cannot_be_written(self):
        done = self.check("--html", self.dir, self.write("good.jsonl", GOOD), code=2)
        self.assertIn(f"{self.dir}: Is a directory", done.stderr)


class BadInput(Check):
    def one_line(self, *words):
        done = self.check(*words, code=2)
        self.assertEqual(done.stdout, "")
        self.assertEqual(len(done.stderr.splitlines()), 1, done.stderr)
        return done.stderr

    def test_command_lines(self):
        good = self.write("good.jsonl", GOOD)
        self.assertIn("'strong' is not a model", self.one_line("--model", "strong", good))
        self.assertIn("'all' cannot be combined with other models",
                      self.one_line("--model", "all,cc", good))
        self.assertIn("'' is not a model", self.one_line("--model", "cc,", good))
        self.assertIn("'soon' is not a duration", self.one_line("--budget", "soon", good))
        self.assertIn("'-1s' is not a duration", self.one_line("--budget=-1s", good))
        self.assertIn("'4X' is not a size", self.one_line("--memory", "4X", good))
        self.assertIn("'x' is not KEY=VALUE", self.one_line("--initial", "x", good))
        self.assertIn("one history", self.one_line("--html", "out", good, good))
        self.assertIn("FILES is missing", self.one_line())
        self.assertIn("try `kvorum check --help`", self.one_line("--nope", good))

    def test_files(self):
        for text, wanted in [
                (operation(0, "put", "x", "1", 9, 1), "ends at 1 ns, before its start at 9 ns"),
                (operation(0, "swap", "x", "1", 0, 1), "unknown operation 'swap'"),
                ('{"op":"get"}', "the field 'client' is missing"),
                ("{", "not JSON"),
                ("hello", "not a history")]:
            path = self.write("bad", text)
            self.assertIn(f"{path}:1: ", self.one_line(path))
            self.assertIn(wanted, self.one_line(path))
        twice = self.write("twice", GOOD + GOOD)
        self.assertIn(f"{twice}:4: the same operation as on line 1", self.one_line(twice))
        self.assertIn("it is a directory", self.one_line(self.dir))

    def test_help(self):
        done = self.check("--help")
        self.assertIn("linearizable", done.stdout)
        self.assertIn("Exit code", done.stdout)
        self.assertTrue(all(len(line) <= 100 for line in done.stdout.splitlines()))


class Positions(Check):
    SAMPLES = pathlib.Path(ROOT, "tests/corpus/positions_fuzz")

    def setUp(self):
        super().setUp()
        self.path = str(self.SAMPLES / "ordered")
        self.lines = (self.SAMPLES / "ordered").read_text().splitlines(keepends=True)

    def report(self, path, code=1):
        report = json.loads(self.check("-m", "positions", "--json", path, code=code).stdout)
        self.assertEqual(report.pop("file"), path)
        return report

    def test_the_reference_shows_the_report(self):
        done = self.check("-m", "positions", self.path, code=1)
        first, rest = done.stdout.split("\n", 1)
        self.assertRegex(first, r": violation ops=4 time=")
        self.assertIn(f"```text\n{textwrap.dedent(rest)}```",
                      pathlib.Path(ROOT, "docs/reference/positions.md").read_text())

    def test_json_has_both_requests_and_what_was_missed(self):
        report = self.report(self.path)
        [example] = report["examples"]
        self.assertEqual([example["earlier"], example["later"]],
                         [json.loads(line) for line in self.lines[1:3]])
        [row] = [row for row in report["rows"] if row["level"] == "bounded:200ms"]
        self.assertEqual([row[name] for name in ("checked", "compared", "stale", "max_age_ms")],
                         [2, 1, 1, 99])
        self.assertEqual((report["unchecked"], report["dropped"], report["gaps"][0]["node"]),
                         ({"unknown_outcome": 2}, 3, 3))

    def test_leaderless_rules(self):
        report = self.report(str(self.SAMPLES / "leaderless"))
        self.assertEqual([example["rule"] for example in report["examples"]], ["quorum", "session"])

    def test_ok_needs_a_comparable_pair(self):
        good = self.write("good", "".join(line for line in self.lines if "lease" not in line))
        done = self.check("-m", "positions", good)
        self.assertIn("no violation in 1 compared request, of 3 checked", done.stdout)
        self.assertIn("the audit wrote 5 records, but the file has 4", done.stdout)
        for count in (1, 2):
            short = self.write("short", "".join(self.lines[:count]))
            self.assertEqual(self.report(short, code=3)["answer"], "unknown")
        done = self.check("-m", "positions", good, self.path, short, code=1)
        self.assertEqual([line["answer"] for line in self.answers(done)],
                         ["ok", "violation", "unknown"])

    def test_other_forms_of_the_file(self):
        expected = self.report(self.path)
        text = "".join(self.lines)
        for form in (gzip.compress(text.encode()),
                     text.replace("\n", "\r\n\r\n").encode("utf-8-sig"),
                     json.dumps(list(map(json.loads, self.lines)), indent=2, sort_keys=True),
                     self.lines[0] + "".join(reversed(self.lines[1:]))):
            self.assertEqual(self.report(self.write("form", form)), expected)

    def test_bad_input(self):
        text = "".join(self.lines)
        for words, error in (
                (["linearizable", self.path], "--model positions"),
                (["positions,prefix", self.path], "cannot be combined"),
                (["positions", "--together", self.path], "--together does not apply"),
                (["positions", self.write("values", GOOD)], "values:1: not a file of"),
                (["positions", self.write("empty", "")], "empty:1: not a file of"),
                (["positions", self.write("twice", text * 2)], "twice:7: another audit"),
                (["positions", self.write("cut", text[:-9])], "cut:6: not JSON")):
            done = self.check("-m", *words, code=2)
            self.assertIn(error, done.stderr)
            self.assertEqual(done.stdout, "")


if __name__ == "__main__":
    unittest.main()
