"""The catalogue knows every text that a rule of the registry can store in a row."""

import ast
import re
from collections.abc import Iterator
from pathlib import Path

import mys3d.registry
from mys3d.errors import Reason, Rejected, message_of
from mys3d.messages.adapter import REASONS_WITHOUT_SENTENCE, recognize
from mys3d.messages.catalogue import all_entries
from mys3d.model.snapshot_schedules import Retention, fault_of_manual_name
from mys3d.model.snapshots import fault_of_name
from tests.messages.nonsense import nonsense

SLOT = "\0"
NOT_REFUSALS = ("access key", "mys3d owner", "mys3d 2026", "a name of 1 to 128")


def wordings_in(node: ast.AST, *, is_fragment: bool = False) -> Iterator[tuple[str, bool]]:
    """Texts with SLOT for their values, and whether each is put into a variable and may be part of a longer one."""
    match node:
        case ast.Assert() | ast.Expr(value=ast.Constant()):
            return
        case ast.FunctionDef(name=name) if name.lstrip("_").startswith("check"):
            return
        case ast.Call(func=ast.Name(id="RowDamaged") | ast.Attribute(attr="compile")):
            return
        case ast.Call(args=[ast.Attribute(value=ast.Name(id="Reason"), attr=name), *_]):
            if Reason[name] in REASONS_WITHOUT_SENTENCE:
                return
        case ast.Constant(value=str(text)):
            yield text, is_fragment
        case ast.JoinedStr(values=values):
            yield "".join(str(each.value) if isinstance(each, ast.Constant) else SLOT for each in values), is_fragment
            return
    for child in ast.iter_child_nodes(node):
        yield from wordings_in(child, is_fragment=is_fragment or isinstance(node, ast.Assign))


def test_no_text_of_a_rule_is_missing() -> None:
    known = [text for entry in all_entries().values() if entry.fr for text in entry.legacy]
    missing = []
    for path in Path(mys3d.registry.__file__).parent.glob("*.py"):
        for text, is_fragment in wordings_in(ast.parse(path.read_text())) if path.stem != "invariants" else ():
            if " " in text.strip() and not text.startswith(NOT_REFUSALS):
                pattern = re.compile(".+".join(map(re.escape, text.split(SLOT))))
                if not any(map(pattern.search if is_fragment else pattern.fullmatch, known)):
                    missing.append((path.name, text))
    assert missing == []


def test_each_stored_text_is_recognized_as_its_own_entry() -> None:
    stored = {
        re.sub(r"{.*?}", "7", text): message_id
        for message_id, entry in all_entries().items()
        if message_id.startswith("registry")
        for text in entry.legacy
    }
    with nonsense():
        assert {text: recognize(text).id for text in stored} == stored


def test_the_faults_that_rules_take_from_the_model_are_known() -> None:
    for fault in (fault_of_name("A"), fault_of_manual_name("daily-2026-01-01"), Retention(-1).fault()):
        assert all_entries()[message_of(Rejected(Reason.INVALID_COMMAND, fault)).id].legacy


def test_a_short_wording_does_not_claim_other_sentences() -> None:
    for text in ("the dog ate the keys", "part of it", "node one has fleas: many"):
        assert recognize(text).is_a("general.verbatim")
