"""The declared file in the values of the chart: checking it, and applying it in the container of a node.

Invariant: a file with a fault changes nothing, and the secrets for applications are those that the cluster has,
whatever the file says. Source: docs/decisions/0153-the-controller-applies-the-declared-file.md.
"""

import copy
import json
import tempfile
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

from msgspec.structs import replace

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.declared.file import DeclaredFile, read_declared
from mys3d.admin.declared.state import Key, lack_of
from mys3d.cli.access.apply import lines_of, text_of
from mys3d.cli.client import call
from mys3d.cli.configuration import declaration_failure
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.kubernetes.declaration import Declaration, Order, Outcome, Report
from mys3d.cli.profiles import AdminAccess
from mys3d.config import Problem
from mys3d.errors import Reason

_NAME: Final = "declared"  # of the value, in place of that of a file
_SOURCES: Final = frozenset({"secret", "secret_env", "secret_file", "new_secret_file"})
_PASSING: Final = (Exit.UNREACHABLE, Exit.TIMEOUT)


def read(declaration: Declaration, variables: Mapping[str, str]) -> DeclaredFile:
    """Raises Failure with all faults."""
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, _NAME)
        path.write_text(json.dumps(_with_generated_keys(declaration), separators=(",", ":")))
        declared = replace(read_declared(path, variables), name=_NAME)
    problems = [Problem(each.where.replace(str(path), _NAME), each.message) for each in declared.problems]
    things = () if problems else declared.state.things
    lacking = [declared.problem_of(fault) for thing in things for fault in lack_of(thing)]
    problems += [replace(each, message=f"{each.message}: name its Secret in declaredSecrets") for each in lacking]
    keys, names = {each.name for each in things if isinstance(each, Key)}, set()
    for each in () if problems else declaration.applications:
        if each.access_key not in keys or each.name in names:
            why = "is named twice" if each.name in names else f"names {each.access_key}, which is no declared key"
            problems.append(Problem("applicationSecrets", f"{each.name} {why}"))
        names.add(each.name)
    if problems:
        raise declaration_failure(Path(_NAME), problems)
    text_of(declared)
    return declared


def _with_generated_keys(declaration: Declaration) -> dict[str, Any]:
    """An application's key without a given secret gets a random one from the cluster. No file is written for it."""
    document = copy.deepcopy(declaration.file)
    wanted = {each.access_key for each in declaration.applications}
    users = _tables(document, "users")
    tables = users | {name: key for user in users.values() for name, key in _tables(user, "keys").items()}
    for name, table in tables.items():
        if name in wanted and _SOURCES.isdisjoint(table):
            table["new_secret_file"] = "unused"
    return document


def _tables(parent: Mapping[str, Any], name: str) -> dict[str, dict[str, Any]]:
    """Values of other types are left to the validation."""
    tables = parent.get(name)
    return {key: each for key, each in tables.items() if isinstance(each, dict)} if isinstance(tables, dict) else {}


def apply_order(access: AdminAccess, order: Order) -> Report:
    """Apply the file at the node of this container."""
    try:
        declared, status = read(order.declaration, order.variables), call(access, calls.Status())
        keys = {each.name: each for each in declared.state.things if isinstance(each, Key)}
        is_early = bool(keys) and status.copies.target < order.copies_count
        if is_early and not any(_secret_of(access, key) for key in keys.values()):
            return Report(Outcome.WAITING, f"its keys are created once {order.copies_count} nodes hold copies")
        outcome, details = _apply(access, declared)
        wanted = [keys[each.access_key] for each in order.declaration.applications]
        secrets = {key.name: _secret_of(access, key) for key in wanted}
    except Failure as failure:
        return Report(Outcome.WAITING if failure.code in _PASSING else Outcome.FAILED, str(failure))
    return Report(outcome, details, status.cluster.region, {key: secret for key, secret in secrets.items() if secret})


def _apply(access: AdminAccess, declared: DeclaredFile) -> tuple[Outcome, str]:
    result = call(access, calls.Apply(declared.text, False, keeps_deleted=True), limits.kubernetes_exec_seconds)
    faults = [str(declared.problem_of(fault)) for fault in result.faults[: limits.declared_faults_max]]
    details = "; ".join([*faults, *lines_of(replace(result, secrets=[]), dry_run=False)])
    is_applied = not faults and result.outcome is not calls.DeclaredOutcome.IGNORED
    return Outcome.APPLIED if is_applied else Outcome.FAILED, details[: limits.kubernetes_complaint_chars_max]


def _secret_of(access: AdminAccess, key: Key) -> str:
    """Empty: the user for whom it is declared has no such key. Someone else may have one of that name."""
    try:
        return call(access, calls.ShowSecret(key.name, key.user)).secret_key
    except Failure as failure:
        if failure.reason != Reason.NO_SUCH_ACCESS_KEY:
            raise
        return ""
