"""`apply`: add what a file declares and the cluster lacks, or follow a managed file.

Invariant: with a fault anywhere in the file nothing is changed. A new secret is shown once, or is in the file that was
named for it before the command ends, or the command fails and names its key.
"""

import json
import shlex
from pathlib import Path
from typing import Final

import click
from msgspec.structs import replace

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.calls import DeclaredOutcome
from mys3d.admin.declared.file import DeclaredFile
from mys3d.admin.declared.secret_files import write_secret
from mys3d.admin.declared.state import Key
from mys3d.cli.calling import data_option
from mys3d.cli.client import call
from mys3d.cli.configuration import admin_access, checked_declaration, declaration_failure
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.output import echo, json_of

_SECONDS: Final = 600.0  # the longest file needs some 6,000 commands, and a slow disk a tenth of a second for each


@click.command()
@data_option
@click.option("--dry-run", is_flag=True, help="Show what is missing and what differs, and do nothing.")
@click.option("--json", "as_json", is_flag=True, help="Print JSON.")
@click.argument("file", type=click.Path(path_type=Path))
def apply(data: str | None, dry_run: bool, as_json: bool, file: Path) -> None:
    """Add the buckets, users, keys and policies of a file that are missing.

    What exists is left as it is, unless the file says `managed = true`. `mys3d start --apply FILE`
    does this at each start.
    """
    declared = checked_declaration(file)
    text = text_of(declared)
    result, unsaved = _save_secrets(declared, call(admin_access(data), calls.Apply(text, dry_run), _SECONDS))
    if declared.state.revision and result.faults and result.outcome is DeclaredOutcome.APPLIED:  # 0.13 sends no outcome
        message = "nothing was changed: the node runs a release before 0.14, which knows no managed file"
        raise Failure(message, "upgrade all nodes, and apply the file again", Exit.UNREACHABLE)
    if declared.state.revision or not result.faults:  # a managed file that is refused shows what it would change
        if as_json:
            echo(json_of(result))
        elif declared.state.things or declared.state.revision:
            echo(*lines_of(result, dry_run=dry_run))
        else:
            echo(f"{file} declares nothing")
    _check(declared, result)
    if unsaved:
        hint = f"print new ones: mys3d key rotate {shlex.join(unsaved)}"
        raise Failure(
            "the file is applied, but some new secrets were not saved", hint, details="\n".join(unsaved.values())
        )


def text_of(declared: DeclaredFile) -> str:
    text, most = declared.text, limits.declared_bytes_max
    if len(text) > most:
        message = f"{declared.name} and the policies it names have {len(text)} bytes, at most {most} are read"
        raise Failure(message, "shorten it" if declared.state.revision else "make two files of it", Exit.CONFIG)
    return text


def _check(declared: DeclaredFile, result: calls.ApplyResult) -> None:
    if faults := result.faults[: limits.declared_faults_max]:
        raise declaration_failure(Path(declared.name), [declared.problem_of(fault) for fault in faults])


def _save_secrets(declared: DeclaredFile, result: calls.ApplyResult) -> tuple[calls.ApplyResult, dict[str, str]]:
    """Write new secrets to the files that are named for them. Return the result without them, and errors by key."""
    files = {each.name: each.new_secret_file for each in declared.state.things if isinstance(each, Key)}
    unsaved = {}
    for each in (each for each in result.secrets if files.get(each.access_key)):
        path = Path(declared.name).parent / files[each.access_key]
        try:
            if kept := write_secret(path, each.secret_key):
                echo(f"{path} has the new secret of {each.access_key}; what it held before is in {kept}", err=True)
        except OSError as error:
            unsaved[each.access_key] = f"{path}: {error.strerror or error}"
    return replace(result, secrets=[each for each in result.secrets if not files.get(each.access_key)]), unsaved


def lines_of(result: calls.ApplyResult, *, dry_run: bool) -> list[str]:
    if result.outcome is DeclaredOutcome.IGNORED:
        why = "this file is older or lacks managed = true"
        return [f"ignored: the cluster is managed by revision {result.revision}, and {why}"]
    would = dry_run or result.outcome is DeclaredOutcome.REFUSED
    lines = [f"{'would add' if would else 'added'} {thing}" for thing in result.added]
    verb = "would change" if would else "changed"
    lines += [f"{verb} {each.thing}: {each.field} from {each.here} to {each.declared}" for each in result.changed]
    lines += [f"{thing} was deleted by hand, and stays away" for thing in result.deleted]
    lines += [
        f"{each.thing}: {each.field} is {each.here} here, {each.declared} in the file: left as it is"
        for each in result.differences
    ]
    lines += [f"secret of {each.access_key}: {each.secret_key}" for each in result.secrets]
    if result.unacknowledged:
        lines.append(f"needs: acknowledge = {json.dumps(result.unacknowledged, ensure_ascii=False)}")
    if result.outcome is DeclaredOutcome.UNCHANGED:
        lines.append(f"revision {result.revision} was applied before, so nothing is changed")
    elif result.revision and not would:
        lines.append(f"revision {result.revision} is applied")
    return lines or ["nothing would change" if result.revision or result.faults else "nothing is missing"]
