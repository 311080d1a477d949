import datetime
import os
import sys

import redis
import rq
import rq.command

import jobs

connection = redis.Redis.from_url(jobs.URL)
high, low = (rq.Queue(name, connection=connection) for name in ("high", "low"))


def produce():
    for job in jobs.load():
        queue = high if job["urgent"] else low
        options = {"args": jobs.arguments(job), "job_id": f"job-{job['number']}",
                   "result_ttl": 3600}
        if job["delay"]:
            queue.enqueue_in(datetime.timedelta(seconds=job["delay"]), jobs.perform, **options)
        else:
            queue.enqueue(jobs.perform, **options)


def work():
    # The default worker forks for each job, which is too slow for the whole backlog.
    kind = rq.Worker if os.environ["NODE"] == "2" else rq.SimpleWorker
    kind([high, low], connection=connection).work(with_scheduler=True, logging_level="WARNING")


def verify():
    expected = jobs.load()
    while sum(queue.finished_job_registry.count for queue in (high, low)) < len(expected):
        assert high.failed_job_registry.count + low.failed_job_registry.count == 0
    for job in expected:  # results are kept in streams
        result = rq.job.Job.fetch(f"job-{job['number']}", connection).latest_result()
        assert result.return_value == 2 * job["number"]
    last = low.enqueue(abs, -7)
    while not last.is_finished:
        assert not last.is_failed
    workers = rq.Worker.all(connection)
    rq.command.send_shutdown_command(connection, workers[0].name)  # over pub/sub
    while workers[0] in rq.Worker.all(connection):
        pass


if __name__ == "__main__":
    {"produce": produce, "work": work, "verify": verify}[sys.argv[1]]()
