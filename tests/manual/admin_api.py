"""docs/reference/admin-api.md, from the records of the calls and the return types of their functions."""

from collections.abc import Iterator
from itertools import groupby
from types import UnionType
from typing import Final, get_args, get_type_hints

import click
from msgspec import NODEFAULT, inspect, json

import mys3d.admin.services  # noqa: F401 (it imports all handlers)
from mys3d.admin.calls import CALLS, Call, Right
from mys3d.admin.calls.table import right_to
from mys3d.admin.fields import expected, fields_of, help_of, kind_of
from mys3d.admin.handlers import HANDLERS
from mys3d.cli.calling import admin
from mys3d.model.admin_calls import API_PATH
from tests.manual.markdown import code, meaning, page, paragraph, table

_INTRODUCTION: Final = f"""\
This page describes every call of the admin API, which the `mys3d` commands and the console use.

## Calls of the admin API

`mys3d admin CALL` makes a call to a node. Each field is an option, such as `--keep-seconds 60` for
`keep_seconds`; a secret is read from a file. The command prints text, or JSON with `--json`. It asks for confirmation
before it changes anything, unless you give `--yes`, and `--dry-run` only shows what it would do.

```sh
mys3d admin bucket-count --bucket photos --json
```

Over HTTP, a call is a request to `{API_PATH}/CALL` on the admin port, 9001 by default, with its fields as a JSON
object in the body. Sign it [with the cluster key](../formats/README.md#a-signed-admin-call), which grants all
permissions, or with an access key, as [profiles](../operate/command-line.md#from-another-machine) do. An access key
needs the same permissions as in the console, and temporary credentials are refused. It signs as for S3: Signature
Version 4 with the service `s3`, any region, and the SHA-256 of the body. This creates a user with botocore:

```python
import os
from urllib.request import Request, urlopen

from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

key = Credentials(os.environ["AWS_ACCESS_KEY_ID"], os.environ["AWS_SECRET_ACCESS_KEY"])
call = AWSRequest("POST", "http://127.0.0.1:9001{API_PATH}/user-create", data=b'{{"name": "ann"}}')
S3SigV4Auth(key, "s3", "us-east-1").add_auth(call)
print(urlopen(Request(call.url, call.data, dict(call.headers))).read())
```

In the [console](../operate/console.md), a user needs the permission that is listed with the call. Each call also has
one of four effects: it only reads, it changes the cluster, it can grant access, or it can disclose secrets.
[Restricted credentials](../access/permissions.md#restricted-credentials) cannot make calls of the last two kinds.
Only root may add, replace or remove disks. These calls count as granting access, because they decide where a node
stores its data and keys. Root has one access key, so `key-root` needs no field; a second key can exist if the very
first start was interrupted and repeated with another one.

A field of the type `message` is an English sentence. If the request has the header `Mys3d-Messages: records`, it is an
object with `id` and `text`, and with `values`, `field` and `remedies` where it has them. Refusals then have such an
object as `message`. The `mys3d` command uses this form, whose ids may change between releases.

An error response is `{{"error": "..."}}`, with one of these status codes:

| status | meaning |
|---|---|
| 400 | A field is invalid. |
| 401 | The signature is missing or invalid. For an access key, `code` is the error code of S3. |
| 403 | The access key lacks a permission. |
| 404 | This release has no such call. |
| 405 | The call needs the other HTTP method. |
| 409 | The cluster refused the call. |
| 503 | The cluster is unavailable. Retry the call; it may or may not have taken effect. |

In the tables of responses, `[]` stands for each item of a list, and `*` for each value of a map."""

# By the module of mys3d/admin/calls.
_SECTIONS: Final = {
    "cluster": "Cluster and nodes",
    "clock": "Time",
    "members": "Draining and removing nodes",
    "disks": "Disks and redundancy",
    "integrity": "Verifying data",
    "status": "Status",
    "buckets": "Buckets",
    "search": "Searches",
    "lifecycle": "Lifecycle rules",
    "space": "Usage, quotas and trash",
    "snapshots": "Snapshots",
    "snapshot_diffs": "Comparing snapshots",
    "restores": "Snapshot restores",
    "access": "Users, keys and policies",
    "targets": "Event and replication targets",
    "replication": "Replication",
    "imports": "Imports",
    "takeover": "The takeover of a MinIO volume",
    "encryption": "Encryption keys",
    "activity": "Audit log and activity",
    "alerts": "Alerts",
    "schedules": "Backup schedules",
}
_EFFECTS: Final = {
    Right.READ: "only reads",
    Right.CHANGE: "changes the cluster",
    Right.ACCESS: "can grant access",
    Right.SECRETS: "can disclose secrets",
}
_SCALARS: Final = {
    inspect.AnyType: "any",
    inspect.BoolType: "boolean",
    inspect.BytesType: "Base64 string",
    inspect.CustomType: "message",
    inspect.FloatType: "number",
    inspect.IntType: "integer",
    inspect.NoneType: "null",
    inspect.StrType: "string",
}
_SETTINGS: Final = "[cluster setting](settings.md#settings-of-the-whole-cluster)"
Record = inspect.StructType | inspect.TypedDictType | inspect.DataclassType | inspect.NamedTupleType


