"""The site has the pages of the manual, working links and a search, and needs no other host."""

import shutil
import threading
from collections import Counter
from collections.abc import Iterator
from functools import partial
from html.parser import HTMLParser
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import unquote, urlsplit

import pytest
from markdown_it import MarkdownIt

from tests.manual import html_site
from tests.manual.html_site import DOCS, adapted, navigation, place_of
from tests.manual.markdown import ROOT

BLOCKS = ("h2", "h3", "h4", "li", "ol", "ul", "pre", "table", "td", "blockquote")
# The addresses of the elements that a selector finds in the search dialog, which is in a shadow DOM.
IN_SEARCH = """return [...document.querySelectorAll("*")]
    .flatMap(each => [...each.shadowRoot?.querySelectorAll(arguments[0]) ?? []]).map(each => each.href ?? "")"""


class Page(HTMLParser):
    """The anchors and links of an HTML page, and the blocks of its article."""

    def __init__(self, text: str) -> None:
        super().__init__()
        self.ids: set[str] = set()
        self.links: list[str] = []
        self.loads: list[str] = []
        self.blocks: Counter[str] = Counter()
        self._in_article = False
        self.feed(text)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        values = dict(attrs)
        self.ids.add(values.get("id") or "")
        targets = [value for name, value in attrs if name in ("href", "src", "srcset") and value]
        (self.links if tag == "a" else self.loads).extend(targets)
        self._in_article |= tag == "article"
        if self._in_article and tag in BLOCKS:
            self.blocks[tag] += 1

    def handle_endtag(self, tag: str) -> None:
        self._in_article &= tag != "article"


def test_lists_and_tables_are_adapted_to_python_markdown() -> None:
    given = (
        "Steps:\n1. One\n   more\n   ```sh\n   a\n\n     b\n   ```\n2. Two\n   - inner\n\nEnd\n\n| `a\\|b` | c\\|d |\n"
    )
    wanted = "Steps:\n\n1. One\n    more\n\n    ```sh\n    a\n\n      b\n    ```\n\n2. Two\n    - inner\n\nEnd\n\n"
    assert adapted(given) == wanted + "| `a|b` | c\\|d |\n"


def test_files_outside_the_manual_become_pages() -> None:
    names = ("docs/use/trash.md", "CONTRIBUTING.md", ".env.example", "docker/helm")
    assert [str(place_of(ROOT / name)) for name in names] == [
        "use/trash.md",
        "repository/CONTRIBUTING.md",
        "repository/env.example.md",
        "repository/docker/helm/README.md",
    ]


def test_the_navigation_has_every_page_once() -> None:
    def pages(entries: html_site.Navigation) -> Iterator[str]:
        for entry in entries:
            for value in [entry] if isinstance(entry, str) else entry.values():
                yield from [value] if isinstance(value, str) else pages(value)

    listed = [name for name in pages(navigation()) if not name.startswith("repository/")]
    assert sorted(listed) == sorted(str(page.relative_to(DOCS)) for page in DOCS.rglob("*.md"))


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("manual") / "site"
    html_site.build(folder)
    return folder


@pytest.fixture(scope="module")
def pages(site: Path) -> dict[Path, Page]:
    """Without the page for errors, whose links depend on where the site is published."""
    return {path: Page(path.read_text()) for path in site.rglob("*.html") if path.name != "404.html"}


@pytest.mark.slow
def test_every_link_and_anchor_of_the_site_exists(site: Path, pages: dict[Path, Page]) -> None:
    broken = []
    for path, page in pages.items():
        for link in (each for each in map(urlsplit, {*page.links, *page.loads}) if not each.scheme):
            target = (path.parent / unquote(link.path)).resolve() if link.path else path
            target = target / "index.html" if target.is_dir() else target
            has_anchor = not link.fragment or (target in pages and unquote(link.fragment) in pages[target].ids)
            if not (target.is_relative_to(site) and target.exists() and has_anchor):
                broken.append(f"{path.relative_to(site)}: {link.geturl()}")
    assert broken == []


@pytest.mark.slow
def test_no_page_loads_anything_from_another_host(pages: dict[Path, Page]) -> None:
    assert {each for page in pages.values() for each in page.loads if urlsplit(each).netloc} == set()


@pytest.mark.slow
def test_each_page_has_the_blocks_that_commonmark_finds(site: Path, pages: dict[Path, Page]) -> None:
    commonmark, differing = MarkdownIt("commonmark").enable("table"), {}
    for source in DOCS.rglob("*.md"):
        place = place_of(source)
        built = pages[site / place.with_name("index.html" if place.name == "README.md" else f"{place.stem}.html")]
        wanted = Page(f"<article>{commonmark.render(source.read_text())}</article>").blocks
        if built.blocks != wanted:
            differing[str(place)] = {"lacks": wanted - built.blocks, "adds": built.blocks - wanted}
    assert differing == {}


@pytest.fixture(scope="module")
def address(site: Path) -> Iterator[str]:
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(SimpleHTTPRequestHandler, directory=site)) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}/"
        server.shutdown()


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("chromedriver"), reason="no Chromium here: `make browser` installs it")
def test_the_search_leads_to_the_right_page_without_other_hosts(address: str, tmp_path: Path) -> None:
    from selenium.webdriver import ActionChains

    from tests.browser.driving import start_chromium
    from tests.harness.waiting import eventually

    def search(word: str) -> str:
        driver.get(address)
        eventually(lambda: driver.execute_script(IN_SEARCH, "input"), 60, "the search is loaded")
        driver.find_element("css selector", ".md-search__button").click()
        eventually(lambda: driver.execute_script(IN_SEARCH, "input:focus"), 60, "the search is open")
        ActionChains(driver).send_keys(word).perform()
        return eventually(lambda: driver.execute_script(IN_SEARCH, f"a[href*={word}]"), 60, f"{word} is found")[0]

    with start_chromium(tmp_path) as driver:
        assert search("presigned").startswith(f"{address}use/presigned-urls-and-cors.html")
        assert search("decommission").startswith(f"{address}operate/nodes.html")
        assert search("rebalance").startswith(f"{address}operate/nodes.html")
        assert [each["message"] for each in driver.get_log("browser") if each["level"] == "SEVERE"] == []
