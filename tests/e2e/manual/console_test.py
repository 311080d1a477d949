"""The web console in Chromium, on real clusters."""
# Test group: processes

import http.server
import json
import re
import threading
import unittest

from console_harness import MARKUP, ConsoleTest
from harness import run, wait_for

from frontends.http_test import ask
from zoned_nodes import ZonedNodes


class OtherSite(http.server.BaseHTTPRequestHandler):
    """An empty page of another origin."""

    def do_GET(self):
        self.send_response(200)
        self.send_header("Content-Type", "text/html")
        self.end_headers()

    def log_message(self, *_):
        pass


class Console(ConsoleTest):
    def metric(self, node, name, **labels):
        wanted = ",".join(f'{label}="{value}"' for label, value in labels.items())
        text = ask(self.cluster, node, "GET", "/metrics").body.decode()
        found = re.search(rf"^{name}{{{wanted}}} (\S+)$", text, re.M)
        return float(found.group(1)) if found else 0

    def shown_ms(self, keyspace, replica, column):
        texts = self.texts(f"[data-keyspace~={keyspace}] [data-replica='{replica}'] .{column}")
        found = re.search(r"([\d.]+)\s(ms|s)", "".join(texts))
        return float(found.group(1)) * (1000 if found.group(2) == "s" else 1) if found else 0

    def diverge(self, keyspace):
        """Isolates node 1, and writes a different value on each side."""
        self.fault("1 2", "#cut")
        self.fault("1 3", "#cut")
        self.expect("#faults code", "cut 1 2", "cut 1 3")
        self.request("#write", "OK", known=keyspace, key="cart:7", via=1, value="apples")
        self.request("#write", "OK", via=2, value="pears")
        self.expect("#replicas .value", "apples", "pears")
        self.expect("#replicas h3", "^Node 1$", "^Nodes 2, 3$")
        self.expect("#agreement", "replicas differ")

    def test_writes_on_both_sides_of_a_cut_become_siblings_and_converge(self):
        self.cluster.ask(1, "KV.KEYSPACE", "CREATE", "carts", "leaderless", "conflict=siblings")
        self.open()
        wait_for(lambda: "state=unknown" not in self.cluster.ask(1, "INFO", "staleness"),
                 "the first measurement")
        self.diverge("carts")
        self.expect("#vectors tbody tr", "node 1up to [0-9]+none.*concurrent with 2, 3",
                    *["noneup to [0-9]+.*concurrent with 1"] * 2)
        self.request("#read", "failed", via=1, level="quorum")
        self.expect("#receipts li:first-child .value", "NOQUORUM")
        for keyspace in ("main", "carts"):
            wait_for(lambda: self.shown_ms(keyspace, 1, "now") > 3000, "growing staleness")
        self.assertGreater(self.metric(2, "kvorum_staleness_seconds", keyspace="main", replica=1,
                                       source="leader"), 1)
        self.expect("#meters h3", "^main", "^(fast, carts|carts, fast)")
        self.shoot("partition")
        self.fault("1 2", "#heal")
        self.expect("#faults code", "cut 1 3")
        self.click("#heal-all")
        self.expect("#replicas .badge", "2 siblings")
        self.expect("#replicas .value", "apples", "pears")
        self.expect("#vectors tbody tr", *[r"n1:\d+ n2:\d+ equal"] * 3)
        self.request("#read", "siblings")
        self.expect("#health", "healthy")
        self.shoot("siblings")
        self.request("#write", "OK", value="both", level="all")
        self.expect("#receipts li:first-child .fields", "asked all.*replicas 3")
        self.expect("#replicas .value", "both")
        self.expect("#agreement", "replicas agree")
        self.expect(".meter tr.bad")

    def test_enter_reads_and_nothing_is_destroyed_without_a_question(self):
        self.cluster.ask(1, "ZADD", "board", 1, "ann", 2, "bob")
        self.open()
        self.fill(key="board", level="other")
        for field in ("custom", "value"):
            self.fill(**{field: "sequential\n"})
        self.expect("#receipts h3", *["^Read board.*OK"] * 2)
        self.answer("#write", "(?s)Replace the key board in main.*sorted set of 2 elements", False)
        self.answer("#delete", "Delete the key board in main", False)
        self.assertEqual(self.cluster.ask(1, "ZCARD", "board"), 2)
        self.shoot("questions")
        self.answer("#write", "Replace", True)
        self.assertEqual(self.cluster.ask(1, "GET", "board"), "sequential")
        self.answer("#delete", "Delete", True)
        self.assertEqual(self.cluster.ask(1, "EXISTS", "board"), 0)

    def test_an_edit_keeps_the_ttl(self):
        self.open()
        client = self.enterContext(self.cluster.connect(1))
        for keyspace in ("main", "fast"):
            client.ask("SELECT", keyspace)
            client.ask("SET", "session", "old", "PXAT", 1 << 42)
            self.request("#write", "OK", known=keyspace, key="session", value="new")
            self.assertEqual((client.ask("GET", "session"), client.ask("PEXPIRETIME", "session")),
                             ("new", 1 << 42))

    def test_a_user_who_cannot_see_the_type_is_asked(self):
        self.cluster.ask(1, "SET", "k", "old", "PXAT", 1 << 42)
        self.cluster.ask(1, "ACL", "SETUSER", "default", "-kv.search")
        self.open()
        self.fill(key="k", value="new")
        self.answer("#write", "could not be read: NOPERM", True)
        self.assertEqual([self.cluster.ask(1, command, "k") for command in ("GET", "PEXPIRETIME")],
                         ["new", 1 << 42])

    def test_the_browser_caches_no_value(self):
        self.cluster.ask(1, "SET", "k", "v")
        self.open()
        seen = self.driver.execute_script("""return (async () => {
            const get = (cache) => fetch("v1/kv/k", {cache, mode: "same-origin"})
                .then((response) => response.text(), () => "not cached");
            return [await get("default"), await get("only-if-cached")];
        })()""")
        self.assertEqual(seen, ["v", "not cached"])

    def test_a_literal_star_in_a_policy_gets_a_warning(self):
        self.open()
        self.click("#tabs [data-tab=policies]")
        self.fill("#prefixes-form", prefix="lock:*", level="linearizable\n")
        self.expect("#prefixes-result", "^Done")
        self.expect("#prefixes-list tbody tr", "^mainlock:linearizable")
        self.expect("#prefixes-list .notice")
        self.fill("#prefixes-form", prefix="cache:**", level="prefix\n")
        self.expect("#prefixes-list tbody tr", r"cache:\* literal \*", "lock:")
        self.expect("#prefixes-list .notice", "no wildcard")
        self.shoot("literal-star")
        self.click("#tabs [data-tab=overview]")
        self.expect("#problems li", r"keyspace 'main' .* literal \*")

    def test_the_loser_of_last_writer_wins_is_listed(self):
        self.open(2)
        self.diverge("fast")
        self.click("#heal-all")
        self.expect("#replicas .value", "pears")
        self.expect("#conflicts .value", "apples")
        self.shoot("conflict")

    def test_a_merged_hash_shows_its_entries_and_each_field_that_lost(self):
        self.cluster.ask(1, "KV.KEYSPACE", "CREATE", "carts", "leaderless", "conflict=merge")
        self.open()
        clients = [self.enterContext(self.cluster.connect(node)) for node in (1, 2)]
        wait_for(lambda: all(client.ask("SELECT", "carts") for client in clients), "the keyspace")
        self.fault("1 2", "#cut")
        self.fault("1 3", "#cut")
        self.expect("#faults code", "cut 1 2", "cut 1 3")
        for node, client in enumerate(clients, 1):
            client.ask("HSET", "cart:7", "a", node, "b", node)
            client.ask("HINCRBY", "cart:7", "tea", node)
        self.click("#heal-all")
        self.request("#read", "OK", known="carts", key="cart:7")
        self.expect("#replicas .value", '"tea": "3"')
        self.expect("#entries tbody tr", *["avalue"] * 2, *["bvalue"] * 2,
                    "teatotal1n1.*1, 2, 3", "teatotal2n2.*1, 2, 3")
        self.expect("#conflicts .record", *["[ab]: .* lost to "] * 2)
        self.shoot("merge")

    def test_the_meter_shows_the_delay_of_a_link(self):
        leader = self.cluster.leader()
        slow = leader % 3 + 1
        self.open(leader)
        self.fault(" ".join(map(str, sorted((leader, slow)))), "#delay")
        self.expect("#faults code", "delay . . 50ms")

        # A busy machine can only add to single readings, so each is awaited.
        def is_delay(milliseconds):
            return 45 <= milliseconds <= 70
        wait_for(lambda: is_delay(self.shown_ms("fast", slow, "now")), "50 ms without writes")
        wait_for(lambda: is_delay(self.shown_ms("main", slow, "now")), "50 ms in main")
        wait_for(lambda: self.shown_ms("fast", 6 - leader - slow, "now") < 25, "a fresh replica")
        labels = {"keyspace": "fast", "replica": slow, "source": leader}

        def writes_take_the_delay():
            for keyspace in ("main", "fast"):
                ask(self.cluster, leader, "PUT", f"/v1/kv/k?keyspace={keyspace}", b"v")
            median = self.metric(leader, "kvorum_write_visibility_seconds", **labels, quantile=0.5)
            return (is_delay(1000 * median) and is_delay(self.shown_ms("fast", slow, "writes"))
                    and self.shown_ms("main", slow, "writes") >= 45)
        wait_for(writes_take_the_delay, "50 ms for sampled writes")
        wait_for(lambda: is_delay(1000 * self.metric(slow, "kvorum_staleness_seconds", **labels)),
                 "50 ms in /metrics")
        self.request("#read", "OK", key="k", level="linearizable")
        self.click("#partitions summary")
        self.shoot("delay")

    def test_a_bandwidth_limit_outlasts_a_new_delay_and_is_healed(self):
        limits = ["bandwidth 1 2 10mbit oneway", "bandwidth 2 1 10mbit oneway"]
        self.open()
        self.fault("1 2", "#limit")
        self.expect("#faults code", *limits)
        self.click("#delay")
        self.expect("#faults code", *limits, "delay 1 2 50ms")
        self.shoot("bandwidth")
        self.click("#heal")
        wait_for(lambda: self.texts("#faults code") == [], "the rules to be removed")

    def test_stored_text_stays_text_and_nothing_else_is_requested(self):
        self.cluster.ask(1, "SET", MARKUP, MARKUP + "\u202e")
        self.cluster.ask(1, "SET", "binary", b"\xff\x00" * 5000)
        self.cluster.ask(1, "HSET", "hash", "name", MARKUP)
        self.open()
        self.request("#read", "OK", key=MARKUP)
        self.expect(".value", *[re.escape(MARKUP + r"\xe2\x80\xae")] * 2)
        self.request("#read", "OK", key="hash")
        self.expect("#replicas .value", '^{"name": "<img')
        self.fill(key="binary")
        self.click("#inspect")
        self.expect("#replicas .record", r"^\\xff\\x00.*binary · start of 10,000 bytes")
        self.shoot("text")
        self.assertEqual((self.driver.title, self.texts("main img, main script")),
                         ("kvorum node 1", []))
        origins = self.driver.execute_script(
            "return performance.getEntriesByType('resource')"
            ".map((one) => new URL(one.name).origin)")
        self.assertLessEqual(set(origins), {self.origin(node) for node in (1, 2, 3)})
        self.assertEqual(self.driver.get_log("browser"), [])

    def test_read_and_the_replicas_escape_every_byte_alike(self):
        data = b"\xef\xbb\xbf\x00\x80\\x80\r\xed\xa0\x80" + "é\ufffd😀".encode()
        shown = r"\xef\xbb\xbf\x00\x80\\x80\r\xed\xa0\x80" + "é\ufffd😀"
        cases = {"string": (("SET", data), shown),
                 "hash": (("HSET", b"\xff", data), rf'{{"\xff": "{shown}"}}'),
                 "list": (("RPUSH", '"\n', "\0é"), r'["\"\n", "\x00é"]'),
                 "zset": (("ZADD", "1.5", b"\xff"), r'{"\xff": "1.5"}'),
                 "stream": (("XADD", "1-1", "f", b"\xff"), r'[["1-1", ["f", "\xff"]]]')}
        self.open()
        for key, ((command, *arguments), text) in cases.items():
            self.cluster.ask(1, command, key, *arguments)
            self.request("#read", "OK", key=key)
            self.expect("#replicas .value, #receipts li:first-child .value",
                        *[f"^{re.escape(text)}$"] * 2)
            self.expect("#receipts li:first-child .value + small", *[key] * (key != "string"))
            if key != "string":
                self.expect("#replicas .value + small",
                            f"^{key} · {2 if key == 'list' else 1} element")

    def test_a_page_of_another_origin_can_neither_act_nor_frame(self):
        site = http.server.ThreadingHTTPServer(("127.0.0.1", 0), OtherSite)
        threading.Thread(target=site.serve_forever, daemon=True).start()
        self.addCleanup(site.server_close)
        self.addCleanup(site.shutdown)
        self.driver.get(f"http://127.0.0.1:{site.server_port}/")
        outcomes = self.driver.execute_async_script("""
            const [node, done] = arguments;
            const frame = Object.assign(document.createElement("iframe"), {src: `${node}/console`});
            Promise.allSettled([
              fetch(`${node}/v1/faults`, {method: "POST", mode: "no-cors", body: "cut 1 2"}),
              new Promise((loaded) => { frame.onload = loaded; document.body.append(frame); }),
              fetch(`${node}/v1/kv/k`, {method: "PUT", body: "v"}),
              fetch(`${node}/v1/cluster`), fetch(`${node}/v1/replicas/k`),
            ]).then((all) => done(all.map(({status}) => status)));""", self.origin(1))
        self.assertEqual(outcomes[2:], ["rejected"] * 3)
        self.assertEqual(self.cluster.ask(1, "KV.FAULT", "status"), [])
        self.assertIsNone(self.cluster.ask(1, "GET", "k"))
        self.assertIn("frame-ancestors", json.dumps(self.driver.get_log("browser")))

    def test_users_have_the_permissions_of_the_api(self):
        self.cluster.ask(1, "ACL", "SETUSER", "shop", "on", ">one", "~shop:*", "+@read", "+@write",
                         "+@connection", "+kv.receipt")
        self.cluster.ask(1, "ACL", "SETUSER", "viewer", "on", ">two", "+info", "+kv.status")
        self.cluster.ask(1, "ACL", "SETUSER", "default", "resetpass", ">three")
        self.open(health="signed out", tab=None)
        self.fill(user="shop", password="wrong\n")
        self.expect("#login-reason", "invalid")
        self.shoot("login")
        self.fill(user="shop", password="one\n")
        self.expect("#health", "restricted")
        self.request("#write", "OK", key="shop:1", value="hidden")
        self.expect("#replicas .value", "hidden")
        self.shoot("restricted")
        self.request("#read", "failed", key="other")
        self.expect("#key-note", "NOPERM")
        self.click("#account")
        self.expect("#health", "signed out")
        self.assertNotIn("NOPERM", self.texts("body")[0])
        self.fill(user="viewer", password="two\n")
        self.expect("#health", "healthy")
        self.expect("#links [role=button], #isolation button")

    def test_the_browser_pages_through_keys_and_opens_binary_ones(self):
        names = {f"user:{i}" for i in range(300)}
        pairs = [part for name in names for part in (name, "v")]
        self.cluster.ask(1, "MSET", *pairs)
        self.cluster.ask(1, "HSET", b"h[\xff\n", "a", "1", "b", "2")
        self.cluster.ask(1, "SET", MARKUP, "four", "EX", 36000)
        ask(self.cluster, 1, "PUT", "/v1/kv/cart?keyspace=fast&level=all", b"pears")
        self.open()
        self.click("#tabs [data-tab=keys]")
        self.fill("#browser", filter="user:\n")
        listed = []
        for page in range(1, 8):
            self.expect("#browser-note", f"^Page {page}")
            listed += self.texts("#key-list code")
            if not self.find("#next-page").is_enabled():
                break
            self.shoot("keys")
            self.click("#next-page")
        self.assertCountEqual(listed, names)
        self.fill("#browser", filter="*onerror*\n")
        self.expect("#key-list td", re.escape(MARKUP), "string", r"^10\sh$", r"^4\sB$")
        self.fill("#browser", filter="h[\n")
        self.expect("#key-list td", re.escape(r'"h[\xff\n"'), "hash", "none", "2 fields")
        self.click("#key-list button")
        self.expect("#replicas .elements span", '"a": "1"', '"b": "2"')
        self.shoot("collection")
        self.fill("#browser", filter="", known="fast")
        self.expect("#key-list td", "cart", "string", "none", r"^5\sB$")
        self.click("#key-list button")
        self.expect("#replicas .value", "pears")

    def test_the_browser_lists_only_keys_that_the_user_may_read(self):
        self.cluster.ask(1, "MSET", "shop:1", "v", "log:1", "v", "secret", "v")
        self.cluster.ask(1, "ACL", "SETUSER", "shop", "on", ">one", "~shop:*", "%W~log:*", "+@read")
        self.open()
        self.click("#tabs [data-tab=keys]")
        self.expect("#key-list code", "log:1", "secret", "shop:1")
        self.click("#account")
        self.sign_in("shop", "one", "restricted")
        self.expect("#key-list code", "shop:1")
        self.assertNotIn("secret", self.texts("body")[0] + str(self.cluster.ask(1, "ACL", "LOG")))

    def test_policies_are_shown_and_changed(self):
        self.cluster.ask(1, "ACL", "SETUSER", "reports", "on", ">one")
        self.cluster.ask(1, "KV.POLICY", "SET", "main", b"\xff&", "sequential")
        self.open()
        self.click("#tabs [data-tab=policies]")
        self.expect("#prefixes-list tbody tr", re.escape(r'main"\xff&"sequential'))
        self.fill("#prefixes-form", prefix="cache:", level="all\n")
        self.expect("#prefixes-result", "^Nothing changed. LEVEL")
        self.fill("#prefixes-form", level="prefix\n")
        self.expect("#prefixes-result", "^Done")
        self.expect("#prefixes-list tbody tr", "maincache:prefix", "xff")
        self.click("#keyspaces-list [data-keyspace=fast]")
        self.fill("#keyspaces-form", w="2\n")
        self.expect("#keyspaces-list tbody tr", r"^0mainlinearizable \(default\)",
                    r"^\d+fastw=2,r=1 \(default\).*w=2 r=1")
        self.cluster.ask(1, "KV.KEYSPACE", "ALTER", "fast", "level=quorum")
        self.expect("#keyspaces-list tbody tr", "^0main", r"^\d+fastquorum.*w=2 r=2")
        self.fill("#users-form", account="reports", level="bounded:1s\n")
        self.expect("#users-list tbody tr", "^defaultthat of the", "^reportsbounded:1")
        self.shoot("policies")
        self.fill("#prefixes-form", prefix="unfinished")
        self.click("#prefixes-list tr:last-child [data-action=Delete]")
        self.reply("Delete the policy", True)
        self.expect("#prefixes-list tbody tr", "cache:")
        self.assertEqual(self.find("[name=prefix]").get_attribute("value"), "unfinished")
        self.assertEqual(len(self.cluster.ask(1, "KV.POLICY", "LIST")), 1)

    def test_the_advisor_comes_first_and_its_suggestion_fills_in_the_form(self):
        with self.cluster.connect(self.cluster.leader() % 3 + 1) as client:
            for _ in range(40):
                client.ask("GET", "page:1")
            client.ask("SET", "page:1", "x")
            client.ask("GET", "page:1")
            client.ask("SET", "lock:1", "me", "NX")
            client.ask("GET", "other")
        self.open()
        self.click("#tabs [data-tab=policies]")
        self.expect("#advice .answer", "^If the keys below are a cache, 1 policy would save")
        self.expect("#advice .badge.good")
        self.expect("#advice .suggestion h3", "page:.*if a cache, try bounded:1s",
                    "lock:.*keep its level")
        self.expect("#advice-report .suggestion", "Risk: .* missed a new key")
        self.expect("#advice-rest .suggestion", "used as locks")
        self.expect("#advice .warn")
        self.click("#advice summary")
        self.shoot("advice")
        self.assertLess(self.find("#advice").rect["y"], self.find("#keyspace-policies").rect["y"])
        self.click("#advice .suggestion button")
        self.click("#prefixes-form .primary")
        self.expect("#prefixes-list tbody tr", "mainpage:bounded:1")
        self.expect("#advice .answer", "^Keep the current levels")
        self.expect("#advice .suggestion button")
        self.assertNotIn("try:", run("advise", "-p", self.cluster.port(1)).stdout)
        self.assertFalse(self.find("#account").is_displayed(), "the cluster has no users")

    def test_the_advisor_warns_of_locks_that_are_read_at_a_weak_level(self):
        self.cluster.ask(1, "KV.POLICY", "SET", "main", "lock:", "prefix")
        self.cluster.ask(1, "SET", "lock:1", "me", "NX")
        self.cluster.ask(1, "GET", "lock:1")
        self.open()
        self.click("#tabs [data-tab=policies]")
        self.expect("#advice-report .suggestion", "lock:.*check its level.*Warning: .* as locks")

    def test_the_list_of_keys_follows_the_changes_of_the_inspector(self):
        self.open()
        self.click("#tabs [data-tab=keys]")
        self.expect("#browser-note", "No keys match")
        self.request("#write", "OK", key="new", value="v")
        self.expect("#key-list code", "new")
        self.click("#tabs [data-tab=cluster]")
        self.answer("#delete", "Delete", True)
        self.click("#tabs [data-tab=keys]")
        self.expect("#key-list code")

    def test_a_stalled_disk_is_named_once(self):
        leader = self.cluster.leader()
        node = leader % 3 + 1
        self.open(leader)
        self.cluster.ask(node, "KV.FAULT", "disk", node, "30s")
        self.cluster.ask(leader, "SET", "k", "v")
        self.expect(f"#node-list [data-node='{node}'] .badge", "^disk stalled$")
        self.shoot("stalled")
        self.cluster.kill(node)

    def test_unused_databases_are_folded_away(self):
        for name in ("db3", "db4"):
            self.cluster.ask(1, "KV.KEYSPACE", "CREATE", name, "ordered")
        with self.cluster.connect(1) as client:
            client.ask("SELECT", "db4")
            client.ask("SET", "k", "v")
        self.open()
        self.click("#tabs [data-tab=policies]")
        self.expect("#keyspaces-list code", "main", "fast", "db4")
        self.expect("#unused-count", "Show 1 unused database$")
        self.click("#unused-databases")
        self.expect("#keyspaces-list code", "main", "fast", "db3", "db4")

    def test_the_graphs_show_the_time_before_the_page_was_opened(self):
        def has_writes():
            self.cluster.ask(3, "SET", "k", "v")
            samples = ask(self.cluster, 1, "GET", "/v1/history").json()["samples"]
            return any(one["node"] == 3 and "write_p99_usec" in one for one in samples)
        wait_for(has_writes, "a sample with writes")
        self.cluster.ask(1, "CONFIG", "SET", "maxmemory", "64mb")
        self.cluster.ask(1, "KV.KEYSPACE", "CREATE", "cache", "maxmemory=8mb")
        self.cluster.kill(3)
        self.open(health="degraded")
        self.click("#tabs [data-tab=load]")
        self.expect("#rate-note", "a node did not report")
        self.fill("#rates", node=3)
        self.expect(".graph:last-child .legend", "p50 –", "p99 –")
        self.assertRegex(self.find(".graph:last-child path").get_attribute("d"), r"^M\d+ \d+")
        self.expect("#resource-list [data-node='2'] .usage", *[r"B of .*iB \(\d+%\)"] * 6)
        self.expect("#resource-list [data-node='3']", "no report")
        self.expect("#limit-list tbody tr", r"^cache.* of 8\sMiB.*noeviction0$",
                    r"^Shared limit.* of 64\sMiB", "^main.*of the shared limit")
        self.shoot("load")

    def test_the_graphs_show_the_latency_of_slow_links_as_a_close_bound(self):
        leader = self.cluster.leader()
        self.open(leader, tab="load")
        self.cluster.ask(leader, "KV.FAULT", "delay", leader, "*", "60ms")

        # A busy machine can only add to single readings.
        def shows_the_round_trip():
            self.cluster.ask(leader, "SET", "k", "v")
            legend = "".join(self.texts(".graph:last-child .legend.series0"))
            return re.fullmatch(r"p50 ≤\s1[3-6]0\sms", legend)
        wait_for(shows_the_round_trip, "a little over 120 ms")
        self.shoot("latency")

    def test_it_says_when_a_node_is_down_and_recovers(self):
        self.open()
        self.cluster.kill(3)
        self.expect("#node-list [data-node='3'] .badge", "down")
        self.cluster.kill(1)
        self.expect("#notices", "Node 1 is not responding")
        self.expect("#health", "node down")
        self.shoot("down")
        self.cluster.restart(1)
        self.cluster.restart(3)
        self.expect("#health", "healthy")
        self.expect("#notices", "^$")

    def test_a_node_without_a_replica_shows_the_placement(self):
        self.open()
        self.assertFalse(self.find("#placement").is_displayed())
        self.cluster.stop()
        self.cluster = ZonedNodes(partitions=1)
        self.addCleanup(self.cluster.destroy)
        self.cluster.bootstrap()
        for key in range(100):
            self.cluster.ask(1, "SET", key, "v" * 50_000)
        self.cluster.place()
        self.cluster.add("east")
        self.cluster.members("wait", 4)
        self.open(4)
        self.expect("#node-list [data-node='4']", "zoneeastholds0 of 1")
        self.expect("#placed-partitions td", "main", "1", "0–16383", "node [123]", "100", "MiB",
                    r"^1 \(east\) 2 \(west\) 3 \(north\) $")
        self.request("#write", "OK", key="0", value="forwarded")
        self.expect("#replicas", "^Nodes 1, 2, 3forwarded")
        self.click("#tabs [data-tab=keys]")
        self.expect("#browser-note", r"[1-9]\d* keys")
        self.shoot("placed-keys")
        self.click("#tabs [data-tab=policies]")
        for option in ("scope=partition", "replicas=3"):
            self.cluster.ask(1, "KV.KEYSPACE", "ALTER", "db1", option)
        self.cluster.members("wait")
        self.expect("#keyspaces-list tbody tr", "main.*linearizable.*replicas=3", "fast",
                    "db1.*replicas=3 scope=partition")
        self.shoot("placed-policies")
        self.click("#tabs [data-tab=cluster]")
        self.expect("#placement-list td:first-child", "main", "db1")
        self.shoot("placed-databases")
        self.cluster.ask(1, "KV.KEYSPACE", "DROP", "db1")
        self.cluster.ask(1, "CONFIG", "SET", "replica-move-rate", "64kb")
        self.cluster.members("remove", 1, "--no-wait")
        self.expect("#placement-list .warn", r"1 \(east\) leaving", r"4 \(east\) arriving")
        self.shoot("placed-move")
        self.cluster.kill(2)
        self.cluster.kill(3)
        self.expect("#placement-list .bad", "1 without leader",
                    "2 .* down", "3 .* down")
        self.click("#tabs [data-tab=keys]")
        self.click("#search")
        self.expect("#browser-note", "Slots 0-16383 have no leader")

    def test_cluster_start_prints_the_address(self):
        self.cluster.stop()
        printed = run("cluster", "start", "--data", self.cluster.data, "--detach").stdout
        self.driver.get(re.search(r"Console: +(\S+)", printed).group(1))
        self.expect("#home", "node 1")


if __name__ == "__main__":
    unittest.main()
