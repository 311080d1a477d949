"""Text that stays text: any bytes that are stored come out of every front, log and page so that who
reads them back has the same bytes, and none of them reaches a terminal."""
# Test group: check

import base64
import http.client
import json
import os
import pty
import random
import re
import shutil
import socket
import subprocess
import tempfile
import unittest
import urllib.parse

from harness import BINARY, ROOT, ClusterTest, run

SCENARIO = os.path.join(ROOT, "scenarios",
                        "sequential-not-linearizable.json")
HTTP = 2000  # above the port of Redis clients
MEMCACHED = 3000
PIECES = [b"a", b"=", b"+1", b"-", b"@", b'"', b"'", b"\\", b"%", b"%41", b",", b" ", b"\t", b"\r",
          b"\n", b"\0", b"\x1b[31m", b"\x1b]0;t\x07", b"\x7f", b"\xff", b"\xc3", "ë".encode(),
          "שלום".encode(), "\u202e".encode(), "\u009b31m".encode(), "\ufffd".encode(), b"ff", b"//",
          b"..", b"absent", b"(nil)", b"<b>"]
ESCAPES = {"n": b"\n", "r": b"\r", "t": b"\t", "a": b"\a", "b": b"\b", '"': b'"', "\\": b"\\"}


def awkward(seed, count):
    """Different texts, made of what breaks forms."""
    chance = random.Random(seed)
    texts = set()
    while len(texts) < count:
        texts.add(b"".join(chance.choices(PIECES, k=chance.randint(1, 4))))
    return sorted(texts)


def quoted(data):
    """For the shell."""
    return '"' + "".join(f"\\x{byte:02x}" for byte in data) + '"'


def unquoted(text):
    """What stands between quotation marks, as the shell shows it."""
    assert re.fullmatch(r'"(?:[^"\\]|\\.)*"', text), text
    out, at = b"", 1
    while at < len(text) - 1:
        if text[at] != "\\":
            out, at = out + text[at].encode(), at + 1
        elif text[at + 1] == "x":
            out, at = out + bytes([int(text[at + 2:at + 4], 16)]), at + 4
        else:
            out, at = out + ESCAPES[text[at + 1]], at + 2
    return out


def of_json(value):
    return bytes.fromhex(value["bytes"]) if isinstance(value, dict) else value.encode()


def of_item(item, name):
    return item[name].encode() if name in item else base64.b64decode(item[name + "_base64"])


def of_text(value):
    """Where a form has room for text alone, other bytes are U+FFFD and two hex digits."""
    return re.sub(b"\xef\xbf\xbd([0-9a-f]{2})", lambda found: bytes.fromhex(found[1].decode()),
                  value.encode())


def on_terminal(*args):
    """What a person sees: the output of kvorum on a terminal."""
    ours, theirs = pty.openpty()
    with subprocess.Popen([BINARY, *map(str, args)], stdin=subprocess.DEVNULL, stdout=theirs,
                          stderr=theirs, env={**os.environ, "NO_COLOR": "1"}) as process:
        os.close(theirs)
        out = b""
        while True:
            try:
                out += os.read(ours, 1 << 16)
            except OSError:  # the other end is closed
                break
        os.close(ours)
    return process.returncode, out.replace(b"\r\n", b"\n").decode()


class TextTest(ClusterTest):
    extra = ("--memcached",)

    def assert_harmless(self, text):
        self.assertNotRegex(text, "[\x00-\x09\x0b-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]")

    def script(self, *lines):
        path = os.path.join(self.cluster.dir, "script")
        with open(path, "w", encoding="utf-8") as file:
            file.write("".join(line + "\n" for line in lines))
        return ("cli", "-p", self.cluster.port(2), "--file", path)

    def get(self, path):
        connection = http.client.HTTPConnection("127.0.0.1", self.cluster.port(3) + HTTP,
                                                timeout=20)
        self.addCleanup(connection.close)
        connection.request("GET", path)
        response = connection.getresponse()
        self.assertEqual(response.status, 200, path)
        return response.read()


