"""No pattern of the product takes out of all proportion longer for a longer text: one header must not hold a node up.

The patterns are found by reading the source, so a new one is tested without being named here.
"""

import ast
import importlib
import pkgutil
import re
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from types import ModuleType

import pytest

import mys3d
from tests.pumping import WAYS, costly_text

ANY_WAY = ("match", "fullmatch", "search")  # of a pattern that is handed on: what is done with it is not seen here
SAMPLE = 1000  # texts for each pattern in `make test`; most patterns have no more
IMPORTS_RE = re.compile(r"\b(import|from)\s+re\b")
WORD = re.compile(r"\w+")

NAMES = [each.name for each in pkgutil.walk_packages(mys3d.__path__, "mys3d.") if not each.name.endswith("__main__")]


def modules() -> Iterator[tuple[str, ModuleType, ast.Module]]:
    """Those that import `re`, or that can name a pattern. Most do neither, and need not be parsed."""
    for name in NAMES:
        module = importlib.import_module(name)
        assert module.__file__ is not None
        text = Path(module.__file__).read_text()
        if IMPORTS_RE.search(text) or names_a_pattern(module, set(WORD.findall(text)), set()):
            yield name, module, ast.parse(text)


def names_a_pattern(module: ModuleType, words: set[str], seen: set[ModuleType]) -> bool:
    """True when one of the words is a pattern or `re`, in this module or in a module that one of them is."""
    seen.add(module)
    return any(
        value is re
        or isinstance(value, re.Pattern)
        or (isinstance(value, ModuleType) and value not in seen and names_a_pattern(value, words, seen))
        for value in map(vars(module).get, words & vars(module).keys())
    )


def meant(module: ModuleType, node: ast.AST) -> object:
    """What a name, or a name of another module, stands for; None: something that is made while the program runs."""
    if isinstance(node, ast.Name):
        return vars(module).get(node.id)
    owner = meant(module, node.value) if isinstance(node, ast.Attribute) else None
    return vars(owner).get(node.attr) if isinstance(owner, ModuleType) else None


def uses(module: ModuleType, tree: ast.Module) -> Iterator[tuple[str, str, re.Pattern[str] | re.Pattern[bytes]]]:
    """Every pattern with the place where it is used, and the way."""
    names = [node for node in ast.walk(tree) if isinstance(node, ast.Name | ast.Attribute)]
    called = {id(node.value): node.attr for node in names if isinstance(node, ast.Attribute)}
    for node in names:
        pattern = meant(module, node)
        if isinstance(pattern, re.Pattern) and isinstance(node.ctx, ast.Load):
            way = called.get(id(node), "")
            if way != "pattern":  # its text, of which another one is made
                yield from ((ast.unparse(node), each, pattern) for each in ((way,) if way else ANY_WAY))


@pytest.mark.parametrize("texts_max", [SAMPLE, None], ids=["sample", "all"])
@pytest.mark.slow
def test_the_time_of_a_pattern_grows_with_its_text_and_no_faster(texts_max: int | None) -> None:
    found = {(name, place, way): pattern for name, *parsed in modules() for place, way, pattern in uses(*parsed)}
    unknown = [each for each in found if each[2] not in WAYS]
    assert unknown == [], "teach tests/pumping.py these methods"
    tried = cache(costly_text)  # many patterns are used in several places
    costly = {each: text for each, pattern in found.items() if (text := tried(pattern, each[2], texts_max))}
    assert costly == {}, "these patterns take too long for these texts"


def test_a_pattern_is_a_constant_of_its_module() -> None:
    """One that is made elsewhere, or handed to a function of `re` as text, would not be found and tested above."""
    for name, module, tree in modules():
        look_for_hidden_patterns(name, module, tree)


def look_for_hidden_patterns(name: str, module: ModuleType, tree: ast.Module) -> None:
    named = {id(node.value) for node in tree.body if isinstance(node, ast.Assign | ast.AnnAssign)}
    for node in ast.walk(tree):
        if isinstance(node, ast.Import | ast.ImportFrom) and "re" in [getattr(node, "module", ""), node.names[0].name]:
            assert isinstance(node, ast.Import) and node in tree.body, f"{name}: import re at the top, whole"
        if isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute) and meant(module, node.func.value) is re:
            place = f"{name}:{node.lineno}"
            assert node.func.attr == "compile", f"{place}: name the pattern by re.compile, and use its methods"
            assert id(node) in named, f"{place}: give the pattern a name at the top of the module"


@pytest.mark.parametrize(
    ("pattern", "way"),
    [
        (r"\s*bytes\s*=\s*(\d{0,19})\s*-\s*(\d{0,19})\s*", "fullmatch"),
        (r'\s*(id|uri)\s*=\s*(?:"([^"]*)"|([^",]*))\s*(,|$)', "match"),
        (r"(a+)+b", "match"),
        (r"(a|b|ab)*c", "match"),
        (r"(;[a-z]*=?[a-z]*)*", "fullmatch"),
        (rb"\s+$", "search"),
        (r".*,.*,.*", "fullmatch"),
        ("[0-9]+x", "findall"),
        ("[0-9]+x", "sub"),
    ],
)
def test_a_pattern_that_tries_all_ways_is_found_out(pattern: str | bytes, way: str) -> None:
    assert costly_text(re.compile(pattern), way, SAMPLE) != ""


@pytest.mark.parametrize(
    ("pattern", "way"),
    [
        (r"\s*+bytes\s*+=\s*+(\d*+)", "fullmatch"),
        (r"[^,]*,", "match"),
        ("[a-z]{1,63}[.]", "search"),
        ("[a-z]{1,255}[.]", "search"),  # matches a quarter of the longest text at once, but not the whole
    ],
)
def test_a_linear_pattern_is_left_in_peace(pattern: str, way: str) -> None:
    assert costly_text(re.compile(pattern), way) == ""
