"""Drives the web console in Chromium.

Screenshots go to the folder that KVORUM_SCREENSHOTS names, else to build/console-screenshots.
"""

import os
import re
import shutil
import tempfile
import unittest

from harness import Cluster, wait_for

from selenium import webdriver
from selenium.common.exceptions import WebDriverException
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.by import By
from selenium.webdriver.support.expected_conditions import alert_is_present
from selenium.webdriver.support.select import Select

SHOTS = os.environ.get("KVORUM_SCREENSHOTS") or os.path.join(
    os.path.dirname(os.path.abspath(__file__)), "..", "..", "build", "console-screenshots")
WIDTHS = {"phone": 375, "desktop": 1280}
MARKUP = '<img src=x onerror="document.title=1"><script>document.title=1</script>'


class ConsoleTest(unittest.TestCase):
    cluster_arguments = ()

    @classmethod
    def setUpClass(cls):
        profile = tempfile.mkdtemp(prefix="kvorum-chromium-")
        cls.addClassCleanup(shutil.rmtree, profile, ignore_errors=True)
        options = webdriver.ChromeOptions()
        options.binary_location = shutil.which("chromium")
        for flag in ("--headless=new", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage",
                     "--hide-scrollbars", f"--user-data-dir={profile}"):
            options.add_argument(flag)
        options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
        cls.driver = webdriver.Chrome(service=Service(shutil.which("chromedriver")),
                                      options=options)
        cls.addClassCleanup(cls.driver.quit)

    def start_cluster(self):
        return Cluster(*self.cluster_arguments)

    def setUp(self):
        self.cluster = self.start_cluster()
        self.addCleanup(self.cluster.destroy)
        self.addCleanup(self.driver.get, "about:blank")
        self.driver.get_log("browser")
        self.resize(WIDTHS["desktop"], 1000)

    def origin(self, node):
        return f"http://127.0.0.1:{self.cluster.base + 2000 + node - 1}"

    def open(self, node=1, health="healthy", tab="cluster"):
        self.driver.get(f"{self.origin(node)}/console" + (f"#tab={tab}" if tab else ""))
        self.expect("#health", health)

    def resize(self, width, height):
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", {
            "width": width, "height": height, "deviceScaleFactor": 1, "mobile": False})

    def shoot(self, name):
        """Saves the whole page in each width and theme. It must need no sideways scrolling."""
        os.makedirs(SHOTS, exist_ok=True)
        for device, width in WIDTHS.items():
            self.resize(width, 400)
            size = self.driver.execute_script(
                "const page = document.scrollingElement;"
                "return [page.scrollWidth, page.scrollHeight]")
            self.resize(width, size[1])
            for theme in ("dark", "light"):
                self.driver.execute_cdp_cmd("Emulation.setEmulatedMedia", {
                    "features": [{"name": "prefers-color-scheme", "value": theme}]})
                self.driver.save_screenshot(os.path.join(SHOTS, f"{name}-{device}-{theme}.png"))
            self.assertLessEqual(size[0], width, f"{name} on a {device}")
            clipped = self.driver.execute_script(
                "return [...document.querySelectorAll('.scroll:has(.stacking, .link)')]"
                ".filter((one) => one.scrollWidth > one.clientWidth).map((one) => one.innerText)")
            self.assertEqual(clipped, [], f"{name} on a {device}")

    def find(self, selector):
        return self.driver.find_element(By.CSS_SELECTOR, selector)

    def texts(self, selector):
        return self.driver.execute_script(
            "return [...document.querySelectorAll(arguments[0])].map((one) => one.textContent)",
            selector)

    def expect(self, selector, *patterns):
        """Waits until the texts of the selected elements match the patterns, one each."""
        def matches():
            texts = self.texts(selector)
            if len(texts) != len(patterns) or not all(map(re.search, patterns, texts)):
                raise OSError(f"found {texts}")
            return True
        wait_for(matches, f"{patterns} in {selector}")

    def click(self, selector):
        def clicked():
            try:
                self.find(selector).click()
            except WebDriverException as error:
                raise OSError(error.msg) from error
            return True
        wait_for(clicked, f"a click on {selector}")

    def fill(self, form=":is(#login, #inspector)", **fields):
        for name, value in fields.items():
            field = self.find(f"{form} [name={name}]")
            if field.tag_name == "select":
                Select(field).select_by_value(str(value))
            else:
                field.clear()
                field.send_keys(value)

    def sign_in(self, user, password, health="healthy"):
        wait_for(lambda: self.texts("#login:not([hidden])"), "the sign-in form")
        self.fill("#login", user=user, password=password + "\n")
        self.expect("#account:not([hidden])", f"Sign out {user}")
        self.expect("#health", health)

    def request(self, button, outcome, **fields):
        self.fill(**fields)
        self.click(button)
        self.expect("#receipts li:first-child .badge", outcome)

    def reply(self, question, accept):
        dialog = wait_for(lambda: alert_is_present()(self.driver), "a question")
        self.assertRegex(dialog.text, question)
        dialog.accept() if accept else dialog.dismiss()

    def visible(self, selector):
        return self.driver.execute_script(
            "return [...document.querySelectorAll(arguments[0])]"
            ".filter((one) => one.checkVisibility()).map((one) => one.textContent)", selector)

    def answer(self, button, question, accept):
        """Presses a button that must ask first."""
        self.click(button)
        self.reply(question, accept)
        self.expect("#receipts li:first-child .badge", "OK" if accept else "cancelled")

    def fault(self, link, button):
        self.click(f"[data-link='{link}'] text, span[data-link='{link}']")
        self.click(button)
