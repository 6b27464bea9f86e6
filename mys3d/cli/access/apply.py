"""`apply`: add what a file declares and the cluster lacks, or follow a managed file.

Invariant: with a fault anywhere in the file nothing is changed. A new secret is shown once, or is in the file that was
named for it before the command ends.
"""

import json
from pathlib import Path
from typing import Final

import click
from msgspec.structs import replace

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.calls import DeclaredOutcome
from mys3d.admin.declared.file import DeclaredFile
from mys3d.admin.declared.state import Key
from mys3d.cli.calling import data_option
from mys3d.cli.client import call
from mys3d.cli.configuration import admin_access, checked_declaration, declaration_failure
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.output import echo, json_of
from mys3d.cli.profiles import AdminAccess
from mys3d.filesystem.durable import write_aside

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
    result = _send(admin_access(data), declared, text, dry_run=dry_run)
    if declared.state.revision or not result.faults:  # a managed file that is refused shows what it would change
        if as_json:
            echo(json_of(result))
        elif declared.state.things or declared.state.revision:
            echo(*lines_of(result, dry_run=dry_run))
        else:
            echo(f"{file} declares nothing")
    _check(declared, result)


def text_of(declared: DeclaredFile) -> str:
    text, most = declared.text, limits.declared_bytes_max
    if len(text) > most:
        message = f"{declared.name} and the policies it names have {len(text)} bytes, at most {most} are read"
        raise Failure(message, "shorten it" if declared.state.revision else "make two files of it", Exit.CONFIG)
    return text


def _send(access: AdminAccess, declared: DeclaredFile, text: str, *, dry_run: bool) -> calls.ApplyResult:
    result = call(access, calls.Apply(text, dry_run), _SECONDS)
    return _save_secrets(declared, Path(declared.name).parent, result)


def _check(declared: DeclaredFile, result: calls.ApplyResult) -> None:
    if faults := result.faults[: limits.declared_faults_max]:
        raise declaration_failure(Path(declared.name), [declared.problem_of(fault) for fault in faults])


def _save_secrets(declared: DeclaredFile, folder: Path, result: calls.ApplyResult) -> calls.ApplyResult:
    """Write new secrets to the files that are named for them, and keep them out of the result."""
    files = {each.name: each.new_secret_file for each in declared.state.things if isinstance(each, Key)}
    for each in result.secrets:
        if name := files.get(each.access_key):
            write_aside(folder / name, f"{each.secret_key}\n".encode())
    return replace(result, secrets=[each for each in result.secrets if not files.get(each.access_key)])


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
