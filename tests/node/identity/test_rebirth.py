"""To which node a journal belongs, and what happens when it belongs to none."""

import shutil
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import pytest
from structlog.testing import capture_logs

from mys3d import limits
from mys3d.config import NodeConfig
from mys3d.consensus.disk import FileDisk
from mys3d.consensus.identity import JournalForgot, Life
from mys3d.errors import Unavailable
from mys3d.model.digest import digest_of
from mys3d.model.members import Addresses, Intent, Member, MemberState
from mys3d.model.names import Instant, LogIndex, NodeId
from mys3d.node.identity import founding, rebirth
from mys3d.node.identity.rebirth import put_registry_aside, quarantined
from mys3d.node.world import MachineClock, MachineEntropy
from mys3d.peers import identity as identities
from mys3d.peers.identity import Identity
from mys3d.registry import entries, members
from mys3d.registry.memory import MemoryRows
from mys3d.registry.transaction import Overlay

OTHER = NodeId("f" * 32)


@pytest.fixture
def identity(config_of: Callable[..., NodeConfig]) -> Identity:
    """A node that knows another one."""
    found = founding.open_identity(config_of(), MachineEntropy(), MachineClock())
    return found.with_seeds({**found.seeds, OTHER: "other:9002"}, {})


def kept(identity: Identity) -> Life:
    """One start, up to the moment in which the node keeps a log."""
    life = rebirth.life_of(identity.directory, identity)
    disk = FileDisk(identity.directory / "journal", identity.cluster_id)
    disk.load()
    disk.close()
    rebirth.remember_log(identity.directory)
    return life


def rows_of(*voters: NodeId, applied: tuple[int, int] = (0, 0)) -> MemoryRows:
    rows = MemoryRows()
    overlay = Overlay(rows)
    members.put_voters(overlay, voters)
    entries.put_applied(overlay, *applied)  # type: ignore[arg-type]  # bare numbers of a test
    rows.commit(overlay.writes())
    return rows


def reborn(identity: Identity, rows: MemoryRows) -> tuple[Identity, Life]:
    return rebirth.begin_again_as_learner(identity.directory, identity, rows, MachineEntropy(), "it is gone")


def test_a_first_start_names_the_journal_and_the_next_ones_find_the_name(identity: Identity) -> None:
    life = Life(identity.incarnation)
    assert [kept(identity), kept(identity)] == [life, life]


def test_a_journal_of_a_release_without_names_is_adopted(identity: Identity) -> None:
    kept(identity)
    (identity.directory / "journal" / "incarnation").unlink()
    (identity.directory / "begun").write_bytes(b"")
    assert kept(identity) == Life(identity.incarnation)


@pytest.mark.parametrize("fault", ["gone", "empty", "nameless", "unreadable", "no text", "of another life"])
def test_a_journal_that_is_not_the_one_that_was_kept_is_not_used(identity: Identity, fault: str) -> None:
    kept(identity)
    journal = identity.directory / "journal"
    match fault:
        case "gone":
            shutil.rmtree(journal)
        case "empty":
            next(journal.glob("*.log")).unlink()
        case "nameless":
            (journal / "incarnation").unlink()
        case "unreadable":
            (journal / "incarnation").write_text("{")
        case "no text":
            (journal / "incarnation").write_bytes(b'{"format":1,"incarnation":"\xee0"}')
        case _:
            identity = replace(identity, incarnation=b"x" * 16)
    with pytest.raises(JournalForgot):
        rebirth.life_of(identity.directory, identity)


def test_a_note_that_rotted_stops_no_start_and_is_written_again(identity: Identity) -> None:
    life = kept(identity)
    note = identity.directory / founding.BEGUN_NAME
    sound = note.read_bytes()
    note.write_bytes(b"\xff\xfe rotten")
    assert kept(identity) == life
    assert note.read_bytes() == sound


def test_a_name_of_a_later_release_stops_the_start(identity: Identity) -> None:
    kept(identity)
    note = b'{"format":2,"incarnation":"","reborn":false}'
    (identity.directory / "journal" / "incarnation").write_bytes(note + b"\n" + digest_of(note).hex().encode() + b"\n")
    with pytest.raises(Unavailable, match="format 2"):
        rebirth.life_of(identity.directory, identity)


