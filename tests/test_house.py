"""The house rules that no linter knows: sizes, door plates, and a test for every module."""

import ast
import re
import sys
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cache
from importlib import import_module
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
PACKAGE = ROOT / "mys3d"
LINES_MAX = 600
FUNCTION_LINES_MAX = 60
FOLDER_MODULES_MAX = 45
METHODS_MAX = 30
STORING = ("PutObject", "PutPart", "CopyObject", "RenameObject", "CreateUpload", "CompleteUpload", "UndoObject")
STORING += ("AppendObject",)
DELETING = ("DeleteObject", "DeleteObjects", "MarkReplica")
ONE_FORM = re.compile(r"Form\.(?:COPIES|SHARDS)|(?<!class )\b(?:CodedBlob|ReplicatedBlob|ShardScheme|shard_scheme)\b")
HIDES_ERRORS = re.compile(r"\.(?:exists|is_dir|is_file)\(\)|\.r?glob\(")
KEEPING_FILES = ("audit", "backup", "blobs", "config", "consensus", "disks", "filesystem", "node", "peers")
# What these do not find is neither deleted nor replaced.
MAY_HIDE_ERRORS = {"mys3d/filesystem/manual.py", "mys3d/node/waking.py"}
MAY_TELL_FORMS_APART = {
    # The rows, and the interface itself.
    "mys3d.registry.references",
    "mys3d.registry.forms",
    "mys3d.engine.scheme",
    "mys3d.engine.sources",
    "mys3d.engine.coded",
    # They write one form, or convert between the two.
    "mys3d.engine.direct_shards",
    "mys3d.duties.erasure.conversion",
    "mys3d.duties.erasure.converter",
    # The two repair algorithms.
    "mys3d.duties.repair.copies",
    "mys3d.duties.repair.shards",
    "mys3d.duties.repair.shard_scan",
    "mys3d.duties.repair.shard_losses",
    "mys3d.duties.repair.wrong_shards",
    # Garbage collection drops one form when the other is complete.
    "mys3d.duties.gc.candidates",
    "mys3d.duties.gc.surplus",
    # An export decodes the shards that it finds, whatever the rows say.
    "mys3d.backup.export.coded",
}


@dataclass
class Source:
    """What the rules ask about one file."""

    path: Path
    lines: int
    functions: dict[str, int]  # name and place -> lines
    plate: str
    stores: set[str]  # the commands that store or delete an object, among those that it builds
    has_code: bool  # False: it only declares, as imports, constants and classes without methods do

    def __str__(self) -> str:
        return str(self.path.relative_to(ROOT))


def statements(node: ast.AST) -> Iterator[ast.AST]:
    """As `ast.walk`, without the expressions: they are most of a tree, and hold no `def`."""
    for block in ("body", "orelse", "finalbody", "handlers", "cases"):
        for inner in getattr(node, block, ()):
            yield inner
            yield from statements(inner)


def stores_of(text: str) -> set[str]:
    """The records of admin calls have some of these names too."""
    named = [name for name in STORING + DELETING if f"{name}(" in text]
    return {name for name in named if re.search(rf"(?<!class )(?<!calls\.)\b{name}\(", text)}


def read(path: Path) -> Source:
    text = path.read_text()
    tree = ast.parse(text)
    functions = [node for node in statements(tree) if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef)]
    return Source(
        path,
        text.count("\n"),
        {f"{each.name}:{each.lineno}": (each.end_lineno or 0) - each.lineno + 1 for each in functions},
        ast.get_docstring(tree) or "",
        stores_of(text),
        any(ast.unparse(each.body[-1]) != "..." for each in functions),
    )


@cache
def sources() -> list[Source]:
    return [read(path) for folder in (PACKAGE, ROOT / "tests", ROOT / "bench") for path in sorted(folder.rglob("*.py"))]


def modules() -> list[Source]:
    return [source for source in sources() if source.path.is_relative_to(PACKAGE)]


def test_a_file_has_no_more_lines_than_the_limit() -> None:
    assert {str(source): source.lines for source in sources() if source.lines > LINES_MAX} == {}


def test_a_folder_has_no_more_modules_than_the_limit() -> None:
    """The registry stays flat, because it has one file for each noun."""
    counts = Counter(module.path.parent for module in modules() if module.path.name != "__init__.py")
    assert {folder for folder, count in counts.items() if count > FOLDER_MODULES_MAX} == {PACKAGE / "registry"}


def test_a_function_fits_a_screen() -> None:
    functions = {f"{source} {name}": lines for source in sources() for name, lines in source.functions.items()}
    assert {name: lines for name, lines in functions.items() if lines > FUNCTION_LINES_MAX} == {}


