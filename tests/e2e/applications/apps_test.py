"""Unchanged job queues and messaging libraries. KVORUM_BACKLOG sets the number of jobs."""
# Test group: none

import os
import unittest

from queue_harness import ApplicationTest

BACKLOG = int(os.environ.get("KVORUM_BACKLOG", 20_000))
SLOW_BACKLOG = BACKLOG // 4  # the workers of Celery and RQ take several times as long for a job


class Applications(ApplicationTest):
    backlog = BACKLOG

    def test_smoke(self):
        self.run_queue("bullmq.js", 200)

    def test_bullmq(self):
        self.run_queue("bullmq.js", self.backlog)

    def test_bull(self):
        self.run_queue("bull.js", self.backlog)

    def test_sidekiq(self):
        self.run_queue("sidekiq_app.rb", self.backlog)

    def test_celery(self):
        self.run_queue("celery_app.py", min(self.backlog, SLOW_BACKLOG))

    def test_rq(self):
        self.run_queue("rq_app.py", min(self.backlog, SLOW_BACKLOG))

    def test_channels(self):
        self.run_to_end("channels_app.py", *self.ports)

    def test_socket_io(self):
        self.audited_share = None  # only pub/sub
        self.run_to_end("socket_io.js", *self.ports)


if __name__ == "__main__":
    unittest.main(verbosity=2)
