"""An append extends one version, and every other version that shares the body keeps its bytes."""

from random import Random

import pytest
from msgspec.structs import replace

from mys3d import limits
from mys3d.backup import deleted, mending
from mys3d.errors import Reason, Rejected
from mys3d.model.body import InlineBlobs
from mys3d.model.buckets import Versioning
from mys3d.model.objects import Checksum, Content
from mys3d.model.usage import Quota
from mys3d.objects.undelete import undo_of
from mys3d.registry import (
    append_rows,
    commands,
    counters,
    invariants,
    keys,
    levels,
    naming,
    queries,
    snapshots,
    trash,
    undo,
    versions,
)
from mys3d.registry.commands import Appending, AppendObject, CreateSnapshot, Precondition, Reap, SweepSnapshots
from mys3d.registry.memory import MemoryRows
from mys3d.registry.outcomes import Moment
from mys3d.registry.transaction import Overlay
from tests.registry import conftest as make
from tests.registry.test_links import restore, total
from tests.registry.test_snapshots import KEYS, delete

BODY_TABLES = (keys.APPENDS, keys.BODIES, keys.DEAD_BODIES, keys.EXTENTS, keys.PARTS, keys.REFERENCES, keys.LINKS)


@pytest.fixture
def bucket(machine):
    machine.done(commands.UpdateMember("n1", level=levels.LEVEL))
    return machine.bucket()


def appending(machine, bucket, key, *texts, offset=None):
    if offset is None:
        offset = getattr(queries.live(machine.rows, bucket, key), "size", 0)
    wanted = Appending(offset, Precondition(), Content("text/plain"), None, names_acl=False)
    body = InlineBlobs(tuple(map(make.blob, texts)))
    return AppendObject(bucket, key, wanted, sum(map(len, texts)), "+".join(texts), body, (), 1, 1)


def append(machine, bucket, key, *texts):
    return machine.done(appending(machine, bucket, key, *texts))


def append_staged(machine, bucket, key, *texts):
    body = machine.staged(*([text] for text in texts))
    return machine.do(replace(appending(machine, bucket, key, *texts), body=body))


def blobs_of(rows, version):
    return list(naming.blobs_named(rows, version.body))


def rows_in(rows, *tables):
    return [key for table in tables for key, _ in rows.scan(*keys.stretch(table))]


def reap_all(machine):
    while dead := queries.leftovers(machine.rows) + [body for body, _ in queries.bodies_dead(machine.rows, 2**62)]:
        machine.done(Reap(dead[0], queries.reapable_from(machine.rows, dead[0])))


def drop_snapshot(machine, bucket, name):
    delete(machine, bucket, name)
    while snapshots.sweep_of(machine.rows, bucket) is not None:
        machine.done(SweepSnapshots(bucket))


def test_of_two_appends_at_one_offset_the_second_is_refused_and_leaves_nothing(machine, bucket):
    machine.done(make.put(bucket, "k", "base"))
    first, second = (appending(machine, bucket, "k", text) for text in ("one", "two"))
    machine.done(first)
    assert machine.do(second) == Rejected(Reason.WRONG_OFFSET)
    assert blobs_of(machine.rows, queries.live(machine.rows, bucket, "k")) == [make.blob("base"), make.blob("one")]
    assert queries.references_count(machine.rows, make.blob("two").digest) == 0


def test_a_repeated_proposal_gets_its_first_outcome_although_its_offset_fits_again(machine, bucket):
    machine.done(make.put(bucket, "k", "base"))
    command = appending(machine, bucket, "k", "one")
    outcome = machine.do(command, operation=b"o" * 16)
    machine.done(make.put(bucket, "k", "else"))
    assert machine.do(command, operation=b"o" * 16) == outcome
    assert queries.live(machine.rows, bucket, "k").size == 4


def test_a_checksum_that_was_computed_for_a_replaced_object_is_not_kept(machine, bucket):
    seen, other, whole = ((Checksum("CRC32", value),) for value in (b"seen", b"else", b"both"))
    for found, expected in ((seen, whole), (other, ())):
        machine.done(replace(make.put(bucket, "k", "base"), checksums=found))
        machine.done(replace(appending(machine, bucket, "k", "one"), checksums_before=seen, checksums_after=whole))
        assert queries.live(machine.rows, bucket, "k").checksums == expected


