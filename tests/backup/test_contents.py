"""What a backup gives back, and how it names what it does not."""

import pytest

from mys3d import limits
from mys3d.backup import deleted, files
from mys3d.backup import format as form
from mys3d.backup.catalog import Catalog
from mys3d.backup.contents import Contents, LostObject, LostRange
from mys3d.backup.format import Manifest, Secrets
from mys3d.backup.manifests import backups_in, rows_in
from mys3d.backup.packs import packs_in
from mys3d.model.digest import digest_of
from mys3d.model.names import Instant, LogIndex
from mys3d.node.offline import refounding
from mys3d.registry import carried, keys
from mys3d.registry.outcomes import Moment
from mys3d.registry.transaction import Overlay
from tests.backup.conftest import Memory, Origin, as_release_0_2, damage, quiet, take
from tests.backup.registries import filled
from tests.registry.conftest import blob


async def test_the_objects_of_missing_blobs_are_named(origin: Origin, one: Memory) -> None:
    pack = next(packs_in(one))
    damage(one, pack.file, "truncate", pack.size - 1)
    body = origin.held[pack.blobs[-1][0]]
    key = "k" + body.split(b"body ")[1].decode()
    with Contents(one, backups_in(one).readable[0]) as contents:
        assert contents.find_missing(Catalog(one)) == 1
        assert list(contents.lost_objects()) == [LostObject("photos", key, "null", len(body), False, True)]


async def test_a_lost_row_file_costs_its_objects_unless_it_had_configuration(
    origin: Origin, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "backup_chunk_bytes_max", 400)
    place = Memory()
    _, made = take(origin, place)
    as_release_0_2(place)
    held = {name: [key for key, _ in rows_in(place, [name])] for name in made.rows}
    name = [name for name in made.rows if {key[:1] for key in held[name]} == {keys.LIVE}][1]
    damage(place, form.place(form.ROWS, name))
    with Contents(place, made) as contents:
        live = [key for key, _ in contents.rows() if key[:1] == keys.LIVE]
        assert len(live) == len(contents.blobs) == 20 - len(held[name]) and contents.find_missing(Catalog(place)) == 0
        around = max(key for key in live if key < held[name][0]), min(key for key in live if key > held[name][0])
        assert list(contents.lost_ranges()) == [LostRange("objects", *(f"photos/{k}" for k in keys.keys_of(around)))]
    damage(place, form.place(form.ROWS, made.rows[0]), "delete")
    with Contents(place, made) as contents:
        assert not contents.is_restorable and "policies" in contents.refusal()


def test_what_release_0_2_kept_of_deleted_objects_is_not_restored() -> None:
    rows, place = Overlay(filled().rows), Memory()
    for body in (b"version 1", b"gone small"):
        carried.add(rows, Moment(LogIndex(1), Instant(0)), carried.Carried(1, digest_of(body), body))
    chunks = {
        form.named(data): data for data in form.chunks(r for r in rows.scan(b"", b"\xff") if refounding.belongs(r[0]))
    }
    for name, data in chunks.items():
        files.write_pair(place, form.place(form.ROWS, name), data)
    made = Manifest(1, "n", 0, b"c", "r", 5, 1, 2, Secrets("A", b"", b""), tuple(chunks), 1, 1, 3, has_blobs=True)
    with Contents(place, made) as contents:
        assert list(contents.small_bodies.values()) == [b"version 1"]
        assert not any(b"gone small" in row or key[:1] == keys.CARRIED_QUEUE for key, row in contents.rows())
        assert digest_of(b"large a") in contents.blobs and digest_of(b"gone large a") not in contents.blobs


def test_a_version_that_loses_its_body_is_named_with_its_snapshots() -> None:
    rows, place = Overlay(filled().rows), Memory()
    deleted.drop_deleted(rows, quiet)
    chunks = []
    for key, row in rows.scan(b"", b"\xff"):
        if refounding.belongs(key):
            (data,) = form.chunks([(key, row)])
            chunks.append(form.named(data))
            if not (key[:1] == keys.EXTENTS and blob("saved large a").digest in row):
                files.write_pair(place, form.place(form.ROWS, chunks[-1]), data)
    made = Manifest(1, "n", 0, b"c", "r", 500, 1, 2, Secrets("A", b"", b""), tuple(chunks), 1, 1, 3, has_blobs=True)
    with Contents(place, made) as contents:
        lost = next(contents.lost_objects())
        assert (lost.key, lost.snapshots, lost.is_only_in_snapshots) == ("saved large", ("monday", "tuesday"), True)
