"""Every subcommand refuses a file in another encoding, or beyond its limits, and names it."""
# Test group: everyday

import gzip
import os
import pty
import resource
import select
import struct
import subprocess
import unittest

from harness import BINARY, ClusterTest, run

DEEP = "[" * 100_000 + "]" * 100_000


class InputFiles(ClusterTest):
    nodes = 1

    def write(self, data):
        path = os.path.join(self.cluster.dir, "input")
        with open(path, "wb") as file:
            file.write(data if isinstance(data, bytes) else data.encode())
        return path

    def readers(self):
        """The arguments before the file, for each subcommand that reads text."""
        scratch = os.path.join(self.cluster.dir, "scratch")
        return {"check": ("check",),
                "audit": ("check", "-m", "positions"),
                "cli": ("cli", "-p", self.cluster.port(1), "--file"),
                "run": ("run", "--sim", "--out", scratch),
                "sim": ("sim", "--scenario"),
                "server": ("server", "--node", 1, "--data", scratch, "--config"),
                "links": ("cluster", "start", "--data", scratch, "--links")}

    def assert_refused(self, reader, path, text, **options):
        done = subprocess.run([BINARY, *map(str, self.readers()[reader]), path],
                              capture_output=True, text=True, timeout=60, check=False, **options)
        self.assertEqual(done.returncode, 2, (reader, done.stderr))
        self.assertIn(path, done.stderr, reader)
        self.assertIn(text, done.stderr, reader)

    def test_other_encodings_are_not_read_in_part(self):
        text = "SET a 1\nSET b Zoë\n"
        cases = [(text.encode(encoding), "convert it to UTF-8")
                 for encoding in ("utf-16", "utf-16-le", "utf-16-be", "utf-32", "latin-1")]
        for data, why in cases + [(b"SET a 1\rSET b 2\r", "convert them to LF")]:
            for reader in self.readers():
                self.assert_refused(reader, self.write(data), why)
        self.assertEqual(self.cluster.ask(1, "EXISTS", "a", "b"), 0)

    def test_a_pipe_stops_at_the_first_line_that_is_not_text(self):
        done = run("cli", "-p", self.cluster.port(1), input="SET p 1\nSET q \0\nSET r 3\n",
                   check=False)
        self.assertEqual((done.returncode, done.stdout), (2, "OK\n"))
        self.assertIn("standard input:2: not UTF-8 text", done.stderr)

    def test_an_endless_file_is_refused(self):
        for reader in self.readers():
            self.assert_refused(reader, "/dev/zero", "")
        done = run("import", "/dev/zero", "-p", self.cluster.port(1), check=False)
        self.assertIn("/dev/zero: this is not an RDB file", done.stderr)

    def test_a_large_file_is_refused_by_its_size(self):
        path = self.write("")
        os.truncate(path, 5 << 30)
        for reader, limit in (("check", "4 GiB"), ("run", "16 MiB"), ("server", "256 KiB")):
            self.assert_refused(reader, path, "larger than the limit of " + limit)

    def test_deep_nesting_and_too_many_parts_are_refused(self):
        for reader, text, why in (
                ("run", '{"teaches":%s}' % DEEP, "nested more than 64 deep"),
                ("sim", '{"sim":{"seed":%s}}' % DEEP, "not a whole number"),
                ("check", "{:value %s}" % DEEP, "nested more than 64 deep"),
                ("check", '{"value":%s}' % DEEP, "too deep"),
                ("check", '[{"value":%s}]' % DEEP, "too deep"),
                ("check", "," * 100_000, "more than 16384 cells"),
                ("server", "a = " + DEEP, "nested more than 16 deep"),
                ("server", "a = " + '["]", # ]\n' * 20_000, "nested more than 16 deep"),
                ("server", "a = " + "{b = " * 20_000, "nested more than 16 deep"),
                ("server", "a." * 100_000 + "a = 1", "nested more than 16 deep"),
                ("server", "a = [" + "1," * 100_000 + "]", "more than 4000 values")):
            self.assert_refused(reader, self.write(text), why)

    def test_a_file_that_exceeds_the_memory_is_refused(self):
        def limit_memory():
            resource.setrlimit(resource.RLIMIT_DATA, (256 << 20, 256 << 20))

        if subprocess.run([BINARY, "--version"], capture_output=True, preexec_fn=limit_memory,
                          check=False).returncode != 0:
            self.skipTest("a sanitizer cannot start under a memory limit")
        blanks = gzip.compress(b" " * (1 << 20)) * 1024
        for reader, data in (("check", blanks), ("audit", blanks),
                             ("run", '{"teaches":[%s0]}' % ("[0]," * 4_000_000))):
            self.assert_refused(reader, self.write(data), "too large for the 256 MiB of memory",
                                preexec_fn=limit_memory)

        # An RDB file with one string, which LZF expands to 396 MB.
        copies = 1_500_000
        packed = b"\0a" + b"\xe0\xff\0" * copies
        sizes = struct.pack(">BIBI", 0x80, len(packed), 0x80, 1 + 264 * copies)
        path = self.write(b"REDIS0010\0\1k\xc3" + sizes + packed + b"\xff" + bytes(8))
        done = run("import", path, "-p", self.cluster.port(1), check=False, preexec_fn=limit_memory)
        self.assertEqual(done.returncode, 1, done.stderr)
        self.assertIn(path + ": too large for the 256 MiB of memory", done.stderr)

    def test_the_shell_keeps_utf8_without_a_locale(self):
        for number, locale in enumerate(({}, {"LC_ALL": "C"}, {"LANG": "xx_XX.UTF-8"})):
            terminal, child = pty.openpty()
            with subprocess.Popen([BINARY, "cli", "-p", str(self.cluster.port(1))], stdin=child,
                                  stdout=child, env={"TERM": "xterm", **locale}) as shell:
                try:
                    for line in (f"SET Zoë {number}\r", "exit\r"):
                        shown = b""
                        while not shown.endswith(b"> "):
                            self.assertTrue(select.select([terminal], [], [], 20)[0], shown)
                            shown += os.read(terminal, 4096)
                        os.write(terminal, line.encode())
                    self.assertEqual(shell.wait(20), 0)
                finally:
                    shell.kill()
                    os.close(terminal)
                    os.close(child)
            self.assertEqual(self.cluster.ask(1, "GET", "Zoë"), str(number), locale)


if __name__ == "__main__":
    unittest.main()
