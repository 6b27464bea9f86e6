"""`why`, `audit` and `policy simulate`: who may do what, and who did.

Invariant: any node of the cluster answers for all. A node that did not answer is named, since it may know more.
"""

import json
import shlex
from collections.abc import Iterator
from typing import Any, Final

import click

from mys3d import limits
from mys3d.admin import calls
from mys3d.cli.calling import data_option
from mys3d.cli.client import call
from mys3d.cli.configuration import admin_access
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.output import echo, json_of, json_option
from mys3d.cli.suggestions import node_option, with_data
from mys3d.messages import Message, verbatim
from mys3d.messages.records import VERBATIM
from mys3d.messages.units import parse_span
from mys3d.model.audit import REFUSED_KEY, FoundLine, Key, Line, Reasons

_PROXY_HELP: Final = "`mys3d help deploy/behind-a-proxy`"


@click.command()
@data_option
@json_option
@click.argument("request_id", required=False, metavar="REQUEST_ID")
def why(data: str | None, as_json: bool, request_id: str | None) -> None:
    """Say why a request was refused, and what would allow it.

    REQUEST_ID is in the response that the client got: <RequestId>, or the header x-amz-request-id. For clients that do
    not show it, such as the aws cli, it is the last word of each line of `mys3d audit --refused`.
    """
    if request_id is None:
        raise Failure(
            "which request? Its id is missing", "refused requests with their ids: mys3d audit --refused", Exit.USAGE
        )
    found = call(admin_access(data), calls.Why(request_id))
    _name_away(found.away)
    if not found.lines:
        hint = "repeat the request and ask for its new id, or look at: mys3d audit --refused"
        raise Failure(f"no reason is kept for the request {request_id}", hint, Exit.NOT_FOUND)
    (line,) = found.lines
    echo(*[json_of(line)] if as_json else _explanation(line))


def _explanation(line: FoundLine) -> Iterator[str]:
    yield f"{_summary(line)}, on node {line.node}"
    if line.why is None:
        is_refused = line.status in (401, 403)
        yield str(line.message or ("" if is_refused else "It was not refused."))
        if _of_role(line):
            yield f"  does not allow: {_of_role(line)}"
        if is_refused:
            yield f"to allow it: {_remedy(line)}"
        return
    if line.message:
        yield str(line.message)
    yield from _reasons(line.why)


def _of_role(line: Line) -> str:
    """Why someone may not assume a role, which the client is not told. Empty: it was another refusal."""
    return str(line.fields.get("why", ""))


def _remedy(line: Line) -> str:
    """What helps against a refusal that no policy is the reason of."""
    key, message = shlex.quote(line.access_key or "ACCESS_KEY"), line.message or verbatim("")
    new_secret = with_data(f"give the client the secret of its key, or another one: mys3d key rotate {key}")
    match line.code:
        case "InvalidAccessKeyId" if message.is_a("keys.refused-as-disabled"):
            return with_data(f"mys3d key enable {key}")
        case "InvalidAccessKeyId" if message.is_a("keys.refused-as-expired"):
            return with_data(f"mys3d key change --expires 30d {key}")
        case "InvalidAccessKeyId":
            return with_data("give the client a key that exists: mys3d key list, mys3d key create USER")
        case "SignatureDoesNotMatch" if message.is_a("keys.host-changed"):
            return f"change the proxy, or s3.proxies on every node: {_PROXY_HELP}"
        case "SignatureDoesNotMatch" if message.is_a("signatures.unexplained"):
            return f"check the client's secret key. If it is right, read {_PROXY_HELP}. Otherwise {new_secret}"
        case "SignatureDoesNotMatch" if message.is_a("signatures.without-port"):
            return f"if it fails only through a proxy, read {_PROXY_HELP}. Otherwise {new_secret}"
        case "SignatureDoesNotMatch" if message.id.startswith("signatures."):
            return f"let the request arrive as it was signed: {_PROXY_HELP}"
        case "SignatureDoesNotMatch":
            return new_secret
        case "RequestTimeTooSkewed":
            return "set the clock of the client"
    if _of_role(line):
        return "aws iam list-roles shows the roles and their trust policies: aws iam update-assume-role-policy"
    return "change the request as the message says"


_FOR_AWS_CLI: Final = (
    "remedies.put-role-policy",
    "remedies.put-public-access-block",
    "remedies.put-bucket-policy",
    "remedies.delete-bucket-policy",
)


def _reasons(reasons: Reasons) -> Iterator[str]:
    yield f"{'allowed' if reasons.is_allowed else 'missing'}: {reasons.permission} on {reasons.resource}"
    yield from (f"  {each.decision}: {each.reason}" for each in reasons.sources)
    statements = {"the bucket's policy": reasons.statements, "the policies of the user": reasons.own_statements}
    for title, rulings in statements.items():
        if rulings:
            yield f"statements of {title}:"
            yield from (f"  {each.decision}: {each.reason}" for each in rulings)
    change, commands = reasons.change, reasons.commands
    if change is not None:
        yield f"to allow it: {with_data(str(change)) if change.find('remedies.attach-level') else change}"
    if any(each.is_a(VERBATIM, *_FOR_AWS_CLI) for each in commands):
        yield with_data('eval "$(mys3d env)"')
    if commands != (change,):
        yield from map(_for_this_node, commands)
    if reasons.document and not commands:
        yield from json.dumps(reasons.document, indent=2).splitlines()


def _for_this_node(command: Message) -> str:
    """Add the option at the end, so that a document in the command stays as it is. An unknown one may not be ours."""
    option = node_option()
    if not option or command.is_a(VERBATIM, *_FOR_AWS_CLI):
        return str(command)
    return f"{command} {option}"


_SNAPSHOTS: Final = {"in_snapshot": "in", "from_snapshot": "copied from"}


