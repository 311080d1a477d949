"""examples/quiz in a real browser, on a real leaderless cluster of four nodes."""
# Test group: processes

import concurrent.futures
import re
import signal
import socket
import subprocess
import sys
import tempfile
import unittest
import urllib.parse

from harness import Cluster, wait_for
from frontends.http_test import ask
from quiz_harness import NARROW, NODES, QUIZ, WIDE, Browser, DevQuiz, Site, address

from selenium.webdriver.common.by import By


class WithBrowser(unittest.TestCase):
    def browser(self, site=None):
        browser = Browser(site or self.site)
        self.addCleanup(browser.close)
        self.addCleanup(lambda: self.assertEqual(browser.errors(), []))
        return browser


class OnCluster(WithBrowser):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(NODES, "--level", "eventual")
        cls.addClassCleanup(cls.cluster.destroy)
        cls.site = Site(cls.cluster)
        cls.addClassCleanup(cls.site.stop)


class Pages(OnCluster):
    def test_an_answer_and_an_edit_at_one_node_are_there_at_the_others(self):
        one, two = self.browser(), self.browser()
        one.choose(1)
        one.sign_in("Ada")
        question = one.add_question("What is a majority of four?", ["Two", "Three", "Fuor"], 1)
        one.answer(question, "Three")
        one.see("That is right.")
        one.shot("answered")
        one.choose(2)
        one.go(question)
        one.see("your answer, right", "label.right")

        two.choose(3)
        two.go(question)
        two.see("Sign in to answer")
        one.click("a", "Edit")
        one.type("input[type=text][value=Fuor]", "Four")
        one.shot("edit")
        one.click("button", "Save")
        one.see("Saved.")
        two.go(question)
        two.see("Four", "fieldset")

        two.click("a", "Edit")
        two.click(".edit-row:has([value=Two]) input[type=checkbox]")
        two.click("button", "Save")
        two.see("Saved.")
        for node in range(1, NODES + 1):
            one.choose(node)
            one.go(question)
            one.see("your answer, right", "label.right")
            self.assertEqual([line for line in one.text("fieldset").splitlines()
                              if line in ("Two", "Three", "Four", "Fuor")], ["Three", "Four"])

    def test_two_who_edit_different_parts_at_once_lose_nothing(self):
        one, two = self.browser(), self.browser()
        one.choose(1)
        two.choose(4)
        question = one.add_question("Who wrote it down?", ["Ada", "Bob"], 0)
        one.go(question + "/edit")
        two.go(question + "/edit")
        one.type("textarea", "Who wrote it down first?")
        two.type("input[type=text][value=Bob]", "Barbara")
        for browser in (one, two):
            browser.click("button", "Save")
            browser.see("Saved.")
        one.go(question)
        one.see("Who wrote it down first?")
        one.see("Barbara", "fieldset")

    def test_text_is_shown_and_never_run(self):
        browser = self.browser()
        script = "<script>document.title = 'run'</script><img src=x onerror=\"alert('run')\">"
        question = browser.add_question(script, [script + "1", "\"'><b>2</b>"], 0)
        for path in (question, question + "/edit", "/"):
            browser.go(path)
            self.assertNotEqual(browser.driver.title, "run")
            self.assertEqual(
                browser.driver.find_elements(By.CSS_SELECTOR, "script, main img, main b"), [])
        browser.go(question)
        browser.see(script, "h1")
        browser.see("\"'><b>2</b>", "fieldset")
        browser.shot("script-is-text")
        browser.go("/users")
        browser.type("input[name=name]", "<i>Eve</i>")
        browser.click("button", "Sign in")
        browser.see("<i>Eve</i>", "header")

    def test_bad_input_gets_one_clear_message_and_keeps_what_was_typed(self):
        browser = self.browser()
        browser.go("/question/new")
        browser.type("textarea", "why? " * 100)
        browser.type("input[name=text-new-0]", "because")
        for say, fix in (
                ("The question is too long: 499 characters, and at most 300 fit.",
                 lambda: browser.type("textarea", "Why?")),
                ("A question needs 2 to 8 options; this has 1.",
                 lambda: browser.type("input[name=text-new-1]", "o" * 121)),
                ("Option 2 is too long: 121 characters, and at most 120 fit.",
                 lambda: browser.type("input[name=text-new-1]", "why not")),
                ("Mark the option that is right.", lambda: None)):
            browser.click("button", "Save")
            browser.see(say, "[role=alert]")
            browser.shot("bad-input-" + re.sub(r"\W+", "-", say[:24]).lower())
            [error] = browser.errors()
            self.assertIn("status of 400", error)  # how Chromium tells of an answer that is no 200
            fix()
        browser.click("input[name=right][value=new-0]")
        browser.click("button", "Save")
        browser.see("Saved.")
        browser.see("because", "fieldset")

    def test_a_form_that_was_refused_once_is_saved_whole_the_second_time(self):
        browser = self.browser()
        browser.sign_in("Barbara")
        question = browser.add_question("Which one?", ["this", "that"], 0)
        browser.go(question + "/edit")
        browser.click(".edit-row:has([value=that]) input[type=radio]")
        browser.type("textarea", " ")
        browser.driver.execute_script("document.forms[1].noValidate = true")
        browser.click("button", "Save")
        browser.see("The question is empty.", "[role=alert]")
        self.assertEqual(len(browser.errors()), 1)
        browser.type("textarea", "Which one now?")
        browser.click("button", "Save")
        browser.see("Which one now?", "h1")
        browser.answer(question, "that")
        browser.see("your answer, right", "label.right")

    def test_every_page_fits_wide_and_narrow_windows_light_and_dark(self):
        browser = self.browser()
        browser.sign_in("Edsger")
        browser.answer("/question/5", "the clocks may differ")
        pages = {"questions": "/", "question": "/question/4", "wrong": "/question/5",
                 "edit": "/question/4/edit", "new": "/question/new", "users": "/users",
                 "scores": "/scores", "settings": "/settings"}
        for size, width in ((WIDE, "wide"), (NARROW, "narrow")):
            for scheme in ("light", "dark"):
                browser.look(size, scheme)
                for name, path in pages.items():
                    browser.go(path)
                    browser.find("h1")
                    browser.shot(f"{name}-{width}-{scheme}")
                    self.assertFalse(browser.too_wide(), f"{name} {width}")

    def test_a_form_of_another_site_does_nothing(self):
        host = f"127.0.0.1:{self.site.port}"
        form = {"Content-Type": "application/x-www-form-urlencoded"}
        for headers in ({}, {"Origin": "http://example.com"}, {"Origin": "null"},
                        {"Origin": f"http://{host}", "Host": "example.com"}):
            status, _ = self.site.ask("POST", "/users", "name=Mallory", **form, **headers)
            self.assertEqual(status, 403, headers)
        self.assertNotIn("Mallory", self.site.ask("GET", "/users")[1])
        self.assertEqual(self.site.ask("POST", "/users", "name=Alan", **form,
                                       Origin=f"http://{host}")[0], 303)
        self.assertIn("Alan", self.site.ask("GET", "/users")[1])

    def test_only_named_files_are_served_and_no_request_is_too_strange(self):
        for path in ("/../quiz.py", "/static/style.css", "/%2e%2e/quiz.py", "/quiz.py",
                     "/question/a%00b", "/question/..%2f..", "/templates/layout.html"):
            self.assertEqual(self.site.ask("GET", path)[0], 404, path)
        host = f"127.0.0.1:{self.site.port}"
        for body, status in (("x" * (64 * 1024 + 1), 413), ("x" * (5 << 20), 413),
                             ("a&" * 200, 400), ("name=%00", 400), ("user=nobody", 400),
                             ("name=" + "x" * 41, 400)):
            self.assertEqual(self.site.ask("POST", "/users", body, Origin=f"http://{host}")[0],
                             status, body[:20])
        self.assertEqual(self.site.ask("DELETE", "/")[0], 501)
        self.assertEqual(self.site.ask("POST", "/scores", "", Origin=f"http://{host}")[0], 405)
        self.assertEqual(self.site.ask("GET", "/style.css")[0], 200)


