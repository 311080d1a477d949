"""The interface to tests/e2e/full_queue_harness.py, which describes it."""

import pathlib
import sys
import time


def record(log, number):
    with open(log, "a") as file:
        print(number, file=file)


def attempt(number, kind, _payload):
    record("started.log", number)
    while pathlib.Path("hold").exists():
        time.sleep(0.05)
    if kind == "retried" and not (failed := pathlib.Path(f"failed{number}")).exists():
        failed.touch()
        raise RuntimeError("the first attempt fails")
    record("done.log", number)
    if kind == "failing":
        raise RuntimeError("the job fails")


def produce(enqueue):
    for line in sys.stdin:
        number, kind, payload = line.split()
        try:
            enqueue(int(number), kind, payload)
            print("accepted", flush=True)
        except Exception as error:  # the test checks which one it is
            print(type(error).__name__, repr(str(error)), flush=True)
