"""The shell's own words with real processes: ordered and leaderless, scripts, dying nodes."""
# Test group: check

import json
import os
import pty
import re
import signal
import socket
import subprocess
import threading
import unittest

from utilities.command_line_test import read_until
from harness import BINARY, ClusterTest, read_raw, run, wait_for

FAST = "SELECT fast\n"


class Shell:
    """`kvorum cli` reading what we type, one line at a time."""

    def __init__(self, *args):
        self.process = subprocess.Popen([BINARY, "cli", *map(str, args)], stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        self.out, self.err = [], []
        self.readers = [threading.Thread(target=self.collect, args=(stream, lines), daemon=True)
                        for stream, lines in ((self.process.stdout, self.out),
                                              (self.process.stderr, self.err))]
        for reader in self.readers:
            reader.start()

    @staticmethod
    def collect(stream, lines):
        for line in stream:
            lines.append(line)

    def type(self, line):
        self.process.stdin.write(line + "\n")
        self.process.stdin.flush()

    def answered(self, count):
        """Waits for so many lines of output; gives the last of them."""
        wait_for(lambda: len(self.out) >= count, f"line {count} of {self.out}")
        return self.out[count - 1].rstrip("\n")

    def end(self):
        self.process.stdin.close()
        code = self.process.wait(timeout=120)
        for reader in self.readers:
            reader.join()
        self.process.stdout.close()
        self.process.stderr.close()
        return code, [line.rstrip("\n") for line in self.out], [line.rstrip("\n")
                                                               for line in self.err]


class DroppingProxy:
    """Stands before a node. The reply to the first request with `marker` in it is lost: the node
    has done it, the client's connection ends, and nobody is served any more."""

    def __init__(self, port, marker):
        self.to, self.marker = port, marker
        self.door = socket.create_server(("127.0.0.1", 0))
        self.port = self.door.getsockname()[1]
        self.dropped = False
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self):
        client, _ = self.door.accept()
        with client, socket.create_connection(("127.0.0.1", self.to)) as node:
            requests, replies = client.makefile("rb"), node.makefile("rb")
            while data := read_raw(requests):
                node.sendall(data)
                reply = read_raw(replies)
                if self.marker in data:
                    self.dropped = True
                    self.door.close()
                    return
                client.sendall(reply)


class ShellTest(ClusterTest):
    def cli(self, node, script, *flags):
        """Runs a script; exit code, lines of stdout, lines of stderr."""
        done = run("cli", "-p", self.cluster.port(node), "--data", self.cluster.data, *flags,
                   input=script, check=False)
        return done.returncode, done.stdout.splitlines(), done.stderr.splitlines()

    def settled(self, *words):
        """Until every node has this key in its own rows."""
        wait_for(lambda: all(words[0] in self.cli(node, words[1] + "show-all\n")[1]
                             for node in (1, 2, 3)), words[0])

    def has_unread_bytes(self, node):
        """Whether a client's request lies unread before the node."""
        want = f":{self.cluster.port(node):04X}"
        with open("/proc/net/tcp", encoding="ascii") as table:
            for line in table.readlines()[1:]:
                words = line.split()
                if words[1].endswith(want) and words[3] == "01" and not words[4].endswith("0" * 8):
                    return True
        return False

    def config_with(self, node, port):
        """A cluster.toml in which that node's clients are served at another port."""
        with open(os.path.join(self.cluster.data, "cluster.toml"), encoding="utf-8") as file:
            text = file.read()
        path = os.path.join(self.cluster.dir, "proxied.toml")
        with open(path, "w", encoding="utf-8") as file:
            file.write(re.sub(rf"\b{self.cluster.port(node)}\b", str(port), text, count=1))
        return path