class Changes(OnCluster):
    def test_the_second_editor_of_a_question_is_warned_and_keeps_the_text(self):
        browser = self.browser()
        first = browser.driver.current_window_handle
        browser.driver.switch_to.new_window("tab")
        second = browser.driver.current_window_handle

        def mark():
            browser.click(".edit-row:has([value=Bob]) input[type=radio]")

        def remove():
            browser.click(".edit-row:has([value=Bob]) input[type=checkbox]")

        def delete():
            browser.click("button", "Delete this question")
            browser.see("Delete this question?", "h1")
            browser.shots("delete")

        for change, other, warning in (
                (remove, mark, '"Bob" was removed.'),
                (mark, remove, "Mark the option that is right."),
                (lambda: browser.type("textarea", "Who else?"), mark, 'It now reads "Who else?"'),
                (delete, mark, "Somebody has deleted this question.")):
            question = browser.add_question("Who?", ["Ada", "Bob", "Eve"], 0)
            browser.go(question + "/edit")
            browser.driver.switch_to.window(first)
            browser.go(question + "/edit")
            change()
            browser.click("main .actions button")
            browser.find("[role=status]")
            browser.driver.switch_to.window(second)
            other()
            browser.type("textarea", "Who was first?")
            browser.click("button", "Save")
            browser.refused(409, warning)
            browser.shots("second-editor")
            self.assertEqual(browser.value("textarea"), "Who was first?")
            if other is remove:
                browser.click(".edit-row:has([value=Eve]) input[type=radio]")
            browser.click("button", "Save")
            browser.see("Who was first?", "h1")
            saved = browser.path()
            browser.go(saved + "/edit")
            self.assertEqual(browser.value(".edit-row:has([type=radio]:checked) [type=text]"),
                             "Eve" if other is remove else "Bob")

    def test_next_question_saves_another_option(self):
        browser = self.browser()
        browser.sign_in("Nancy")
        browser.answer("/question/2", "Six")
        browser.click("label.option", "Five")
        browser.shots("next")
        browser.click("button", "Next question")
        browser.see("Your new answer was saved.")
        self.assertEqual(browser.path(), "/question/1")
        browser.go("/question/2")
        browser.see("Five", "label.own")

    def test_a_cookie_of_an_earlier_cluster_gets_a_place_and_its_name_stays_whole(self):
        browser = self.browser()
        browser.go("/")
        browser.driver.add_cookie({"name": "quiz_user", "value": "gone:Wolfeschlegelstein"})
        browser.answer("/question/2", "Five")
        browser.go("/scores")
        self.assertRegex(browser.text("tr.you"), r"Wolfeschlegelstein\s\(you\) 1 1 1\b")
        browser.shots("board")
        browser.look(NARROW)
        self.assertEqual(browser.driver.execute_script("""
            const name = document.createRange();
            name.selectNode(document.querySelector("tr.you .name").firstChild);
            return name.getClientRects().length"""), 1)

        browser.sign_in("W" * 40)
        browser.go("/scores")
        self.assertEqual(browser.driver.execute_script("""
            const card = document.querySelector(".table");
            return card.scrollWidth - card.clientWidth"""), 0)
        browser.shots("long-name")

    def test_a_sign_in_from_a_question_returns_to_it(self):
        browser = self.browser()
        browser.sign_in("Tony")
        for link in ("main a", "header a"):
            browser.click("button", "Sign out")
            browser.see("You are signed out.")
            browser.go("/question/3")
            browser.click(link, "Sign in")
            browser.click("button.person", "Tony")
            browser.see("Hello, Tony.")
            self.assertEqual(browser.path(), "/question/3")


