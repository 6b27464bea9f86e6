"""`apply`: add what a file declares and the cluster lacks.        Floor: top. Called by: root.

Law: nothing that exists is changed, and with a fault anywhere in the file nothing is. A new secret is shown once, or is
in the file that was named for it before the command ends.
"""

import json
from pathlib import Path
from typing import Any, Final

import click

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.declared import Fault, Key
from mys3d.admin.declared_file import DeclaredFile
from mys3d.cli import admin_client
from mys3d.cli.calling import data_option
from mys3d.cli.client import wire_of
from mys3d.cli.configuration import checked_declaration, data_directory, declaration_failure
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.output import echo
from mys3d.durable import write_aside

_SECONDS: Final = 600.0  # the longest file has some 700 buckets, and a slow disk needs a tenth of a second for each


@click.command()
@data_option
@click.option("--dry-run", is_flag=True, help="Show what is missing and what differs, and do nothing.")
@click.option("--json", "as_json", is_flag=True, help="Print JSON.")
@click.argument("file", type=click.Path(path_type=Path))
def apply(data: str | None, dry_run: bool, as_json: bool, file: Path) -> None:
    """Add the buckets, users, keys and policies of a file that are missing.

    What exists is left as it is. `mys3d start --apply FILE` does this at each start.
    """
    declared = checked_declaration(file)
    text = json.dumps(declared.document)
    if len(text) > limits.declared_bytes_max:
        message = (
            f"{file} and the policies it names have {len(text)} bytes, at most {limits.declared_bytes_max} are read"
        )
        raise Failure(message, "make two files of it", Exit.CONFIG)
    answer = admin_client.ask_any(data_directory(data), *wire_of(calls.Apply(text, dry_run)), seconds=_SECONDS)
    if answer["faults"]:
        faults = [Fault(tuple(each["path"]), each["message"]) for each in answer["faults"]][
            : limits.declared_faults_max
        ]
        raise declaration_failure(file, [declared.problem_of(fault) for fault in faults])
    _save_secrets(declared, file.parent, answer)
    if as_json:
        echo(json.dumps(answer))
        return
    echo(*_lines(answer, dry_run=dry_run) if declared.state.things else [f"{file} declares nothing"])


def _save_secrets(declared: DeclaredFile, folder: Path, answer: dict[str, Any]) -> None:
    """Write new secrets to the files that are named for them, and keep them out of the answer."""
    files = {each.name: each.new_secret_file for each in declared.state.things if isinstance(each, Key)}
    for each in answer["secrets"]:
        if name := files.get(each["access_key"]):
            write_aside(folder / name, f"{each['secret_key']}\n".encode())
    answer["secrets"] = [each for each in answer["secrets"] if not files.get(each["access_key"])]


def _lines(answer: dict[str, Any], *, dry_run: bool) -> list[str]:
    verb = "would add" if dry_run else "added"
    lines = [f"{verb} {thing}" for thing in answer["added"]]
    lines += [
        f"{each['thing']}: {each['field']} is {each['here']} here, {each['declared']} in the file: left as it is"
        for each in answer["differences"]
    ]
    lines += [f"secret of {each['access_key']}: {each['secret_key']}" for each in answer["secrets"]]
    return lines or ["nothing is missing"]
