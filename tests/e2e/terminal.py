"""A command in a pseudo-terminal of its own, as its foreground job."""

import contextlib
import os
import re
import subprocess
import threading

from harness import wait_for

ESCAPE = re.compile(r"\x1b\[[0-9;?]*[A-Za-z]|\r")


class Terminal:
    def __init__(self, command, folder, environment):
        self.master, slave = os.openpty()
        self.process = subprocess.Popen(
            ["setsid", "--ctty", *command], cwd=folder, stdin=slave, stdout=slave, stderr=slave,
            env={**environment, "TERM": "xterm", "COLUMNS": "200", "HOME": str(folder)})
        os.close(slave)
        self.received = b""
        self.typed_at = 0
        self.reader = threading.Thread(target=self.read)
        self.reader.start()

    def read(self):
        with contextlib.suppress(OSError):  # the command has ended
            while chunk := os.read(self.master, 4096):
                self.received += chunk

    def close(self):
        self.process.kill()
        self.process.wait()
        self.reader.join()
        os.close(self.master)

    def output(self):
        """What has appeared since the last keys were pressed."""
        return ESCAPE.sub("", self.received[self.typed_at:].decode(errors="replace"))

    def expect(self, pattern):
        def has_appeared():
            if not re.search(pattern, self.output()):
                raise OSError(f"the terminal shows: {self.output()}")
            return True
        wait_for(has_appeared, pattern)

    def press(self, keys):
        self.typed_at = len(self.received)
        os.write(self.master, keys.encode())

    def type(self, line):
        """Waits for the prompt, and enters the line."""
        self.expect(r"\n.*> \Z")
        self.press(line + "\n")

    def interrupt(self):
        """Presses Ctrl-C, and returns the exit code."""
        self.press("\x03")
        return self.process.wait(60)