class Words(ShellTest):
    def test_all_of_them_where_there_is_one_order(self):
        code, out, err = self.cli(1, "insert k 1\ninsert k 2\nupdate k 3\nget k\nget k sequential\n"
                                     "update none 1\ndelete none\nget none\nput p 'two words' all\n"
                                     "put p 'two words' quorum\nget p\n")
        self.assertEqual(code, 1)
        self.assertEqual(out, ["OK", "OK", '"3"', '"3"', "(nil)", "OK", '"two words"'])
        self.assertEqual(len(err), 4, err)
        self.assertEqual(err[0], 'line 2: (error) REFUSED "k" exists already; use update')
        self.assertEqual(err[1], 'line 6: (error) REFUSED "none" does not exist; use insert')
        self.assertEqual(err[2], 'line 7: (error) REFUSED "none" does not exist')
        self.assertRegex(err[3], "^line 9: .*LEVEL")
        self.settled('"k" => "3"', "")
        self.assertEqual(self.cli(2, "show-all\n")[1], ['"k" => "3"', '"p" => "two words"'])
        self.assertIn('"two words"', "\n".join(self.cli(2, "dump\n")[1]))
        self.assertEqual(sum('"3"' in line for line in self.cli(2, "search k\n")[1]), 3)
        self.assertIn('"leader"', "\n".join(self.cli(2, "where k\n")[1]))
        self.assertEqual(self.cli(3, "delete k\ndelete p\nshow-all\nget k\nexit\nget k\n"),
                         (0, ["OK", "OK", "(no pairs)", "(nil)"], []))

    def test_all_of_them_where_there_is_none(self):
        checked = "OK (checked, not atomic)"
        code, out, err = self.cli(1, FAST + "insert k 1 all\ninsert k 2\nupdate k 3 all\n"
                                     "get k one\nupdate none 1\ndelete none\nput p x 9\nget p 9\n"
                                     "get p linearizable\n")
        self.assertEqual(code, 1)
        self.assertEqual(out, ["OK", checked, checked, '"3"', "OK", '"x"'])
        self.assertEqual([line.split(" (error) ")[0] for line in err],
                         ["line 3:", "line 6:", "line 7:", "line 10:"])
        self.assertIn("use update", err[0])
        self.assertIn("use insert", err[1])
        self.assertIn("LEVEL", err[3])
        self.assertEqual(self.cli(2, FAST + "show-all\n")[1], ["OK", '"k" => "3"', '"p" => "x"'])
        self.assertEqual(sum('"3"' in line for line in self.cli(3, FAST + "search k\n")[1]), 3)
        self.assertIn('"nodes"', "\n".join(self.cli(3, FAST + "where k\n")[1]))
        self.assertEqual(self.cli(3, FAST + "delete k all\nget k all\nshow-all\n"),
                         (0, ["OK", checked, "(nil)", '"p" => "x"'], []))

    def test_levels_by_number_under_both_rules(self):
        receipt = "{} k{}\nKV.RECEIPT\n"

        def asked(script, *flags):
            out = "\n".join(self.cli(1, script, *flags)[1])
            return re.search(r'"asked"\n *\d+\) "([^"]*)"', out).group(1)
        self.assertEqual(asked(FAST + receipt.format("get", " 1")), "one")
        self.assertEqual(asked(FAST + receipt.format("put", " v 9")), "all")
        rules = ("--rules", "2015")
        self.assertEqual(asked(receipt.format("get", " 1"), *rules), "linearizable")
        self.assertEqual(asked(receipt.format("get", " 2"), *rules), "sequential")
        self.assertEqual(asked(FAST + receipt.format("get", " 3"), *rules), "one")
        self.assertEqual(asked(FAST + receipt.format("put", " v 4"), *rules), "w=2,r=2")
        self.assertEqual(self.cli(1, "get k 9\n", *rules)[0], 1)
        self.assertNotEqual(self.cli(1, "get k 1\n", "--rules", "2014")[0], 0)

    def test_wrong_words_get_a_line_and_the_shell_goes_on(self):
        code, out, err = self.cli(1, "put k\nget k 5\nnosuch\nupdate\ndelay x\nbcast\n"
                                     "send 9 hi\nput k v\n")
        self.assertEqual((code, out), (1, ["OK"]))
        self.assertEqual(err[0], "line 1: (error) ERR usage: put key value [level]")
        self.assertIn("bad level '5'", err[1])
        self.assertIn("unknown command 'nosuch'", err[2])
        self.assertEqual(err[3:-1], ["help lists the commands",
                                     "line 4: (error) ERR usage: update key value [level]",
                                     "line 5: (error) ERR usage: delay milliseconds",
                                     "line 6: (error) ERR usage: bcast text"])
        self.assertIn("no node '9'", err[-1])

    def test_blocking_commands_wait_for_data(self):
        self.cluster.ask(1, "XGROUP", "CREATE", "events", "group", "$", "MKSTREAM")
        for command, push in (("BLPOP jobs 0", "RPUSH jobs awaited"),
                              ("BLMOVE jobs taken LEFT LEFT 100", "RPUSH jobs awaited"),
                              ("XREADGROUP GROUP group one BLOCK 0 STREAMS events >",
                               "XADD events * field awaited")):
            shell = Shell("-p", self.cluster.port(1))
            shell.type(command)
            wait_for(lambda: "blocked_clients:1" in self.cluster.ask(1, "INFO", "clients"), command)
            self.cluster.ask(2, *push.split())
            code, out, _ = shell.end()
            self.assertEqual(code, 0)
            self.assertIn("awaited", "".join(out))
        self.cluster.ask(1, "DEL", "events", "taken")

    def test_json_is_one_value_a_line(self):
        _, out, _ = self.cli(1, "insert k 1\ninsert k 1\nshow-all\nput k\ndelay 1\nget none\n"
                                "send 1 hi\n", "--json")
        values = [json.loads(line) for line in out]
        self.assertEqual(values[0], "OK")
        self.assertIn("use update", values[1]["error"])
        self.assertEqual(values[2], {"k": "1"})
        self.assertIn("usage", values[3]["error"])
        self.assertEqual(values[4:6], ["OK", None])
        self.assertEqual(values[6][0][0], 1)