class Fronts(TextTest):
    def setUp(self):
        super().setUp()
        self.texts = awkward(1, 150)
        self.pairs = dict(zip(self.texts, reversed(self.texts), strict=True))
        with self.cluster.connect(1) as connection:
            for key, value in self.pairs.items():
                self.assertEqual(connection.ask("SET", key, value), "OK")

    def test_http_gives_the_bytes(self):
        for key, value in self.pairs.items():
            name = urllib.parse.quote_from_bytes(key, safe="")
            self.assertEqual(self.get(f"/v1/kv/?key={name}"), value, key)
            self.assertEqual(self.get(f"/v1/kv/{name}"), value, key)
            self.assertEqual(self.get(f"/get?key={name}"), value, key)
            pairs = json.loads(self.get(f"/get-prefix?key={name}"))
            self.assertEqual({of_text(one): of_text(pairs[one]) for one in pairs}, {key: value})
        items = json.loads(self.get("/v1/kv?limit=1000"))["items"]
        self.assertEqual({of_item(item, "key"): of_item(item, "value") for item in items},
                         self.pairs)

    def test_memcached_gives_the_bytes(self):
        with socket.create_connection(("127.0.0.1", self.cluster.port(2) + MEMCACHED), 20) as end:
            answers = end.makefile("rb")
            for key, value in self.pairs.items():
                if re.search(rb"[\x00-\x20\x7f]", key):  # no key of this protocol
                    continue
                end.sendall(b"get %s\r\n" % key)
                self.assertEqual(answers.readline(), b"VALUE %s 0 %d\r\n" % (key, len(value)))
                self.assertEqual(answers.read(len(value) + 7), value + b"\r\nEND\r\n")

    def test_the_shell_gives_the_bytes_and_takes_them_back(self):
        gets = self.script(*(f"get {quoted(key)}" for key in self.pairs))
        lines = run(*gets, "--json").stdout.splitlines()
        self.assertEqual([of_json(json.loads(line)) for line in lines], [*self.pairs.values()])
        code, seen = on_terminal(*gets)
        self.assertEqual(code, 0)
        self.assert_harmless(seen)
        shown = seen.splitlines()
        self.assertEqual([unquoted(line) for line in shown], [*self.pairs.values()])
        run(*self.script(*(f"put copy{i} {text}" for i, text in enumerate(shown))))
        with self.cluster.connect(3) as connection:
            for i, value in enumerate(self.pairs.values()):
                copy = connection.ask("GET", f"copy{i}").encode("utf-8", "surrogateescape")
                self.assertEqual(copy, value)

    def test_a_program_gets_the_lines_of_a_value(self):
        for value in (b"one\ntwo\n", b"\x1b[31m\n\n\xff\n"):
            self.cluster.ask(1, "SET", "lines", value)
            done = subprocess.run([BINARY, "cli", "-p", str(self.cluster.port(1)), "get", "lines"],
                                  capture_output=True, timeout=60, check=True)
            self.assertEqual(done.stdout, value)

    def test_errors_names_and_logs_reach_no_terminal(self):
        red = "\x1b[31m\u202e"
        for args in (("cli", "-p", self.cluster.port(1), "no" + red), ("check", "no" + red),
                     ("run", "no" + red), ("no" + red,), ("cli", "--config", red, "get", "k"),
                     ("cli", "-p", self.cluster.port(1), "show-all"),
                     ("cli", "-p", self.cluster.port(1), "dump")):
            _, seen = on_terminal(*args)
            self.assertTrue(seen)
            self.assert_harmless(seen)
        self.cluster.ask(1, "KV.SEND", "*", red + "\nforged")
        with open(os.path.join(self.cluster.data, "node1.log"), encoding="utf-8") as log:
            text = log.read()
        self.assertIn("forged", text)
        self.assertNotRegex(text, "(?m)\x1b|^forged")


