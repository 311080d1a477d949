#!/usr/bin/env python3
"""Runs CTest, prints only its progress and the closing count, and adds the rest to a report.

usage: run_tests.py REPORT PRESET [CTEST OPTION...]
       run_tests.py REPORT PRESET --reading PAGE...    the everyday tests that read these pages

An end-to-end test that timed out is repeated once, alone. Nothing else is repeated.
"""

import collections
import dataclasses
import json
import pathlib
import re
import shlex
import subprocess
import sys
import time
from xml.etree import ElementTree

import skips
from build import Display
from report import Report
from test_output import Output

FINISHED = re.compile(r" *(\d+)/(\d+) Test +#\d+: (.*?) \.*(?:\*\*\*| +)(\w+).* sec$")
SLOWEST = 10  # tests that the report lists


@dataclasses.dataclass
class Result:
    name: str
    status: str  # passed, skipped, failed or timed out
    seconds: float
    text: str


def only(names: list[str]) -> str:
    """A regular expression for CTest."""
    return "|".join("^" + re.sub(r"([][.*+?()|^$\\])", r"\\\1", name) + "$" for name in names)


class Tests:
    """Those of one preset, in the current directory's project."""

    def __init__(self, report: Report, preset: str) -> None:
        self.report = report
        self.preset = preset
        listing = subprocess.run(["ctest", "--preset", preset, "--show-only=json-v1"], check=True,
                                 stdout=subprocess.PIPE).stdout
        self.names = {test["name"] for test in json.loads(listing)["tests"]}

    def output_of(self, name: str) -> Output:
        return Output(pathlib.Path("build", self.preset, "test-output", name))

    def reading(self, pages: list[str]) -> list[str]:
        """An end-to-end test has recorded its pages, and a unit test names them in its source."""
        prefixes = ["tools/"]
        names = tuple(pathlib.Path(page).name + '"' for page in pages)
        for source in pathlib.Path("src").rglob("*_test.cc"):
            text = source.read_text()
            if any(name in text for name in names):
                prefixes += [f"{source.parts[1]}/{suite}."
                             for suite in re.findall(r"^TEST\w*\((\w+)", text, re.M)]
        return sorted(name for name in self.names if name.startswith(tuple(prefixes))
                      or not set(pages).isdisjoint(self.output_of(name).read("pages")))

    def ctest(self, options: list[str]) -> list[Result]:
        junit = self.report.directory.resolve() / "junit.xml"
        junit.unlink(missing_ok=True)
        for name in self.names:
            if name.startswith("e2e/"):
                self.output_of(name).reset()
        command = ["ctest", "--preset", self.preset, "--output-junit", str(junit),
                   "--test-output-size-passed", "1000000", *options]
        display, start, lines, endings = Display(), time.monotonic(), [], {}
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              errors="replace") as ctest:
            assert ctest.stdout
            for line in ctest.stdout:
                lines.append(line)
                if finished := FINISHED.match(line):
                    done, count, name, endings[name] = finished.groups()
                    if endings[name] not in ("Passed", "Skipped"):
                        display.message(f"{name}: {endings[name]}")
                    elapsed = time.monotonic() - start
                    display.status(f"[{done}/{count}] {elapsed:.0f} s", elapsed)
        display.clear()
        cases = ElementTree.parse(junit).findall("testcase") if junit.exists() else []
        results = [self.result_of(case, endings.get(case.attrib["name"], "")) for case in cases]
        if not results or (ctest.returncode != 0 and not any(map(has_failed, results))):
            print("".join(lines[-1000:]), end="")  # a listing, or an error of CTest itself
            sys.exit(ctest.returncode)
        return results

    def result_of(self, case: ElementTree.Element, ending: str) -> Result:
        name, text = case.attrib["name"], case.findtext("system-out", "")
        output = self.output_of(name)
        if ending == "Timeout":
            status = "timed out"
            output.keep_logs()
            output.clean_up()
        elif case.attrib["status"] == "run":
            status = "failed" if re.search(r"^Ran 0 tests", text, re.M) else "passed"
        elif ending == "Skipped":
            status = "skipped"
        else:
            status = "timed out" if set(output.read("failures")) == {"timeout"} else "failed"
        return Result(name, status, float(case.attrib["time"]), text)

    def repeat_alone(self, first: Result) -> Result:
        print(f"{first.name} timed out; repeating it alone", flush=True)
        kept = self.report.directory / f"timeout-{first.name.replace('/', '-')}.txt"
        kept.write_text(first.text)
        second, = self.ctest(["--tests-regex", only([first.name])])
        if not has_failed(second):
            self.report.add_note(f"FLAKY {first.name} timed out, and passed alone; see {kept}")
        return second

    def check_skips(self, results: list[Result]) -> int:
        """Lists the expected skips, fails the tests with others, and returns the number of both."""
        listed = collections.defaultdict(list)
        for result in results:
            if has_failed(result):
                continue
            for reason in skips.reasons(result.text, result.status == "skipped"):
                listed[reason].append(result.name)
                if not skips.is_expected(result.name, reason, self.names):
                    result.status = "failed"
                    result.text += f"\nunexpected skip: {reason} (see tools/skips.py)\n"
        for reason, names in sorted(listed.items()):
            self.report.add_note(f"skipped {len(names)}: {reason}: {' '.join(sorted(set(names)))}")
        return sum(map(len, listed.values()))

    def run(self, options: list[str]) -> int:
        results = self.ctest(options)
        slowest = sorted(results, key=lambda result: -result.seconds)[:SLOWEST]
        self.report.add_note("the slowest tests:" + "".join(
            f"\n{result.seconds:6.0f} s  {result.name}" for result in slowest))
        again = [result for result in results
                 if result.status == "timed out" and result.name.startswith("e2e/")]
        results = [result for result in results if result not in again]
        skipped = self.finish(results)
        for first in again:
            results.append(self.repeat_alone(first))
            skipped += self.finish(results[-1:])
        passed = sum(result.status == "passed" for result in results)
        failed = sum(map(has_failed, results))
        print(f"tests: {passed} passed, {failed} failed, {skipped} skipped")
        return 1 if failed else 0

    def finish(self, results: list[Result]) -> int:
        """Reports these results before another run resets their logs. Returns the skips."""
        skipped = self.check_skips(results)
        for result in filter(has_failed, results):
            self.report.add_failure(
                result.name + (" (timed out)" if result.status == "timed out" else ""),
                f"./dev test {self.preset} -R {shlex.quote(only([result.name]))}",
                result.text, self.output_of(result.name).logs())
        return skipped


def has_failed(result: Result) -> bool:
    return result.status in ("failed", "timed out")


def main(report: str, preset: str, *options: str) -> int:
    tests = Tests(Report(pathlib.Path(report)), preset)
    if options[:1] == ("--reading",):
        readers = tests.reading(list(options[1:]))
        return tests.run(["--label-exclude", "more|topologies", "--tests-regex", only(readers)])
    return tests.run(list(options))


if __name__ == "__main__":
    try:
        sys.exit(main(*sys.argv[1:]))
    except KeyboardInterrupt:
        sys.exit(130)
