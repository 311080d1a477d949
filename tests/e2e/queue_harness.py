"""Runs a job queue application with its producer and its workers on different nodes.

An application is a program that talks to the port in $PORT, and takes one argument:

    produce   enqueue the jobs in ./jobs.json
    work      run jobs, appending "number size lateness" to ./done.log for each
    verify    check results and statistics through the library, while the workers still run

KVORUM_APPS_ON_REDIS=1 uses one redis-server instead, to tell a wrong test from a wrong server.
"""

import contextlib
import json
import os
import pathlib
import signal
import statistics
import subprocess
import tempfile
import unittest

from audit_harness import audited
from harness import Cluster, Connection, free_base_port, node_clients, wait_for

APPS = pathlib.Path(__file__).resolve().parents[1] / "apps"
STEP_TIMEOUT = 600


def command_for(file):
    if file.endswith(".js"):
        return ["node", os.path.join(node_clients(), "apps", file)]
    return ["/usr/bin/ruby" if file.endswith(".rb") else "/usr/bin/python3", str(APPS / file)]


class ApplicationTest(unittest.TestCase):
    cluster_type = Cluster
    nodes = 3
    delay_seconds = 3  # of every fourth job
    environment = {}
    is_audited = True

    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.start_servers()
        self.audit = self.enterContext(contextlib.ExitStack())
        if self.is_audited and not os.environ.get("KVORUM_APPS_ON_REDIS"):
            self.audit.enter_context(audited(self, self.cluster))

    def tearDown(self):
        self.audit.close()  # before the workers are killed amid their blocking requests

    def start_servers(self):
        if os.environ.get("KVORUM_APPS_ON_REDIS"):
            self.ports = [free_base_port()] * 3
            self.spawn(["redis-server", "--bind", "127.0.0.1", "--port", str(self.ports[0])])
            wait_for(lambda: Connection(self.ports[0]), "Redis").close()
        else:
            cluster = self.cluster = self.cluster_type(self.nodes)
            self.addCleanup(cluster.destroy)
            self.ports = [cluster.port(node) for node in (1, 2, 3)]

    def spawn(self, command, node=1, port=None, **streams):
        with open(self.folder / "output", "a") as output:
            process = subprocess.Popen(
                command, cwd=self.folder, start_new_session=True,
                **{"stdout": output, "stderr": output, **streams},
                env={**os.environ, **self.environment, "NODE": str(node),
                     "PORT": str(port or self.ports[node - 1])})
        self.addCleanup(process.wait)
        self.addCleanup(
            lambda: process.returncode is None and os.killpg(process.pid, signal.SIGKILL))
        return process

    def output(self):
        text = (self.folder / "output").read_text()
        return text if len(text) < 10_000 else f"{text[:3000]}\n...\n{text[-7000:]}"

    def run_to_end(self, file, *arguments):
        process = self.spawn([*command_for(file), *map(str, arguments)])
        self.assertEqual(process.wait(STEP_TIMEOUT), 0, self.output())

    def start_worker(self, node):
        self.workers[node] = self.spawn([*command_for(self.application), "work"], node)

    def on_worker_exit(self, node):
        self.fail(f"the worker at node {node} exited")

    def await_workers(self, condition, what):
        def check():
            for node, worker in self.workers.items():
                if worker.poll() is not None:
                    self.on_worker_exit(node)
            return condition()

        try:
            wait_for(check, what)
        except AssertionError as error:
            error.add_note(self.output())
            raise

    def finished_jobs(self):
        return (self.folder / "done.log").read_bytes().count(b"\n")

    def await_jobs(self, count):
        """Fails only if the workers stop making progress."""
        while (done := self.finished_jobs()) < count:
            self.await_workers(lambda: self.finished_jobs() > done, f"job {done + 1} of {count}")

    def while_busy(self, backlog):
        """Called when the workers have been started. A topology may inject faults here."""

    def while_idle(self):
        """Called when the workers have emptied the queue, before `verify` adds more jobs."""

    def start_queue(self, file, backlog):
        """Enqueues jobs, starts the workers, and returns the jobs."""
        jobs = [{"number": number, "size": 20_000 if number % 7 == 0 else 20,
                 "delay": self.delay_seconds if number % 4 == 1 else 0,
                 "urgent": number % 4 == 2}
                for number in range(backlog)]
        (self.folder / "jobs.json").write_text(json.dumps(jobs))
        (self.folder / "done.log").touch()
        self.run_to_end(file, "produce")
        self.application, self.workers = file, {}
        for node in (2, 3):
            self.start_worker(node)
        return jobs

    def run_queue(self, file, backlog):
        jobs = self.start_queue(file, backlog)
        self.while_busy(backlog)
        self.await_jobs(backlog)
        self.while_idle()
        self.run_to_end(file, "verify")

        done = [line.split() for line in (self.folder / "done.log").read_text().splitlines()]
        self.assertEqual(sorted((int(number), int(size)) for number, size, _ in done),
                         [(job["number"], job["size"]) for job in jobs], "each job ran once")
        # RQ rounds due times down to seconds.
        self.assertGreater(min(float(lateness) for *_, lateness in done), -1, "a job ran early")
        order = [jobs[int(number)] for number, *_ in done if not jobs[int(number)]["delay"]]
        urgent = [place for place, job in enumerate(order) if job["urgent"]]
        self.assertLess(statistics.median(urgent), len(urgent), "urgent jobs ran first")
