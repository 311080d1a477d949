"""What the console shows and offers to each user, and what it keeps after a sign-out."""
# Test group: processes

import os
import tempfile
import unittest
from unittest import mock

from console_harness import ConsoleTest

from security.tls_test import PASSWORD, Closed

GUESSES = 10  # after so many, a login has the longest delay


class Users(ConsoleTest):
    def add_user(self, name, *rules):
        self.cluster.ask(1, "ACL", "SETUSER", name, "on", ">pw", *rules)

    def open_as(self, name, health="healthy", tab="cluster"):
        self.open(tab=tab)
        self.click("#account")
        self.sign_in(name, "pw", health)

    def everything(self):
        """The page's markup, hidden parts included, its fields and its URL."""
        return self.driver.execute_script(
            "return document.body.outerHTML + location.href + "
            "[...document.querySelectorAll('input, select')].map((one) => one.value)")

    def test_nothing_of_a_user_remains_after_a_sign_out(self):
        for name in ("ann", "bob"):
            self.add_user(name, "~*", "+@all")
        self.open_as("ann", tab="policies")
        for form in ("#keyspaces-form", "#prefixes-form", "#users-form"):
            self.expect(f"{form}:not([hidden])", "")
            self.fill(form, level="secret")
        self.click("#tabs [data-tab=keys]")
        self.fill("#browser", filter="secret\n")
        self.request("#write", "OK", key="secret-key", value="secret-value")
        self.assertNotIn("secret", self.driver.current_url)
        self.cluster.ask(1, "DEL", "secret-key")
        self.click("#tabs [data-tab=cluster]")
        self.click("[data-action=conflict]")
        self.click("[data-action=next][aria-disabled=false]")
        self.expect("#faults code", "^cut 1 3", "^cut 2 3")
        self.fill(key="secret-key", value="secret-value")
        self.click("#account")
        self.expect("#account:not([hidden])", "Sign in")
        self.expect("#experiment-buttons button", "A stale read", "A conflict", "A lost majority")
        self.assertNotRegex(self.everything(), "secret|experiment:")
        self.click("#account")
        self.sign_in("bob", "pw")
        self.assertNotRegex(self.everything(), "secret|experiment:")

    def test_a_sign_in_can_be_cancelled(self):
        self.add_user("ann")
        self.open()
        self.click("#account")
        self.expect("#health", "signed out")
        self.fill("#login", user="ann", password="wrong\n")
        self.expect("#login-reason", "invalid")
        self.shoot("login-optional")
        self.click("#login-cancel")
        self.expect("#health", "healthy")

    def test_at_the_longest_login_delay_a_wrong_password_is_sent_once_and_a_right_one_works(self):
        self.add_user("ann", "~*", "+@all")
        self.cluster.ask(1, "ACL", "SETUSER", "default", ">pw")
        guessers = [self.enterContext(self.cluster.connect(1)) for _ in range(GUESSES)]
        for guesser in guessers:
            guesser.send("AUTH", "ann", "old")
        for guesser in guessers:
            self.assertIn("WRONGPASS", str(guesser.read()))
        self.open(health="signed out")
        self.fill("#login", user="ann", password="wrong\n")
        self.expect("#login-reason", "Signing in")
        self.expect("#login-reason", "invalid")
        self.assertEqual(self.visible("#account, #login button, #notices p"), ["Sign in"])
        self.sign_in("ann", "pw")
        self.request("#write", "OK", key="k", value="v")
        self.expect("#notices", "^$")
        guessers[0].ask("AUTH", "pw")
        (denial,) = guessers[0].ask("ACL", "LOG")
        self.assertEqual(denial[:2], ["count", GUESSES + 1])

    def test_the_level_of_a_deleted_user_goes_to_no_other(self):
        for name in ("ann", "bob"):
            self.add_user(name)
        self.open(tab="policies")
        self.click("#users-list [data-user=ann]")
        self.fill("#users-form", level="prefix")
        self.driver.execute_script("arguments[0].focus()", self.find("[data-user=ann]"))
        self.cluster.ask(1, "ACL", "DELUSER", "ann")
        self.expect("#users-form option:checked", r"^ann \(not listed\)$")
        self.expect("#users-list :focus")
        self.click("#users-form .primary")
        self.expect("#users-result", "^Nothing changed. NOTFOUND no such user")
        self.shoot("deleted-user")
        self.assertNotIn("level=", str(self.cluster.ask(1, "ACL", "LIST")))

    def test_a_deleted_user_gets_the_sign_in_form(self):
        self.cluster.ask(1, "SET", "secret", "v")
        for rules, health in ((["+@read"], "restricted"), (["+@all"], "healthy")):
            self.add_user("ann", "~*", *rules)
            self.driver.get("about:blank")
            self.open_as("ann", health, tab="keys")
            self.expect("#key-list code", "secret")
            self.cluster.ask(1, "ACL", "DELUSER", "ann")
            self.expect("#login:not([hidden]) #login-reason", "invalid")
            self.assertNotIn("secret", self.everything())

    def test_a_user_of_one_database_gets_it_and_only_permitted_actions(self):
        self.cluster.ask(1, "KV.KEYSPACE", "CREATE", "db2", "ordered")
        with self.cluster.connect(1) as client:
            client.ask("SELECT", "db2")
            client.ask("SET", "shop:1", "v")
        self.cluster.ask(1, "KV.POLICY", "SET", "db2", "shop:", "prefix")
        self.add_user("shop", "~shop:*", "+@all", "-@admin", "db=db2")
        self.add_user("reader", "~*", "+@read", "+select", "db=db2")
        self.open_as("shop", tab="keys")
        self.expect("#key-list code", "shop:1")
        self.expect(":is(#browser, #inspector) [name=known] option", "db2", "db2")
        self.assertEqual(self.visible("#inspector button"), ["Inspect", "Read", "Write", "Delete"])
        self.click("#tabs [data-tab=cluster]")
        self.assertEqual(self.visible(":is(#links, #experiments) :is(button, [role=button])"), [])
        self.shoot("tenant-cluster")
        self.click("#tabs [data-tab=policies]")
        self.expect("#keyspaces-list code", "db2")
        self.expect("#prefixes-list code", "db2", "shop:")
        self.assertEqual(self.visible("main button, main .error"), ["Refresh"])
        self.shoot("tenant-policies")
        self.click("#account")
        self.expect("#account:not([hidden])", "Sign in")
        self.click("#account")
        self.sign_in("reader", "pw", "restricted")
        self.assertEqual(self.visible("#tabs button, header a"), ["Cluster", "Keys"])
        self.click("#tabs [data-tab=keys]")
        self.click("#key-list button")
        self.expect("#replicas .value", "v")
        self.assertEqual(self.visible("#inspector button"), ["Inspect", "Read"])
        self.shoot("reader")

    def test_finding_out_the_permissions_is_neither_audited_nor_denied(self):
        self.add_user("ann", "~*", "+@all", "-acl")
        self.add_user("reader", "~*", "+@read")
        self.open_as("ann")
        self.assertEqual(self.find("body").get_attribute("data-denied"), "users alter-user")
        self.driver.get("about:blank")
        self.open_as("reader", "restricted")
        self.assertEqual(self.cluster.ask(1, "ACL", "LOG"), [])
        with open(os.path.join(self.cluster.data, "node1.log"), encoding="utf-8") as log:
            self.assertNotRegex(log.read(), "audit: (ann|reader)")

    def test_the_page_follows_a_change_of_the_permissions(self):
        self.add_user("ann", "~*", "+@read")
        self.open_as("ann", "restricted")
        self.assertEqual(self.visible("#inspector :is(#read, #write)"), ["Read"])
        self.add_user("ann", "+@all")
        self.expect("#health", "healthy")
        self.assertEqual(self.visible("#inspector :is(#read, #write)"), ["Read", "Write"])

    def test_a_restricted_anonymous_page_is_emptied_when_default_gets_a_password(self):
        self.cluster.ask(1, "SET", "secret", "v")
        self.cluster.ask(1, "ACL", "SETUSER", "default", "-info")
        self.open(health="restricted", tab="keys")
        self.expect("#key-list code", "secret")
        self.cluster.ask(1, "ACL", "SETUSER", "default", ">pw")
        self.expect("#login:not([hidden]) #login-reason", "requires a login")
        self.assertNotIn("secret", self.everything())


class OverTls(ConsoleTest):
    def start_cluster(self):
        self.enterContext(mock.patch.dict(os.environ, KVORUM_PASSWORD=PASSWORD))
        return Closed(tempfile.mkdtemp(prefix="kvorum-tls-"))

    def test_a_user_signs_in_writes_and_opens_the_status_and_the_metrics(self):
        # The browser does not know the cluster's own certificate authority.
        self.driver.execute_cdp_cmd("Security.setIgnoreCertificateErrors", {"ignore": True})
        self.driver.get(self.origin(1).replace("http:", "https:") + "/console#tab=cluster")
        self.sign_in("default", PASSWORD)
        self.request("#write", "OK", key="k", value="v")
        self.expect("#replicas", "^Nodes 1, 2, 3v")
        self.assertRegex(self.find("#node-list a").get_attribute("href"), "^https:")
        for link, text in (("v1/status", '"partitions"'), ("metrics", "# TYPE kvorum_")):
            self.click(f"header [href='{link}']")
            self.expect("#document[open] pre", text)
            self.shoot("document")
            self.click("#document button")
        self.click("#account")
        self.expect("#login:not([hidden]) #login-reason", "requires a login")


if __name__ == "__main__":
    unittest.main()
