"""Each history of a cluster has its own series, and `--keep` stays within it."""

import os
from dataclasses import replace

import msgspec
import pytest

from mys3d import limits
from mys3d.backup import files, series, taking
from mys3d.backup import format as form
from mys3d.backup.format import Manifest, Secrets
from mys3d.backup.manifests import backups_in, manifests_in
from mys3d.backup.retention import keep_newest, remove_backups
from mys3d.model.names import Instant, LogIndex, Term
from mys3d.registry import entries
from mys3d.registry.histories import BeginHistory
from mys3d.registry.memory import MemoryRows
from mys3d.registry.outcomes import Moment
from mys3d.registry.timeline import NoteBackup, note_recovery
from mys3d.registry.transaction import Overlay
from tests.backup.conftest import Memory, Origin, damage, quiet, states, take


def started(origin: Origin, entries_count: int = 1) -> Origin:
    """A clone of this state after a start, and after so many writes."""
    rows = Overlay(MemoryRows(origin.rows.scan(b"", b"\xff")))
    index, term = entries.applied(rows)
    entries.put_applied(rows, LogIndex(index + entries_count), Term(term + 1))
    return replace(origin, rows=rows)


def branched(origin: Origin) -> Origin:
    """A clone of this state which knows that it begins a new history."""
    clone = started(origin)
    assert isinstance(clone.rows, Overlay)
    BeginHistory(os.urandom(4)).apply(clone.rows, Moment(entries.applied(clone.rows)[0], Instant(0)))
    return clone


def recovered(origin: Origin) -> Origin:
    rows = Overlay(origin.rows)
    note_recovery(rows, "survivor")
    return branched(replace(origin, rows=rows))


def note_backup(origin: Origin) -> None:
    assert isinstance(origin.rows, Overlay)
    index, term = entries.applied(origin.rows)
    entries.put_applied(origin.rows, LogIndex(index + 1), term)
    NoteBackup(os.urandom(8).hex()).apply(origin.rows, Moment(LogIndex(index + 1), Instant(0)))


def back_up(origin: Origin, place: Memory, keep: int | None = 1) -> Manifest:
    """As a cluster of level 5 does."""
    note_backup(origin)
    made = take(origin, place)[1]
    if keep:
        keep_newest(place, made, keep)
    return made


def rivals(place: Memory) -> list[Manifest]:
    manifests = backups_in(place).readable
    return series.rivals(manifests, manifests[-1])


async def test_a_series_continues_across_starts_and_takes_over_the_backups_of_earlier_releases(origin: Origin) -> None:
    place = Memory()
    take(origin, place)
    back_up(node := started(origin), place, keep=2)
    assert (len(manifests_in(place)), len(series.grouped(backups_in(place).readable)), rivals(place)) == (2, 1, [])
    last = back_up(started(node), place)
    assert manifests_in(place) == [last.name]


@pytest.mark.parametrize("has_timeline", [False, True])
async def test_a_recovered_cluster_and_its_former_majority_keep_each_others_backups(
    origin: Origin, has_timeline: bool
) -> None:
    place, before = Memory(), started(origin)
    first = back_up(before, place) if has_timeline else take(before, place)[1]
    survivor, majority = recovered(before), started(before, 1_000)
    ours = back_up(survivor, place)
    assert (manifests_in(place), rivals(place)) == ([first.name, ours.name], []), "it has all that the first one has"
    theirs = back_up(majority, place) if has_timeline else take(majority, place)[1]
    keep_newest(place, theirs, 1)
    assert (manifests_in(place), rivals(place)) == ([ours.name, theirs.name], [ours])
    ours = back_up(started(survivor, 5_000), place)
    assert (manifests_in(place), rivals(place)) == ([theirs.name, ours.name], [theirs])


