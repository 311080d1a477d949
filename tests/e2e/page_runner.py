"""Runs the commands of a page of the manual in reading order, in one shell, as a reader would.

Every line that is indented by four spaces is a command. Its comment is an instruction to the runner
if it has one of these forms:

    COMMAND    # OK, # NOQUORUM, # "text"    the output contains that word or text
    COMMAND    # (integer) 2, # (nil)        redis-cli's last reply is exactly that
    COMMAND    # in terminal 2               it runs beside the following commands
    # Terminal 2 prints "text".              that command prints the text, now or soon
    # Type "text" in terminal 2.             that command, which has a prompt, reads the line
    # Press Ctrl-C in terminal 2.            that command is stopped
    # Wait for terminal 2 to finish.         that command exits with 0

`kvorum cli` and `kvorum server ID` get a pseudo-terminal there, and "prints" refers to what follows
the last typed line.

Any other command must exit with 0 and print no error. A block of the type `text` right after a
command must appear in its output, where `...` stands for any part of a line. Output that varies
goes in a block without a type. The page's ports are replaced with free ones.

A block of code whose first line is a comment with a file name is saved under that name. The
indented lines in a fenced block are not commands.
"""

import contextlib
import os
import re
import shlex
import signal
import subprocess
import tempfile

from harness import BINARY, run, wait_for
from terminal import Terminal

ROOT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..")
# The first alternative skips a fenced block, and yields no command.
STEP = re.compile(r"^```\w*\n(?:.*\n)*?```|^    (?!PATH=)(.+)(?:\n\n```text\n((?:.*\n)*?)```)?",
                  re.M)
FILE = re.compile(r"^```\w+\n((?:#|//) (\w+\.\w+)\n(?:.*\n)*?)```", re.M)
OUTCOME = re.compile(r' # (OK|[A-Z]{5,}|"[^"]+")')
LAST_REPLY = re.compile(r" # (?:\(integer\) (-?\d+)|\(nil\))")
TERMINAL = re.compile(r"(.+) # in terminal (\d)")
PRINTS = re.compile(r'# Terminal (\d) prints "(.+)"')
TYPE = re.compile(r'# Type "([^"]+)" in terminal (\d)')
CTRL_C = re.compile(r"# Press Ctrl-C in terminal (\d)")
FINISH = re.compile(r"# Wait for terminal (\d) to finish")
INTERACTIVE = re.compile(r"(kvorum (?:cli|server \d).*) # in terminal (\d)")
FAILED = re.compile(r"^(ERR|\(error\)|kvorum:|bash:(?!.* Killed )|curl:|visit.py:|Traceback)", re.M)
END = "the command has ended with"


def page(name):
    with open(os.path.join(ROOT, "docs", name), encoding="utf-8") as file:
        return file.read()


def steps(text):
    """Each command, with the block of output that follows it."""
    return [(command, block) for command, block in STEP.findall(text) if command]


def cluster_ports(first, base, nodes=3):
    """Maps all ports of a page's cluster, whose client ports begin at `first`, to `base`."""
    return {str(first + offset + i): str(base + offset + i)
            for offset in range(0, 5000, 1000) for i in range(nodes)}


def stated_output(line, block):
    """A pattern for the output that the page states for a command, or None."""
    if block:
        words = (".*".join(map(re.escape, word.split("..."))) for word in block.split())
        return r"(?<!\S)" + r"\s+".join(words) + r"(?!\S)"
    if found := LAST_REPLY.search(line):  # into a pipe, redis-cli prints nil as an empty line
        return rf"(\A|\n){found[1]}\n\n\Z" if found[1] else r"\A\n\n\Z"
    found = OUTCOME.search(line)
    return found and re.escape(found[1].strip('"'))


