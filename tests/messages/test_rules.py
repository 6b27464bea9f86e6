"""No code depends on the words of a message, and only front ends and the catalogue name commands."""

import ast
import re
from collections.abc import Iterator
from functools import cache
from pathlib import Path

import pytest

import mys3d
from mys3d.cli.root import COMMANDS
from mys3d.messages.catalogue import all_entries

PACKAGE = Path(mys3d.__file__).parent
FRONT_ENDS = ("cli/", "console/", "web/", "bench/", "testing")
COMMAND = re.compile(rf"(?<![\w/.-])mys3d (?:{'|'.join(COMMANDS)})\b|(?<![\w-])--[a-z][a-z-]+")
# The exceptions, with what names a command there.
NOT_ADVICE = {
    "admin/monitoring/alerts.py": "the help of a metric",
    "duties/events/delivery.py": "the help of a metric",
    "registry/snapshots.py": "a refusal that released nodes store in a row",
    "config/cluster_settings.py": "the help of each setting, for the reference",
    "config/settings.py": "the default of a setting, for the reference",
    "model/admin_calls.py": "contexts of a key derivation",
    "model/names.py": "suffixes that S3 reserves",
    "admin/access/snippets.py": "examples for other programs",
}
# Functions that read the text of an error, with whose text that is, or why nothing is decided by it.
FOREIGN_TEXT = {
    "admin/fields.py refusal": "msgspec's",
    "auth/issuers.py _ask": "only puts it on one line",
    "cli/run/start.py _refusal_of": "only completes the commands in a hint",
    "config/toml_text.py syntax_problem": "tomllib's",
    "iam/wire.py bind": "msgspec's",
    "importer/live/details.py _document": "another store's",
    "importer/live/opening.py _why_refused": "another store's",
    "importer/live/requests.py authentication_failure": "another store's",
    "importer/live/versions.py _why_refused": "another store's",
    "consensus/linked_store.py linked_rows": "only replaces a temporary path",
    "operations/dispatch.py explained": "only avoids naming a header twice",
    "peers/join.py _refusal": "msgspec's, on a node of 0.1 or 0.2",
    "filesystem/rocksdb_errors.py cause_of": "RocksDB's",
    "console/transfer/connections.py _diagnosis": "only keeps the case of a host name",
}
# Subjects and ids that the console never shows, with where they appear instead.
WITHOUT_FRENCH = {
    "bench": "the output of `mys3d bench`",
    "config": "the log or the terminal of a node that starts",
    "export": "the output of `mys3d export`",
    "greeting": "the terminal of a node that starts",
    "minio": "responses to `mc`: the console makes no call of MinIO's admin API",
    "ownership": "the refusal of a node to run, and commands on a stopped node",
    "start": "the log or the terminal of a node that starts or joins",
    "blobs.added-without-plan": "the log",
    "blobs.remove-mistyped": "the log",
    "blobs.remove-unlisted": "the log",
    "migration.target-option": "a hint, which the console replaces",
    "s3.replication-calls": "a response of the S3 router",
}
# Folders and files in which an Unavailable may have plain text, by where that text appears.
NEVER_IN_THE_CONSOLE = (
    # The output of commands, and the responses to `mc`.
    "backup/export/", "bench/", "cli/bench/", "cli/kubernetes/", "minio/metrics.py", "minio/usage.py", "node/offline/",
    "peers/join.py",
    # The terminal of a node that starts.
    "blobs/roster.py", "consensus/generation_files.py", "consensus/mirrors/alignment.py",
    "node/identity/", "node/mirrors/keeper.py", "node/mirrors/starting.py", "peers/identity.py",
    # The log.
    "consensus/applier.py", "consensus/comparing.py", "consensus/mirrors/snapshots.py", "consensus/snapshot.py",
    "consensus/scratch.py", "consensus/spilling.py", "console/sign_in/user_info.py", "web/certificate.py",
    # Stand-ins for a part that a process does not have.
    "ports/",
)  # fmt: skip
# Functions whose plain text describes bytes that violate a protocol or a format.
PROTOCOL_VIOLATIONS = (
    "blobs/index.py _load_state", "blobs/shards.py _check", "consensus/store.py _manifest",
    "consensus/store.py _guard_unnamed_files", "consensus/store.py refuse_strange_records",
    "peers/network.py examine", "peers/network.py have",
    "peers/shard_calls.py fingerprints", "peers/shard_calls.py have", "peers/shard_calls.py read_whole",
)  # fmt: skip

