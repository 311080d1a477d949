import os
import sys

from celery import Celery, chord

import jobs

app = Celery("celery_app", broker=jobs.URL, backend=jobs.URL)
perform = app.task(name="perform", acks_late=True)(jobs.perform)


@app.task(name="total")
def total(numbers):
    return sum(numbers)


def produce():
    for job in jobs.load():
        perform.apply_async(jobs.arguments(job), task_id=f"job-{job['number']}",
                            countdown=job["delay"] or None, priority=0 if job["urgent"] else 6)


def work():
    app.worker_main(["worker", "--concurrency=2", f"--hostname=worker{os.getpid()}"])


def verify():
    assert chord(total.s([number, 1]) for number in range(5))(total.s()).get() == 15
    for job in jobs.load():
        assert app.AsyncResult(f"job-{job['number']}").get() == 2 * job["number"]
    while len(app.control.ping(limit=2, timeout=5)) < 2:  # a broadcast over pub/sub
        pass


def call():
    for number in range(200):
        assert total.delay([number, 1]).get(timeout=60) == number + 1


if __name__ == "__main__":
    {"produce": produce, "work": work, "verify": verify, "call": call}[sys.argv[1]]()
