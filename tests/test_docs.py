"""The manual as a reader walks through it: every link leads somewhere, and every page is in the index."""

import re
from functools import cache
from pathlib import Path

from tests.manual import links as markdown

ROOT = Path(__file__).resolve().parent.parent
DOCS = ROOT / "docs"
PAGES = sorted([*ROOT.glob("*.md"), *DOCS.rglob("*.md")])
links, anchors = cache(markdown.links), cache(markdown.anchors)


def exists(target: Path, anchor: str) -> bool:
    return target.exists() and (not anchor or anchor in anchors(target))


def test_every_link_and_image_leads_somewhere() -> None:
    broken = [
        f"{page.relative_to(ROOT)}: {target.relative_to(ROOT)}#{anchor}"
        for page in PAGES
        for target, anchor in links(page)
        if not exists(target, anchor)
    ]
    assert broken == []


def test_every_page_is_in_the_index() -> None:
    """A folder with a README.md of its own lists its pages there, and the index lists that."""

    def is_listed(page: Path) -> bool:
        own = page.with_name("README.md")
        index = own if own.exists() and own != page else DOCS / "README.md"
        return any(page in (target, target / "README.md") for target, _ in links(index))

    pages = set(DOCS.rglob("*.md")) - {DOCS / "README.md"}
    assert sorted(str(page.relative_to(ROOT)) for page in pages if not is_listed(page)) == []


def test_pages_that_code_and_messages_name_exist() -> None:
    """Written as a path from the root, with or without an anchor. A decision may be named by its number alone."""
    named = re.compile(rb"docs/(?:([\w/.-]+\.md)(?:#([\w-]+))?|(decisions/\d{4}))")
    folders = [ROOT / name for name in ("mys3d", "docker", "bench", "tests", ".github")]
    files = [*ROOT.iterdir(), *(path for folder in folders for path in folder.rglob("*") if path.suffix != ".pyc")]
    broken = [
        f"{path.relative_to(ROOT)}: {found[0].decode()}"
        for path in files
        if path.is_file()
        for found in named.finditer(path.read_bytes())
        for page, anchor, decision in [(each.decode() for each in found.groups(b""))]
        if not ([*DOCS.glob(f"{decision}-*.md")] if decision else exists(DOCS / page, anchor))
    ]
    assert broken == []


def test_modules_that_pages_name_exist() -> None:
    """Written as `engine/put` or `engine/put.py`. Decisions are not edited, so they may name what is gone."""
    rooms = "|".join(path.parent.name for path in (ROOT / "mys3d").glob("*/__init__.py"))
    named = re.compile(rf"(?<![\w/.-])(?:mys3d/)?((?:{rooms})/[a-z_0-9]+)(?![\w/-])")
    found = {name for page in PAGES if page.parent.name != "decisions" for name in named.findall(page.read_text())}
    found -= {"minio/minio", "minio/mc", "admin/team"}  # two images, and a namespace of Vault
    assert [name for name in sorted(found) if not [*(ROOT / "mys3d").glob(f"{name}*")]] == []


def test_examples_of_code_are_taken_from_the_code() -> None:
    files = (ROOT / "mys3d").rglob("*.py")
    known = {line.strip() for path in files for line in path.read_text().splitlines()}
    page = (ROOT / "docs/develop/recipes.md").read_text()
    blocks = re.findall(r"^```python\n(.*?)^```", page, re.DOTALL | re.MULTILINE)
    lines = [line.strip() for block in blocks for line in block.splitlines()]
    assert [line for line in lines if line not in known and line != "..."] == []


def test_the_readme_stays_short() -> None:
    assert (ROOT / "README.md").read_text().count("\n") <= 90


def test_the_pages_for_users_stay_short() -> None:
    folders = ("start", "deploy", "operate", "use", "access", "explanation")
    pages = [DOCS / "README.md", *(page for folder in folders for page in (DOCS / folder).glob("*.md"))]
    assert sum(len(page.read_text().split()) for page in pages) <= 61_400, "say each thing once, and cut before you add"