class PageRunner:
    """A shell in `folder`, which gets the `scenarios` and `examples` of a checkout unless it has
    them. `base` replaces the default client port, and `replacements` maps further ports and paths
    of the page. It can follow several pages in turn."""

    def __init__(self, folder, base, replacements):
        self.folder, self.base = folder, base
        self.replacements = {**cluster_ports(7001, base), **replacements}
        for name in ("scenarios", "examples"):
            with contextlib.suppress(FileExistsError):
                os.symlink(os.path.join(ROOT, name), os.path.join(folder, name))
        programs = tempfile.mkdtemp(dir=folder)
        os.symlink(os.path.abspath(BINARY), os.path.join(programs, "kvorum"))
        self.environment = {**os.environ, "PATH": f"{programs}:{os.environ['PATH']}"}
        self.terminals = {}
        self.shell = subprocess.Popen(
            ["bash"], cwd=folder, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT, start_new_session=True, env=self.environment)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        """Stops what a failed step has left running."""
        for terminal in self.terminals.values():
            terminal.close()
        os.killpg(self.shell.pid, signal.SIGKILL)
        self.shell.communicate()
        for folder, _, files in os.walk(self.folder):
            if "cluster.toml" in files:
                run("cluster", "stop", "--data", folder, check=False)

    def replaced(self, text):
        names = "|".join(map(re.escape, self.replacements))
        return re.sub(rf"(?<!\w)({names})(?!\w)", lambda found: self.replacements[found[1]], text)

    def localized(self, line):
        """The command for the test's ports, also where the page relies on the default one."""
        line = self.replaced(line)
        if not re.search(r" (-p|--data) |kvorum cli \d", line):
            line = line.replace("kvorum cli", f"kvorum cli -p {self.base}")
        if not re.search(" (--base-port|--links) ", line):
            line = line.replace("cluster start", f"cluster start --base-port {self.base}")
        return line

    def run_line(self, line):
        """Returns the exit code and the output."""
        self.shell.stdin.write(f"{line}\nprintf '\\n{END} %d\\n' $?\n")
        self.shell.stdin.flush()
        output = ""
        for printed in self.shell.stdout:
            if printed.startswith(END):
                return int(printed.split()[-1]), output
            output += printed
        raise AssertionError(f"the shell has exited at: {line}\n{output}")

    def expect(self, line, pattern, soon=False):
        def check():
            output = self.run_line(line)[1]
            if not re.search(pattern, output):
                raise OSError(f"{line}\nprinted: {output}")
            return True
        # A replica may not have heard of the last write yet.
        if soon or re.search(r"\b(get|GET)\b", line):
            wait_for(check, pattern)
        else:
            check()

    def use_pseudo_terminal(self, line):
        """Returns whether the line is a step in a pseudo-terminal, which it then takes."""
        if found := INTERACTIVE.match(line):
            self.terminals[found[2]] = Terminal(
                shlex.split(found[1]), os.readlink(f"/proc/{self.shell.pid}/cwd"), self.environment)
        elif found := TYPE.match(line):
            self.terminals[found[2]].type(found[1])
        elif (found := PRINTS.match(line)) and found[1] in self.terminals:
            self.terminals[found[1]].expect(re.escape(found[2]))
        elif (found := CTRL_C.match(line) or FINISH.match(line)) and found[1] in self.terminals:
            terminal = self.terminals[found[1]]
            code = terminal.interrupt() if found.re is CTRL_C else terminal.process.wait(60)
            if code != 0:
                raise AssertionError(f"{line}\nexited with {code}: {terminal.output()}")
            self.terminals.pop(found[1]).close()
        else:
            return False
        return True

    def follow(self, name):
        """Runs a page's commands, and returns the number of stated outcomes that it checked."""
        checked, terminals = 0, {}
        for source, file_name in FILE.findall(page(name)):
            with open(os.path.join(self.folder, file_name), "w", encoding="utf-8") as file:
                file.write(self.replaced(source))
        for command, block in steps(page(name)):
            line = self.localized(command)
            if self.use_pseudo_terminal(line):
                checked += bool(PRINTS.match(line))
                continue
            if pattern := stated_output(line, self.replaced(block)):
                self.expect(line, pattern)
                checked += 1
                continue
            if found := PRINTS.match(line):
                self.expect(f"cat terminal{found[1]}.log", re.escape(found[2]), soon=True)
                checked += 1
                continue
            if found := TERMINAL.match(line):
                terminals[found[2]] = found[1]
                log = f"terminal{found[2]}.log"  # emptied before the next step can read it
                line = f": >{log}; {found[1]} >{log} 2>&1 & terminal{found[2]}=$!"
            elif found := CTRL_C.match(line):
                line = f"kill $terminal{found[1]} && wait $terminal{found[1]}"
                # The signal kills these.
                if terminals.get(found[1], "").startswith(("redis-cli", "node elect")):
                    line += f" 2>/dev/null; test $? = {128 + signal.SIGTERM}"
            code, output = self.run_line(line)
            if code != 0 or FAILED.search(output):
                raise AssertionError(f"{line}\nexited with {code}, and printed: {output}")
        return checked
