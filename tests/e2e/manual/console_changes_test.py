"""The console destroys nothing without a question, and explains only what happened."""
# Test group: processes

import unittest

from console_harness import ConsoleTest
from harness import wait_for

from selenium.webdriver import ActionChains
from selenium.webdriver.support.expected_conditions import alert_is_present

MEANING = "#receipts li:first-child .meaning"
FAR_FUTURE = 1 << 42


class Changes(ConsoleTest):
    def client(self, keyspace):
        client = self.enterContext(self.cluster.connect(1))
        wait_for(lambda: client.ask("SELECT", keyspace), "the keyspace")
        return client

    def isolate_node_3(self):
        self.cluster.ask(3, "KV.FAULT", "cut", 3, "*")
        self.expect("#isolation button", "Isolate 1", "Isolate 2", "Reconnect 3")
        self.expect("#node-list [data-node='3'] .badge.bad", "")
        wait_for(lambda: self.cluster.ask(1, "SET", "probe", "v"), "a leader")

    def test_a_write_through_an_isolated_node_considers_the_other_replicas(self):
        self.cluster.ask(1, "KV.KEYSPACE", "CREATE", "carts", "leaderless", "conflict=merge")
        self.open()
        self.isolate_node_3()
        for keyspace in ("main", "carts"):
            client = self.client(keyspace)
            client.ask("HSET", "hash", "a", 1)
            self.fill(known=keyspace, key="hash", via=3, value="v")
            self.answer("#write", "It holds a (hash|collection) of 1 element", False)
        client = self.client("fast")
        client.ask("SET", "session", "old", "PXAT", FAR_FUTURE)
        self.request("#write", "failed", known="fast", key="session")
        self.expect(MEANING, "nothing was written. Keeping the key's TTL needs a quorum")
        self.request("#write", "failed", key="new", level="quorum")
        self.expect(MEANING, r"^The node reached fewer replicas .* nothing was written\.$")
        self.request("#read", "failed")
        self.expect(MEANING, "^The node reached fewer replicas .* no value")
        self.shoot("refused")
        self.click("#heal-all")
        self.expect("#health", "healthy")
        self.assertEqual(client.ask("KV.AT", "all", "PEXPIRETIME", "session"), FAR_FUTURE)

    def test_a_write_asks_only_if_no_majority_answers(self):
        self.client("fast").ask("KV.AT", "all", "SET", "k", "old", "PXAT", FAR_FUTURE)
        self.cluster.kill(3)
        self.open(health="degraded")
        for keyspace in ("main", "fast"):
            self.request("#write", "OK", known=keyspace, key="k", value="v")
        self.assertEqual(self.client("fast").ask("PEXPIRETIME", "k"), FAR_FUTURE)
        self.fill(key="other")
        self.cluster.kill(2)
        self.expect("#health", "unavailable")
        self.answer("#write", "nodes 2, 3 did not answer.*so will its TTL", True)

    def test_an_empty_value_a_missing_key_and_an_edited_name(self):
        self.cluster.ask(1, "SET", "k", "kept")
        self.open()
        self.fill(key="k")
        self.answer("#write", "with an empty string", False)
        self.assertEqual(self.cluster.ask(1, "GET", "k"), "kept")
        self.expect("#replicas .value", "kept")
        self.find("#key-form [name=key]").send_keys("2")
        self.assertEqual(self.texts("#replicas, #agreement"), ["", ""])
        self.request("#delete", "no such key")

    def test_a_write_fails_if_the_key_changes_after_its_check(self):
        self.open()
        self.fill(key="k")  # the empty value makes the console ask
        for change in (("HSET", "k", "a", 1), ("PEXPIREAT", "k", FAR_FUTURE)):
            self.click("#write")
            question = wait_for(lambda: alert_is_present()(self.driver), "a question")
            self.assertEqual(self.cluster.ask(1, *change), 1)
            question.accept()
            self.expect(MEANING, "^The key changed .* nothing was written")
        self.assertEqual(self.cluster.ask(1, "HGET", "k", "a"), "1")
        self.answer("#write", "It holds a hash", True)
        self.assertEqual(self.cluster.ask(1, "PEXPIRETIME", "k"), FAR_FUTURE)

    def test_the_empty_key_is_read_written_and_deleted(self):
        self.cluster.ask(1, "SET", "", "nameless")
        self.open(tab="keys")
        self.click("#key-list button")
        self.expect("#replicas .value", "nameless")
        self.request("#read", "OK")
        self.expect("#receipts li:first-child", '^Read "" in main.*nameless')
        self.shoot("empty-key")
        self.request("#write", "OK", value="new")
        self.assertEqual(self.cluster.ask(1, "GET", ""), "new")
        self.answer("#delete", 'Delete the key "" in main', True)
        self.expect("#key-list code")

    def test_a_form_keeps_a_keyspace_that_is_dropped(self):
        self.open(tab="keys")
        self.fill(known="fast", key="k", value="v")
        self.cluster.ask(1, "KV.KEYSPACE", "DROP", "fast")
        self.expect("#key-form option:checked", r"^fast \(not listed\)$")
        self.request("#read", "failed")
        self.expect("#receipts li:first-child", "^Read k in fast.*NOKEYSPACE")
        self.shoot("dropped-keyspace")

    def test_an_expired_leaderless_key_shows_no_value(self):
        self.client("fast").ask("KV.AT", "all", "SET", "k", "gone", "PX", 1)
        self.open()
        self.fill(known="fast", key="k\n")
        self.expect("#replicas", "^Nodes 1, 2, 3expired")
        self.assertNotIn("gone", self.texts("#inspector")[0])
        self.shoot("expired")

    def test_a_double_click_deletes_one_policy_after_a_question(self):
        for prefix in ("a:", "b:"):
            self.cluster.ask(1, "KV.POLICY", "SET", "main", prefix, "prefix")
        self.open(tab="policies")
        delete = "#prefixes-list [data-action=Delete]"
        self.click(delete)
        self.reply("Delete the policy of the prefix a: in main", False)
        self.driver.execute_script(
            "window.asked = []; window.confirm = (text) => window.asked.push(text)")
        ActionChains(self.driver).double_click(self.find(delete)).perform()
        self.expect("#prefixes-list tbody tr", "^mainb:")
        self.assertEqual(self.driver.execute_script("return window.asked.length"), 1)

    def test_causal_is_offered_only_for_a_causal_keyspace_and_cannot_be_removed(self):
        self.cluster.ask(1, "KV.KEYSPACE", "CREATE", "posts", "level=causal")
        self.open()
        for tab, form, options in (("cluster", "#inspector", "#request-form [name=level]"),
                                   ("policies", "#prefixes-form", "#prefix-levels")):
            self.click(f"#tabs [data-tab={tab}]")
            self.expect(f"{form} [name=known] [value=posts]", "posts")
            self.fill(form, known="posts")
            self.expect(f"{options} [value=causal]", "")
            self.fill(form, known="fast")
            self.expect(f"{options} :is([value=causal], [value=quorum])", "")
        self.fill("#keyspaces-form", known="posts", level="default\n")
        self.expect("#keyspaces-result", "^Nothing changed. LEVEL .*cannot add or remove causality")
        self.shoot("causal")


if __name__ == "__main__":
    unittest.main()
