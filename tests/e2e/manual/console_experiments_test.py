"""The console's guided experiments, its buttons that isolate a node, and its receipts."""
# Test group: processes

import unittest

from console_harness import ConsoleTest
from harness import RespError, wait_for

NEXT = "#experiment-buttons [data-action=next][aria-disabled=false]"


class Experiments(ConsoleTest):
    def begin(self, name):
        self.open()
        self.click(f"[data-action={name}]")

    def steps(self, *outcomes):
        for outcome in outcomes:
            self.click(NEXT)
            self.expect("#experiment-steps .done:not(:has(+ .done)) .outcome", outcome)

    def assert_healed(self):
        self.expect("#faults code")
        self.expect("#experiment-buttons button", "A stale read", "A conflict", "A lost majority")

    def overwrite(self, node, keyspace):
        key = self.find("#key-form [name=key]").get_attribute("value")
        with self.cluster.connect(node) as connection:
            connection.ask("SELECT", keyspace)
            wait_for(lambda: connection.ask("SET", key, "other"), "a write")

    def assert_next_step_finds_the_other_value(self):
        self.click(NEXT)
        self.expect("#experiment-error", 'did not go as expected: the reply was "other"')

    def test_a_stale_read(self):
        self.begin("stale-read")
        self.steps("on every replica", "links are cut", "node 3 is behind", '^"old". .* stale')
        self.expect("#replicas .value", "new", "old")
        self.expect("#receipts li:first-child .meaning", "^Node 3 read one replica")
        self.shoot("experiment-stale-read")
        self.steps("^NOQUORUM")
        self.expect("#receipts li:first-child .meaning", "fewer replicas.*returned no value")
        self.steps('^"new"')
        self.click("[data-action=end]")
        self.assert_healed()
        self.click("#tabs [data-tab=keys]")
        self.expect("#request-form option:checked", "^node 1$", "^default$")
        self.request("#read", "OK")
        self.expect("#receipts li:first-child", "through node 1.*source keyspace")

    def test_a_conflict(self):
        self.begin("conflict")
        self.steps("links are cut", "does not hear", "Both sides", "concurrent")
        self.expect("#vectors .badge", *["concurrent with"] * 3)
        self.shoot("experiment-conflict")
        self.steps('^"coffee"')
        self.expect("#conflicts .value", "tea")
        self.expect("#receipts li:first-child .meaning", "^Node 1 compared 3 replicas")
        self.shoot("experiment-conflict-resolved")
        self.click("#tabs [data-tab=policies]")
        self.expect("#advice .answer", "^There is nothing to report")

    def test_a_lost_majority(self):
        self.begin("lost-majority")
        self.steps("links are cut", "2 of 3 nodes are a majority")
        self.expect("#receipts li:first-child .meaning", r"index \d+ of the log.* 2 replicas")
        self.steps("No majority", "^(NOLEADER|UNKNOWN).* not acknowledged", "^(NOLEADER|TIMEOUT)",
                   '^"first"')
        self.expect("#health", "unavailable")
        self.expect("#receipts li:first-child .meaning", "^Node 1 read its own replica")
        self.shoot("experiment-lost-majority")
        self.steps('^"(first|second)". There is a leader')
        self.expect("#receipts li:first-child .meaning", "confirmed with a majority")

    def test_a_step_with_another_result_says_so_and_stopping_reconnects(self):
        self.begin("stale-read")
        self.steps("on every replica", "links are cut", "node 3 is behind")
        self.overwrite(3, "fast")
        self.assert_next_step_finds_the_other_value()
        self.expect(NEXT, "Run step 4")
        self.click("[data-action=end]")
        self.assert_healed()

    def test_a_conflict_must_end_with_one_of_its_values(self):
        self.begin("conflict")
        self.steps("links are cut", "does not hear", "Both sides", "concurrent")
        self.overwrite(3, "fast")
        self.assert_next_step_finds_the_other_value()

    def test_a_conflict_waits_until_the_replicas_agree(self):
        self.begin("conflict")
        self.steps("links are cut", "does not hear", "Both sides", "concurrent")
        self.driver.execute_script("""
            const original = window.fetch;
            window.lagging = true;
            window.polls = 0;
            window.fetch = async (url, options) => {
              const response = await original(url, options);
              if (!window.lagging || !String(url).includes("v1/replicas/")) return response;
              const body = await response.json();
              body.replicas[0].versions = [];
              window.polls += 1;
              return new Response(JSON.stringify(body), response);
            };""")
        self.click(NEXT)
        wait_for(lambda: self.driver.execute_script("return window.polls > 8"), "several polls")
        self.assertEqual(len(self.texts("#experiment-steps .done")), 4)
        self.driver.execute_script("window.lagging = false")
        self.expect("#experiment-steps li:last-child .outcome", '^"coffee"')

    def test_a_lost_majority_must_end_with_one_of_its_values(self):
        self.begin("lost-majority")
        self.steps("links are cut", "are a majority", "No majority", "not acknowledged",
                   "cannot tell", '^"first"')
        self.cluster.ask(1, "KV.FAULT", "heal")
        self.overwrite(1, "main")
        self.assert_next_step_finds_the_other_value()

    def test_faults_have_a_duration_and_a_failed_stop_can_be_repeated(self):
        self.begin("conflict")
        self.driver.execute_script("""
            const original = window.fetch;
            window.sent = [];
            window.failing = true;
            window.fetch = (url, options) => {
              window.sent.push(options?.body);
              return window.failing && options?.body === "heal 3 *"
                ? Promise.reject(new TypeError("offline")) : original(url, options);
            };""")
        self.steps("links are cut")
        self.assertIn("cut 3 * for 30s", self.driver.execute_script("return window.sent"))
        self.click("[data-action=end]")
        self.expect("#experiment-error", "Some links are still cut")
        self.expect("[data-action=end]", "Stop and reconnect")
        self.driver.execute_script("window.failing = false")
        self.click("[data-action=end]")
        self.assert_healed()

    def test_faults_are_renewed_until_they_are_healed_or_their_user_is_deleted(self):
        self.cluster.ask(1, "ACL", "SETUSER", "ann", "on", ">pw", "~*", "+@all")
        self.open()
        self.click("#account")
        self.sign_in("ann", "pw")
        self.driver.execute_script("""
            const [fetch, setInterval] = [window.fetch, window.setInterval];
            window.cuts = 0;
            window.renew = null;
            window.setInterval = (renew, ms) => setInterval(window.renew = renew, ms / 20);
            window.fetch = (url, options) => {
              if (!options?.body?.startsWith("cut")) return fetch(url, options);
              window.cuts += 1;
              return fetch(url, { ...options, body: options.body.replace("30s", "5s") });
            };""")
        self.click("[data-action=conflict]")
        self.steps("links are cut")
        wait_for(lambda: self.driver.execute_script("return window.cuts > 12"), "renewals")
        self.steps("does not hear", "Both sides")
        wait_for(lambda: self.cluster.ask(3, "KV.FAULT", "heal")
                 and self.driver.execute_script("return window.renew()") is None
                 and not self.cluster.ask(3, "KV.FAULT", "status"), "a heal that lasts")
        self.click("[data-action=end]")
        self.expect("#health", "healthy")
        self.click("[data-action=conflict]")
        self.steps("links are cut")
        with self.assertRaisesRegex(RespError, "the change is committed"):
            self.cluster.ask(1, "ACL", "DELUSER", "ann")
        self.expect("#login:not([hidden]) #login-reason", "invalid")
        wait_for(lambda: not self.cluster.ask(3, "KV.FAULT", "status"), "the end of the faults")

    def test_an_experiment_names_the_keyspace_that_it_lacks(self):
        wait_for(lambda: self.cluster.ask(1, "KV.KEYSPACE", "DROP", "fast"), "the drop")
        self.begin("conflict")
        self.expect("#experiment-error", "cannot start: it needs a leaderless keyspace")

    def test_the_reason_against_a_start_goes_when_the_cluster_recovers(self):
        self.cluster.kill(3)
        self.open(health="degraded")
        self.click("[data-action=conflict]")
        self.expect("#experiment-error", "cannot start.*all must be up")
        self.cluster.restart(3)
        self.expect("#experiment-error", "^$")

    def test_an_experiment_whose_links_were_healed_starts_again(self):
        self.begin("conflict")
        self.steps("links are cut", "does not hear", "Both sides")
        self.click("#heal-all")
        self.expect("#faults code")
        self.click(NEXT)
        self.expect("#experiment-error", "links of node 3 were healed")
        self.expect("#experiment-buttons button", "Start again", "Stop")
        self.shoot("experiment-interrupted")
        self.expect("#health", "healthy")
        self.click("[data-action=conflict]")
        self.expect(NEXT, "Run step 1")
        self.steps("links are cut", "does not hear", "Both sides", "concurrent")

    def test_one_click_isolates_a_node_and_one_reconnects_it(self):
        self.open()
        self.shoot("experiments")
        self.click("#isolation button:nth-child(2)")
        self.expect("#map .link text", "cut", "ms", "cut")
        self.expect("#isolation button", "Isolate 1", "Reconnect 2", "Isolate 3")
        self.expect("#experiment-hint", "Heal all links")
        self.click("#isolation button:nth-child(2)")
        self.assert_healed()
        self.expect("#map .link text", "ms", "ms", "ms")


if __name__ == "__main__":
    unittest.main(verbosity=2)