async def test_a_node_that_was_rolled_back_keeps_the_backups_of_the_state_that_it_has_lost(origin: Origin) -> None:
    place, node = Memory(), started(origin)
    first = back_up(node, place)
    rolled_back = started(node, 1_000)
    lost = back_up(node, place, keep=None)
    *_, last = (back_up(rolled_back, place) for _ in range(2))
    assert (manifests_in(place), rivals(place)) == ([first.name, lost.name, last.name], [lost])
    assert remove_backups(place, [first.name, lost.name]).removed == [first.name, lost.name]
    assert (states(place), rivals(place)) == (["complete"], [])


async def test_backups_of_an_earlier_release_with_a_later_state_are_never_taken_over(origin: Origin) -> None:
    place = Memory()
    later = take(started(origin, 100), place)[1]
    back_up(node := started(origin), place)
    last = back_up(started(node, 1_000), place)
    assert (manifests_in(place), rivals(place)) == ([later.name, last.name], [later])


async def test_a_later_state_is_not_taken_over_because_an_earlier_one_has_the_last_name(origin: Origin) -> None:
    place = Memory()
    lost = take(started(origin, 100), place)[1]
    take(node := started(origin), place)
    back_up(node := started(node), place)
    back_up(started(node, 1_000), place)
    assert lost.name in manifests_in(place)


async def test_a_run_that_is_overtaken_after_a_change_of_leader_stays_in_the_series(origin: Origin) -> None:
    place, node = Memory(), started(origin)
    with taking.working_in(place, quiet) as lock:
        note_backup(node)
        slow = taking.Backup(node, Overlay(node.rows), place, taking.Going(node, lock), has_blobs=True)
        back_up(later := started(node), place)
        slow.write(slow.plan(), Secrets("", b"", b""), quiet)
    assert rivals(place) == []
    last = back_up(later, place)
    assert manifests_in(place) == [last.name]


@pytest.mark.parametrize("has_timeline", [False, True])
async def test_a_copy_or_an_accepted_loss_begins_a_series(origin: Origin, has_timeline: bool) -> None:
    place, node = Memory(), started(origin)
    first = back_up(node, place) if has_timeline else take(node, place)[1]
    other = branched(node)
    *_, last = (back_up(other, place) for _ in range(2))
    assert (manifests_in(place), rivals(place)) == ([first.name, last.name], [first])


async def test_two_clones_that_continue_a_series_at_the_same_moment_keep_each_others_backups(origin: Origin) -> None:
    place, node = Memory(), started(origin)
    back_up(node, place)
    one, other, unseen = started(node), started(node, 100), Memory(place.data)
    ours, theirs = back_up(one, place, keep=None), back_up(other, unseen, keep=None)
    theirs = msgspec.structs.replace(theirs, name=ours.name + "x")
    place.data = unseen.data | place.data
    files.write_pair(place, form.manifest_file(theirs.name), form.write_manifest(theirs))
    keep_newest(place, theirs, 1)
    assert (manifests_in(place), rivals(place)) == ([ours.name, theirs.name], [ours])


async def test_backups_of_terms_that_the_timeline_has_forgotten_are_still_removed(
    origin: Origin, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "timeline_stages_max", 2)
    place = Memory()
    for _ in range(5):
        back_up(origin := started(origin), place, keep=3)
    assert (len(manifests_in(place)), rivals(place)) == (3, [])


async def test_a_damaged_manifest_is_removed_only_by_its_own_series(
    origin: Origin, monkeypatch: pytest.MonkeyPatch
) -> None:
    place, node = Memory(), started(origin)
    broken = back_up(node, place)
    back_up(node, place, keep=None)
    for file in files.both(form.manifest_file(broken.name)):
        damage(place, file, at=3)
    later = broken.taken_at / 1000 + 60
    monkeypatch.setattr("time.time", lambda: later)
    back_up(recovered(node), place)
    assert broken.name in manifests_in(place)
    back_up(node, place)
    assert broken.name not in manifests_in(place)