def test_a_name_without_a_digest_is_read(identity: Identity) -> None:
    """Earlier releases wrote none."""
    life = kept(identity)
    name = identity.directory / "journal" / "incarnation"
    name.write_bytes(name.read_bytes().splitlines()[0] + b"\n")
    assert rebirth.life_of(identity.directory, identity) == life


def test_a_name_in_which_any_bit_has_flipped_is_not_used(identity: Identity) -> None:
    life = kept(identity)
    name = identity.directory / "journal" / "incarnation"
    sound = name.read_bytes()
    for bit in range(len(sound) * 8):
        rotten = bytearray(sound)
        rotten[bit // 8] ^= 1 << bit % 8
        name.write_bytes(bytes(rotten))
        with pytest.raises(JournalForgot):
            rebirth.life_of(identity.directory, identity)
    name.write_bytes(sound)
    assert rebirth.life_of(identity.directory, identity) == life


def test_a_node_begins_a_new_journal_after_its_rows_and_keeps_its_incarnation(identity: Identity) -> None:
    kept(identity)
    after, life = reborn(identity, rows_of(identity.node, OTHER, applied=(50, 3)))
    assert life == Life(after.incarnation, is_reborn=True)
    assert after.incarnation != identity.incarnation
    assert identities.load(identity.directory).incarnation == after.incarnation
    assert rebirth.life_of(identity.directory, after) == life
    loaded = FileDisk(identity.directory / "journal", identity.cluster_id).load()
    assert [entry[1:] for entry in loaded.entries] == [(50, 3)]
    assert (loaded.term, loaded.vote) == (3, None)


def test_without_rows_the_new_journal_begins_at_the_beginning(identity: Identity) -> None:
    reborn(identity, rows_of())
    loaded = FileDisk(identity.directory / "journal", identity.cluster_id).load()
    assert [entry[1:] for entry in loaded.entries] == [(1, 0)]


def test_an_interrupted_rebirth_never_uses_the_old_journal_under_the_new_name(identity: Identity) -> None:
    kept(identity)
    renamed = identity.with_incarnation(b"n" * 16)
    with pytest.raises(JournalForgot, match="earlier incarnation"):
        rebirth.life_of(identity.directory, renamed)


def test_the_newest_journals_are_kept_aside(identity: Identity) -> None:
    rows = rows_of(identity.node, OTHER)
    for _ in range(limits.quarantined_journals_max + 2):
        identity, _ = reborn(identity, rows)
    names = [place.name for place in rebirth.aside(identity.directory)]
    assert names == ["journal.lost-2", "journal.lost-3"]


@pytest.mark.parametrize("knows_others", [True, False])
def test_the_only_voter_never_begins_a_new_journal(identity: Identity, knows_others: bool) -> None:
    kept(identity)
    if knows_others:
        rows = rows_of(identity.node)
    else:
        rows, identity = rows_of(), identity.with_seeds({identity.node: "here:9002"}, {})
    with pytest.raises(Unavailable, match="no other node has the vote"):
        reborn(identity, rows)
    assert rebirth.life_of(identity.directory, identity) == Life(identity.incarnation)
    assert rebirth.aside(identity.directory) == []


def test_nothing_is_put_aside_where_nothing_is(tmp_path: Path) -> None:
    rebirth.put_aside(tmp_path)
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize(("intent", "level"), [(Intent.STAY, "error"), (Intent.DRAIN, "info")])
def test_a_lost_journal_is_an_error_but_not_of_a_node_that_is_to_have_no_vote(
    identity: Identity, intent: Intent, level: str
) -> None:
    kept(identity)
    rows = rows_of(identity.node, OTHER)
    overlay, node = Overlay(rows), identity.node
    where = Addresses("s:1", "a:1", "p:1")
    row = Member(1, node, "n1", b"i" * 16, where, "", 1, MemberState.ACTIVE, LogIndex(1), intent=intent)
    members.put_member(overlay, row)
    rows.commit(overlay.writes())
    with capture_logs() as logs:
        reborn(identity, rows)
    assert [line["log_level"] for line in logs] == [level]


HOUR = limits.quarantine_period_ms


@pytest.fixture
def registry(tmp_path: Path) -> Path:
    return filled(tmp_path)


def filled(path: Path) -> Path:
    for name in ("CURRENT", "MANIFEST-000005", "000008.sst"):
        (path / name).write_text(name)
    return path


def test_everything_is_moved_aside_and_nothing_deleted(registry: Path) -> None:
    place = put_registry_aside(registry, "rot", Instant(5))
    assert sorted(path.name for path in place.iterdir()) == ["000008.sst", "CURRENT", "MANIFEST-000005"]
    assert list(registry.iterdir()) == [place]


def test_what_else_lies_beside_the_registry_is_neither_moved_nor_deleted(registry: Path) -> None:
    """As with `--registry /ssd --blobs /ssd/blobs`."""
    others = [registry / "blobs" / "00000001.volume", registry / "notes.txt"]
    others[0].parent.mkdir()
    for path in others:
        path.write_text("the only copy")
    for number in range(limits.quarantined_stores_max + 1):
        put_registry_aside(filled(registry), "rot", Instant(number * 2 * HOUR))
    assert sorted([*registry.rglob("*.volume"), *registry.rglob("*.txt")]) == others


def test_the_newest_are_kept(registry: Path) -> None:
    for number in range(4):
        put_registry_aside(filled(registry), "rot", Instant(number * 2 * HOUR))
    assert [place.name for place in quarantined(registry)] == [f"damaged-{number * 2 * HOUR}" for number in (2, 3)]


def test_empty_registries_do_not_push_out_the_last_one_with_rows(registry: Path) -> None:
    """A single machine cannot fill the registry that follows, and its disk may damage that one too."""
    only_copy = put_registry_aside(registry, "rot", Instant(0))
    for number in range(1, 5):
        (registry / "CURRENT").write_text("rot")
        put_registry_aside(registry, "rot", Instant(number * 2 * HOUR))
    assert quarantined(registry) == [only_copy, *(registry / f"damaged-{number * 2 * HOUR}" for number in (3, 4))]
    put_registry_aside(filled(registry), "rot", Instant(10 * HOUR))
    assert not only_copy.exists()


def test_a_disk_that_damages_it_again_and_again_stops_the_node_and_nothing_is_moved(registry: Path) -> None:
    for number in range(limits.quarantined_stores_max):
        put_registry_aside(filled(registry), "rot", Instant(number))
    with pytest.raises(Unavailable, match="rot; this happened 3 times within an hour: replace its disk"):
        put_registry_aside(filled(registry), "rot", Instant(HOUR - 1))
    assert (registry / "CURRENT").exists()
    put_registry_aside(registry, "rot", Instant(2 * HOUR))


def test_an_interrupted_move_is_finished_by_the_next(registry: Path) -> None:
    (registry / "damaged-1").mkdir()
    (registry / "CURRENT").rename(registry / "damaged-1" / "CURRENT")
    place = put_registry_aside(registry, "rot", Instant(2))
    assert sorted(path.name for path in place.iterdir()) == ["000008.sst", "MANIFEST-000005"]
    assert (registry / "damaged-1" / "CURRENT").exists()


def test_a_name_of_another_kind_is_never_deleted(registry: Path) -> None:
    (registry / "damaged-by-hand").mkdir()
    (registry / "damaged-1").mkdir()
    put_registry_aside(registry, "rot", Instant(2 * HOUR))
    assert [place.name for place in quarantined(registry)] == ["damaged-1", f"damaged-{2 * HOUR}"]
    assert (registry / "damaged-by-hand").exists()


def test_a_clock_that_is_behind_does_not_make_the_newest_damaged_registry_the_oldest(registry: Path) -> None:
    (registry / f"damaged-{9 * HOUR}").mkdir()
    place = put_registry_aside(registry, "rot", Instant(HOUR))
    assert quarantined(registry)[-1] == place


def test_the_files_of_an_operator_stay_when_journals_are_put_aside(tmp_path: Path) -> None:
    theirs = tmp_path / "journal" / "2025" / "january.md"
    theirs.parent.mkdir(parents=True)
    theirs.write_text("dear diary")
    for _ in range(4):
        (tmp_path / "journal" / "term-a").touch()
        rebirth.put_aside(tmp_path)
    assert theirs.read_text() == "dear diary" and not (tmp_path / "journal" / "term-a").exists()
    assert [path.name for place in rebirth.aside(tmp_path) for path in place.iterdir()] == ["term-a"] * 2
