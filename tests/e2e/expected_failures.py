"""Applies tests/expected_failures.toml, the list of the cases that fail because of known issues."""

import contextlib
import functools
import pathlib
import re
import tomllib
import traceback
import unittest
from typing import NamedTuple

from harness import ROOT

LIST = "tests/expected_failures.toml"


class Failure(NamedTuple):
    cases: list[str]
    error: str
    reason: str
    known_issue: str


def read_list() -> list[Failure]:
    tables = tomllib.loads(pathlib.Path(ROOT, LIST).read_text()).get("failure", [])
    return [Failure(**table) for table in tables]


def expecting(failure: Failure, test):
    """Returns a test method that passes only if `test` fails with the listed error."""
    @functools.wraps(test)
    def inverted(self):
        self.subTest = lambda *_, **__: contextlib.nullcontext()  # lets the first failure through
        try:
            test(self)
        except Exception as error:
            if not re.search(failure.error, "".join(traceback.format_exception_only(error))):
                raise
            print(f"expected failure: {failure.reason}")
        else:
            self.fail(f"this case passes now: remove it from {LIST}")
    return inverted


def apply(prefix: str, classes: list[type[unittest.TestCase]]) -> None:
    """Inverts the listed cases `prefix/Class.method`, which must exist in these classes."""
    by_name = {cls.__name__: cls for cls in classes}
    for failure in read_list():
        for case in failure.cases:
            folder, _, name = case.rpartition("/")
            if folder == prefix:
                class_name, method = name.split(".")
                test = getattr(by_name.get(class_name), method, None)
                assert test, f"{LIST} names {case}, which does not run"
                setattr(by_name[class_name], method, expecting(failure, test))
