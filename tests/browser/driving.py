"""A browser that looks at the console of a real cluster, for people who write down what they would do by hand."""

import os
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any

from selenium.common.exceptions import StaleElementReferenceException, WebDriverException
from selenium.webdriver import Chrome, ChromeOptions, ChromeService
from selenium.webdriver.common.by import By
from selenium.webdriver.remote.webelement import WebElement
from selenium.webdriver.support.select import Select

from tests.browser.mapping import ADDRESS, map_ports
from tests.harness.waiting import eventually
from tests.system.conftest import DevCluster
from tests.system.machines import done

WAIT_SECONDS = 60.0  # other workers run their clusters on the same cores
# No page can observe these, and they cost CPU time, as an emulated GPU does. The back/forward cache has to stay on:
# a test checks that the back button does not show a secret again.
UNUSED_FEATURES = (
    "AutofillServerCommunication", "InitialWebUI", "OptimizationHints", "SpareRendererForSitePerProcess", "Translate",
    "WebUIOmniboxAimPopup", "WebUIOmniboxPopup", "WebUIReloadButton",
)  # fmt: skip
AXE = Path(__file__).parent / "axe" / "axe.min.js"  # axe-core 4.14.1, as its package in the npm registry has it
# What `press` presses. Asking the driver about every link of a page takes two requests for each.
WITH_WORDS = """
    const bare = text => text.replace(/\\s/g, "").toLowerCase(), wanted = bare(arguments[0]);
    const place = [...document.querySelectorAll("dialog[open], .popup:popover-open")].at(-1) ?? document;
    const found = [...place.querySelectorAll("button, a, summary")].filter(each => each.checkVisibility()
        && [each.innerText, each.ariaLabel ?? ""].some(text => bare(text) === wanted));
    return found.find(each => each.closest("main")) ?? found[0];
"""
WITH_LABEL = """
    const place = [...document.querySelectorAll("dialog[open], .popup:popover-open")].at(-1) ?? document;
    const says = field => (field.labels[0]?.innerText ?? field.ariaLabel ?? "").trim().split("\\n")[0].trim();
    return [...place.querySelectorAll("input:not([type=hidden]), select, textarea")]
        .find(field => field.checkVisibility() && says(field) === arguments[0]);
"""


def start_chromium(profile: Path, *more: str) -> Chrome:
    """`more`: arguments, which replace those of the same name."""
    options = ChromeOptions()
    options.binary_location = shutil.which("chromium")
    for argument in (
        "--headless=new", "--no-sandbox", "--disable-dev-shm-usage", "--window-size=1360,900", "--lang=en",
        "--disable-background-networking", "--disable-component-update", "--no-first-run", f"--user-data-dir={profile}",
        f"--host-resolver-rules=MAP * ~NOTFOUND , EXCLUDE 127.0.0.1, EXCLUDE {ADDRESS}, EXCLUDE localhost",
        "--disable-gpu", f"--disable-features={','.join(UNUSED_FEATURES)}", *more,
    ):  # fmt: skip
        options.add_argument(argument)
    options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
    return Chrome(options=options, service=ChromeService(shutil.which("chromedriver")))


def console_beside(s3_port: int) -> str:
    """The origin of a node's console. `make console-jobs` also runs all tests through a port mapping."""
    return map_ports(s3_port) if "MAPPED_PORTS" in os.environ else f"http://127.0.0.1:{s3_port + 1}"


class Person:
    """Someone in front of a browser."""

    def __init__(self, driver: Chrome, cluster: DevCluster) -> None:
        self.driver = driver
        self.cluster = cluster
        self.s3_port = int(cluster.facts["nodes"][0]["s3"].rsplit(":", 1)[1])
        self.origin = console_beside(self.s3_port)

    def open(self, page: str = "") -> None:
        self.driver.get(f"{self.origin}/{page}")

    def sign_in(self, access_key: str = "", secret_key: str = "") -> None:
        """With this key; without one as root, by a link."""
        self.driver.delete_all_cookies()
        if not access_key:
            link = done("console", "--data", self.cluster.data).split()[0]
            self.driver.get("about:blank")
            self.open(f"sign-in#{link.partition('#')[2]}")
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
        """The first visible button or link with these words, in the open dialog or menu if there is one."""
        self.until(lambda: self._press(words), f"there is a button {words}")

    def _press(self, words: str) -> bool:
        element = self.driver.execute_script(WITH_WORDS, words)
        if element is not None:
            element.click()
        return element is not None

    def field(self, label: str) -> WebElement:
        """The first visible field with this label; waits for it."""
        return self.until(lambda: self.driver.execute_script(WITH_LABEL, label), f"there is a field {label}")

    def fill(self, label: str, text: str) -> None:
        field = self.field(label)
        field.clear()
        field.send_keys(text)

    def choose(self, label: str, option: str) -> None:
        Select(self.field(label)).select_by_visible_text(option)

    def tick(self, label: str) -> None:
        """Click a checkbox or a radio button."""
        self.field(label).click()

    def look(self, width: int = 1360, theme: str = "light", height: int = 900) -> None:
        """Show the page as a screen of this width does."""
        size = {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": False}
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", size)
        scheme = {"features": [{"name": "prefers-color-scheme", "value": theme}]}
        self.driver.execute_cdp_cmd("Emulation.setEmulatedMedia", scheme)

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

        def look() -> Any:
            try:
                return statement()
            except (StaleElementReferenceException, WebDriverException):
                return None

        return eventually(look, seconds, what, explain=lambda: f"{self.text[:3000]}\n{self.complaints()}")

    def check_accessibility(self) -> None:
        """Nothing serious keeps people with a screen reader or a keyboard alone from using this page."""
        if self.driver.execute_script("return window.axe === undefined"):
            self.driver.execute_script(AXE.read_text("utf-8"))
        found = self.driver.execute_async_script(
            'axe.run({resultTypes: ["violations"]}).then(({violations}) => arguments[0]({violations}), arguments[0])'
        )
        serious = [
            (each["id"], [node["html"][:200] for node in each["nodes"]])
            for each in found["violations"]
            if each["impact"] in ("serious", "critical")
        ]
        assert serious == [], (self.driver.current_url, serious)

    def complaints(self) -> list[str]:
        """What the browser wrote to its console: errors of scripts, and what the content policy refused.

        The search for the S3 port may fail.
        """
        messages = [entry["message"] for entry in self.driver.get_log("browser") if entry["level"] == "SEVERE"]
        return [each for each in messages if not ("console-probe" in each and "ERR_CONNECTION_REFUSED" in each)]
