"""`handover`: a bucket and a key for someone, with what to paste."""

import click
import msgspec
from click.core import ParameterSource

from mys3d.admin import calls
from mys3d.admin.access.snippets import PROGRAMS, Access, snippets_of
from mys3d.cli.access.users import endpoint_of
from mys3d.cli.calling import data_option
from mys3d.cli.client import call
from mys3d.cli.configuration import admin_access
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.output import echo, echo_document, json_of, json_option
from mys3d.cli.suggestions import with_data
from mys3d.messages.units import parse_span
from mys3d.model.access import ReadyMade


@click.command()
@click.option(
    "--user",
    metavar="NAME",
    default="",
    help="The owner of the bucket and the key [a new user with the name of the bucket].",
)
@click.option(
    "--expires", metavar="TIME", default="30d", show_default=True, help="When the key expires: 24h, 90d, or never."
)
@click.option("--read-only", "only", flag_value="read-only", help="Limit the key to reading.")
@click.option(
    "--read-write",
    "only",
    flag_value="read-write",
    help="Limit the key to reading and writing objects, without bucket settings.",
)
@click.option("--write-only", "only", flag_value="write-only", help="Limit the key to uploads.")
@click.option("--for", "program", type=click.Choice(PROGRAMS), help="Print the configuration for this client only.")
@click.option("--endpoint", metavar="URL", help="The S3 address that the recipient uses [this machine's].")
@data_option
@json_option
@click.argument("bucket")
def handover(
    user: str,
    expires: str,
    only: str | None,
    program: str | None,
    endpoint: str | None,
    data: str | None,
    as_json: bool,
    bucket: str,
) -> None:
    """Create a bucket and a key for it, to hand over to someone. The secret is not shown again."""
    try:
        seconds = 0 if expires == "never" else parse_span(expires)
    except ValueError as error:
        raise Failure(f"--expires: {error}", "", Exit.USAGE) from error
    access = admin_access(data)
    place = endpoint or endpoint_of(access)
    limit = None if only is None else ReadyMade(only)
    made = call(access, calls.HandOver(bucket, user, limit, expires_seconds=seconds))
    granted = Access(place, made.region, made.bucket, made.access_key, made.secret_key)
    # The JSON keeps the texts of 0.13, whose examples do not depend on the limit.
    snippets = {each.program: each.text for each in snippets_of(granted, None if as_json else limit)}
    if as_json:
        echo(json_of(msgspec.structs.asdict(made) | {"endpoint": place, "snippets": snippets}))
    elif program is not None:
        echo_document(snippets[program])
    else:
        for name, value in granted._asdict().items():
            echo(f"{name.replace('_', ' '):<10}  {value}")
    echo(str(made.allows), err=True)
    if click.get_current_context().get_parameter_source("expires") is ParameterSource.DEFAULT:
        note = (
            "note: the key stops working in 30 days, because --expires was not given; for backups, use --expires never"
        )
        echo(note, with_data(f"to keep this one: `mys3d key change {made.access_key} --expires never`"), err=True)
