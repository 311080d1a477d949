"""The interface to tests/e2e/queue_harness.py, which describes it."""

import json
import os
import pathlib
import time

URL = f"redis://127.0.0.1:{os.environ['PORT']}/0"


def load():
    return json.loads(pathlib.Path("jobs.json").read_text())


def arguments(job):
    return job["number"], "x" * job["size"], time.time() + job["delay"]


def perform(number, text, due):
    with open("done.log", "a") as log:
        log.write(f"{number} {len(text)} {time.time() - due}\n")
    return 2 * number