class Output(ShellTest):
    def test_a_pipe_gets_tables_only_on_request(self):
        self.cli(1, "put k v\n")
        for command, first in (("dump", "KEY"), ("search k", "NODE")):
            self.assertRegex(self.cli(1, command, "--table")[1][0], f"^{first} +VERSION")
            self.assertRegex(self.cli(1, command)[1][0], r"^1\) ")
        self.assertEqual(self.cli(1, "dump", "--table", "--json")[0], 2)

    def test_search_compares_vector_clocks_but_only_in_its_table(self):
        self.cli(1, "put k v all", "-n", "fast")
        for command in ("search k", "KV.SEARCH k VECTORS"):
            self.assertRegex("\n".join(self.cli(2, command, "-n", "fast", "--table")[1]),
                             r"\nNODE +VECTOR CLOCK +COMPARED(\n\d +\{n1:\d+\} +equal){3}$")
        self.assertEqual(self.cli(2, "search k", "-n", "fast")[1],
                         self.cli(2, "KV.SEARCH k", "-n", "fast")[1])
        self.assertNotIn("VECTOR", "".join(self.cli(1, "put k v\nsearch k", "--table")[1]))

    def test_kv_search_keeps_the_entries_of_a_mergeable_value(self):
        wait_for(lambda: self.cluster.ask(1, "KV.KEYSPACE", "CREATE", "merged", "leaderless",
                                          "conflict=merge"), "a keyspace")
        wait_for(lambda: self.cli(1, "KV.AT all INCRBY n 5", "-n", "merged")[0] == 0, "a write")
        lines = self.cli(1, "KV.SEARCH n VECTORS", "-n", "merged", "--table")[1]
        self.assertRegex("\n".join(lines), r'(?s)^1\) .* 7\) .*"total"')

    def test_maps_are_tables_and_lists_are_not(self):
        def table(command):
            return self.cli(1, command, "--table")[1]
        self.cli(1, "HSET h f 'a b' long 1\nRPUSH l a b")
        self.assertEqual(table("KV.AT lease HGETALL h"), ['f     "a b"', "long  1"])
        self.assertEqual(table("LRANGE l 0 -1"), ['1) "a"', '2) "b"'])
        self.assertEqual(table("KV.KEYSPACE LIST")[0], '1) "main"')
        self.assertIn("nodes      [1, 2, 3]", table("where k"))
        self.assertEqual([line.split()[0] for line in table("KV.KEYSPACE LIST VERBOSE")],
                         ["NAME", "main", "fast"])

    def test_the_prompt_shows_the_keyspace_and_a_transaction(self):
        terminal, device = pty.openpty()
        self.addCleanup(os.close, terminal)
        self.addCleanup(os.close, device)
        shell = self.enterContext(subprocess.Popen(
            [BINARY, "cli", "-p", str(self.cluster.port(1))], stdin=device, stdout=device,
            env={**os.environ, "HOME": self.cluster.dir}))
        self.addCleanup(shell.kill)
        for typed, prompt in (("", ""), (FAST, "[fast]"), ("SELECT 0\n", ""), ("MULTI\n", "(TX)")):
            os.write(terminal, typed.encode())
            read_until(terminal, f":{self.cluster.port(1)}{prompt}> ".encode())

    def test_help_lists_levels_that_exist_and_bounded_asks_for_its_duration(self):
        levels = [line.split()[0] for line in self.cli(1, "help levels")[1] if line[:1] == " "]
        self.assertIn("bounded:1s", levels)
        for level in levels:
            self.assertIn(level, self.cli(1, "KV.AT strong GET k")[2][0])
        for command in ("KV.AT bounded GET k", "get k bounded:5"):
            self.assertIn("needs a duration", self.cli(1, command)[2][0])

    def test_a_misspelled_level_gets_suggestions_that_the_keyspace_serves(self):
        for keyspace, served, refused in (("main", "linearizable", "all"),
                                          ("fast", "quorum", "linearizable")):
            for flags, script in (((), "get k qourum"), (("--level", "qourum"), "")):
                error = self.cli(1, script, "-n", keyspace, *flags)[2][0]
                suggested = error.split("try ")[1].split(";")[0].split(", ")
                self.assertIn(served, suggested)
                self.assertNotIn(refused, suggested)
                for level in suggested:
                    self.assertEqual(self.cli(1, f"get k {level.split()[0]}", "-n", keyspace)[0], 0)
        self.assertRegex(self.cli(1, "KV.AT qourum GET k", "-n", "fast")[2][0], "try .*quorum")

    def test_conditional_commands_are_queued_in_a_transaction(self):
        code, out, _ = self.cli(1, "MULTI\ninsert k 1\nget k 5\ndelete k\nEXEC\n")
        self.assertEqual((code, out), (1, ["OK", "QUEUED", "QUEUED", "1) OK", "2) (integer) 1"]))


