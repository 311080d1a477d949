"""The audit records the requests of HTTP and memcached clients too."""
# Test group: processes

import contextlib
import unittest

from audit_harness import ALL_KEYS, Audit
from harness import ClusterTest
from frontends.http_test import ask

from pymemcache.client.base import Client  # the harness has put Debian's packages on the path

MEMCACHED = 3000  # above the port of Redis clients


class Protocols(ClusterTest):
    extra = ("--memcached",)

    def test_each_request_is_checked(self):
        audit = Audit(self, self.cluster, *ALL_KEYS, "--json")
        for node in (1, 2, 3):
            ask(self.cluster, node, "PUT", "/v1/kv/web:1", b"v")
            ask(self.cluster, node, "GET", "/v1/kv/web:1")
            address = ("127.0.0.1", self.cluster.port(node) + MEMCACHED)
            with contextlib.closing(Client(address, default_noreply=False)) as cache:
                cache.set("cache:1", b"v")
                self.assertEqual(cache.get("cache:1"), b"v")
        report = audit.finish(0)
        for prefix in ("web:", "cache:"):
            rows = [row for row in report["rows"] if row["prefix"] == prefix]
            self.assertEqual(sum(row["checked"] for row in rows), 6, report)

    def test_the_probe_before_an_increment_is_not_a_weak_read_of_the_application(self):
        audit = Audit(self, self.cluster, *ALL_KEYS, "--json")
        address = ("127.0.0.1", self.cluster.port(1) + MEMCACHED)
        with contextlib.closing(Client(address, default_noreply=False)) as cache:
            cache.set("count:1", b"1")
            self.assertEqual(cache.incr("count:1", 1), 2)
        self.assertEqual({row["level"] for row in audit.finish(0)["rows"]}, {"linearizable"})


if __name__ == "__main__":
    unittest.main()
