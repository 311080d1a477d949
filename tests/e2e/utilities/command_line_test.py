"""The command line: help, usage errors, completion, naming a cluster, and machine-readable runs."""
# Test group: check

import json
import os
import pathlib
import pty
import select
import shutil
import socket
import subprocess
import sys
import tempfile
import unittest

from harness import BINARY, DEADLINE, Cluster, run, wait_for

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path.append(str(ROOT / "tests" / "course_formats"))

import command_line  # noqa: E402

SCENARIO = ROOT / "scenarios" / "linearizable.json"


def read_until(terminal, marker):
    seen = b""
    while marker not in seen:
        assert select.select([terminal], [], [], DEADLINE)[0], f"no {marker!r} in {seen!r}"
        seen += os.read(terminal, 4096)
    return seen


class InDirectory(unittest.TestCase):
    def setUp(self):
        self.dir = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="kvorum-")))

    def refused(self, *args):
        done = run(*args, check=False, cwd=self.dir)
        self.assertEqual((done.returncode, len(done.stderr.splitlines())), (2, 1), done.stderr)
        return done.stderr

    def on_terminal(self, *command):
        terminal, other_end = pty.openpty()
        self.addCleanup(os.close, terminal)
        self.addCleanup(os.close, other_end)
        process = self.enterContext(subprocess.Popen(
            command, cwd=self.dir, stdin=other_end, stdout=other_end, stderr=other_end,
            start_new_session=True, env={**os.environ, "TERM": "xterm", "HOME": str(self.dir)}))
        self.addCleanup(process.kill)
        return terminal


class Help(InDirectory):
    def test_every_page_fits_and_ends_with_examples_and_exit_codes(self):
        for words, text in command_line.help_texts():
            with self.subTest(words):
                self.assertLessEqual(max(map(len, text.splitlines())), 100)
                self.assertRegex(text, r"\n\nExamples:\n(  .*kvorum .*\n)+\nExit codes:\n  0 .*\n$")
                self.assertNotRegex(text, "TEXT|UINT|INT\\b")
                self.assertEqual(run("help", *words).stdout, text)

    def test_no_arguments_print_the_help(self):
        done = run(check=False)
        self.assertEqual((done.returncode, done.stdout), (2, run("--help").stdout))

    def test_usage_errors(self):
        for line, message in {
                "clustr start": "unknown subcommand 'clustr'; did you mean 'cluster'?",
                "start": "did you mean 'cluster start'?",
                "help cluster strat": "did you mean 'start'?",
                "members lst": "did you mean 'list'?",
                "cluster": "a subcommand is missing (try `kvorum cluster --help`)",
                "sim --sed 1": "unknown option '--sed'; did you mean '--seed'?",
                "server --dta d": "did you mean '--data'?",
                "bench --dur=1s": "unknown option '--dur'; did you mean '--duration'?",
                "cli -p 1 --levl one get k": "did you mean '--level'?",
                "cli -p 1 -3 get k": "unknown option '-3'",
                "cli -p 1 --level strong get k": "'strong' is not a consistency level",
                "cli -p 1 --level bounded get k": "bounded needs a duration",
                "members -p 1 remove --timeout 10s": "unknown option '--timeout'",
                "members -p 1 wait --timeout soon": "--timeout: ",
                "server --data d": "--peers LIST, --join HOST:PORT, or --config",
                "export -p 1": "the argument FILE is missing",
                "export -p 1 f --out g": "--out",
                "backup -p 1 f --verify g": "--verify",
                "--json check f": "--json must follow the subcommand",
                "check": "the argument FILES is missing",
                "cluster start --nodes 0": "--nodes: '0' is not a number in the range",
                "cluster start --store rock": "not one of rocks, mem; did you mean 'rocks'?",
                "run f --seed x": "--seed: 'x' is not a valid value",
                "run f --seed 1 --seed 2": "--seed can be given only once",
                "run f g": "unexpected argument 'g'",
                "cli -h": "--host needs a value",
                "members --data nowhere": "nowhere/cluster.toml",
                "cli --data nowhere ping": "nowhere/cluster.toml"}.items():
            with self.subTest(line):
                self.assertIn(message, self.refused(*line.split()))

    def test_an_error_does_not_repeat_the_password_of_a_url(self):
        url = "redis://:secret@127.0.0.1:1"
        for args, message in ((("cli", url, "ping"), "must follow -u"),
                              (("bench", url), "must follow -u"),
                              (("members", url), "must follow -u"),
                              (("members", "-u", url + "x"), "must have the form"),
                              (("members", "-u", url[8:]), "must have the form"),
                              (("export", "f", "-u", url + "/3"), "remove the database")):
            error = self.refused(*args)
            self.assertIn(message, error)
            self.assertNotIn("secret", error)


