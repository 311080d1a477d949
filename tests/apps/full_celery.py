"""Celery on its defaults. tests/e2e/applications/full_queues_test.py describes the interface."""

import sys

from celery import Celery

import jobs

app = Celery("full_celery", broker=jobs.URL)
perform = app.task(name="perform")(jobs.perform)

if __name__ == "__main__":
    if sys.argv[1] == "fill":
        jobs.fill(perform.delay)
    else:
        app.worker_main(["worker", "--concurrency=2"])