def _summary(line: Line) -> str:
    """Who did what, when, from where, and what came of it."""
    what = f"{line.operation} {line.bucket}" + (f"/{line.key}" if line.key else "")
    version = f" version {line.version}" if line.version else ""
    fields, who = line.fields, _who(line.user, line.access_key, is_claimed=line.is_claimed)
    what += "".join(f" {word} {fields[name]}" for name, word in _SNAPSHOTS.items() if name in fields)
    keys = "".join(f" {_key(each)}" for each in line.keys)
    more = f" and others, {line.keys_count} in all" if line.keys_count > len(line.keys) else ""
    code = f" {line.code}" if line.code else ""
    place = f" from {line.remote}" if line.remote else ""
    number = f"  {line.request}" if line.request else ""
    return f"{line.at}  {who}{place}  {what.rstrip()}{version}{keys}{more}  {line.status}{code}{number}"


def _who(user: str, key: str, *, is_claimed: bool = False) -> str:
    """Anyone can claim any text as its key, so that never stands where a user's name would."""
    if user:
        return f"{user} ({key})"
    return f"unverified, claims {json.dumps(key, ensure_ascii=False)}" if is_claimed else key or "unsigned"


def _key(each: Key) -> str:
    """One key of DeleteObjects, and why it stayed."""
    code = each.code
    return f"{each.key} ({'refused' if code == REFUSED_KEY else f'failed: {code}'})" if code else each.key


def _name_away(away: list[str]) -> None:
    if away:
        echo(f"did not answer, and may know more: {', '.join(away)}", err=True)


@click.command()
@data_option
@json_option
@click.option(
    "--key",
    "place",
    metavar="s3://BUCKET/KEY",
    default="",
    help="Only requests for this object, or for all in s3://BUCKET.",
)
@click.option("--user", default="", help="Only requests of this user or access key.")
@click.option("--refused", is_flag=True, help="Only refused requests.")
@click.option("--last", metavar="TIME", default="", help="Only this far back: 90m, 24h or 7d [all that is kept].")
@click.option(
    "--limit", type=click.IntRange(1, 1000), default=100, show_default=True, help="The maximum number of records."
)
@click.option("--verify", is_flag=True, help="Look for removed and changed lines. Exit code 1: there are some.")
@click.pass_context
def audit(
    context: click.Context,
    data: str | None,
    as_json: bool,
    place: str,
    user: str,
    refused: bool,
    last: str,
    limit: int,
    verify: bool,
) -> None:
    """Say who changed, deleted or was refused what, the newest first, from all nodes."""
    if verify:
        context.exit(_verify(data, as_json))
    try:
        seconds = parse_span(last) if last else 0
    except ValueError as error:
        raise Failure(f"--last: {error}", "", Exit.USAGE) from error
    bucket, _, key = place.removeprefix("s3://").partition("/")
    found = call(admin_access(data), calls.SearchAudit(bucket, key, user, refused, seconds, limit))
    _name_away(found.away)
    for line in found.lines:
        echo(json_of(line) if as_json else _summary(line))
    if found.is_cut:
        echo("there are more: --limit shows up to 1000, --last, --key and --user choose", err=True)


def _verify(data: str | None, as_json: bool) -> Exit:
    seconds = limits.audit_check_seconds + limits.audit_call_seconds
    nodes = call(admin_access(data), calls.VerifyAudit(), seconds)
    if as_json:
        echo(json_of(nodes))
    for node in [] if as_json else nodes:
        if node.error:
            echo(f"{node.name}: did not answer: {node.error}")
            continue
        for fault in node.faults:
            echo(f"{node.name}: {fault}")
        state = "is not whole" if node.faults else "is whole"
        echo(f"{node.name}: {state}, {node.lines_count} lines, the newest are {node.newest}")
        echo(*(f"{node.name}: {words}" for words in _coverage(node)))
    return Exit.FAILED if any(node.faults or node.error for node in nodes) else Exit.OK


def _coverage(node: calls.AuditCheck) -> Iterator[str]:
    """Which time the lines of a node cover. A node of release 0.2 does not say."""
    if not node.oldest:
        yield "it has no events, or its software does not say which time they cover"
        return
    yield f"the oldest line is of {node.oldest}; it removed none after {node.complete_since}"
    for each in node.removed or ():
        who = f" of {_who(each.user, each.access_key)}" if each.user or each.access_key or each.remote else ""
        place = f" from {each.remote}" if each.remote else ""
        yield f"removed to make room: {each.kind}{who}{place} until {each.until}"
    if node.left_out_count:
        yield f"{node.left_out_count} events were only counted: too many refusals, or a disk that was slow or broken"


@click.command()
@data_option
@json_option
@click.option("--source-ip", metavar="ADDRESS", default="", help="Where the request would come from.")
@click.option("--tls", is_flag=True, help="Simulate a request over HTTPS.")
@click.option("--referer", metavar="URL", default="", help="The Referer header of the request.")
@click.option("--prefix", default="", help="The prefix of a listing request.")
@click.argument("user")
@click.argument("action")
@click.argument("resource")
@click.pass_context
def simulate(context: click.Context, /, data: str | None, as_json: bool, **given: Any) -> None:
    """Say whether USER may do ACTION with RESOURCE, and why. Exit code 5: it may not.

    USER is a name, an id, an e-mail address, an access key, the ARN of a role, root or anonymous; ACTION is as in
    policies, such as s3:GetObject; RESOURCE is s3://BUCKET/KEY or s3://BUCKET.
    """
    found = call(admin_access(data), calls.Simulate(**given))
    echo(*[json_of(found)] if as_json else _reasons(found))
    context.exit(Exit.OK if found.is_allowed else Exit.DENIED)
