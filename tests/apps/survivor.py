"""A client for tests/e2e/survival_harness.py, which describes the interface."""

import os
import sys
import time

import redis

NAME, ROUTE = os.environ["NAME"], os.environ["ROUTE"]
NODES = [("127.0.0.1", int(port)) for port in os.environ["PORTS"].split(",")]


def perform(number):
    time.sleep(float(os.environ["JOB_SECONDS"]))
    with open("done.log", "a") as log:
        log.write(f"{number}\n")


def connect():
    if ROUTE == "sentinel":
        return redis.Sentinel(NODES).master_for("mymaster")
    if ROUTE == "cluster":
        return redis.RedisCluster(startup_nodes=[redis.cluster.ClusterNode(*n) for n in NODES])
    return redis.Redis(*NODES[0])


def redis_py():
    client = connect()
    return lambda number: client.rpush(NAME, number), None


def celery():
    from celery import Celery
    scheme = "sentinel" if ROUTE == "sentinel" else "redis"
    app = Celery(broker=";".join(f"{scheme}://{host}:{port}" for host, port in NODES))
    app.conf.task_default_queue = NAME
    if ROUTE == "sentinel":
        app.conf.broker_transport_options = {"master_name": "mymaster"}
    task = app.task(name="perform")(perform)
    return task.delay, lambda: app.worker_main(["worker", "--concurrency=1", f"--hostname={NAME}"])


def rq():
    from rq import Queue, Worker
    queue = Queue(NAME, connection=connect())
    return (lambda number: queue.enqueue("survivor.perform", number),
            lambda: Worker([queue], connection=queue.connection).work(logging_level="WARNING"))


def produce(submit):
    for line in sys.stdin:
        try:
            submit(int(line))
            print("ok", flush=True)
        except Exception as error:
            print(repr(error), file=sys.stderr)
            print("failed", flush=True)


if __name__ == "__main__":
    submit, work = {"redis-py": redis_py, "celery": celery, "rq": rq}[sys.argv[1]]()
    if sys.argv[-1] == "work":
        work()
    else:
        produce(submit)
