"""The catalogue fits the code that uses it."""

import ast
from functools import cache
from pathlib import Path

import mys3d
from mys3d.errors import Reason
from mys3d.messages.catalogue import all_entries, entry_of
from mys3d.messages.records import placeholders

PACKAGE = Path(mys3d.__file__).parent


@cache
def sources() -> dict[Path, str]:
    return {path: path.read_text() for pattern in ("*.py", "*.html") for path in PACKAGE.rglob(pattern)}


@cache
def nodes() -> list[tuple[Path, ast.AST]]:
    marks = ("mys3d.messages", "message_of", ".is_a(")
    using = {path: text for path, text in sources().items() if path.suffix == ".py" and any(m in text for m in marks)}
    return [(path, node) for path, text in using.items() for node in ast.walk(ast.parse(text))]


def ids_in(node: ast.expr) -> list[str]:
    if isinstance(node, ast.IfExp):
        return ids_in(node.body) + ids_in(node.orelse)
    return [node.value] if isinstance(node, ast.Constant) and isinstance(node.value, str) else []


def test_every_message_is_in_the_catalogue_and_gets_its_values() -> None:
    faults = []
    for path, node in nodes():
        if isinstance(node, ast.Call) and getattr(node.func, "id", "") == "Message" and node.args:
            given = {keyword.arg for keyword in node.keywords}
            for message_id in ids_in(node.args[0]) if "from mys3d.messages" in sources()[path] else ():
                if (entry := entry_of(message_id)) is None:
                    faults.append(f"{path}:{node.lineno}: {message_id} is not in the catalogue")
                elif None not in given and (missing := placeholders(entry.line + entry.console + entry.fr) - given):
                    faults.append(f"{path}:{node.lineno}: {message_id} lacks {missing}")
    assert faults == []


def test_code_asks_only_for_ids_that_exist() -> None:
    asked = {
        message_id
        for _, node in nodes()
        if isinstance(node, ast.Call) and getattr(node.func, "attr", "") in ("is_a", "find")
        for argument in node.args
        for message_id in ids_in(argument)
        if "." in message_id.strip(".")
    }
    assert asked - all_entries().keys() == set()


def test_no_entry_is_left_over() -> None:
    quoted = {piece for text in sources().values() for piece in text.split('"')}
    quoted |= {f"reason.{reason}{ending}" for reason in Reason for ending in ("", "-unnamed")}
    assert [name for name, entry in all_entries().items() if name not in quoted and not entry.legacy] == []


def test_a_wording_for_the_console_has_its_translation() -> None:
    assert [name for name, entry in all_entries().items() if entry.console and not entry.fr] == []


def test_an_unknown_id_has_no_entry() -> None:
    assert [entry_of(name) for name in ("", "general.newer", "newer.thing", "../general.verbatim")] == [None] * 4
