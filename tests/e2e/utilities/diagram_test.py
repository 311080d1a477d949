"""The message diagram of `kvorum run`: its events, and the page in Chromium."""
# Test group: processes

import json
import os
import re
import shutil
import tempfile
import unittest

from harness import ROOT, run  # first: it adds Debian's packages to the path

from selenium import webdriver
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.by import By
from selenium.webdriver.support.ui import Select

SCENARIOS = os.path.join(ROOT, "scenarios")
HISTORIES = os.path.join(ROOT, "tests", "histories")
BOTH = ((), ("--sim",))


def put(key, value):
    return {"type": "put", "key": key, "value": value}


class Report(unittest.TestCase):
    def setUp(self):
        self.dir = tempfile.mkdtemp(prefix="kvorum-diagram-")
        self.addCleanup(shutil.rmtree, self.dir, ignore_errors=True)
        self.page = os.path.join(self.dir, "out", "report.html")

    def play(self, scenario, *flags):
        """Runs an included scenario or the given content, and returns the diagram's rows."""
        if isinstance(scenario, str):
            path = os.path.join(SCENARIOS, f"{scenario}.json")
        else:
            path = os.path.join(self.dir, "scenario.json")
            with open(path, "w", encoding="utf-8") as file:
                json.dump(scenario, file)
        run("run", path, "--quiet", "--out", os.path.dirname(self.page), *flags)
        with open(self.page, encoding="utf-8") as file:
            data = re.search('id="data">(.*?)</script>', file.read(), re.DOTALL)[1]
        return json.loads(data)["diagram"]["rows"]


class Events(Report):
    def test_a_node_has_applied_a_write_before_it_acknowledges_it(self):
        requests = [put("x", i) for i in range(1, 31)]
        for level in ("linearizable", "quorum"):
            for flags in BOTH:
                with self.subTest(level=level, flags=flags):
                    rows = self.play({"level": level, "repeat": 2, "initial": {"x": 0},
                                      "clients": [{"node": 2, "requests": requests}]}, *flags)
                    held, acknowledged = {}, []
                    for row in rows:
                        if row["type"] == "value":
                            held[row["node"]] = row["states"][0]["siblings"][0]["value"]
                        elif row["type"] == "request" and not acknowledged:
                            self.assertEqual(held, {1: "0", 2: "0", 3: "0"})
                        elif row["type"] == "reply":
                            acknowledged.append(held[2])
                    self.assertEqual(acknowledged, [str(i) for i in range(1, 31)])

    def test_a_killed_leader_keeps_its_events_and_the_election_follows(self):
        rows = self.play({"until_quiet": True, "clients": [{"requests": [
            put("x", 1), {"type": "fault", "do": "kill", "node": "leader"}, put("x", 2),
            put("x", 3)]}]})
        at, killed = next((i, row["node"]) for i, row in enumerate(rows) if row["type"] == "fault")

        def sent(some, delivery):
            return {(row["node"], row["name"]) for row in some if row.get("delivery") == delivery}
        self.assertIn((killed, "AppendEntries"), sent(rows[:at], "delivered"))
        self.assertLessEqual({"RequestVote", "Vote granted"},
                             {name for _, name in sent(rows[at:], "delivered")})
        self.assertIn("RequestVote", {name for _, name in sent(rows[at:], "link down")})
        self.assertEqual([row["node"] for row in rows if row["type"] == "restart"], [killed])

    def test_the_writes_of_one_iteration_appear_in_log_order(self):
        batches = {}
        for row in self.play("leader-killed", "--sim", "--seed", 7, "--repeat", 1):
            if row["type"] == "value":
                batches.setdefault((row["node"], row["at"]), []).append(row["states"][0])
        for states in batches.values():
            indexes = [state.get("index", 0) for state in states]
            self.assertEqual(indexes, sorted(indexes))
        keys = [[state["key"] for state in states] for states in batches.values()]
        self.assertTrue(any(some != sorted(some) for some in keys))

    def test_a_dropped_write_is_repaired_by_a_read(self):
        for flags in BOTH:
            with self.subTest(flags=flags):
                rows = self.play("read-repair", *flags)
                to_stale = [(row["name"], row["delivery"]) for row in rows
                            if row.get("to") == 3 and row.get("states")]
                self.assertIn(("Replicate", "dropped"), to_stale)
                if flags:  # in real time, anti-entropy may come first
                    self.assertIn(("Read repair", "delivered"), to_stale)


