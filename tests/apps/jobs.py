"""The interface to tests/e2e/queue_harness.py, which describes it."""

import itertools
import json
import os
import pathlib
import secrets
import time

import redis

URL = f"redis://127.0.0.1:{os.environ['PORT']}/0"


def load():
    return json.loads(pathlib.Path("jobs.json").read_text())


def arguments(job):
    return job["number"], "x" * job["size"], time.time() + job["delay"]


def perform(number, text, due):
    with open("done.log", "a") as log:
        log.write(f"{number} {len(text)} {time.time() - due}\n")
    return 2 * number


def attempt(number, kind, due):
    """Runs a job of tests/e2e/applications/full_queues_test.py."""
    if kind == "writes":
        key = secrets.token_urlsafe(int(os.environ["RESULT_BYTES"]) * 3 // 4)
        redis.Redis(port=int(os.environ["RESULT_PORT"])).set(key, 1)
    elif kind == "fails" and not (failed := pathlib.Path(f"failed{number}")).exists():
        failed.touch()
        while pathlib.Path("hold").exists():
            time.sleep(0.01)
        raise RuntimeError("the first attempt fails")
    return perform(number, kind, due)


def fill(enqueue):
    """Enqueues jobs until one gets -OOM. They are random, because RQ compresses them."""
    for number in itertools.count():
        try:
            enqueue(number, secrets.token_urlsafe(int(os.environ["JOB_BYTES"])), 0)
        except Exception as error:
            if "OOM" not in str(error):
                raise
            pathlib.Path("accepted").write_text(str(number))
            return
