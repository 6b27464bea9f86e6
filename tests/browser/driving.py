"""A browser that looks at the console of a real cluster, for people who write down what they would do by hand."""

import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from selenium.common.exceptions import StaleElementReferenceException, WebDriverException
from selenium.webdriver import Chrome
from selenium.webdriver.common.by import By
from selenium.webdriver.remote.webelement import WebElement

from tests.system.conftest import DevCluster

WAIT_SECONDS = 20.0
AXE = Path(__file__).parent / "axe" / "axe.min.js"  # axe-core 4.14.1, as its package in the npm registry has it
# Candidates for `press`. Asking the driver about every link of a page takes two requests for each.
WITH_WORDS = """
    const bare = text => text.replace(/\\s/g, "").toLowerCase(), wanted = bare(arguments[0]);
    return [...document.querySelectorAll("button, a, summary")].filter(each => bare(each.innerText).includes(wanted));
"""


class Person:
    """Someone in front of a browser."""

    def __init__(self, driver: Chrome, cluster: DevCluster) -> None:
        self.driver = driver
        self.cluster = cluster

    @property
    def origin(self) -> str:
        """The console of the first node."""
        port = int(self.cluster.facts["nodes"][0]["s3"].rsplit(":", 1)[1]) + 1
        return f"http://127.0.0.1:{port}"

    def open(self, page: str = "") -> None:
        self.driver.get(f"{self.origin}/{page}")

    def sign_in(self, access_key: str = "", secret_key: str = "") -> None:
        """With this key; without one as root, by a link."""
        self.driver.delete_all_cookies()
        if not access_key:
            link = self.cluster.command("console").stdout.strip()
            self.driver.get("about:blank")
            self.driver.get(link)
        else:
            self.open("sign-in")
            self.type("access_key", access_key)
            self.type("secret_key", secret_key)
            self.find("form[action='sign-in'] button").click()
        self.until(lambda: "sign-in" not in self.driver.current_url, "the browser is signed in")

    def type(self, name: str, text: str) -> None:
        """Into the field with this name."""
        field = self.find(f"[name='{name}']")
        field.clear()
        field.send_keys(text)

    def press(self, words: str) -> None:
        """The first visible button or link with these words."""
        self.until(lambda: self._press(words), f"there is a button {words}")

    def _press(self, words: str) -> bool:
        for element in self.driver.execute_script(WITH_WORDS, words):
            if element.is_displayed() and element.text.strip() == words:
                element.click()
                return True
        return False

    def find(self, selector: str) -> WebElement:
        """The first visible element; waits for it."""

        def visible() -> WebElement | None:
            found = self.driver.find_elements(By.CSS_SELECTOR, selector)
            return next((each for each in found if each.is_displayed()), None)

        element: WebElement = self.until(visible, f"there is {selector}")
        return element

    @property
    def text(self) -> str:
        """What the page says."""
        return self.driver.find_element(By.TAG_NAME, "body").text

    def sees(self, words: str) -> None:
        self.until(lambda: words in self.text, f"the page says {words!r}")

    def until(self, statement: Callable[[], Any], what: str, seconds: float = WAIT_SECONDS) -> Any:
        """The first true answer of a statement. A page that changes meanwhile is looked at again."""
        deadline = time.monotonic() + seconds
        while True:
            try:
                answer = statement()
            except (StaleElementReferenceException, WebDriverException):
                answer = None
            if answer:
                return answer
            assert time.monotonic() < deadline, (
                f"not within {seconds} s: {what}\n{self.text[:3000]}\n{self.complaints()}"
            )
            time.sleep(0.05)

    def check_accessibility(self) -> None:
        """Nothing serious keeps people with a screen reader or a keyboard alone from using this page."""
        self.driver.execute_script(AXE.read_text("utf-8"))
        found = self.driver.execute_async_script(
            'axe.run({resultTypes: ["violations"]}).then(arguments[0], arguments[0])'
        )
        serious = [
            (each["id"], [node["html"][:200] for node in each["nodes"]])
            for each in found["violations"]
            if each["impact"] in ("serious", "critical")
        ]
        assert serious == [], self.driver.current_url

    def complaints(self) -> list[str]:
        """What the browser wrote to its console: errors of scripts, and what the content policy refused."""
        return [entry["message"] for entry in self.driver.get_log("browser") if entry["level"] == "SEVERE"]
