"""RQ on its defaults, or with $RESULT_TTL. full_queues_test.py has the interface."""

import datetime
import os
import sys

import redis
import rq

import jobs

queue = rq.Queue(connection=redis.Redis.from_url(jobs.URL))
options = {"result_ttl": int(os.environ["RESULT_TTL"])} if "RESULT_TTL" in os.environ else {}

if sys.argv[1] == "fill":
    jobs.fill(lambda *arguments: queue.enqueue(jobs.perform, *arguments, **options))
elif sys.argv[1] == "produce":
    for number, kind in enumerate(jobs.load()):
        job = (jobs.attempt, number, kind, 0)
        if kind == "scheduled":
            queue.enqueue_in(datetime.timedelta(seconds=2), *job)
        else:
            queue.enqueue(*job, retry=rq.Retry(max=1) if kind == "fails" else None)
else:
    worker = rq.Worker([queue], connection=queue.connection)
    worker.work(logging_level="WARNING", with_scheduler=True)