def text() -> str:
    blocks = [_INTRODUCTION]
    for module, calls in groupby(CALLS.values(), lambda call: call.record.__module__.rpartition(".")[2]):
        blocks += [f"## {_SECTIONS[module]}", *(block for call in calls for block in _call(call))]
    return page("Admin API reference", "mys3d/admin/calls and tests/manual/admin_api.py", *blocks)


def _call(call: Call) -> Iterator[str]:
    yield f"### {call.name}"
    yield paragraph(meaning(call.name, call.record.__doc__))
    effect = _EFFECTS[call.right]
    if call.reads is not None and call.right is not Right.SECRETS:
        effect += ", or only reads, depending on its fields"
    yield paragraph(f"`{call.method} {API_PATH}/{call.name}` needs {_needs(call)}. It {effect}.")
    if call.changes_machines:
        which = "some of its changes need" if callable(call.changes_machines) else "its changes need"
        yield paragraph(f"With [locked snapshots](../use/locked-snapshots.md), {which} the cluster key.")
    if call.name == "settings":
        yield f"Each {_SETTINGS} is an optional field. The response has the values of all."
        return
    if fields_of(call.record):
        yield table(["field and option", "type", "meaning"], _fields(call))
    yield from _response(call)


def _needs(call: Call) -> str:
    if call.is_local:
        return "the cluster key, from the node's own machine"
    if call.has_bytes:
        return "the cluster key; every access key is refused, also root's"
    return f"the permission `{right_to(call.record)}`" if call.needs_permission else "only the S3 permissions to list"


def _fields(call: Call) -> Iterator[list[str]]:
    command = admin.get_command(click.Context(admin), call.name)
    flags = {each.name: each.opts[0] for each in command.params} if command else {}
    for field in fields_of(call.record):
        kind = str(expected(kind_of(field)))
        if field.required:
            kind += "; required"
        elif field.default is not NODEFAULT and field.default:
            kind += f"; default {code(json.encode(field.default).decode())}"
        names = "<br>".join(code(name) for name in (field.name, flags.get(field.name)) if name)
        yield [names, kind, meaning(f"{call.name} {field.name}", help_of(field))]


def _response(call: Call) -> Iterator[str]:
    if call.has_bytes:
        yield "The response is binary, so `mys3d admin` does not offer this call."
        return
    returned = get_type_hints(HANDLERS[call.record])["return"]
    choices = get_args(returned) if isinstance(returned, UnionType) else [returned]  # msgspec refuses the union
    kind = inspect.UnionType(tuple(map(inspect.type_info, choices)))
    objects: dict[type, tuple[str, Record]] = {}
    words = _type(kind, "", objects)
    if not objects:
        raise ValueError(f"{call.name}: expected a record as its response, found {words}")
    rows: list[list[str]] = []
    while len(rows) < len(objects):  # the fields of one object add further ones
        path, record = [*objects.values()][len(rows)]
        fields = (
            f"`{each.encode_name}` {_type(each.type, f'{path}.{each.encode_name}'.lstrip('.'), objects)}"
            for each in record.fields
        )
        is_alternative = not path and rows
        rows.append([code(path) or ("or else" if is_alternative else "top level"), ", ".join(fields)])
    yield table(["response", "fields"], rows)


def _type(kind: inspect.Type, path: str, objects: dict[type, tuple[str, Record]]) -> str:
    """The JSON type of the value at `path`. Records that have not occurred yet are added to `objects`."""
    match kind:
        case inspect.Metadata(type=inner):
            return _type(inner, path, objects)
        case inspect.UnionType(types=kinds):
            return " or ".join(dict.fromkeys(_type(each, path, objects) for each in kinds))
        case inspect.EnumType(cls=choices):
            return f"({' / '.join(str(each.value) for each in choices)})"
        case inspect.LiteralType(values=values):
            return f"({' / '.join(map(str, values))})"
        case inspect.CollectionType(item_type=item):
            return f"list of {_type(item, f'{path}[]', objects)}"
        case inspect.TupleType(item_types=items):
            return f"list ({', '.join(_type(each, f'{path}[]', objects) for each in items)})"
        case inspect.DictType(value_type=value):
            return f"map of {_type(value, f'{path}.*', objects)}"
        case _ if isinstance(kind, Record):
            first, _ = objects.setdefault(kind.cls, (path, kind))
            is_array = isinstance(kind, inspect.NamedTupleType) or getattr(kind, "array_like", False)
            return ("tuple" if is_array else "object") + ("" if first == path else f" like `{first}`")
    return _SCALARS[type(kind)]
