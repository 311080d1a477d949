"""Finds the skipped cases in a test's output, and decides which of them are expected."""

import pathlib
import re

ROOT = pathlib.Path(__file__).resolve().parent.parent
REASON = re.compile(
    r"\.\.\. skipped ['\"](.*)['\"]$|^skipped ['\"](.*)['\"]$"  # unittest -v
    r"|^skipped: (.*)$"  # a file that exits with 77
    r"|: Skipped\n(.*)$",  # GoogleTest
    re.M)
NO_REASON = "no reason was given"
# The test has probed the machine for something that no package can provide.
MACHINE_LIMITS = ("IPv6", "user namespaces", "to mount")
# Another group of `./dev test` runs the case.
RUNS_ELSEWHERE = ("needs the mutants build", "too slow with a sanitizer", "it needs all its seeds",
                  "a sanitizer cannot start")
ONLY_ON_DEBIAN_12 = ("Redis 7.0", "prometheus is not installed")
NEWER_SERVERS = ("needs Redis 8.8", "needs Valkey 9.1", "needs Celery 5.6")


def reasons(output: str, is_skipped: bool) -> list[str]:
    """One for each skipped case. `is_skipped` is CTest's result for the whole test."""
    found = ["".join(groups) or NO_REASON for groups in REASON.findall(output)]
    counted = re.search(r"^OK \(skipped=(\d+)", output, re.M)
    count = int(counted[1]) if counted else int(is_skipped)
    return found + [NO_REASON] * (count - len(found))


def is_debian_12() -> bool:
    version = pathlib.Path("/etc/debian_version")
    return version.exists() and version.read_text().startswith("12")


def is_expected(test: str, reason: str, all_tests: set[str]) -> bool:
    def mentions(phrases: tuple[str, ...]) -> bool:
        return any(phrase in reason for phrase in phrases)

    if "KVORUM_LONG_TESTS" in reason:
        return test.replace("/", "/long/", 1) in all_tests
    if mentions(NEWER_SERVERS):
        return not (ROOT / "build" / "servers" / "packages.txt").exists()
    if mentions(ONLY_ON_DEBIAN_12):
        return not is_debian_12()
    return mentions(MACHINE_LIMITS + RUNS_ELSEWHERE)
