#!/usr/bin/env python3
"""Runs a command, and prints the CPU time of all its processes, also of detached nodes.

usage: cpu_seconds.py COMMAND [ARGUMENT...]

Processes that outlive the command are not counted.
"""

import ctypes
import os
import resource
import sys
import time

PR_SET_CHILD_SUBREAPER = 36  # orphans become children of this process


def children_seconds() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def main(command: list[str]) -> int:
    if ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) != 0:
        sys.exit("cpu_seconds.py: prctl failed")
    # A shell that has replaced itself with this program leaves the time of its earlier commands.
    start, before = time.monotonic(), children_seconds()
    child = os.posix_spawnp(command[0], command, os.environ)
    while (ended := os.wait())[0] != child:
        pass
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    print(f"{children_seconds() - before:.0f} CPU seconds in {time.monotonic() - start:.0f} s; "
          f"the largest process took {usage.ru_maxrss * 1024 / 1e9:.1f} GB", file=sys.stderr)
    return os.waitstatus_to_exitcode(ended[1])


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]) if sys.argv[1:] else __doc__)