class Completion(InDirectory):
    def test_bash(self):
        script = run("completion", "bash").stdout
        for line, expected in {"cl": "cluster cli", "help cluster st": "start stop status",
                               "cluster start --det": "--detach", "server --store ": "rocks mem",
                               "server --store = r": "rocks", "cli --level seq": "sequential",
                               "members -p 1 remove --d": "--data", "check ": "",
                               "check --model lin": "linearizable",
                               "check -m cc,dur": "cc,durability"}.items():
            done = subprocess.check_output(
                ["bash", "-c", script + 'COMP_WORDS=("$0" "$@") COMP_CWORD=$#\n'
                 '_kvorum; echo "${COMPREPLY[*]}"', "kvorum", *line.split(" ")], text=True)
            self.assertEqual(done.strip(), expected, line)

    def test_the_checker_knows_every_completed_model(self):
        models = run("completion", "bash").stdout.split("check --model') words='")[1].split("'")[0]
        for model in models.split():
            self.assertIn("No such file", self.refused("check", "--model", model, "missing"))

    @unittest.skipUnless(shutil.which("zsh"), "needs zsh")
    def test_zsh(self):
        (self.dir / "_kvorum").write_text(run("completion", "zsh").stdout)
        terminal = self.on_terminal("zsh", "-f", "-i")
        os.write(terminal, b"fpath=(~ $fpath); autoload compinit; compinit -u -D; "
                           b"kvorum() { print -r -- \"<$*>\" }; PS1=$((6 * 7))'> '\n")
        read_until(terminal, b"42> ")
        for typed, expected in ((b"clu\tstar\t--det\t--store r\t", b"cluster start --detach "
                                 b"--store rocks"),
                                (b"run _kv\t--js\t", b"run _kvorum --json"),
                                (b"help mem\trep\t", b"help members replace")):
            os.write(terminal, b"kvorum " + typed + b"\n")
            self.assertIn(b"<" + expected + b">", read_until(terminal, b">\r\n"))


class Output(InDirectory):
    def test_run_prints_only_json(self):
        result = json.loads(run("run", SCENARIO, "--sim", "--seed", 3, "--repeat", 2, "--json",
                                cwd=self.dir).stdout)
        self.assertEqual([result[name] for name in ("result", "runs", "runs_as_expected")],
                         ["ok", 2, 2])
        self.assertTrue(all(one["met"] for one in result["expected"]))
        self.assertTrue((self.dir / result["directory"] / "history.jsonl").exists())

    def test_quiet_explains_only_an_unexpected_violation(self):
        path = SCENARIO.with_name("causal-not-sequential.json")
        scenario = json.loads(path.read_text(encoding="utf-8"))
        (self.dir / "wrong.json").write_text(
            json.dumps({**scenario, "expect": {"model": "linearizable"}}))
        for args, explains in (((path,), True), ((path, "--quiet"), False),
                               (("wrong.json", "--quiet"), True)):
            done = run("run", *args, "--sim", "--seed", 1, cwd=self.dir, check=False)
            self.assertEqual("check --model" in done.stdout, explains, done.stdout)

    def test_compare_takes_its_levels_in_any_form(self):
        for args, levels in (((SCENARIO, "--compare", "one,lease"), ["one", "lease"]),
                             (("--compare", "lease", SCENARIO), ["lease"]),
                             (("--compare", SCENARIO), ["eventual", "sequential", "linearizable"])):
            done = run("run", *args, "--sim", "--repeat", 1, "--json", cwd=self.dir)
            self.assertEqual([one["level"] for one in json.loads(done.stdout)["levels"]], levels)

    def test_a_long_simulation_shows_progress(self):
        terminal = self.on_terminal(os.path.abspath(BINARY), "sim", "--seed", "1", "--set",
                                    "operations=100000000", "--set", "faults_end_ms=3600000")
        self.assertIn(b"\r\x1b[Ksimulating", read_until(terminal, b"simulating seed 1: "))

    def test_check_shows_progress_and_erases_it(self):
        os.mkfifo(self.dir / "slow")
        terminal = self.on_terminal(os.path.abspath(BINARY), "check", "slow")
        read_until(terminal, b"reading slow: ")
        (self.dir / "slow").write_bytes((ROOT / "tests/histories/good-register.jsonl").read_bytes())
        self.assertIn(b"\r\x1b[Kslow: ok", read_until(terminal, b"time="))


class MembersWait(unittest.TestCase):
    def test_the_timeout_holds_while_a_node_does_not_answer(self):
        with socket.create_server(("127.0.0.1", 0)) as silent:
            done = run("members", "wait", "-p", silent.getsockname()[1], "--timeout", "200ms",
                       check=False)
        self.assertEqual(done.returncode, 1)
        self.assertIn("timed out after 0.2s", done.stderr)


