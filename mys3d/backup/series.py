"""Which backups belong to one history of a cluster.

Invariant: a run continues a series only if its state descends from the last backup of that series, or that backup from
its state. Otherwise it begins another series. Backups below level 5 have no timeline. Those of one cluster form one
series, which the first run with a timeline takes over unless one of them has a later position in the log.
Source: docs/decisions/0130-each-history-has-its-own-series.md.
"""

from collections.abc import Sequence
from typing import Final

import msgspec
from blake3 import blake3

from mys3d.backup.format import History, Manifest
from mys3d.registry import histories, queries
from mys3d.registry.timeline import timeline
from mys3d.registry.transaction import Reader

_ID_BYTES: Final = 16


def grouped(manifests: Sequence[Manifest]) -> dict[str, list[Manifest]]:
    """The backups of each series, by its id. `manifests` and each list are oldest first."""
    takeovers = {(each.cluster_id, each.history.takes_over, each.history.series) for each in manifests if each.history}
    in_order, groups = sorted(takeovers), dict[str, list[Manifest]]()
    for each in manifests:
        heirs = (series for cluster, until, series in in_order if cluster == each.cluster_id and each.name <= until)
        series = each.history.series if each.history else next(heirs, each.cluster_id.hex())
        groups.setdefault(series, []).append(each)
    return groups


def history_of(rows: Reader, manifests: Sequence[Manifest], name: str) -> History | None:
    """The history for the manifest of a new backup of these rows. None: the cluster is below level 5.

    `manifests`: all those in the destination, oldest first.
    """
    cluster, past = queries.cluster(rows), timeline(rows)
    assert cluster is not None, "a cluster that serves has an id"
    if not past.stages:
        return None
    branch = "" if (begun := histories.current(rows)) is None else f"{begun.branch.offset:x}"
    own = [each for each in manifests if each.cluster_id == cluster.cluster_id]
    lasts = {each.history.series: each.history for each in own if each.history}
    for last in (each.history for each in reversed(own) if each.history and lasts[each.history.series] is each.history):
        stage = last.timeline.stages[-1]
        is_overtaken = last.timeline.has_passed(past.stages[-1])  # a run that began after this one has ended first
        if last.branch == branch and (is_overtaken or past.has_passed(stage)):
            return History(last.series, past, branch, last.takes_over)
    # Runs that begin a series at the same time arrive at the same id.
    seed = msgspec.json.encode([past.stages[-1].token, branch, sorted(lasts)])
    takes_over = not branch and _may_continue(rows, own)
    return History(blake3(seed).hexdigest(_ID_BYTES), past, branch, name if takes_over else "")


def _may_continue(rows: Reader, own: Sequence[Manifest]) -> bool:
    """True unless the last backup has a timeline, or one without has a later position in the log than these rows."""
    index, term = queries.applied(rows)
    is_past = all(each.index <= index and each.term <= term for each in own if each.history is None)
    return not own or (own[-1].history is None and is_past)


def before(manifests: Sequence[Manifest], made: Manifest) -> list[Manifest]:
    """The ancestors of `made` in its series, newest first. Backups with and without blobs are counted separately."""
    series = next(each for each in grouped(manifests).values() if made in each)
    alike = (each for each in reversed(series) if each != made and each.has_blobs == made.has_blobs)
    return [each for each in alike if each.index <= made.index and not _has_parted(each, made)]


def _has_parted(earlier: Manifest, made: Manifest) -> bool:
    """True if the two have diverged. Clones that back up at the same moment each add one backup to the same series."""
    if earlier.history is None or made.history is None:
        return False
    stage, past = earlier.history.timeline.stages[-1], made.history.timeline
    return not (past.has_passed(stage) or past.has_forgotten(stage))


def rivals(manifests: Sequence[Manifest], newest: Manifest) -> list[Manifest]:
    """The backups that may have writes which `newest` has never seen: the last of each such series."""
    found = []
    for series in grouped(manifests).values():
        is_own = newest in series
        lasts = series if is_own else series[-1:]
        found += [each for each in lasts if each != newest and not _is_passed(each, newest, is_own)][-1:]
    return found


def _is_passed(other: Manifest, newest: Manifest, is_same_series: bool) -> bool:
    if other.cluster_id != newest.cluster_id:
        return False
    if newest.history is None:  # up to release 0.12 a wrong clock gave wrong names, and a rollback reuses indexes
        return is_same_series and (other.term, other.index) <= (newest.term, newest.index)
    past = newest.history.timeline
    if other.history is None:
        first = past.recoveries[0] if past.recoveries else None
        return is_same_series or (first is not None and other.term <= first.term and other.index <= first.index)
    stage = other.history.timeline.stages[-1]
    if is_same_series:
        return stage.token == past.stages[-1].token or not _has_parted(other, newest)
    # A recovered cluster is meant to succeed its original, and a copy is not.
    is_recovered = other.history.timeline.recoveries != past.recoveries
    return (is_recovered or other.history.branch == newest.history.branch) and past.has_passed(stage)
