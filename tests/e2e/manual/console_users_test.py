"""What the console shows and offers to each user, and what it keeps after a sign-out."""
# Test group: processes

import unittest

from console_harness import ConsoleTest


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
        self.shoot("login-optional")
        self.click("#login-cancel")
        self.expect("#health", "healthy")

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


if __name__ == "__main__":
    unittest.main()
