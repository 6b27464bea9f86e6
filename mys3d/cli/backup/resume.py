"""`resume`: ends the pause with which a restored, recovered or copied cluster begins.

Invariant: a backup schedule that cannot be resumed keeps nothing else paused, and shows in the exit code.
"""

import json

import click

from mys3d.admin import calls
from mys3d.cli.backup.schedule import TEST_SECONDS
from mys3d.cli.calling import data_option
from mys3d.cli.client import call
from mys3d.cli.configuration import admin_access
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.output import echo, json_option
from mys3d.cli.suggestions import with_data
from mys3d.registry.histories import Paused


@click.command()
@data_option
@json_option
@click.argument("names", metavar="[NAME]...", nargs=-1)
@click.pass_context
def resume(context: click.Context, names: tuple[str, ...], data: str | None, as_json: bool) -> None:
    """Resume replication, events and backups after a restore, a recovery, a copy or a rollback.

    Do this only if the cluster replaces its original. NAME is a target or a backup schedule; the default is all that
    are paused. If an earlier change would replace a newer replica, it is held back, and `mys3d replicate status` lists
    it. `mys3d replicate verify` finds newer replicas that no change concerns.

    Exit code 7: a backup schedule stays paused.
    """
    access = admin_access(data)
    resumed = call(access, calls.ResumeTargets(names))
    schedules, refused = [], {}
    for name in resumed.paused_schedules:
        try:
            call(access, calls.ResumeBackupSchedule(name), TEST_SECONDS)
        except Failure as failure:
            refused[name] = failure.message
        else:
            schedules.append(name)
    done = _describe(resumed.replication, resumed.events, schedules)
    facts = {"replication": resumed.replication, "events": resumed.events, "schedules": schedules, "refused": refused}
    if as_json:
        echo(json.dumps(facts))
    elif done or not refused:
        echo(f"resumed {done}" if done else "nothing was paused")
    if resumed.replication:
        echo(with_data("to see whether any change is held back for a newer replica: mys3d replicate status"), err=True)
        echo(with_data("an up-to-date target may still be newer; to compare: mys3d replicate verify BUCKET"), err=True)
    for name, why in refused.items():
        echo(f"the backup schedule {name} stays paused: {why}", err=True)
        echo(with_data(f"on the machine that has its destination: mys3d backup schedule resume {name}"), err=True)
    context.exit(Exit.REFUSED if refused else Exit.OK)


def _describe(replication: list[str], events: list[str], schedules: list[str]) -> str:
    """List these targets and schedules in one phrase, which is empty if there are none."""
    parts = {"replication to": replication, "events to": events, "the backup schedule": schedules}
    return "; ".join(f"{words} {', '.join(names)}" for words, names in parts.items() if names)


def say_paused(paused: Paused, data: str) -> None:
    """Print what is paused in a restored or recovered cluster, and how to resume it."""
    if listed := _describe(*paused):
        echo(f"paused, because the original may have gone on: {listed}", err=True)
        echo(with_data("if this cluster replaces the original, run after the start: mys3d resume", data), err=True)