class Page(Report):
    @classmethod
    def setUpClass(cls):
        options = webdriver.ChromeOptions()
        options.binary_location = shutil.which("chromium")
        for word in ("--headless=new", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage"):
            options.add_argument(word)
        options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
        cls.driver = webdriver.Chrome(service=Service(shutil.which("chromedriver")),
                                      options=options)
        cls.addClassCleanup(cls.driver.quit)

    def tearDown(self):
        self.assertEqual(self.driver.get_log("browser"), [])

    def open(self, scenario, width=1200):
        self.play(scenario, "--sim", "--seed", 1, "--repeat", 1)
        self.resize(width)
        self.driver.get(f"file://{self.page}")

    def resize(self, width):
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", {
            "width": width, "height": 800, "deviceScaleFactor": 1, "mobile": False})

    def compare(self, scenario, levels):
        out = os.path.dirname(self.page)
        run("run", os.path.join(SCENARIOS, f"{scenario}.json"), "--sim", "--seed", 1,
            "--repeat", 1, f"--compare={levels}", "--out", out)
        self.driver.get(f"file://{out}/comparison.html")

    def tap(self, selector, offset="[5, 5]"):
        """With a finger, at the offset from the element's corner that the script computes."""
        x, y = self.driver.execute_async_script(f"""
            const [selector, done] = arguments, element = document.querySelector(selector);
            element.scrollIntoView({{block: "center"}});
            requestAnimationFrame(() => requestAnimationFrame(() => {{
              const corner = element.getBoundingClientRect(), offset = {offset};
              done([corner.left + offset[0], corner.top + offset[1]]);
            }}));""", selector)
        for kind, points in (("touchStart", [{"x": x, "y": y}]), ("touchEnd", [])):
            self.driver.execute_cdp_cmd("Input.dispatchTouchEvent",
                                        {"type": kind, "touchPoints": points})

    def find(self, selector):
        return self.driver.find_element(By.CSS_SELECTOR, selector)

    def text(self, selector="#events"):
        return " ".join(self.find(selector).get_attribute("innerText").split())

    def test_the_vector_clock_lesson_shows_its_clocks_on_a_phone(self):
        self.open("vector-clock-conflict", width=360)
        self.assertRegex(self.text(), r"Conflict k = a \[(n2:\d+)\] wins over concurrent "
                                      r"k = b \[(n1:\d+)\] node \d applies k = a \[\2, \1\]")
        self.assertLessEqual(self.driver.execute_script("return document.body.scrollWidth"), 360)

    def test_a_comparison_says_that_clients_move_only_if_they_do(self):
        path, out = os.path.join(self.dir, "scenario.json"), os.path.dirname(self.page)
        for pool in (False, True):
            with open(path, "w", encoding="utf-8") as file:
                json.dump({"pool": pool, "clients": [{"requests": [put("x", 1), put("x", 2)]}],
                           "faults": [{"do": "delay 1 2 10ms"}]}, file)
            run("run", path, "--sim", "--repeat", 1, "--compare=linearizable", "--out", out)
            self.driver.get(f"file://{out}/comparison.html")
            self.assertEqual(self.find("#clients-move").is_displayed(), pool)
            self.assertIn("delayed messages", self.text("#faults-tried"))

    def check(self, operations):
        """Opens the checker's page for (op, key, value), one after another."""
        path = os.path.join(self.dir, "history.jsonl")
        with open(path, "w", encoding="utf-8") as file:
            for i, (op, key, value) in enumerate(operations):
                print(json.dumps({"client": i % 3, "op": op, "key": key, "value": value,
                                  "start_ns": 1000 * i, "end_ns": 1000 * i + 900,
                                  "ok": True}), file=file)
        self.check_file(path)

    def check_file(self, path, models="linearizable"):
        page = os.path.join(self.dir, "check.html")
        done = run("check", "--model", models, "--html", page, path, check=False)
        self.driver.get(f"file://{page}")
        return done.returncode

    def test_the_contradiction_shows_that_an_operation_failed(self):
        self.check_file(os.path.join(HISTORIES, "failed-compare-that-should-hold.jsonl"))
        self.assertRegex(self.text("#core"), r"put x = 1 client 0 .* cas x 1 to 2 \(failed\)")

    def test_the_page_of_several_models_has_the_answer_of_the_exit_code(self):
        path = os.path.join(HISTORIES, "write-skew.edn")
        for models, expected in (("snapshot-isolation,cm", (3, "unknown", "cm")),
                                 ("cm,serializable,cc", (1, "violation", "serializable")),
                                 ("snapshot-isolation,cc", (0, "ok", "snapshot-isolation"))):
            code = self.check_file(path, models)
            self.assertEqual((code, self.text("#answer"), self.text("#model")), expected)
        self.check_file(path, "all")
        self.assertIn("Strongest model proven to hold: snapshot-isolation", self.text("#models"))

    def test_the_blamed_operation_stands_out_in_a_large_contradiction(self):
        path = os.path.join(self.dir, "mutex.edn")
        with open(path, "w", encoding="utf-8") as file:
            for client, call in [*((i // 2 % 3, ("acquire", "release")[i % 2]) for i in range(61)),
                                 (4, "acquire")]:
                for kind in ("invoke", "ok"):
                    print(f"{{:process {client} :type :{kind} :f :{call}}}", file=file)
        self.resize(1200)
        self.check_file(path, "mutex")
        script = self.driver.execute_script
        self.assertGreater(self.count("#core tr"), 50)
        self.assertRegex(self.text("#core .unplaced"), "no valid position client 4")
        self.assertTrue(script("""
            const row = document.querySelector(".unplaced"), box = row.getBoundingClientRect();
            return row.contains(document.elementFromPoint(box.left + 50, box.top + 10))"""))
        self.assertEqual(script("return [outlined.length, arrows.length]"), [8, 7])
        self.assertGreater(script("return unplaced_band().w"), 30)

    def test_a_phone_has_a_legend_and_shows_details_on_a_tap(self):
        for show in (lambda: self.open("stale-read-under-partition", width=360),
                     lambda: self.check([("put", "x", "1"), ("put", "x", "2"), ("get", "x", "1")])):
            show()
            self.assertTrue(self.find("#legend").is_displayed())
            self.tap("#view", "[x(core.at(-1).start) + 2, top_of(core.at(-1)) + 9]")
            self.assertRegex(self.find("#tip").text, r"(?s)^get .*outcome")
            self.assertLessEqual(sum(map(self.find("#tip").rect.get, ("x", "width"))), 360)
            self.tap("h1")
            self.assertFalse(self.find("#tip").is_displayed())

    def test_a_range_of_w_and_r_is_plotted_and_marks_the_overlapping_quorums(self):
        self.resize(360)
        self.compare("eventual", "w=1..4,r=1..2,linearizable")
        self.assertEqual(self.text("#quorums h3"), "N=4")
        writes, reads, stale = (
            {cell.get_attribute("title")[:8]: cell.text
             for cell in table.find_elements(By.TAG_NAME, "td")}
            for table in self.driver.find_elements(By.CSS_SELECTOR, ".map"))
        overlapping = {cell.get_attribute("title")[:8]
                       for cell in self.driver.find_elements(By.CSS_SELECTOR, "td.overlaps")}
        self.assertEqual(overlapping, {"W=4, R=1", "W=3, R=2", "W=4, R=2"})
        self.assertEqual({stale[pair] for pair in overlapping}, {"0%"})
        self.assertNotEqual(stale["W=1, R=1"], "0%")
        for times, faster, slower in ((writes, "W=1, R=2", "W=3, R=2"),
                                      (reads, "W=1, R=1", "W=1, R=2")):
            self.assertLess(float(times[faster].split()[0]), float(times[slower].split()[0]))
        self.tap("td.overlaps")
        self.assertIn("W=3, R=2; R + W > N; p99", self.find("#tip").text)
        self.assertLessEqual(self.driver.execute_script("return document.body.scrollWidth"), 360)

    def test_a_wait_without_an_answer_is_shown_as_a_lower_bound(self):
        self.compare("three-levels", "eventual,linearizable")
        waits = self.driver.find_elements(By.CSS_SELECTOR, "[data-short='Worst wait']")
        self.assertEqual([wait.text.startswith("≥") for wait in waits], [False, True])
        self.assertIn("worst waits are lower bounds", self.text("#notes"))
        self.assertFalse(self.find("#quorums").is_displayed())

    def test_the_report_of_ok_has_a_sentence(self):
        self.check([("put", "x", "1"), ("get", "x", "1")])
        self.assertIn("allowed by this model", self.text("#sentence"))

    def test_the_contradiction_appears_whichever_key_is_selected(self):
        self.check([("put", "x", "1"), ("put", "y", "1"), ("put", "x", "2"), ("get", "x", "1")])
        Select(self.find("#key")).select_by_visible_text("y (1)")
        self.assertFalse(self.driver.execute_script("return core.some((o) => o.row)"))
        self.find("#to-core").click()
        self.assertTrue(self.driver.execute_script("return core.every((o) => o.row)"))
        self.assertEqual(self.find("#key").get_property("value"), "")

    def test_a_long_history_marks_the_one_stretch_that_it_omits(self):
        self.check([("put", "x", "1"), ("put", "x", "2"),
                    *(("put", "y", str(i)) for i in range(29_998)), ("get", "x", "1")])
        self.assertEqual(self.driver.execute_script("return omitted.map((o) => o.text)"),
                         ["10,001 operations not shown"])
        self.assertIn("not shown", self.driver.execute_script("return visible_omissions()[0].text"))
        self.assertEqual(self.driver.execute_script(
            "return ops.filter((o, i) => i && o.start - ops[i - 1].start > 1000).length"), 1)

    def test_a_run_that_breaks_the_invariant_is_not_as_expected_in_a_comparison(self):
        self.compare("counter-in-partition", "linearizable,eventual+conflict=lww")
        rows = self.driver.execute_script("return data.allowed")
        self.assertEqual(rows[:2], [["invariant", "kept", "broken"],
                                    ["runs as expected", "1 of 1", "0 of 1"]])
        self.assertNotIn("`", self.driver.execute_script("return document.body.innerText"))
        links = {link.get_property("href")
                 for link in self.driver.find_elements(By.CSS_SELECTOR, "#levels a")}
        self.assertGreater(len(links), 1)
        for link in links:
            self.driver.get(link)
            self.assertEqual(self.text("#outcome"), "not as expected", link)

    def test_idle_time_does_not_squeeze_the_operations(self):
        self.open({"clients": [{"requests": [put("x", 1), {"type": "sleep", "ms": 5000},
                                             put("x", 2)]}]})
        script = self.driver.execute_script
        pixels = "return x(ops[1].end) - x(ops[1].start)"
        self.assertGreater(script(pixels), 100)
        self.assertTrue(script("const o = ops[1]; zoom(0.5, o.start); move(0.1);"
                               "return hit(x(o.start) + 9, middle(o)) === o"))
        self.find("#shorten").click()
        self.assertLess(script(pixels), 10)

    def count(self, selector):
        return len(self.driver.find_elements(By.CSS_SELECTOR, selector))

    def test_a_dead_node_neither_receives_nor_replies(self):
        # In simulation a client notices a kill at once, so the kill is moved before the request.
        self.play({"clients": [{"node": 1, "requests": [
            put("x", 1), {"type": "fault", "do": "pause", "node": 1}, put("x", 2)]}]},
            "--sim", "--seed", 1, "--repeat", 1)
        self.driver.get(f"file://{self.page}")
        self.assertEqual((self.count(".message.request"), self.count(".request.lost")), (3, 0))
        with open(self.page, "r+", encoding="utf-8") as file:
            page = file.read().replace('"pause node 1"', '"kill node 1"')
            file.seek(0)
            file.write(page)
            file.truncate()
        self.driver.refresh()
        self.assertEqual((self.count(".message.request"), self.count(".request.lost")), (3, 1))
        self.assertIn("put x = 2 linearizable not delivered: the node is down", self.text())

    def test_messages_lost_to_a_cut_have_one_label_and_internal_keys_are_not_offered(self):
        self.open("read-repair")
        lost = self.driver.find_elements(By.CSS_SELECTOR, ".is-send .fate")
        self.assertEqual(len({label.get_attribute("title") for label in lost}), 2)
        self.assertEqual({label.text for label in lost}, {"not delivered"})
        self.assertEqual([key.text for key in Select(self.find("#only-key")).options[1:]], ["x"])

    def test_filters(self):
        self.open({"clients": [{"requests": [
            put("a", "<b>1</b>"), {"type": "sleep", "ms": 200},
            {"type": "fault", "do": "cut 3 * oneway"}, put("b", 2)]}]})
        self.assertIn("a = <b>1</b>", self.text())
        self.assertNotIn("Heartbeat", self.text())
        self.find("#topic-background").click()
        self.assertIn("Heartbeat", self.text())
        Select(self.find("#only-key")).select_by_visible_text("b")
        self.assertIn("Ack", self.text())
        self.assertNotRegex(self.text(), "a =|Heartbeat")
        self.find("#only-lost").click()
        self.assertEqual(set(re.findall(r"(\d)→", self.text())), {"3"})
        self.assertNotRegex(self.text(), r"client \d|applies")
        Select(self.find("#only-node")).select_by_visible_text("node 2")
        self.assertNotIn("3→1", self.text())

    def test_a_violation_leads_to_the_messages_of_its_operations(self):
        self.open("stale-read-under-partition", width=360)
        rows = self.driver.find_elements(By.CSS_SELECTOR, "#core tr")
        self.assertGreater(len(rows), 1)
        for row in rows:
            operation = row.find_element(By.CSS_SELECTOR, ".op").get_attribute("innerText")
            row.find_element(By.TAG_NAME, "button").click()
            self.assertIn(operation.split(" = ")[0], self.text("#events .marked"))
        self.assertLessEqual(self.driver.execute_script("return document.body.scrollWidth"), 360)

    def test_a_long_run_has_pages_and_the_timeline_leads_to_a_request(self):
        puts = [put("x", i) for i in range(100)]
        self.open({"clients": [{"requests": [{"type": "get", "key": "x"}, *puts]}]})
        self.assertIn("1–400 of", self.text(".pager"))
        self.find("[data-turn='1']").click()
        self.assertIn("401–800 of", self.text(".pager"))
        self.find("#view").send_keys(webdriver.Keys.END, "m")
        self.assertIn("put x = 99", self.text("#events .marked"))


if __name__ == "__main__":
    unittest.main(verbosity=2)
