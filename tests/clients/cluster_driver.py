"""The counterpart of cluster_driver.js for redis-py."""

import collections
import json
import logging
import sys

from redis.cluster import ClusterNode, RedisCluster


class Client:
    def connect(self, settings):
        self.cluster = RedisCluster(
            startup_nodes=[ClusterNode("127.0.0.1", port) for port in settings["ports"]])
        self.received = []
        self.pubsub = self.cluster.pubsub()
        self.pubsub.subscribe(settings["channel"])

    def scan(self):
        return [key.decode() for key in self.cluster.scan_iter()]

    def flush(self):
        self.cluster.flushall()

    def get(self, key):
        self.cluster.get(key)

    def messages(self):
        while message := self.pubsub.get_message():
            if message["type"] == "message":
                self.received.append(message["data"].decode())
        return self.received

    def close(self):
        self.pubsub.close()
        self.cluster.close()


logging.disable()
clients = collections.defaultdict(Client)
for line in sys.stdin:
    number, operation, *args = json.loads(line)
    try:
        outcome = {"value": getattr(clients[number], operation)(*args)}
    except Exception as error:  # version 4.3 also raises TypeError for a failed node
        outcome = {"error": repr(error)}
    print(json.dumps(outcome), flush=True)