class SessionLevel(unittest.TestCase):
    def test_cluster_start_takes_it_at_every_start(self):
        cluster = Cluster(3, "--level", "session")
        self.addCleanup(cluster.destroy)
        cluster.stop()
        cluster.start("--level", "session")
        wait_for(lambda: "session" in cluster.ask(2, "KV.LEVEL"), "the level on another node")


class WithCluster(InDirectory):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(3)
        cls.addClassCleanup(cls.cluster.destroy)
        cls.url = f"redis://127.0.0.1:{cls.cluster.port(2)}"

    def test_backup_and_export_name_their_file_in_both_ways(self):
        for subcommand in ("backup", "export"):
            for flags in ((), ("--out",)):
                run(subcommand, "-u", self.url, *flags, self.dir / "file")
                (self.dir / "file").unlink()

    def test_members_wait_returns_before_its_timeout(self):
        run("members", "wait", "-u", self.url, "--timeout", "1h")

    def cli(self, *args, **kwargs):
        return run("cli", "--data", self.cluster.data, *args, cwd=self.dir, **kwargs)

    def test_every_client_takes_every_form_of_address(self):
        (self.dir / "r.rdb").write_bytes(b"REDIS0010\xff" + bytes(8))
        for address in (("-h", "127.0.0.1", "-p", self.cluster.port(2)), ("-u", self.url + "/0"),
                        ("--data", self.cluster.data)):
            for line, expected in {"members list": "voter", "ready --wait 60s": "ready",
                                   "advise": "Observed", "backup --out b": "Backed up",
                                   "export d.rdb --map-db fast=15": "Exported", "cli": "PONG",
                                   "import r.rdb --verify-only": "",
                                   "bench --requests 9 --warm-up 0 --json": "{"}.items():
                done = run(*line.split(), *address, cwd=self.dir, input="ping")
                self.assertIn(expected, done.stdout + done.stderr)

    def test_a_url_logs_in(self):
        self.cluster.ask(2, "ACL", "SETUSER", "ann", "on", ">p@ss/word", "+@all", "~*")
        for login, password in (("ann:p%40ss%2Fword", ""), ("ann", "p@ss/word")):
            done = run("cli", "-u", self.url.replace("//", f"//{login}@"), "acl", "whoami",
                       env={**os.environ, "KVORUM_PASSWORD": password})
            self.assertEqual(done.stdout, '"ann"\n')

    def test_rediss_never_falls_back_to_plain_text(self):
        done = run("cli", "-u", self.url.replace("redis", "rediss"), "ping", check=False)
        self.assertEqual((done.returncode, done.stdout), (1, ""))
        self.assertIn("TLS", done.stderr)

    def test_cli_selects_the_database_and_the_level(self):
        self.cli("-n", "fast", "--level", "all", "set", "chosen", "-n")
        self.assertEqual(run("cli", "-u", self.url + "/fast", "get", "chosen").stdout, '"-n"\n')
        levels = self.cli("--rules", 2015, "--level", 2, "--json", "kv.level").stdout
        self.assertIn("sequential", levels)
        self.assertIn("SELECT 99: ",
                      self.refused("cli", "-u", self.url, "-n", 99, "set", "chosen", 1))
        self.assertIsNone(self.cluster.ask(1, "GET", "chosen"))

    def test_shells_record_a_history_that_check_verifies(self):
        script = ("put x 1\ninsert x 2\nupdate y 3\ninsert y ''\nupdate x a,b\nappend x c\nincr x\n"
                  "get x sequential\ndecrby n 2\nkv.cas n -2 5\nget y\nselect fast\nget x\n")
        for name, operations in (("typed.jsonl", 14), ("typed.csv", 13)):
            self.cli("del", "x", "y", "n")
            self.cli("--record", name, input=script, check=False)
            self.cli("--record", name, input="delete y\nget y\n")
            self.assertIn(f"ok ops={operations} ", run("check", name, cwd=self.dir).stdout)
            self.assertIn("MSET is not recorded",
                          self.cli("--record", name, "mset", "x", 9, check=False).stderr)
            self.cli("--record", name, "get", "x")
            self.assertIn("violation", run("check", name, cwd=self.dir, check=False).stdout)

    def test_a_history_that_cannot_be_written_is_an_error(self):
        address = ("cli", "--data", self.cluster.data)
        self.assertIn("none/h", self.refused(*address, "--record", "none/h", "get", "k"))
        done = self.cli("--record", "/dev/full", "get", "k", check=False)
        self.assertEqual((done.returncode, done.stdout), (1, "(nil)\n"))
        self.assertIn("the recording has stopped", done.stderr)


if __name__ == "__main__":
    unittest.main(verbosity=2)
