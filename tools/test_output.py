"""What an end-to-end test leaves for tools/run_tests.py: the logs of its nodes after a failure,
whether that failure was a timeout, and the pages of the manual that the test has read.

tests/e2e/harness.py calls `observe`, and CTest names each test's directory in TEST_OUTPUT_DIR.
"""

import contextlib
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import unittest
from typing import Any

ROOT = pathlib.Path(__file__).resolve().parent.parent
LOG_NAME = re.compile(r"log\d*|.*[a-z].*\.log")  # not RocksDB's 000012.log
LOG_BYTES = 1 << 20  # kept from the end of each log


def is_timeout(error: BaseException) -> bool:
    return (isinstance(error, (TimeoutError, subprocess.TimeoutExpired))
            or str(error).startswith("gave up waiting"))


class Output:
    """The directory of one test. Its lists have one entry per line."""

    def __init__(self, directory: pathlib.Path) -> None:
        self.directory = directory

    def add(self, name: str, entry: str) -> None:
        self.directory.mkdir(parents=True, exist_ok=True)
        with open(self.directory / name, "a", encoding="utf-8") as file:
            print(entry, file=file)

    def read(self, name: str) -> list[str]:
        path = self.directory / name
        return path.read_text().splitlines() if path.exists() else []

    def reset(self) -> None:
        """The pages stay, because a run that stops early has not read them all."""
        shutil.rmtree(self.directory / "logs", ignore_errors=True)
        for name in ("temporary", "failures"):
            (self.directory / name).unlink(missing_ok=True)

    def logs(self) -> list[pathlib.Path]:
        return sorted(self.directory.glob("logs/*"))

    def keep_logs(self) -> None:
        """Copies the logs out of the test's temporary directories."""
        (self.directory / "logs").mkdir(parents=True, exist_ok=True)
        for temporary in self.read("temporary"):
            for folder, _, names in os.walk(temporary):
                for name in filter(LOG_NAME.fullmatch, names):
                    copy = self.directory / "logs" / f"{temporary[-4:]}-{name}"
                    with contextlib.suppress(OSError), open(f"{folder}/{name}", "rb") as log:
                        log.seek(max(os.fstat(log.fileno()).st_size - LOG_BYTES, 0))
                        copy.write_bytes(log.read())

    def clean_up(self) -> None:
        """Stops the detached nodes of a test that CTest has killed, and deletes their data."""
        for temporary in self.read("temporary"):
            for process in pathlib.Path("/proc").glob("[0-9]*"):
                with contextlib.suppress(OSError):
                    if os.fsencode(temporary + "/") in (process / "cmdline").read_bytes():
                        os.kill(int(process.name), signal.SIGKILL)
            shutil.rmtree(temporary, ignore_errors=True)


def observe() -> None:
    if "TEST_OUTPUT_DIR" not in os.environ:
        return
    output = Output(pathlib.Path(os.environ["TEST_OUTPUT_DIR"]))

    def on_audit_event(event: str, arguments: tuple[Any, ...]) -> None:
        if event == "tempfile.mkdtemp":
            output.add("temporary", os.path.abspath(arguments[0]))
        elif event == "open" and str(arguments[0]).endswith(".md"):
            page = os.path.relpath(os.path.realpath(arguments[0]), ROOT)
            if page not in output.read("pages"):
                output.add("pages", page)

    def on_failure(error: BaseException) -> None:
        output.add("failures", "timeout" if is_timeout(error) else "other")
        output.keep_logs()

    class Result(unittest.TextTestResult):
        """unittest reports a failure before the test's cleanup deletes the logs."""

        def addError(self, test: unittest.TestCase, err: Any) -> None:
            on_failure(err[1])
            super().addError(test, err)

        def addFailure(self, test: unittest.TestCase, err: Any) -> None:
            on_failure(err[1])
            super().addFailure(test, err)

        def addSubTest(self, test: unittest.TestCase, subtest: unittest.TestCase, err: Any) -> None:
            if err:
                on_failure(err[1])
            super().addSubTest(test, subtest, err)

    sys.addaudithook(on_audit_event)
    setattr(unittest.TextTestRunner, "resultclass", Result)