class Replicas(ShellTest):
    CHECKED = (0, ["OK (checked, not atomic)"], [])

    def test_an_isolated_node_lists_its_own_stale_keys(self):
        self.cli(1, "put k stale\n")
        self.settled('"k" => "stale"', "")
        self.cluster.ask(1, "KV.FAULT", "cut", 3, "*")
        wait_for(lambda: self.cluster.ask(1, "SET", "k", "new"), "a leader in the majority")
        for flags in ((), ("--level", "linearizable")):
            self.assertEqual(self.cli(3, "show-all", *flags), (0, ['"k" => "stale"'], []))
            self.assertIn('"stale"', "".join(self.cli(3, "dump", *flags)[1]))

    def write_past_node_3(self, keyspace):
        """Only the periodic repair, or a read, brings the key to node 3."""
        for node in (1, 2):
            self.cluster.ask(1, "KV.FAULT", "drop", node, 3, "100%", "oneway")
        self.assertEqual(self.cli(1, "put k v quorum", "-n", keyspace)[0], 0)
        self.cluster.ask(1, "KV.FAULT", "reset")

    def test_delete_covers_versions_that_its_node_has_not_received(self):
        for conflict in ("lww", "siblings", "lexical", "merge"):
            with self.subTest(conflict=conflict):
                self.cluster.ask(1, "KV.KEYSPACE", "CREATE", conflict, "leaderless",
                                 f"conflict={conflict}")
                wait_for(lambda name=conflict: self.cli(3, "get k all", "-n", name)[0] == 0, "it")
                self.write_past_node_3(conflict)
                self.assertEqual(self.cli(3, "delete k", "-n", conflict), self.CHECKED)
                self.assertEqual(self.cli(3, "get k all", "-n", conflict)[1], ["(nil)"])

    def test_delete_of_a_missing_key_is_refused_and_still_leaves_a_tombstone(self):
        self.cli(1, "SET expired v PXAT 1000", "-n", "fast")
        self.cluster.kill(2)
        for key in ("none", "none", "expired"):
            code, _, err = self.cli(1, f"delete {key}", "-n", "fast")
            self.assertEqual((code, err), (1, [f'line 1: (error) REFUSED "{key}" does not exist']))
        self.assertIn("deleted", "".join(self.cli(1, "search none", "-n", "fast")[1]))

    def test_delete_is_recorded_and_needs_no_permission_to_search(self):
        path = os.path.join(self.cluster.dir, "history.jsonl")
        self.cli(1, "put k v\ndelete k\nget k\n", "-n", "fast", "--record", path)
        self.assertIn("ok ops=3 ", run("check", path).stdout)
        self.cluster.ask(1, "ACL", "SETUSER", "u", "on", ">p", "~*", "+@all", "-kv.search")
        self.assertEqual(self.cli(1, "AUTH u p\nput k v\ndelete k\nget k\n", "-n", "fast"),
                         (0, ["OK", "OK", *self.CHECKED[1], "(nil)"], []))