class Scores(OnCluster):
    """Without a browser, so that two requests can be sent at once."""

    def setUp(self):
        self.cookie = f"quiz_node={address(self.cluster, 1)}"
        self.page("/")

    def page(self, path):
        return self.site.ask("GET", path, Cookie=self.cookie)[1]

    def post(self, path, form, times=1):
        def send(_):
            return self.site.ask("POST", path, urllib.parse.urlencode(form), Cookie=self.cookie,
                                 Origin=self.site.url)[0]
        with concurrent.futures.ThreadPoolExecutor(times) as pool:
            self.assertEqual(set(pool.map(send, range(times))), {303})

    def sign_in(self, name, times=1):
        self.post("/users", {"name": name}, times)
        [user] = wait_for(lambda: self.keys("user", name), "the user")
        self.cookie += f"; quiz_user={user.split(':')[1]}:{name}"

    def keys(self, prefix, text=""):
        found = ask(self.cluster, 1, "GET", f"/get-prefix?key={prefix}")
        return [key for key, value in found.json().items() if text in value and key.count(":")]

    def expect(self, right, answered, attempts):
        def agree():
            row = re.search(r'<tr class="you">.*?</tr>', self.page("/scores")).group()
            marks = self.page("/")
            shown = (*map(int, re.findall(r'"number">(\d+)', row)[1:]),
                     marks.count("you were right"), marks.count("you were wrong"))
            if shown != (right, answered, attempts, right, answered - right):
                raise OSError(f"found {shown}")
            return True
        wait_for(agree, "the scores and the marks")

    def test_a_form_that_is_sent_twice_takes_effect_once(self):
        self.cluster.ask(1, "KV.FAULT", "delay", 1, "*", "30ms")
        self.addCleanup(self.cluster.ask, 1, "KV.FAULT", "heal")
        self.sign_in("Ann", times=2)
        token = re.search(r'name="token" value="(.*?)"', self.page("/question/new")).group(1)
        self.post("/question/new", {"token": token, "text": "Twice?", "right": "new-0",
                                    "text-new-0": "No", "text-new-1": "Yes"}, times=2)
        self.post(f"/question/{token}", {"option": f"{token}-0"}, times=2)
        self.expect(1, 1, 1)
        self.assertEqual([len(self.keys(*which)) for which in
                          (("user", "Ann"), ("question", "Twice?"), (f"option:{token}",))],
                         [1, 1, 2])

    def test_fewer_attempts_break_a_tie(self):
        node = self.cookie
        for name, answers in (("Cid", ((2, 0), (2, 1), (2, 2))), ("Dee", ((2, 2), (3, 0)))):
            self.cookie = node
            self.sign_in(name)
            for question, option in answers:
                self.post(f"/question/{question}", {"option": option})
        self.expect(1, 2, 2)
        self.assertEqual(re.findall("Cid|Dee", self.page("/scores").partition("<main>")[2]),
                         ["Dee", "Cid"])

    def test_scores_follow_changed_answers_and_questions(self):
        self.sign_in("Bob")
        right = ask(self.cluster, 1, "GET", "/get?key=question:1&level=quorum").json()["right"]
        wrong = "1" if right == "0" else "0"
        for option, counts in ((wrong, (0, 1, 1)), (right, (1, 1, 2)), (wrong, (0, 1, 3))):
            self.post("/question/1", {"option": option})
            self.expect(*counts)
        self.post("/question/1/edit", {"text": "Q", "was": "Q", "right": wrong, "was-right": right,
                                       "text-0": "a", "was-0": "a", "text-1": "b", "was-1": "b"})
        self.expect(1, 1, 3)
        self.post("/question/1/delete", {})
        self.expect(0, 0, 3)