class Runs(unittest.TestCase):
    """The scenario's client reads an old value, a moment after another one wrote the new one."""

    def setUp(self):
        self.dir = tempfile.mkdtemp(prefix="kvorum-text-")
        self.addCleanup(shutil.rmtree, self.dir, ignore_errors=True)

    def play(self, key, old, new):
        with open(SCENARIO, encoding="utf-8") as file:
            scenario = json.load(file)
        del scenario["expect"]
        names = {"x": key, "1": old, "2": new}
        for client in scenario["clients"]:
            for request in client["requests"]:
                for part in ("key", "value"):
                    if part in request:
                        request[part] = names[request[part]]
        scenario["clients"][1]["requests"].insert(3, {"type": "sleep", "ms": 5})
        path = os.path.join(self.dir, "scenario.json")
        with open(path, "w", encoding="utf-8") as file:
            json.dump(scenario, file)
        out = os.path.join(self.dir, "out")
        run("run", path, "--sim", "--seed", 1, "--quiet", "--out", out)
        return out

    def read(self, *path):
        with open(os.path.join(self.dir, "out", *path), encoding="utf-8", newline="\n") as file:
            return file.read()

    def test_a_run_is_judged_alike_by_each_of_its_logs(self):
        texts = [text.decode() for text in awkward(2, 60)
                 if text.decode(errors="ignore").encode() == text]
        for key, old, new in zip(texts[::3], texts[1::3], texts[2::3], strict=False):
            with self.subTest(key=key, old=old, new=new):
                out = self.play(key, old, new)
                history = [json.loads(line) for line in self.read("history.jsonl").splitlines()]
                puts = [of_text(one["value"]).decode() for one in history if one["op"] == "put"]
                self.assertEqual(puts, [old, new])
                rows = [line.split(",") for node in (1, 2, 3)
                        for line in self.read(f"output_log{node}.txt").splitlines()]
                self.assertEqual({urllib.parse.unquote(row[3]) for row in rows}, {key})
                self.assertEqual([urllib.parse.unquote(row[6]) for row in rows
                                  if row[2] == "put" and row[5] == "req"], [old, new])
                logs = [os.path.join(out, f"output_log{node}.txt") for node in (1, 2, 3)]
                for model, code in (("linearizable", 1), ("sequential", 0)):
                    for files in (os.path.join(out, "history.jsonl"),), ("--together", *logs):
                        done = run("check", "--model", model, *files, check=False)
                        self.assertEqual(done.returncode, code, (files, done.stdout, done.stderr))

    def test_each_kind_of_request_is_in_the_logs(self):
        requests = [{"type": "put", "key": "a,\"", "value": "="},
                    {"type": "cas", "key": "a,\"", "expect": "=", "value": ""},
                    {"type": "cas", "key": "a,\"", "expect": "=", "value": "1"},
                    {"type": "append", "key": "a,\"", "value": "\n"},
                    {"type": "get", "key": "a,\""},
                    {"type": "incr", "key": "n", "by": 3}, {"type": "incr", "key": "n"},
                    {"type": "get", "key": "n"}, {"type": "delete", "key": "n"},
                    {"type": "get", "key": "n"}]
        path = os.path.join(self.dir, "scenario.json")
        with open(path, "w", encoding="utf-8") as file:
            json.dump({"clients": [{"node": 1, "requests": requests}]}, file)
        out = os.path.join(self.dir, "out")
        run("run", path, "--sim", "--seed", 1, "--quiet", "--out", out)
        for name in ("history.jsonl", "output_log1.txt"):
            done = run("check", os.path.join(out, name))
            self.assertRegex(done.stdout, rf"{name}: ok ops={len(requests)} ")

    def test_its_page_shows_the_values(self):
        self.play('"a"\n=b', "<b>\x1b", "שלום \\")
        page = self.read("report.html")
        data = json.loads(re.search('id="data">(.*?)</script>', page, re.DOTALL)[1])
        shown = {op[6] for op in data["ops"] if op[6] is not None}
        self.assertEqual({unquoted(value).decode() for value in shown}, {"<b>\x1b", "שלום \\"})
        self.assertEqual([unquoted(key).decode() for key in data["keys"]], ['"a"\n=b'])


class Names(unittest.TestCase):
    def test_a_scenarios_name_leads_out_of_no_folder(self):
        with tempfile.TemporaryDirectory() as outside:
            inside = os.path.join(outside, "a", "b")
            os.makedirs(inside)
            for name in ("../../up", "..", ".", "", "a/../../..", "..\0/x"):
                path = os.path.join(outside, "scenario.json")
                with open(path, "w", encoding="utf-8") as file:
                    json.dump({"name": name, "clients": [{"requests": [
                        {"type": "put", "key": "a", "value": 1}]}]}, file)
                done = run("run", path, "--sim", check=False, cwd=inside)
                self.assertEqual(done.returncode, 2, (name, done.stdout, done.stderr))
                self.assertEqual((sorted(os.listdir(outside)), os.listdir(inside)),
                                 (["a", "scenario.json"], []), name)


class Tables(TextTest):
    def test_search_and_dump_are_tables_on_a_terminal(self):
        script = self.script(r'put k "a\x1b[2J"', "get k", "search k", "dump")
        code, out = on_terminal(*script)
        self.assertEqual(code, 0)
        self.assert_harmless(out)
        self.assertRegex(out, r'NODE +VERSION +EXPIRES +VALUE\n(\d .*\n){3}'
                              r'KEY +VERSION +EXPIRES +VALUE\n"k" +\S+ +never +"a\\x1b')
        self.assertNotIn("VERSION", run(*script).stdout)


if __name__ == "__main__":
    unittest.main()
