"""`service install`.

Invariant: the plan is shown first, and nothing changes without confirmation.
"""

import re
from collections.abc import Iterator
from typing import Final

import click

from mys3d.cli.calling import confirm_plan
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.output import echo, echo_result
from mys3d.cli.profiles import refuse_profile
from mys3d.cli.service import unit
from mys3d.cli.service.finding import find_node, likely_directory
from mys3d.cli.service.host import Host
from mys3d.cli.service.plan import Plan, plan_for
from mys3d.cli.suggestions import data_words

_USER: Final = re.compile(r"[A-Za-z_][A-Za-z0-9_.-]{0,30}")


@click.group()
def service() -> None:
    """Run the node of this machine as a service of systemd."""


@service.command()
@click.option("--data", metavar="DIR", help="Any disk of the node [MYS3D_DATA, the only node here].")
@click.option("--user", metavar="NAME", help="The account of the service, which is created if necessary [mys3d].")
@click.option("--ignore-minio", is_flag=True, help="Take no settings from /etc/default/minio.")
@click.option("--yes", is_flag=True, help="Begin without asking.")
@click.option("--dry-run", is_flag=True, help="Print the plan and exit.")
@click.option("--json", "as_json", is_flag=True, help="Print one JSON object. No question is asked, so add --yes.")
def install(data: str | None, user: str | None, ignore_minio: bool, yes: bool, dry_run: bool, as_json: bool) -> None:
    """Turn the node that you started by hand into a service that starts at boot.

    Run it as root, while the node is running or after you have stopped it. The service gets the same disks, settings
    and keys. Settings that the node lacks are taken from /etc/default/minio, if that exists.

    It shows its plan and asks. Run it again to repair the service: it then does only what is missing.
    """
    if user is not None and not _USER.fullmatch(user):
        raise click.BadParameter(f"expected the name of an account, found {user}", param_hint="--user")
    refuse_profile(data)
    host = Host()
    if not host.has_systemd():
        command = f"mys3d start --member {data_words(likely_directory(host, data) or 'DIR')}"
        hint = f"have its own supervisor run `{command}`, with the account, directory and variables of your usual start"
        raise Failure("this machine does not run systemd, so there is no service to plan", hint, Exit.REFUSED)
    host.check()
    plan = plan_for(host, find_node(host, data), user, uses_minio=not ignore_minio)
    if not as_json:
        echo(*plan_lines(plan), err=True)
    is_begun = bool(plan.steps) and not dry_run
    if is_begun:
        confirm_plan(yes)
        for step in plan.steps:
            step.run()
    result = {
        "data": str(plan.config.named_data),
        "user": plan.account.name,
        "steps": [{"text": step.text, "details": step.details} for step in plan.steps],
        "notes": plan.notes,
        "is_begun": is_begun,
    }
    echo_result(result, as_json, *([] if dry_run and plan.steps else _result_lines(plan)))


def plan_lines(plan: Plan) -> Iterator[str]:
    if plan.steps:
        yield f"plan: run the node in {plan.config.named_data} as the service {unit.NAME}"
    for number, step in enumerate(plan.steps, 1):
        yield f"  {number}. {step.text}"
        yield from (f"       {detail}" for detail in step.details)
    yield from (f"  note: {note}" for note in plan.notes)


def _result_lines(plan: Plan) -> Iterator[str]:
    begin = "done" if plan.steps else "nothing to do"
    yield f"{begin}: {unit.NAME} serves S3 on port {plan.config.s3_bind.port}, and starts at every boot"
    yield "as root, `mys3d status` shows its health, and `journalctl -u mys3d.service` its log"