class Scripts(ShellTest):
    def test_a_file_with_a_delay_runs_in_order_and_gives_the_exit_code(self):
        path = os.path.join(self.cluster.dir, "script")

        def run_file(text):
            with open(path, "w", encoding="utf-8") as file:
                file.write(text)
            return self.cli(1, "", "--file", path)
        self.assertEqual(run_file("put x 1\n# a comment\ndelay 10\nget x\n"),
                         (0, ["OK", "OK", '"1"'], []))
        self.assertEqual(run_file("insert x 1\nget x\n")[:2], (1, ['"1"']))
        missing = self.cli(1, "", "--file", path + ".none")
        self.assertEqual(missing[0], 2)
        self.assertIn("No such file", missing[2][0])

    def test_lines_typed_during_a_delay_run_after_it(self):
        shell = Shell("-p", self.cluster.port(1))
        for line in ("put x 1", "delay 100", "put x 2", "get x"):
            shell.type(line)
        self.assertEqual(shell.end(), (0, ["OK", "OK", "OK", '"2"'], []))

    def test_one_command_on_the_command_line(self):
        def cli(*words):
            return run("cli", "-p", self.cluster.port(2), *words, check=False)
        self.assertEqual(cli("insert", "k", "v").stdout, "OK\n")
        self.assertEqual(cli("insert", "k", "v").returncode, 1)
        self.assertEqual(cli("get", "k", "linearizable").stdout, '"v"\n')


class Texts(ShellTest):
    def log(self, node):
        with open(os.path.join(self.cluster.data, f"node{node}.log"), encoding="utf-8") as file:
            return file.read()

    def test_they_arrive_in_the_logs_with_the_times_of_both_ends(self):
        wait_for(lambda: self.cli(1, "bcast ready\n")[1][2].startswith("node 3: sent"), "the links")
        code, out, _ = self.cli(1, "send 2 hello you\n")
        self.assertEqual(code, 0)
        times = re.fullmatch(r"node 2: sent \S+Z, arrived \S+Z \(-?\d+ ms\)", out[0])
        self.assertTrue(times, out)
        wait_for(lambda: "message from node 1: hello you (sent at " in self.log(2), "the line")
        self.assertNotIn("hello you", self.log(3))
        self.assertRegex(self.cli(1, "Send Hello C\n", "--rules", "2015")[1][0], "^node 3: sent")
        self.assertEqual([line[:7] for line in self.cli(3, "bcast all of you\n")[1]],
                         ["node 1:", "node 2:", "node 3:"])
        for node in (1, 2, 3):
            wait_for(lambda at=node: "message from node 3: all of you" in self.log(at), "the line")

    def test_they_are_subject_to_faults_on_the_links(self):
        self.assertEqual(self.cluster.ask(1, "KV.FAULT", "hold", "1", "2", "oneway"), "OK")
        self.assertEqual(self.cli(1, "send 2 held\n")[1], ["node 2: silent"])
        self.assertNotIn("held", self.log(2))
        self.assertEqual(self.cluster.ask(1, "KV.FAULT", "release", "1", "2", "oneway"), "OK")
        wait_for(lambda: "message from node 1: held (sent at " in self.log(2), "what was held")
        self.cluster.kill(3)
        wait_for(lambda: self.cli(1, "send 3 x\n")[1] == ["node 3: down"], "node 3 to be missed")