def test_what_changed_since_the_request_began_is_refused_at_the_commit(machine, bucket):
    machine.done(make.put(bucket, "k", "base"))
    command = appending(machine, bucket, "k", "one")
    assert machine.do(replace(command, gc_epoch=-1)).reason is Reason.GC_EPOCH_OLD
    machine.done(replace(make.put(bucket, "k", "base"), original_length=4))
    assert machine.do(command).reason is Reason.APPEND_COMPRESSED
    machine.done(make.delete(bucket, "k"))
    assert machine.do(command).reason is Reason.NO_SUCH_KEY
    machine.done(commands.SetVersioning(bucket, Versioning.ENABLED))
    assert machine.do(command).reason is Reason.APPEND_VERSIONED
    assert machine.do(replace(command, bucket=bucket + 1)).reason is Reason.NO_SUCH_BUCKET
    assert invariants.violations(machine.rows) == []


def test_an_object_does_not_grow_beyond_the_largest_size(machine, bucket, monkeypatch):
    monkeypatch.setattr(limits, "object_bytes_max", 5)
    append(machine, bucket, "k", "12345")
    assert machine.do(appending(machine, bucket, "k", "6")).reason is Reason.TOO_LARGE


def test_it_is_not_proposed_while_a_member_has_an_earlier_level(machine):
    machine.done(commands.UpdateMember("n1", level=3))
    assert "upgrade n1 first" in levels.obstacle(machine.rows, appending(machine, machine.bucket(), "k", "one"))


@pytest.mark.slow
def test_the_last_of_the_most_appends_touches_as_much_as_the_first_and_the_next_is_refused(machine, bucket):
    def written_bytes(number):
        tx, command = Overlay(counted := make.Counted(machine.rows)), appending(machine, bucket, "k", f"{number:05}")
        machine.index += 1
        assert not isinstance(command.apply(tx, moment(machine.index)), Rejected)
        machine.rows.commit(tx.writes())
        return len(counted.keys), sum(len(key) + len(row or b"") for key, row in tx.writes())

    def moment(index):
        return Moment(index, 1_700_000_000_000)

    costs = [written_bytes(number) for number in range(limits.appends_max)]
    assert limits.appends_max == 10_000
    assert max(reads for reads, _ in costs) <= costs[2][0] + 1
    assert max(size for _, size in costs) < 1.25 * costs[2][1]
    assert machine.do(appending(machine, bucket, "k", "more")).reason is Reason.TOO_MANY_APPENDS
    body = queries.live(machine.rows, bucket, "k").body
    for number in (0, 1, 4_095, 7_777, 9_999):
        counted = make.Counted(machine.rows)
        (piece,) = append_rows.pieces(counted, body, 5 * number + 1, 5 * number + 2)
        assert (piece.body.blobs, len(counted.keys) < 40) == ((make.blob(f"{number:05}"),), True)
    machine.done(make.delete(bucket, "k"))
    reap_all(machine)
    assert (rows_in(machine.rows, *BODY_TABLES), machine.most_rows < 4 * limits.reap_parts_max) == ([], True)


def test_bytes_that_snapshots_share_with_a_growing_object_count_once(machine, bucket):
    machine.done(commands.LimitBucket(bucket, Quota(bytes_max=16, objects_max=1)))
    machine.done(make.put(bucket, "k", "0123456789"))
    for name in "abc":
        machine.done(CreateSnapshot(bucket, name))
        append(machine, bucket, "k", name)
        append(machine, bucket, "k", name)
    assert total(machine, bucket) == (1, 16)
    assert machine.do(appending(machine, bucket, "k", "d")).reason is Reason.QUOTA_EXCEEDED
    machine.done(make.delete(bucket, "k"))
    for name, left in (("b", (1, 14)), ("c", (1, 10)), ("a", (0, 0))):
        drop_snapshot(machine, bucket, name)
        assert (total(machine, bucket), invariants.violations(machine.rows)) == (left, [])


def test_what_was_appended_after_a_snapshot_is_released_with_the_object(machine, bucket):
    append(machine, bucket, "k", "kept")
    machine.done(CreateSnapshot(bucket, "monday"))
    append(machine, bucket, "k", "later")
    machine.done(make.delete(bucket, "k"))
    reap_all(machine)
    assert list(naming.all_named(machine.rows)) == [make.blob("kept")]


def test_the_downloads_of_a_copy_get_their_time_after_its_own_deletion(machine, bucket):
    machine.done(make.copy(bucket, "copy", "k", append(machine, bucket, "k", "one").index))
    short = queries.live(machine.rows, bucket, "copy")
    long = append(machine, bucket, "k", "two").index
    machine.done(make.delete(bucket, "k"))
    machine.done(make.delete(bucket, "copy"))
    deleted_at = queries.now(machine.rows)
    machine.done(Reap(long, 0))
    assert blobs_of(machine.rows, short) == [make.blob("one")]
    assert queries.dead_body(machine.rows, short.body.body).died_at == deleted_at


