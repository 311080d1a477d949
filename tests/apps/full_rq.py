"""RQ on its defaults, or with $RESULT_TTL. full_queues_test.py has the interface."""

import os
import sys

import redis
import rq

import jobs

queue = rq.Queue(connection=redis.Redis.from_url(jobs.URL))
options = {"result_ttl": int(os.environ["RESULT_TTL"])} if "RESULT_TTL" in os.environ else {}

if sys.argv[1] == "fill":
    jobs.fill(lambda *arguments: queue.enqueue(jobs.perform, *arguments, **options))
else:
    rq.Worker([queue], connection=queue.connection).work(logging_level="WARNING")