class LearnedMembers(ShellTest):
    """The shell is given one address and no cluster.toml."""

    MOVED = "(node 2 is unreachable; now connected to node 3)"

    def started(self, *lines):
        shell = Shell("-p", self.cluster.port(2), "--json")
        for line in lines:
            shell.type(line)
        shell.answered(len(lines))
        return shell

    def test_the_login_keyspace_and_level_are_kept(self):
        self.cluster.ask(2, "ACL", "SETUSER", "app", "on", ">pw", "~*", "+@all", "-@admin")
        self.cluster.ask(2, "ACL", "SETUSER", "default", "-kv.members", "-info")
        shell = self.started("PING", "AUTH app pw", "SELECT fast", "KV.LEVEL quorum", "put k v")
        self.cluster.kill(2)
        shell.type("get k\nACL WHOAMI\nKV.LEVEL")
        code, out, err = shell.end()
        self.assertEqual((code, out[5:], err), (
            0, ['"v"', '"app"', '["read","quorum","write","quorum"]'], [self.MOVED]))

    def test_a_user_without_dangerous_commands_fails_over(self):
        self.cluster.ask(2, "ACL", "SETUSER", "default", "-@dangerous")
        shell = self.started("PING")
        self.cluster.kill(2)
        shell.type("PING")
        self.assertEqual(shell.end()[2], [self.MOVED])

    def test_a_write_whose_reply_was_lost_takes_effect_once(self):
        for keyspace, write, expected in (("main", "APPEND", ["(integer) 1", '"x"']),
                                          ("fast", "SET", ['"x"'])):
            proxy = DroppingProxy(self.cluster.port(2), f"{write}\r\n".encode())
            shell = Shell("-p", proxy.port, "-n", keyspace, "--level", "quorum")
            shell.type(f"{write} k x\nget k")
            _, out, err = shell.end()
            self.assertEqual(out, expected)
            self.assertIn("UNKNOWN" if keyspace == "fast" else "was repeated", err[0])

    def test_a_frozen_member_is_skipped(self):
        shell = self.started("PING")
        self.cluster.signal(3, signal.SIGSTOP)
        self.addCleanup(self.cluster.signal, 3, signal.SIGCONT)
        self.cluster.kill(2)
        shell.type("PING")
        self.assertEqual(shell.end()[2], ["(node 2 is unreachable; now connected to node 1)"])

    def test_another_cluster_at_a_members_address_is_skipped(self):
        shell = self.started("PING")
        self.cluster.kill(3)
        other = os.path.join(self.cluster.dir, "other")
        self.addCleanup(run, "cluster", "stop", "--data", other)
        run("cluster", "start", "--nodes", 1, "--base-port", self.cluster.port(3), "--data", other,
            "--detach")
        self.cluster.kill(2)
        shell.type("PING")
        self.assertEqual(shell.end()[2], ["(node 2 is unreachable; now connected to node 1)"])