def test_a_step_reaps_an_append_however_many_blobs_it_names(machine, bucket, monkeypatch):
    monkeypatch.setattr(limits, "extent_blobs_max", 2)
    machine.done(make.put(bucket, "k", "base"))
    body = append(machine, bucket, "k", "one", "two").index
    machine.done(make.delete(bucket, "k"))
    machine.done(Reap(body, 0))
    assert rows_in(machine.rows, *BODY_TABLES) == []


def test_a_body_that_is_partly_reaped_cannot_be_read(machine, bucket, monkeypatch):
    monkeypatch.setattr(limits, "reap_parts_max", 1)
    for text in "abc":
        append(machine, bucket, "k", text)
    body = queries.live(machine.rows, bucket, "k").body
    machine.done(make.delete(bucket, "k"))
    machine.done(Reap(body.body, 0))
    assert (append_rows.pieces(machine.rows, body, 0, 1), invariants.violations(machine.rows)) == (None, [])


def test_appends_put_nothing_into_the_trash_and_an_undo_since_then_finds_the_object(machine, bucket):
    machine.done(commands.SetTrash(bucket, 7))
    machine.done(make.put(bucket, "k", "base"))
    since = queries.now(machine.rows) + 1
    for text in "ab":
        append(machine, bucket, "k", text)
    assert list(trash.all_entries(machine.rows)) == []
    machine.done(make.put(bucket, "k", "ransom"))
    (entry,), _ = undo.undoable(machine.rows, trash.Scope(bucket), since, b"", 10)
    assert entry.kept.version.size == 6


def test_a_lost_blob_is_found_in_exactly_the_versions_that_have_it(machine, bucket):
    machine.in_parts(bucket, "k")
    for text in "abc":
        machine.done(make.copy(bucket, text, "k", append(machine, bucket, "k", text).index))
    for text, holders in (("k 1", "abck"), ("b", "bck"), ("other", "")):
        digest = make.blob(text).digest
        found = [(each.key, each.blobs) for each in naming.namings(machine.rows, {digest})]
        assert found == [(key, (digest,)) for key in holders]


class Model:
    """Changes a bucket at random, and knows the blobs of each ETag."""

    def __init__(self, machine, bucket, dice):
        self.machine, self.bucket, self.dice = machine, bucket, dice
        self.blobs = {}

    def step(self):
        machine, bucket, dice = self.machine, self.bucket, self.dice
        key, other = dice.sample(KEYS, 2)
        live, replaced = (queries.live(machine.rows, bucket, each) for each in (key, other))
        names = [each.name for each in snapshots.of_bucket(machine.rows, bucket)]
        trashed = [entry.item for entry in trash.all_entries(machine.rows)]
        match dice.choice("aaaaaaaaApmccrdSSDRTuPggs"):
            case "a" | "A" as kind:
                self._append(key, live, append if kind == "a" else append_staged)
            case "p":
                self._put(key)
            case "m":
                machine.in_parts(bucket, "mp")
                self.blobs["e-2"] = [make.blob("mp 1"), make.blob("mp 2")]
                machine.done(make.copy(bucket, key, "mp", machine.index))
            case "c" if live:
                machine.done(make.copy(bucket, other, key, live.id))
            case "r" if live:
                machine.done(commands.RenameObject(bucket, other, key, live.id, replaced and replaced.id))
            case "d":
                machine.done(make.delete(bucket, key))
            case "S":
                machine.done(CreateSnapshot(bucket, f"s{machine.index}"))
            case "D" if names:
                drop_snapshot(machine, bucket, dice.choice(names))
            case "R" if names:
                restore(machine, bucket, dice.choice(names), dice)
            case "T":
                machine.done(commands.SetTrash(bucket, dice.choice((0, 1))))
            case "u" if trashed:
                machine.do(undo_of(machine.rows, dice.choice(trashed)))
            case "P":
                machine.done(commands.PurgeObjects(tuple(trashed[:2]), only_due=False))
            case "g":
                for body, dead in queries.bodies_dead(machine.rows, 2**62):
                    machine.done(Reap(body, dead.cursor))
            case "s" if dice.random() < 0.15:
                machine.done(commands.SetVersioning(bucket, Versioning.ENABLED))
                self._put(key)
                machine.done(commands.SetVersioning(bucket, Versioning.SUSPENDED))

    def _put(self, key):
        text = f"put {self.machine.index}"
        self.machine.done(make.put(self.bucket, key, text, etag=text))
        self.blobs[text] = [make.blob(text)]

    def _append(self, key, live, how):
        texts = [self.dice.choice("xy"), f"{self.machine.index}"]
        etag = how(self.machine, self.bucket, key, *texts).detail.etag
        self.blobs[etag] = (self.blobs[live.etag] if live else []) + [make.blob(text) for text in texts]

    def check(self, rows):
        assert invariants.violations(rows) == []
        for _, version in versions.all_versions(rows):
            assert version.is_marker or blobs_of(rows, version) == self.blobs[version.etag]

    def stored_bytes(self):
        """Of all versions, where one that begins with another counts instead of it."""
        lists = {tuple(self.blobs[each.etag]) for _, each in versions.all_versions(self.machine.rows) if each.body}
        return sum(prefix[-1].length for prefix in {each[: at + 1] for each in lists for at in range(len(each))})


