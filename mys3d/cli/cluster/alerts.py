"""`alerts`: the webhook that receives the problems of the cluster.

Invariant: its URL is a secret, so it is typed or read from a file: every account can see the arguments of a process.
"""

import sys

import click

from mys3d.admin import calls
from mys3d.admin.calls import (
    AlertWebhook,
)
from mys3d.cli.calling import confirm, data_option
from mys3d.cli.client import call
from mys3d.cli.configuration import admin_access
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.output import ask, echo_result, json_option
from mys3d.cli.suggestions import with_data
from mys3d.cli.text_files import TEXT_FILE, TextFile
from mys3d.model.webhooks import Format


@click.group()
def alerts() -> None:
    """Send all problems to a webhook: ntfy, Slack, Discord and others."""


@alerts.command("set", context_settings={"allow_extra_args": True})
@click.option(
    "--url-file", type=TEXT_FILE, metavar="FILE", help="A file with the URL, or - for standard input [a prompt]."
)
@click.option(
    "--format",
    "form",
    type=click.Choice([each.value for each in Format]),
    help="The message format [by its host for ntfy.sh, Slack and Discord; else json].",
)
@click.option(
    "--token-file", type=TEXT_FILE, metavar="FILE", help="A file with a bearer token, or a whole Authorization header."
)
@click.option("--ca-file", type=TEXT_FILE, metavar="FILE", help="PEM certificates to trust [those of the system].")
@click.option("--label", default="", metavar="TEXT", help="The name of the cluster in messages [the start of its id].")
@data_option
@json_option
def alerts_set(
    url_file: TextFile | None,
    form: str | None,
    token_file: TextFile | None,
    ca_file: TextFile | None,
    label: str,
    data: str | None,
    as_json: bool,
) -> None:
    """Set the webhook, or replace it. It asks for the URL. The current problems are sent to it too."""
    if click.get_current_context().args:
        message = "the URL is a secret, and every account of this machine can see the arguments of a command"
        raise Failure(message, "type `mys3d alerts set` and paste the URL, or pass --url-file FILE", Exit.USAGE)
    if url_file is None and not sys.stdin.isatty():
        raise Failure("there is no terminal to type the URL", "mys3d alerts set --url-file FILE", Exit.USAGE)
    url = (url_file.read() if url_file else ask("URL of the webhook", is_secret=True)).strip()
    token, authority = token_file.read().strip() if token_file else "", ca_file.read_pem() if ca_file else ""
    request = calls.SetAlerts(url, None if form is None else Format(form), token, label, authority)
    made = call(admin_access(data), request)
    echo_result(made, as_json, _line(made), with_data("to try it: mys3d alerts test"))


@alerts.command("show")
@data_option
@json_option
def alerts_show(data: str | None, as_json: bool) -> None:
    """Show the webhook, without its secrets, and whether it fails."""
    webhook = call(admin_access(data), calls.ShowAlerts())
    echo_result(webhook, as_json, *filter(None, [_line(webhook), str(webhook.trouble)]))


@alerts.command("test")
@data_option
@json_option
def alerts_test(data: str | None, as_json: bool) -> None:
    """Send a test message."""
    tried = call(admin_access(data), calls.TryAlerts())
    if not tried.trouble.is_empty:
        failed = f"the webhook did not accept the message of {tried.node}: {tried.trouble}"
        raise Failure(failed, "check the receiver, or set another URL: mys3d alerts set", Exit.UNREACHABLE)
    doubt = ", but has only queued it: check that it arrives" if tried.is_queued else ""
    echo_result(tried, as_json, f"the webhook accepted the message of {tried.node}{doubt}")


@alerts.command("remove")
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
@data_option
@json_option
def alerts_remove(yes: bool, data: str | None, as_json: bool) -> None:
    """Remove the webhook. Messages that wait for it are discarded."""
    access = admin_access(data)
    confirm("Stop sending problems to the webhook?", yes)
    removed = call(access, calls.RemoveAlerts())
    echo_result(removed, as_json, f"problems are no longer sent to {removed.server}")


def _line(shown: AlertWebhook) -> str:
    if not shown.server:
        return with_data("problems are sent to no webhook; to set one: mys3d alerts set")
    return f"problems are sent to {shown.server} in the format {shown.format}, labelled {shown.label}"