class FailOver(ShellTest):
    def shell(self, node, *flags):
        return Shell("-p", self.cluster.port(node), *(flags or ("--data", self.cluster.data)))

    def back(self, node):
        self.cluster.restart(node)
        wait_for(lambda: self.cluster.ask(node, "SET", "k", "v") == "OK", "the node to serve")

    def test_between_commands_it_moves_to_the_next_id_and_wraps_round(self):
        self.cluster.ask(1, "SET", "k", "v")
        for node, following in ((2, 3), (3, 1)):
            with self.subTest(node=node):
                shell = self.shell(node)
                shell.type("get k")
                self.assertEqual(shell.answered(1), '"v"')
                self.cluster.kill(node)
                shell.type("get k")
                shell.type("append k w")
                shell.type("get k")
                code, out, err = shell.end()
                self.assertEqual((code, out), (0, ['"v"', '"v"', "(integer) 2", '"vw"']))
                self.assertEqual(
                    err, [f"(node {node} is unreachable; now connected to node {following})"])
                self.back(node)

    def test_a_command_that_a_dying_node_never_answers_is_repeated_on_the_next(self):
        self.cluster.ask(2, "SET", "k", "v")
        for command, reply in (("get k", '"v"'), ("append n w", "(integer) 1"),
                               ("update n x", "OK")):
            with self.subTest(command=command):
                shell = self.shell(2)
                shell.type("put other 1")  # and has its request id
                self.assertEqual(shell.answered(1), "OK")
                self.cluster.signal(2, signal.SIGSTOP)
                shell.type(command)
                wait_for(lambda: self.has_unread_bytes(2), "the request at the node")
                self.cluster.signal(2, signal.SIGKILL)
                self.assertEqual(shell.end(), (
                    0, ["OK", reply],
                    ["(node 2 is unreachable; now connected to node 3; the command was repeated)"]))
                self.back(2)
        self.assertEqual(self.cluster.ask(1, "GET", "n"), "x")

    def test_a_write_whose_reply_was_lost_is_not_done_twice(self):
        for command, reply, key, value in (("append a x", "(integer) 1", "a", "x"),
                                           ("incr i", "(integer) 1", "i", "1"),
                                           ("insert n x", "OK", "n", "x"),
                                           ("KV.AT quorum incr q", "(integer) 1", "q", "1")):
            with self.subTest(command=command):
                proxy = DroppingProxy(self.cluster.port(2), f"\r\n{key}\r\n".encode())
                shell = Shell("-p", proxy.port, "--config", self.config_with(2, proxy.port))
                shell.type(command)
                self.assertEqual(shell.end(), (
                    0, [reply],
                    ["(node 2 is unreachable; now connected to node 3; the command was repeated)"]))
                self.assertTrue(proxy.dropped)
                self.assertEqual(self.cluster.ask(1, "GET", key), value)

    def test_a_leaderless_write_whose_reply_was_lost_is_unknown_and_not_repeated(self):
        for command in ("put u x", "delete u"):
            with self.subTest(command=command):
                marker = b"\r\nSET\r\n" if command.startswith("put") else b"\r\nDEL\r\n"
                proxy = DroppingProxy(self.cluster.port(2), marker)
                shell = Shell("-p", proxy.port, "--config", self.config_with(2, proxy.port))
                for line in ("SELECT fast", "KV.LEVEL all", command, "get u"):
                    shell.type(line)
                code, out, err = shell.end()
                self.assertEqual(code, 1)
                self.assertEqual(out, ["OK", "OK", '"x"' if command == "put u x" else "(nil)"])
                self.assertRegex(err[0], "^line 3: .*UNKNOWN.*it may have taken effect")
                self.assertEqual(err[1:], ["(node 2 is unreachable; now connected to node 3)"])

    def test_a_leaderless_write_that_was_not_sent_goes_to_the_next(self):
        shell = self.shell(2)
        shell.type("SELECT fast")
        shell.type("put k 1 all")
        self.assertEqual(shell.answered(2), "OK")
        self.cluster.kill(2)
        shell.type("put k 2 quorum")
        shell.type("get k quorum")
        self.assertEqual(shell.end(), (0, ["OK", "OK", "OK", '"2"'],
                                       ["(node 2 is unreachable; now connected to node 3)"]))

    def test_a_transaction_is_one_on_the_next_node_too(self):
        shell = self.shell(2)
        shell.type("put k 1")
        shell.type("MULTI")
        self.assertEqual(shell.answered(2), "OK")
        self.cluster.kill(2)
        for line in ("put k 2", "EXEC", "get k"):
            shell.type(line)
        self.assertEqual(shell.end(), (0, ["OK", "OK", "QUEUED", "1) OK", '"2"'],
                                       ["(node 2 is unreachable; now connected to node 3)"]))

    def test_what_a_dead_node_watched_lets_nothing_through(self):
        shell = self.shell(2)
        for line in ("put w 1", "WATCH w", "MULTI"):
            shell.type(line)
        self.assertEqual(shell.answered(3), "OK")
        self.cluster.kill(2)
        shell.type("put w 2\nput w 3\nEXEC\nget w")  # in one write: the shell exits at the first
        code, out, err = shell.end()
        self.assertEqual((code, out), (1, ["OK", "OK", "OK"]))
        self.assertRegex(err[0], "^line 4: .*the connection was lost, and with it any transaction")
        self.assertEqual(self.cluster.ask(1, "GET", "w"), "1")

    def test_the_leaders_death_under_a_load_of_increments(self):
        leader = self.cluster.leader()
        shell = self.shell(leader)
        for _ in range(50):
            shell.type("incr n")
        self.assertEqual(shell.answered(1), "(integer) 1")
        self.cluster.signal(leader, signal.SIGKILL)
        for _ in range(50):
            shell.type("incr n")
        _, out, err = shell.end()
        unknown = sum("UNKNOWN" in line for line in err)
        refused = sum("(error)" in line for line in err) - unknown
        value = int(self.cluster.ask(leader % 3 + 1, "GET", "n"))
        self.assertGreaterEqual(value, len(out))
        self.assertLessEqual(value, 100 - refused)
        self.assertEqual(len(set(out)), len(out), "an increment was answered twice")


if __name__ == "__main__":
    unittest.main(verbosity=2)
