"""`snapshot restore` shows its plan, follows the job, and prints a command that undoes it."""

import json
from typing import Any

import pytest
import trio

import tests.restoring
from mys3d import limits
from mys3d.admin import calls
from mys3d.cli import admin_client
from mys3d.cli.failure import Exit, Failure
from mys3d.duties.buckets.restores import restoring
from mys3d.duties.duty import run_duties
from mys3d.messages import verbatim
from mys3d.messages.wire import to_plain
from mys3d.model.restores import Action, Amount, State
from mys3d.registry import restores
from tests.restoring import ENCRYPT, Photos

photos = tests.restoring.photos
AMOUNTS = dict.fromkeys(Action, Amount())
RUNNING = calls.RestoreStatus(
    "photos", 7, "monday", "", False, State.RUNNING, 0, 0, 0, "", AMOUNTS, [], None, "undo", verbatim("")
)
RESTORE = "mys3d snapshot restore photos monday"


@pytest.fixture
async def damaged(photos: Photos, nursery: trio.Nursery) -> Photos:
    await photos.damaged()
    await nursery.start(run_duties, [restoring(photos.ports, photos.vault)])
    return photos


@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ("", {"a": "1", "b": "22", "c": "333", "a.": None, "d": None}),
        ("--key a.", {"a.": None}),
        ("--prefix a --keep-new", {"a": "1"}),
    ],
)
async def test_the_printed_command_undoes_a_restore(
    damaged: Photos, autojump_clock: Any, options: str, expected: Any
) -> None:
    await damaged.write(**{"a.": "new"})
    before = await damaged.contents()
    done = await damaged.type_in(f"{RESTORE} {options} --data 'my data'")
    assert done.exit_code == 0 and ": done\n" in done.stdout, done.output
    assert await damaged.contents() == {key: text for key, text in (before | expected).items() if text}
    again = await damaged.type_in(f"{RESTORE} {options}")
    assert ("has the key a." if "--key" in options else "nothing to restore") in again.output
    undo = done.stdout.split("to undo it: ")[1]
    assert undo.endswith(" --data 'my data'\n") and (await damaged.type_in(undo)).exit_code == 0
    assert await damaged.contents() == before


async def test_nothing_begins_after_a_dry_run_a_blocked_plan_or_a_wrong_scope(
    damaged: Photos, autojump_clock: Any
) -> None:
    plan = json.loads((await damaged.type_in(f"{RESTORE} --dry-run --json")).stdout)
    assert plan["actions"]["delete"] == {"objects_count": 1, "bytes_count": 6, "examples": ["d"]}
    for options, code in (("--prefix ''", Exit.USAGE), ("--prefix a --key a", Exit.USAGE), ("--key z", Exit.NOT_FOUND)):
        assert (await damaged.type_in(f"{RESTORE} {options}")).exit_code == code
    await damaged.s3("PUT", "?encryption", ENCRYPT)
    refused = await damaged.type_in(f"{RESTORE} --yes")
    assert refused.exit_code == Exit.REFUSED and "blocked: 2 objects cannot be restored" in refused.stdout
    assert restores.last_ended(damaged.view, damaged.id) is None


async def test_mistakes_are_explained(damaged: Photos, autojump_clock: Any) -> None:
    for line, expected in (
        (f"{RESTORE} --key a/ --dry-run", "for a folder, use --prefix"),
        (f"{RESTORE} --prefix /a --dry-run --json", "keys that begin with /a"),
        ("mys3d snapshot restore photos 'Last Monday'", "-> mys3d snapshot list photos"),
        ("mys3d snapshot restore photos s3://sthree-photos--monday/", "the snapshot is called monday"),
    ):
        refused = await damaged.type_in(line)
        assert refused.exit_code == Exit.NOT_FOUND and expected in refused.stderr, refused.output
    assert (await damaged.type_in("mys3d snapshot restore '' monday")).exit_code == Exit.USAGE
    await damaged.write(**dict.fromkeys("wxyz", "new"))
    assert "      d\n      w\n      x\n      and 2 more\n" in (await damaged.type_in(f"{RESTORE} --yes")).stdout
    assert "nothing was cancelled" in (await damaged.type_in("mys3d snapshot restore-cancel photos")).stderr


async def test_waiting_ends_with_the_remedy_when_the_restore_stays_blocked(
    damaged: Photos, autojump_clock: Any, monkeypatch: Any
) -> None:
    monkeypatch.setattr(limits, "restore_blocked_polls", 2)
    await damaged.s3("PUT", "?encryption", ENCRYPT)
    await damaged.begin()
    shown = await damaged.type_in("mys3d snapshot restore-status photos --wait")
    assert shown.exit_code == Exit.DEGRADED and ": blocked\n" in shown.stdout and "--skip-blocked" in shown.stdout


@pytest.mark.parametrize(
    ("last", "code"), [(KeyboardInterrupt(), Exit.INTERRUPTED), (Failure("no", code=Exit.DENIED), Exit.DENIED)]
)
def test_following_outlasts_an_election_and_ctrl_c_leaves_it_running(
    mys3d: Any, monkeypatch: Any, last: BaseException, code: Exit
) -> None:
    running = to_plain(RUNNING)
    answers = [running, Failure("no leader", code=Exit.UNREACHABLE), running, last]

    def ask_any(*_: Any) -> Any:
        if isinstance(answer := answers.pop(0), BaseException):
            raise answer
        return answer

    monkeypatch.setattr(admin_client, "ask_any", ask_any)
    monkeypatch.setattr(limits, "restore_poll_seconds", 0)
    result = mys3d("snapshot", "restore-status", "photos", "--wait")
    assert (result.exit_code, answers) == (code, [])
    assert ("continues in the cluster" in result.stderr) == (code is Exit.INTERRUPTED)