_ERRORS = re.compile(r"error|refusal|failure|message|note|problem|trouble|obstacle|fault|warning")
_TEXTS = {"detail", "message", "hint", "original", "risk", "remedy", "trouble", "obstacle", "sentence", "why"}
_RENDERERS = {"render", "say", "sentence_and_hint"}
_TESTS = {"startswith", "endswith", "partition", "rpartition", "split", "rsplit", "removeprefix", "index", "replace"}
_SEARCHES = {"match", "fullmatch", "search", "findall", "finditer", "sub"}


@cache
def trees() -> dict[str, ast.Module]:
    return {str(path.relative_to(PACKAGE)): ast.parse(path.read_text()) for path in sorted(PACKAGE.rglob("*.py"))}


def is_sentence(node: ast.AST, names: set[str]) -> bool:
    """`names`: the variables that hold one."""
    match node:
        case ast.Name(id=name):
            return name in names
        case ast.Attribute(attr=name):
            return name in _TEXTS
        case ast.Subscript(value=inner) | ast.Call(func=ast.Attribute(value=inner, attr="lower" | "strip")):
            return is_sentence(inner, names)
        case ast.Call(func=ast.Name(id="str"), args=[inner]):
            return is_sentence(inner, names) or bool(_ERRORS.search(ast.unparse(inner)))
        case ast.Call(func=ast.Attribute(attr=name) | ast.Name(id=name)):
            return name in _RENDERERS
    return False


def examined_by(node: ast.AST) -> list[ast.expr]:
    match node:
        case ast.Compare(ops=[ast.In() | ast.NotIn()], comparators=texts):
            return texts
        case ast.Compare(left=text, comparators=[ast.Constant(value=str(words))]) if words:
            return [text]
        case ast.Call(func=ast.Attribute(value=text, attr=name)) if name in _TESTS:
            return [text]
        case ast.Call(func=ast.Attribute(attr=name), args=texts) if name in _SEARCHES:
            return texts
    return []


def functions_that_match_text(tree: ast.Module) -> Iterator[str]:
    for function in ast.walk(tree):
        if isinstance(function, ast.FunctionDef | ast.AsyncFunctionDef):
            nodes, names = list(ast.walk(function)), {"detail", "sentence"}
            for node in nodes:
                if isinstance(node, ast.Assign) and is_sentence(node.value, names):
                    names |= {
                        each.id for each in getattr(node.targets[0], "elts", node.targets) if isinstance(each, ast.Name)
                    }
            if any(is_sentence(text, names) for node in nodes for text in examined_by(node)):
                yield function.name


def test_only_the_adapter_reads_the_text_of_our_errors() -> None:
    others = {path: tree for path, tree in trees().items() if path != "messages/adapter.py"}
    matching = {f"{path} {name}" for path, tree in others.items() for name in functions_that_match_text(tree)}
    assert matching == FOREIGN_TEXT.keys(), "decide by the id of the message, or by the type of the error"


@pytest.mark.parametrize(
    "line",
    [
        'return "snapshot" in error.detail',
        'return str(error).startswith("no majority")',
        "text = str(refusal); return PATTERN.match(text.lower())",
        'return visit.say(note) == "It stays."',
    ],
)
def test_matching_is_noticed(line: str) -> None:
    assert list(functions_that_match_text(ast.parse(f"def choose(): {line}"))) == ["choose"]


def names_a_command(tree: ast.Module) -> bool:
    nodes = list(ast.walk(tree))
    docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
    constants = (node.value for node in nodes if isinstance(node, ast.Constant) and node not in docstrings)
    return any(isinstance(text, str) and COMMAND.search(text) for text in constants)


