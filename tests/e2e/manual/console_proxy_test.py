"""The web console behind a reverse proxy, under a path prefix and with a standby node."""
# Test group: processes

import pathlib
import unittest
import urllib.request

from console_harness import ConsoleTest
from harness import free_base_port, wait_for
from survival_harness import run_haproxy

CONFIG = """\
listen console
    mode http
    bind 127.0.0.1:{port}
    timeout connect 5s
    timeout client 60s
    timeout server 60s
    http-request deny unless {{ path_beg /kvorum/ }}
    http-request replace-path ^/kvorum(/.*) \\1
    server node1 127.0.0.1:{first} check inter 200ms
    server node2 127.0.0.1:{second} check inter 200ms backup
"""


class BehindProxy(ConsoleTest):
    def start_proxy(self):
        """Returns the console's URL."""
        port, first = free_base_port(1), self.cluster.base + 2000
        run_haproxy(self, pathlib.Path(self.cluster.dir),
                    CONFIG.format(port=port, first=first, second=first + 1))
        url = f"http://127.0.0.1:{port}/kvorum/console"
        wait_for(lambda: urllib.request.urlopen(url).close() is None, "HAProxy")
        return url

    def test_every_tab_works_and_the_page_follows_a_failover(self):
        self.cluster.ask(1, "ACL", "SETUSER", "default", ">pw")
        url = self.start_proxy()
        self.driver.get(url + "/")
        self.sign_in("default", "pw")
        self.expect("#verdict", "^All data is available")
        self.expect("#event-list", r"\w")
        self.click("#tabs [data-tab=load]")
        self.expect(".graph h3", "^Rate", "^Read latency", "^Write latency")
        self.click("#tabs [data-tab=policies]")
        self.fill("#prefixes-form", prefix="cache:", level="prefix\n")
        self.expect("#prefixes-list tbody tr", "^maincache:prefix")
        self.click("#tabs [data-tab=keys]")
        self.request("#write", "OK", key="a//b/../c", value="v")
        self.expect("#key-list code", r"^a//b/\.\./c$")
        self.click("header [href=metrics]")
        self.expect("#document[open] pre", "# TYPE kvorum_")
        self.click("#document button")
        self.click("#tabs [data-tab=cluster]")
        self.expect("#experiment-hint", "without a proxy")
        self.cluster.kill(1)
        self.expect("#home", "^node 2")
        self.expect("#health", "degraded")
        self.request("#read", "OK")
        self.expect("#receipts li:first-child", "through node 2")
        self.shoot("proxy")
        requested = self.driver.execute_script(
            "return performance.getEntriesByType('resource').map((one) => one.name)")
        self.assertEqual([one for one in requested
                          if not one.startswith(url.removesuffix("console"))], [])


if __name__ == "__main__":
    unittest.main()
