"""Celery on its defaults. tests/e2e/applications/full_queues_test.py describes the interface."""

import sys

from celery import Celery

import jobs

app = Celery("full_celery", broker=jobs.URL)
perform = app.task(name="perform")(jobs.perform)
attempt = app.task(name="attempt")(jobs.attempt)


@app.task(name="retried", bind=True)
def retried(self, *arguments):
    try:
        jobs.attempt(*arguments)
    except RuntimeError as error:
        self.retry(exc=error, countdown=1)


if __name__ == "__main__":
    if sys.argv[1] == "fill":
        jobs.fill(perform.delay)
    elif sys.argv[1] == "produce":
        for number, kind in enumerate(jobs.load()):
            task = retried if kind == "fails" else attempt
            task.apply_async((number, kind, 0), countdown=2 if kind == "scheduled" else None)
    else:
        app.worker_main(["worker", "--concurrency=2"])