class DeadNode(OnCluster):
    def test_a_dead_node_leads_to_the_settings_and_has_all_when_it_is_back(self):
        browser = self.browser()
        browser.choose(2)
        browser.sign_in("Grace")
        browser.answer("/question/1", "When R + W > N")
        self.cluster.kill(2)
        browser.click("nav a", "Scores")
        browser.see("Settings", "h1")
        browser.see("Node 2 (" + address(self.cluster, 2) + ") is down", "[role=alert]")
        self.assertEqual(browser.path(), "/settings")
        browser.see("down", "label.node:has([value$='" + address(self.cluster, 2) + "'])")
        browser.shot("node-down")

        browser.choose(3)
        self.assertEqual(browser.path(), "/scores")  # where the dead node had stopped it
        browser.go("/question/1")
        browser.see("your answer, right", "label.right")
        browser.answer("/question/2", "Six")
        browser.answer("/question/2", "Six")  # the same answer is no further attempt
        browser.answer("/question/3", "They are concurrent")
        missed = browser.add_question("Which node was away?", ["Two", "Three"], 0)

        self.cluster.restart(2)
        self.wait_for_rows(2)
        browser.choose(2)
        browser.go(missed)
        browser.see("Which node was away?")
        browser.go("/question/2")
        browser.see("your answer, wrong", "label.wrong")
        browser.go("/scores")
        browser.see("2", "tr.you")
        self.assertRegex(browser.text("tr.you"), r"Grace \(you\) 2 3 3\b")

    def test_a_form_outlives_its_node_and_new_visitors_get_another(self):
        browser = self.browser()
        browser.choose(1)
        browser.sign_in("Jim")
        browser.go("/question/new")
        browser.type("textarea", "Is it kept?")
        browser.type("input[name=text-new-0]", "Yes")
        browser.type("input[name=text-new-1]", "No")
        browser.click("input[name=right][value=new-0]")
        self.cluster.kill(1)
        self.addCleanup(self.cluster.restart, 1)
        browser.click("button", "Save")
        browser.refused(503, "Nothing was saved. Choose another node")
        browser.shots("kept")
        self.assertEqual(browser.value("textarea"), "Is it kept?")
        browser.click("label.node", "node 3 ")
        browser.click("button", "Save")
        browser.see("Is it kept?", "h1")
        browser.see("node 3", "header")
        self.assertEqual({self.site.ask("GET", "/users")[0] for _ in range(30)}, {200})

    def test_an_answer_that_is_sent_again_after_a_failure_is_one_attempt(self):
        """The site cannot reach the Redis port of node 1, as if the node had failed between the
        two writes of an answer."""
        closed = self.enterContext(socket.socket())
        closed.bind(("127.0.0.1", 0))
        site = Site(self.cluster, first_redis_port=closed.getsockname()[1])
        self.addCleanup(site.stop)
        browser = self.browser(site)
        browser.choose(2)
        browser.sign_in("Pat")
        browser.answer("/question/2", "Six")
        browser.choose(1)
        browser.go("/question/2")
        browser.click("label.option", "Five")
        browser.click("button", "Change my answer")
        browser.refused(503, "Node 1 did not answer on port")
        form = browser.driver.execute_script(
            "return Object.fromEntries(new FormData(document.querySelector('main form')))")
        browser.click("label.node", "node 2 ")
        browser.click("button", "Send again")
        browser.see("Five", "label.own")
        browser.go("/scores")
        self.assertRegex(browser.text("tr.you"), r"Pat \(you\) 1 1 2\b")

        # The other half of such a failure: the attempt is stored, and the answer is not.
        cookie = browser.driver.get_cookie("quiz_user")["value"]
        key = f"answer:{urllib.parse.unquote(cookie).partition(':')[0]}:2"
        self.cluster.ask(2, "KV.AT", "quorum", "SET", key, form["was"])
        body = urllib.parse.urlencode(form | {"node": address(self.cluster, 2)})
        site.ask("POST", "/question/2", body, Cookie=f"quiz_user={cookie}", Origin=site.url)
        browser.go("/scores")
        self.assertRegex(browser.text("tr.you"), r"Pat \(you\) 1 1 2\b")

    def test_a_frozen_node_leads_to_the_settings_too(self):
        site = Site(self.cluster, timeout_s=1)
        self.addCleanup(site.stop)
        browser = self.browser(site)
        browser.choose(4)
        self.cluster.signal(4, signal.SIGSTOP)
        self.addCleanup(self.cluster.signal, 4, signal.SIGCONT)
        browser.click("nav a", "Scores")
        browser.see("did not answer in 1 s", "[role=alert]")
        browser.see("down", "label.node:has([value$='" + address(self.cluster, 4) + "'])")

    def wait_for_rows(self, node):
        """Until the node itself has every key of which it is a replica, without a read at it."""
        def rows(at):
            return set(re.findall(r"'((?:question|option|answer|user):[^']+)'",
                                  str(self.cluster.ask(at, "KV.DUMP"))))

        def due():
            keys = set().union(*(rows(other) for other in range(1, NODES + 1) if other != node))
            return {key for key in keys if f"{node}" in self.holders(key)}

        wait_for(lambda: due() and due() <= rows(node), "what the node has missed")

    def holders(self, key):
        where = self.cluster.ask(1, "KV.WHERE", key)
        return {str(holder) for holder in where[where.index("nodes") + 1]}


