"""Writes the command for a call that the console may not make.

Invariant: a command is quoted for a shell, names the directory of this node, and contains no secret.
"""

import shlex
from collections.abc import Iterator
from typing import Final

import msgspec

from mys3d.admin import calls
from mys3d.admin.calls import Act
from mys3d.health.disks import working_mirror
from mys3d.health.states import command_directory
from mys3d.ports import Ports

_OF_SCHEDULES: Final = ("name", "at", "time_zone", "keep", "metadata", "allow_root_disk")


def command_for(ports: Ports, request: calls.Request[object]) -> str:
    """Return what an operator types on this node's machine to make this request."""
    mirror = working_mirror(ports.mirrors(), ports.blobs.usage())
    return shlex.join(["mys3d", *_words(request), *(["--data", command_directory(mirror)] if mirror else [])])


def _words(request: calls.Request[object]) -> list[str]:
    """A request with fields that its usual command lacks gets the general one."""
    unchanged = {each.name for each in msgspec.structs.fields(request) if getattr(request, each.name) == each.default}
    fields = {name: each for name, each in msgspec.to_builtins(request).items() if name not in {*unchanged, "dry_run"}}
    match request:
        case calls.NewToken():
            return ["token", *_options(fields)]
        case calls.AddDisks():
            return ["disk", "add", *fields.pop("paths"), *_options(fields)]
        case calls.ReplaceDisk():
            return [
                "disk",
                "replace",
                fields.pop("path"),
                *filter(None, [fields.pop("new_path", "")]),
                *_options(fields),
            ]
        case calls.RemoveDisk():
            return ["disk", "remove", fields.pop("path"), *_options(fields)]
        case calls.Survive(erasure_coding=coding) if fields.keys() <= {"failures", "erasure_coding"}:
            switch = [] if coding is None else ["--erasure-coding" if coding == "on" else "--no-erasure-coding"]
            return ["survive", *([str(fields["failures"])] if "failures" in fields else []), *switch]
        case calls.Depart(act=Act.DRAIN | Act.REPLACE as act, node=str(node)) if fields.keys() == {"act", "node"}:
            return [act.value, node]
        case calls.BeginImport() if fields.keys() == {"path"}:
            return ["import", fields["path"]]
        case calls.SetBackupSchedule():  # the command takes the keys of a bucket from its environment
            kept = {name: each for name, each in fields.items() if name in _OF_SCHEDULES}
            spans = {
                name: f"{fields[f'{name}_seconds']}s"
                for name in ("every", "verify_every")
                if f"{name}_seconds" in fields
            }
            return ["backup", "schedule", "set", fields["destination"], *_options(kept | spans)]
    call = calls.call_of(request)
    return ["admin", call.name, *_options({name: each for name, each in fields.items() if name not in call.secrets})]


def _options(fields: dict[str, object]) -> Iterator[str]:
    for name, value in fields.items():
        flag = name.replace("_", "-")
        if isinstance(value, bool):
            yield f"--{flag}" if value else f"--no-{flag}"
        else:
            for each in value if isinstance(value, list | tuple) else [value]:
                yield from (f"--{flag}", str(each))
