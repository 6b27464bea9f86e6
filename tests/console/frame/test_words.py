"""The languages of the console."""

import ast
import json
import re
from pathlib import Path

import pytest

import mys3d.console.pages  # noqa: F401 (it fills the table of pages)
from mys3d.console.frame import words
from mys3d.console.frame.drawing import say
from mys3d.console.frame.visit import PAGES
from mys3d.console.frame.words import CATALOGUES, language_of, translate
from mys3d.messages import Message, verbatim

HERE = CATALOGUES.parent
_COMMENT = re.compile(r"{#.*?#}", re.DOTALL)
_TEXT = r"""("(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*')"""
_CALL = re.compile(rf"\bt\(\s*{_TEXT}")
_PLURAL = re.compile(rf"\btn\([^,]+,\s*{_TEXT},\s*{_TEXT}")


def said() -> set[str]:
    """Every text that templates and pages translate."""
    found = set[str]()
    for path in HERE.rglob("*.html"):
        source = _COMMENT.sub("", path.read_text("utf-8"))
        texts = _CALL.findall(source) + [text for pair in _PLURAL.findall(source) for text in pair]
        found |= {str(ast.literal_eval(text)) for text in texts}
    for path in HERE.rglob("*.py"):
        for node in ast.walk(ast.parse(path.read_text("utf-8"))):
            if isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute):
                arguments = {"t": node.args[:1], "tn": node.args[1:3]}.get(node.func.attr, [])
                found |= {each.value for each in arguments if isinstance(each, ast.Constant)}
    return found


def test_every_text_has_its_translation_and_none_is_left_over() -> None:
    texts, found = dict[str, str](), said()
    for path in sorted(CATALOGUES.glob("*.json")):
        for text, french in json.loads(path.read_text("utf-8")).items():
            assert texts.setdefault(text, french) == french, f"{text} has two translations"
            assert sorted(re.findall(r"{\w*}", text)) == sorted(re.findall(r"{\w*}", french)), text
    assert found - texts.keys() == set(), "these texts have no translation"
    everything = "".join(path.read_text() for path in HERE.rglob("*") if path.suffix in (".html", ".py"))
    assert {text for text in texts if text not in found and text not in everything} == set(), "nothing says these texts"


def test_scripts_contain_no_words() -> None:
    for path in (HERE / "static").glob("*.js"):
        if ".min." not in path.name:
            assert not re.search(r"textContent = [\"'`]", path.read_text()), path.name


@pytest.mark.parametrize(
    ("chosen", "accepted", "language"),
    [("fr", "en", "fr"), ("", "fr-CH, fr;q=0.9", "fr"), ("xx", "de, en;q=0.5", "en"), ("", "", "en"), ("", "de", "en")],
)
def test_the_reader_chooses_the_language(chosen: str, accepted: str, language: str) -> None:
    assert language_of(chosen, accepted) == language


def test_what_has_no_translation_stays_english(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(words, "french", lambda: {"{count} keys": "{count} clefs"})
    assert translate("fr", "{count} keys", {"count": 3}) == "3 clefs"
    assert translate("fr", "never {said}", {}) == "never {said}"
    assert isinstance(HERE, Path)


def test_the_state_of_a_cluster_is_told_in_french() -> None:
    clauses = Message("status.can-lose-nodes", count=1), Message("status.nodes-full", nodes="n1")
    sentence = Message("status.clauses", clauses=(*clauses, verbatim("something new")))
    assert say("fr", sentence) == "peut perdre 1 nœud ; n1 n’accepte plus de données ; something new"
    assert say("en", sentence) == "can lose 1 node; n1 can take no blobs; something new"


def test_every_page_is_found_without_being_listed() -> None:
    """Lists conflict whenever two people add a page, and then one of them is lost."""
    text = (HERE / "pages.py").read_text("utf-8")
    assert "glob" in text
    written = {
        match[1]
        for path in HERE.rglob("*.py")
        if path.name != "visit.py"
        for match in re.finditer(r'^@page\("(/[^"]*)"', path.read_text("utf-8"), re.MULTILINE)
    }
    assert written - {path for _, path in PAGES} == set()
