"""Runs examples/quiz, and drives it in Chromium.

Screenshots go to the folder that KVORUM_SCREENSHOTS names, else to build/quiz-screenshots.
"""

import http.client
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import urllib.parse

from harness import BINARY, ROOT, Connection, free_base_port, wait_for

from selenium import webdriver
from selenium.common.exceptions import WebDriverException
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.by import By

QUIZ = os.path.join(ROOT, "examples", "quiz", "quiz.py")
SHOTS = os.environ.get("KVORUM_SCREENSHOTS") or os.path.join(ROOT, "build",
                                                             "quiz-screenshots")
NODES = 4
WIDE, NARROW = (1100, 900), (390, 844)


class Site:
    """quiz.py on a free port. Its timeout is long, so that a slow machine is no dead node."""

    def __init__(self, cluster, timeout_s=60, first_redis_port=None):
        machines = os.path.join(cluster.dir, "machines.txt")
        nodes = [address(cluster, node) for node in range(1, NODES + 1)]
        nodes[0] += f"/{first_redis_port}" if first_redis_port else ""
        with open(machines, "w", encoding="utf-8") as file:
            file.writelines(f"{node}\n" for node in nodes)
        self.process = subprocess.Popen(
            [sys.executable, QUIZ, "--port", "0", "--machines", machines,
             "--timeout", str(timeout_s)], stdout=subprocess.PIPE, text=True)
        self.read_address()

    def read_address(self):
        line = next(line for line in self.process.stdout if line.startswith("The quiz is at"))
        self.port = int(re.search(r"http://127\.0\.0\.1:(\d+)/", line).group(1))
        self.url = f"http://127.0.0.1:{self.port}"

    def ask(self, method, path, body=None, **headers):
        """(status, text), as some other program than a browser."""
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=30)
        connection.request(method, path, body, headers)
        answer = connection.getresponse()
        text = answer.read().decode()
        connection.close()
        return answer.status, text

    def stop(self):
        self.process.terminate()
        self.process.wait()
        self.process.stdout.close()


class DevQuiz(Site):
    """`./dev quiz` in a directory of its own, on free ports, and with the program under test."""

    def __init__(self, folder):
        self.base = free_base_port(NODES)
        root = pathlib.Path(folder)
        for name in ("tools", "examples"):
            (root / name).symlink_to(os.path.join(ROOT, name))
        program = root / "build" / "release" / "src" / "app" / "kvorum"
        program.parent.mkdir(parents=True)
        program.symlink_to(os.path.abspath(BINARY))
        script = pathlib.Path(ROOT, "dev").read_text().replace("  build_partial_program\n", "")
        (root / "dev").write_text(re.sub(r"\b[79]20[1-4]\b",
                                         lambda port: str(int(port[0]) - 7201 + self.base), script))
        self.process = subprocess.Popen(
            ["bash", root / "dev", "quiz", "--port", "0", "--timeout", "60"],
            stdout=subprocess.PIPE, text=True, start_new_session=True,
            preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL))
        self.read_address()

    def fault(self, *words):
        with Connection(self.base) as connection:
            assert connection.ask("KV.FAULT", *words) == "OK"

    def stop(self):
        os.killpg(self.process.pid, signal.SIGINT)
        self.process.communicate()


class Browser:
    """Headless Chromium with a profile of its own, so with cookies of its own."""

    def __init__(self, site):
        self.site = site
        self.profile = tempfile.mkdtemp(prefix="kvorum-chromium-")
        options = webdriver.ChromeOptions()
        options.binary_location = shutil.which("chromium")
        for word in ("--headless=new", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage",
                     "--hide-scrollbars", f"--user-data-dir={self.profile}"):
            options.add_argument(word)
        options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
        self.driver = webdriver.Chrome(service=Service(shutil.which("chromedriver")),
                                       options=options)
        self.look()

    def close(self):
        self.driver.quit()
        shutil.rmtree(self.profile, ignore_errors=True)

    def look(self, size=WIDE, scheme="light"):
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", {
            "width": size[0], "height": size[1], "deviceScaleFactor": 1, "mobile": size == NARROW})
        self.driver.execute_cdp_cmd("Emulation.setEmulatedMedia", {
            "features": [{"name": "prefers-color-scheme", "value": scheme}]})

    def shot(self, name):
        os.makedirs(SHOTS, exist_ok=True)
        self.driver.save_screenshot(os.path.join(SHOTS, f"{name}.png"))

    def too_wide(self):
        return self.driver.execute_script(
            "return document.scrollingElement.scrollWidth > window.innerWidth")

    def errors(self):
        """What the console has got since the last call."""
        return [line["message"] for line in self.driver.get_log("browser")
                if line["level"] in ("SEVERE", "WARNING")]

    # What is on the page may be about to be replaced, so each of these tries again.

    def until(self, condition, what):
        def tried():
            try:
                return condition()
            except WebDriverException:
                return None
        return wait_for(tried, f"{what} at {self.driver.current_url}")

    def find(self, selector, within=""):
        """The visible element with that text in it."""
        def found():
            for element in self.driver.find_elements(By.CSS_SELECTOR, selector):
                if within in element.text and element.is_displayed():
                    return element
            return None
        return self.until(found, f"{selector} {within!r}")

    def go(self, path):
        self.driver.get(self.site.url + path)

    def path(self):
        return urllib.parse.urlsplit(self.driver.current_url).path

    def click(self, selector, within=""):
        def clicked():
            self.find(selector, within).click()
            return True
        self.until(clicked, f"a click on {selector} {within!r}")

    def type(self, selector, text):
        """As pasted: an attribute of the field would not hold it back."""
        self.driver.execute_script("arguments[0].value = arguments[1]", self.find(selector), text)

    def text(self, selector="main"):
        return self.find(selector).text

    def see(self, text, selector="main"):
        self.until(lambda: text in self.driver.find_element(By.CSS_SELECTOR, selector).text,
                   f"{text!r} in {selector}")

    # Things that people do.

    def sign_in(self, name):
        self.go("/users")
        self.type("input[name=name]", name)
        self.click("button", "Sign in")
        self.see(f"Hello, {name}.")

    def choose(self, node, replicas="a majority"):
        if self.path() != "/settings":
            self.go("/settings")
        self.click("label.node", f"node {node} ")
        self.click("label.level", replicas)
        self.click("button", "Use this node")
        self.see(f"This browser talks to node {node} now.")

    def answer(self, question, option):
        self.go(question)
        self.click("label.option", option)
        self.click("main button:not([name=next])")
        self.see("That is ")

    def refused(self, status, text):
        """Chromium logs each status other than 200 as an error."""
        self.see(text, "[role=alert]")
        errors = self.errors()
        assert len(errors) == 1 and f"status of {status}" in errors[0], errors

    def value(self, selector):
        return self.find(selector).get_property("value")

    def shots(self, name):
        for size, width in ((NARROW, "narrow"), (WIDE, "wide")):
            self.look(size)
            self.shot(f"{name}-{width}")
            assert not self.too_wide(), f"{name} {width}"

    def add_question(self, text, options, right):
        self.go("/question/new")
        self.type("textarea", text)
        for i, option in enumerate(options):
            self.type(f"input[name=text-new-{i}]", option)
        self.click(f"input[name=right][value=new-{right}]")
        self.click("button", "Save")
        self.see("Saved.")
        return self.path()


def address(cluster, node):
    return f"127.0.0.1:{cluster.base + 2000 + node - 1}"