@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(1, 4))])
def test_every_version_keeps_its_bytes_whatever_shares_them_and_all_are_released(machine, bucket, monkeypatch, seed):
    monkeypatch.setattr(limits, "reap_parts_max", 2)
    model = Model(machine, bucket, Random(seed))
    for number in range(160):
        model.step()
        assert counters.held(machine.rows, bucket).total_bytes >= model.stored_bytes()
        if number % 8 == 0:
            model.check(machine.rows)
    backup = Overlay(machine.rows)
    deleted.drop_deleted(backup, lambda: None)
    model.check(backup)
    assert rows_in(backup, keys.DEAD_BODIES) == []
    whole = counters.held(backup, bucket)
    mending.mend(backup, machine.index, 0, lambda *lost: pytest.fail(f"{lost}"))
    assert (counters.held(backup, bucket), invariants.violations(backup)) == (whole, [])
    for snapshot in snapshots.of_bucket(machine.rows, bucket):
        drop_snapshot(machine, bucket, snapshot.name)
    for row_key, version in list(versions.all_versions(machine.rows)):
        if row_key[:1] != keys.TRASH:
            key = keys.key_of(row_key[1:] if row_key[:1] == keys.LIVE else row_key[1:-8])
            machine.done(commands.DeleteObject(bucket, key, 0 if version.is_null else version.id))
    machine.done(commands.PurgeObjects(tuple(entry.item for entry in trash.all_entries(machine.rows)), only_due=False))
    reap_all(machine)
    assert (rows_in(machine.rows, *BODY_TABLES), total(machine, bucket)) == ([], (0, 0))


def test_a_backup_that_lost_a_row_keeps_the_versions_that_do_not_need_it(machine, bucket):
    machine.in_parts(bucket, "k")
    for text in "abc":
        made = append_staged(machine, bucket, "k", text, text * 2)
        machine.done(make.copy(bucket, text, "k", made.index))
    reap_all(machine)
    survivors = set()
    for lost in rows_in(machine.rows, keys.APPENDS, keys.BODIES, keys.EXTENTS, keys.PARTS, keys.PART_TABLES):
        left = Overlay(MemoryRows(row for row in machine.rows.rows() if row[0] != lost))
        mending.mend(left, machine.index, 0, lambda *_: None)
        assert invariants.violations(left) == []
        kept = {key: version for key in "abck" if (version := queries.live(left, bucket, key))}
        assert all(blobs_of(left, each) == blobs_of(machine.rows, each) for each in kept.values())
        survivors.add("".join(kept))
    assert survivors == {"", "a", "ab", "abck"}


def test_a_backup_that_lost_a_row_charges_snapshots_only_for_the_longest_length(machine, bucket):
    machine.done(make.put(bucket, "k", "0123456789"))
    for name in "abc":
        machine.done(CreateSnapshot(bucket, name))
        made = append(machine, bucket, "k", name)
    machine.done(commands.RenameObject(bucket, "rotated", "k", made.index, None))
    machine.done(make.put(bucket, "other", "x"))

    def totals_without_each_row_of(table):
        for lost in rows_in(machine.rows, table):
            left = Overlay(MemoryRows(row for row in machine.rows.rows() if row[0] != lost))
            mending.mend(left, machine.index, 0, lambda *_: None)
            assert invariants.violations(left) == []
            yield counters.held(left, bucket).total_bytes

    assert list(totals_without_each_row_of(keys.LIVE)) == [13, 12 + 1]
    assert list(totals_without_each_row_of(keys.SAVED)) == [13 + 1] * 3
    assert list(totals_without_each_row_of(keys.APPENDS)) == [10 + 1, 11 + 1, 12 + 1]
    assert min(totals_without_each_row_of(keys.LINKS)) == 13 + 1


def test_the_check_of_the_rows_notices_a_missing_append_and_a_wrong_jump(machine, bucket):
    first, second, _ = (append(machine, bucket, "k", text).index for text in "abc")
    missing, wrong = Overlay(machine.rows), Overlay(machine.rows)
    append_rows.drop(missing, first)
    append_rows.put(wrong, second, replace(append_rows.row_at(wrong, second), jump=None))
    assert any("are not those of the bodies it names" in each for each in invariants.violations(missing))
    assert any("its jump" in each for each in invariants.violations(wrong))
