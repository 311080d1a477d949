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


def connect(**settings):
    if ROUTE == "sentinel":
        return redis.Sentinel(NODES, **settings).master_for("mymaster")
    if ROUTE == "cluster":
        nodes = [redis.cluster.ClusterNode(*node) for node in NODES]
        return redis.RedisCluster(startup_nodes=nodes, **settings)
    return redis.Redis(*NODES[0], **settings)


def redis_py(**settings):
    client = connect(**settings)
    return lambda number: client.rpush(NAME, number), None


def redis_py_as_8():
    backoff = redis.backoff.ExponentialWithJitterBackoff(base=0.01, cap=1)
    return redis_py(socket_timeout=5, socket_connect_timeout=5,
                    retry=redis.retry.Retry(backoff, 10))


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
    libraries = {"redis-py": redis_py, "redis-py-as-8": redis_py_as_8, "celery": celery, "rq": rq}
    submit, work = libraries[sys.argv[1]]()
    if sys.argv[-1] == "work":
        work()
    else:
        produce(submit)