def test_layers_below_the_front_ends_name_no_command_or_flag() -> None:
    naming = {path for path, tree in trees().items() if not path.startswith(FRONT_ENDS) and names_a_command(tree)}
    assert naming == NOT_ADVICE.keys(), "put the sentence into mys3d/messages/texts"


def is_literal_sentence(node: ast.AST, names: set[str]) -> bool:
    """`names`: the variables that hold one."""
    match node:
        case ast.Constant(value=str(text)):
            return " " in text and any(map(str.isalpha, text))
        case ast.Name(id=name):
            return name in names
        case ast.JoinedStr() | ast.BinOp() | ast.BoolOp() | ast.IfExp() | ast.keyword():
            return any(is_literal_sentence(each, names) for each in ast.iter_child_nodes(node))
        case (
            ast.Call(func=ast.Name(id="verbatim"), args=[inner])
            | ast.Call(func=ast.Attribute(value=inner, attr="format"))
        ):
            return is_literal_sentence(inner, names)
    return False


def lines_with_literal_errors(tree: ast.Module, kinds: set[str]) -> Iterator[int]:
    names, calls = set[str](), []
    for node in ast.walk(tree):
        match node:
            case ast.Call(func=ast.Name(id=kind) | ast.Attribute(attr=kind)) if kind in kinds:
                calls.append(node)
            case ast.Assign(targets=[ast.Name(id=name)]) | ast.AnnAssign(target=ast.Name(id=name)):
                if node.value is not None and is_literal_sentence(node.value, names):
                    names.add(name)
    for call in calls:
        if any(is_literal_sentence(each, names) for each in (*call.args, *call.keywords)):
            yield call.lineno


def test_refusals_are_records() -> None:
    literal = []
    for path, tree in trees().items():
        if not path.startswith("registry/"):  # its rules store their text in rows
            literal += [f"{path}:{line}" for line in lines_with_literal_errors(tree, {"Rejected"})]
    assert literal == [], "pass a Message, and put the sentence into mys3d/messages/texts"


def kinds_of_unavailable() -> set[str]:
    """Its subclasses, and `kind`, the usual name of a variable that holds one of them."""
    classes = [node for tree in trees().values() for node in tree.body if isinstance(node, ast.ClassDef)]
    kinds, found = set[str](), {"Unavailable"}
    while found:
        kinds |= found
        found = {each.name for each in classes if kinds.intersection(map(ast.unparse, each.bases))} - kinds
    return kinds - {"Refused"} | {"kind"}  # several other classes are called Refused


def test_an_unavailable_that_can_reach_the_console_is_a_record() -> None:
    kinds, literal = kinds_of_unavailable(), set[str]()
    for path, tree in trees().items():
        for line in lines_with_literal_errors(tree, kinds):
            around = (each for each in ast.walk(tree) if isinstance(each, ast.FunctionDef | ast.AsyncFunctionDef))
            name = next((each.name for each in around if each.lineno <= line <= (each.end_lineno or 0)), "")
            literal.add(next(filter(path.startswith, NEVER_IN_THE_CONSOLE), f"{path} {name}"))
    expected = {*NEVER_IN_THE_CONSOLE, *PROTOCOL_VIOLATIONS}
    assert literal == expected, "pass a Message, and put the sentence into mys3d/messages/texts"


@pytest.mark.parametrize(
    "line",
    ['Rejected(why, "it is gone")', 'Rejected(why, detail=f"{x} is gone")', 'text = x + " left"; Rejected(why, text)'],
)
def test_a_literal_refusal_is_noticed(line: str) -> None:
    assert list(lines_with_literal_errors(ast.parse(line), {"Rejected"})) == [1]


def test_whatever_can_reach_the_console_has_french() -> None:
    subjects = {name: name.partition(".")[0] for name, entry in all_entries().items() if not entry.fr}
    lacking = {subject if subject in WITHOUT_FRENCH else name for name, subject in subjects.items()}
    assert lacking == WITHOUT_FRENCH.keys(), "add `fr` to the entry"
