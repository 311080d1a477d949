"""RQ on its defaults. tests/e2e/full_queue_harness.py describes the interface."""

import datetime
import logging
import sys

import redis
import rq

import full_jobs
from jobs import URL

queue = rq.Queue(connection=redis.Redis.from_url(URL))


def enqueue(number, kind, payload):
    job = (full_jobs.attempt, number, kind, payload)
    if kind == "scheduled":
        # RQ rounds the time down, and drops a job that is due before its producer has saved it.
        queue.enqueue_in(datetime.timedelta(seconds=3), *job)
    else:
        queue.enqueue(*job, retry=rq.Retry(max=1) if kind == "retried" else None)


if sys.argv[1] == "produce":
    full_jobs.produce(enqueue)
else:
    logging.getLogger("rq.worker").addFilter(lambda line: "RuntimeError" not in line.getMessage())
    worker = rq.Worker([queue], connection=queue.connection)
    worker.work(logging_level="WARNING", with_scheduler=True)