class Halves(OnCluster):
    """Two browsers of one user, at nodes that a cut keeps apart."""

    def setUp(self):
        self.one, self.two = self.browser(), self.browser()
        self.one.choose(1)
        self.one.sign_in("Leslie")
        self.two.choose(3)
        self.two.sign_in("Leslie")

    def cut(self):
        self.addCleanup(self.cluster.ask, 1, "KV.FAULT", "heal")
        for pair in ("1 3", "1 4", "2 3", "2 4"):
            self.cluster.ask(1, "KV.FAULT", "cut", *pair.split())

    def test_with_one_replica_both_sides_go_on_and_show_different_answers_until_healed(self):
        for browser, node in ((self.one, 1), (self.two, 3)):
            browser.choose(node, "one")
        self.cut()
        answers = {self.one: "Six", self.two: "Five"}
        for browser, option in answers.items():
            browser.answer("/question/2", option)
        for browser, option in answers.items():
            browser.go("/question/2")
            browser.see(option, "label.own")
            browser.shot(f"cut-{option}".lower())
        self.cluster.ask(1, "KV.FAULT", "heal")

        def same():
            for browser in answers:
                browser.go("/question/2")
            return self.one.text("label.own") == self.two.text("label.own")
        wait_for(same, "the same answer at both nodes")
        self.one.see("Five", "label.own")

        def counts_both(browser):
            browser.go("/scores")
            return re.search(r"Leslie \(you\) \d 1 2\b", browser.text("tr.you"))
        wait_for(lambda: all(map(counts_both, answers)), "the attempts of both sides in the score")

    def test_with_a_majority_neither_side_takes_what_the_other_would_not_know(self):
        self.cut()
        for browser in (self.one, self.two):
            browser.go("/question/2")
            browser.see("replicas are up, r=2", "[role=alert]")