def test_every_module_has_its_door_plate() -> None:
    assert [str(module) for module in modules() if not module.plate] == [], "a module begins with a docstring"


def test_only_the_object_layer_builds_commands_that_store_or_delete_an_object() -> None:
    outside = [module for module in modules() if module.path.parent != PACKAGE / "objects"]
    assert {str(module): module.stores for module in outside if module.stores} == {}


def test_only_the_listed_modules_tell_copies_and_shards_apart() -> None:
    paths = (module.path for module in modules() if ONE_FORM.search(module.path.read_text()))
    names = {".".join(path.relative_to(ROOT).with_suffix("").parts) for path in paths}
    assert names == MAY_TELL_FORMS_APART, "ask engine.scheme where a blob belongs, and engine.sources for its bytes"


def test_packages_that_keep_files_never_take_an_error_for_a_missing_file() -> None:
    """Which errors these methods of `Path` hide depends on the version of Python, so no other test would notice."""
    keeping = [each for each in modules() if any(each.path.is_relative_to(PACKAGE / name) for name in KEEPING_FILES)]
    names = {str(module) for module in keeping if HIDES_ERRORS.search(module.path.read_text())}
    assert names == MAY_HIDE_ERRORS, "use exists, is_directory, is_file or list_matching of filesystem.durable"


def modules_outside_disks_with(pattern: str) -> set[str]:
    outside = (module for module in modules() if not module.path.is_relative_to(PACKAGE / "disks"))
    return {str(module) for module in outside if re.search(pattern, module.path.read_text())}


def test_only_the_package_disks_decides_the_state_of_a_directory() -> None:
    deciding = r"status\.(?:state|cause)\b[\w., ]* = |\.(?:offline|loss)\b[\w., ]* = |states import .*next_state"
    assert modules_outside_disks_with(deciding) == set(), "report an event to the Status of the directory"


def test_a_running_node_asks_only_its_local_disks_for_identity_and_class() -> None:
    """The exceptions compare a path that an operator has typed with the disks of the system."""
    asking = modules_outside_disks_with(r"devices(?:\.| import .*)(?:disk_of|is_rotational)\b(?!`)")
    assert asking == {"mys3d/admin/topology/disk_changes.py", "mys3d/backup/directories.py"}


def test_the_drivers_of_disks_parse_no_sentence_and_no_job_branches_on_one() -> None:
    parsing = modules_outside_disks_with(r"messages\.adapter import")
    assert {name for name in parsing if name.startswith(("mys3d/blobs", "mys3d/consensus", "mys3d/node"))} == set()
    drivers = ("mys3d/blobs", "mys3d/consensus", "mys3d/node/mirrors")
    recognizing = {name for name in modules_outside_disks_with(r"\bmessage_of\b") if name.startswith(drivers)}
    assert recognizing == set(), "message_of parses the text of an error: use own_message_of"
    assert {name for name in modules_outside_disks_with("has_wording") if name.startswith("mys3d/duties")} == set()


def test_a_class_of_blobs_or_disks_has_no_more_methods_than_the_limit() -> None:
    paths = (path for name in ("blobs", "disks") for path in (PACKAGE / name).rglob("*.py"))
    classes = (node for path in paths for node in ast.parse(path.read_text()).body if isinstance(node, ast.ClassDef))
    functions = ast.FunctionDef | ast.AsyncFunctionDef
    counts = {each.name: sum(isinstance(node, functions) for node in each.body) for each in classes}
    assert {name: count for name, count in counts.items() if count > METHODS_MAX} == {}


def pages_for(module: Path) -> list[Path]:
    """Where the tests of a module may be."""
    folder = ROOT / "tests" / module.relative_to(PACKAGE).parent
    if module.parent == PACKAGE / "admin" / "calls":  # one table in several files
        return [folder.with_name("test_calls.py")]
    if module.name != "__init__.py":
        return [folder / f"test_{module.name.strip('_')}"]
    name = f"test_{module.parent.name}.py"
    return [folder / name, folder.parent / name]


def test_every_module_has_its_test() -> None:
    pages = {str(module): pages_for(module.path) for module in modules() if module.has_code}
    missing = {
        name: str(places[0].relative_to(ROOT)) for name, places in pages.items() if not any(map(Path.exists, places))
    }
    assert missing == {}, "each module with code has a test page"


def test_every_page_of_the_console_is_found_by_its_file() -> None:
    import_module("mys3d.console.pages")
    console = PACKAGE / "console"
    pages = {f"{path.parent.name}.{path.stem}" for path in console.rglob("*.py") if "\n@page(" in path.read_text()}
    lost = {name for name in pages if f"mys3d.console.{name}" not in sys.modules}
    assert lost == set(), "pages.py imports the modules of all subpackages: keep it so, and do not list them there"
