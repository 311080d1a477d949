"""Celery on its defaults. tests/e2e/full_queue_harness.py describes the interface."""

import sys

from celery import Celery

import full_jobs
from jobs import URL

app = Celery("full_celery", broker=URL)
attempt = app.task(name="attempt", throws=(RuntimeError,))(full_jobs.attempt)


@app.task(name="retried", bind=True)
def retried(self, *arguments):
    try:
        full_jobs.attempt(*arguments)
    except RuntimeError as error:
        self.retry(exc=error, countdown=1)


def enqueue(number, kind, payload):
    task = retried if kind == "retried" else attempt
    task.apply_async((number, kind, payload), countdown=1 if kind == "scheduled" else None)


if __name__ == "__main__":
    if sys.argv[1] == "produce":
        full_jobs.produce(enqueue)
    else:
        app.worker_main(["worker", "--concurrency=2"])  # the default is the number of cores