class Partitions(WithBrowser):
    def play(self, browser, node, name):
        browser.choose(node, "one")
        browser.sign_in(name)
        browser.go("/")
        self.assertEqual(len(browser.driver.find_elements(By.CSS_SELECTOR, ".questions li")), 7)
        browser.answer("/question/2", "Six")
        browser.answer("/question/2", "Five")
        browser.go("/scores")
        return browser.text("tr.you")

    def test_dev_quiz_plays_on_every_node_through_both_kinds_of_partition(self):
        site = DevQuiz(self.enterContext(tempfile.TemporaryDirectory(prefix="kvorum-test-")))
        self.addCleanup(site.stop)
        browser = self.browser(site)
        for kind, cuts in (("Half", ("1 3", "1 4", "2 3", "2 4")), ("Alone", ("3 *",))):
            for cut in cuts:  # the first ones come before the first page view
                site.fault("cut", *cut.split())
            for node in range(1, NODES + 1):
                self.assertRegex(self.play(browser, node, f"{kind}{node}"), r" 1 1 2\b")
            browser.choose(3)
            browser.go("/scores")
            browser.see('choose that "one" replica is enough', "[role=alert]")
            browser.shots("partition")
            site.fault("heal")

        wait_for(lambda: site.ask("GET", "/scores")[1].count('"number">2</td><td class="bar') == 8,
                 "all players, with their attempts")
        browser.go("/question/2")
        browser.click("label.option", "Six")
        site.fault("cut", 3, "*")
        wait_for(lambda: site.ask("GET", "/", Cookie=f"quiz_node={address(site, 3)}")[0] == 303,
                 "node 3 to notice the partition")
        browser.click("button", "Change my answer")
        browser.refused(503, 'Nothing was saved. If the network is partitioned')
        browser.shots("again")
        browser.click("label.level", "one")
        browser.click("button", "Send again")
        browser.see("Six", "label.own")

    def test_changes_on_both_sides_leave_no_question_that_stops_the_game(self):
        cluster = Cluster(NODES, "--level", "eventual", "-N", NODES)
        self.addCleanup(cluster.destroy)
        site = Site(cluster)
        self.addCleanup(site.stop)
        browser = self.browser(site)
        browser.sign_in("Butler")
        browser.go("/question/2")
        options = browser.text("fieldset").splitlines()[1:]
        for pair in ("1 3", "1 4", "2 3", "2 4"):
            cluster.ask(1, "KV.FAULT", "cut", *pair.split())
        browser.choose(1, "one")
        browser.go("/question/2/delete")
        browser.click("button", "Delete")
        browser.see("The question was deleted.")
        browser.choose(3, "one")
        browser.go("/question/2/edit")
        browser.type("textarea", "Still here?")
        browser.click("button", "Save")
        browser.see("Saved.")
        for at, key in enumerate(ask(cluster, 1, "GET", "/get-prefix?key=option:1").json()):
            cluster.ask((1, 3)[at % 2], "DEL", key)  # each side removes half of the options
        cluster.ask(1, "KV.FAULT", "heal")
        wait_for(lambda: ask(cluster, 3, "GET", "/get-prefix?key=option:1&level=all").status == 404,
                 "the changes of both sides")

        browser.choose(3)
        browser.go("/question/1")
        browser.see("All its options were removed.")
        browser.shots("no-options")
        browser.go("/")
        browser.see("6 to go")
        browser.click("a", "Next question")
        browser.see("Still here?", "h1")
        self.assertEqual(browser.text("fieldset").splitlines()[1:], options)

    def test_a_site_that_starts_during_a_partition_plays_on_both_sides(self):
        cluster = Cluster(NODES, "--level", "eventual", "-N", NODES)
        self.addCleanup(cluster.destroy)
        for pair in ("1 3", "1 4", "2 3", "2 4"):
            cluster.ask(1, "KV.FAULT", "cut", *pair.split())
        site = Site(cluster)
        self.addCleanup(site.stop)
        browser = self.browser(site)
        for node in (1, 3):
            self.assertRegex(self.play(browser, node, f"Early{node}"), r" 1 1 1\b")
        cluster.ask(1, "KV.FAULT", "heal")
        wait_for(lambda: "quiz-scores" in str(cluster.ask(3, "KV.KEYSPACE", "LIST")), "attempts")


class Flags(unittest.TestCase):
    def test_bad_flags_get_one_line(self):
        for flags, error in ((("--nodes", "here"), "'here' is not host:port"),
                             (("--nodes", "h:0"), "'h:0' is not host:port"),
                             (("--nodes", "h:1/0"), "'h:1/0' is not host:port"),
                             (("--nodes", "h:1,h:1"), "a node is named twice"),
                             (("--nodes", ""), "no node is named"),
                             (("--machines", "no-such-file"), "No such file"),
                             (("--port", "70000"), "ports are 0 to 65535")):
            done = subprocess.run([sys.executable, QUIZ, *flags], capture_output=True, text=True,
                                  timeout=60, check=False)
            self.assertEqual(done.returncode, 2, flags)
            self.assertIn(error, done.stderr.splitlines()[-1])


if __name__ == "__main__":
    unittest.main(verbosity=2)
