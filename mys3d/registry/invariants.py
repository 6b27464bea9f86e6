"""What is true of the rows after every entry.        Floor: registry (pure). Called by: tests, simulation, doctor.

Law: an empty list means the rows hang together; a sentence names the row that does not, and a row that does not decode
is a sentence too. Reads everything, in bounded memory: for tests and an operator's check, never for a request.
"""

import hashlib
from collections.abc import Callable, Iterator
from itertools import islice
from typing import Final

from mys3d import limits
from mys3d.registry import (
    accounts,
    appends,
    buckets,
    carried,
    cluster,
    coding_plans,
    declared,
    deleted_buckets,
    encryption_keys,
    entries,
    forms,
    import_marks,
    imports,
    keyring,
    keys,
    layout,
    leading_slashes,
    naming,
    outbox,
    passwords,
    replication,
    restores,
    rights,
    schedules,
    sign_outs,
    single_machine,
    snapshot_schedules,
    snapshots,
    targets,
    timeline,
    trash,
    uploads,
    usage,
    users,
    versions,
)
from mys3d.registry.codec import RowDamaged
from mys3d.registry.transaction import Reader

_SINGLES: Final = (
    keys.APPLIED, keys.CLUSTER, keys.GC_EPOCH, keys.GC_HOLD, keys.HOMES, keys.KEYRING, keys.LAYOUT, keys.NOW,
    keys.VOTERS, keys.CARRIED_QUEUE, keys.SINGLE_MACHINE, keys.OPEN_LIST, keys.CODING_TABLES, keys.CODING_STATE,
    keys.CODED_TOTALS, keys.TIMELINE, keys.HISTORY, keys.MANAGED,
)  # fmt: skip
_KEY_BYTES: Final = {  # tables whose keys have one length
    keys.BODIES: 9,
    keys.EXTENTS: 17,
    keys.DEAD_BODIES: 9,
    keys.BUCKET_NAMES: 9,
    keys.REFERENCES: 33,
    keys.OUTCOMES: 17,
    keys.OUTCOMES_AT: 9,
    keys.UNFINISHED: 9,
    keys.PARTS: 13,
    keys.PART_TABLES: 9,
    keys.APPENDS: 9,
    keys.LEFTOVERS: 9,
    keys.COMPLETED: 9,
    keys.COMPLETED_AT: 9,
    keys.ORPHANS: 9,
    keys.DELETED_BUCKETS: 9,
    keys.REPLICATION_PLANS: 9,
    keys.OUTBOX: 18,
    keys.BACKLOGS: 10,
    keys.DROPPED_EVENTS: 9,
    keys.CARRIED: 9,
    keys.CORS: 9,
    keys.COUNTERS: 9,
    keys.SIGN_OUTS: 17,
    keys.SWEEPS: 9,
    keys.PROTECTION: 10,
} | dict.fromkeys(_SINGLES, 1)
_NAMED: Final = (
    keys.BUCKETS, keys.CREDENTIALS, keys.DOCUMENTS, keys.ENCRYPTION_KEYS, keys.LIVE, keys.MEMBERS, keys.NULLS,
    keys.SETTINGS, keys.IMPORT_MARKS, keys.TARGETS, keys.SCHEDULES, keys.BACKUP_RUNS,
    keys.TOKENS, keys.UPLOADS, keys.VERSIONS, keys.ACCOUNT_DOCUMENTS, keys.PASSWORDS,
    keys.POLICIES, keys.POLICY_USES, keys.RIGHTS, keys.USER_BUCKETS, keys.USER_KEYS, keys.USER_NAMES, keys.USERS,
    keys.SET_ASIDE, keys.TRASH, keys.TRASH_QUEUE, keys.USER_COUNTERS,
    keys.REPLICATION_LINKS, keys.SINGLE_COPIES, keys.SNAPSHOTS, keys.SAVED, keys.RESTORES,
    keys.IMPORTS, keys.IMPORTED, keys.LINKS, keys.DECLARED,
)  # fmt: skip


def violations(reader: Reader) -> list[str]:
    """Broken promises among the rows, at most `limits.violations_max` of them."""
    return list(islice(_all(reader), limits.violations_max))


def digest(reader: Reader) -> str:
    """One name for all rows: equal on every node that applied the same entries."""
    found = hashlib.sha256()
    for key, row in reader.scan(b"", b"\xff"):
        found.update(len(key).to_bytes(4, "big") + key + len(row).to_bytes(4, "big") + row)
    return found.hexdigest()


def _all(reader: Reader) -> Iterator[str]:
    checks: tuple[Callable[[Reader], Iterator[str]], ...] = (
        _check_keys,
        _check_log,
        naming.check_references,
        naming.check_bodies,
        carried.check_carried,
        single_machine.check_single_copies,
        versions.check_live,
        versions.check_hidden,
        versions.check_nulls,
        leading_slashes.check_leading_slashes,
        uploads.check_uploads,
        uploads.check_part_tables,
        uploads.check_completed,
        appends.check_appends,
        buckets.check_buckets,
        usage.check_counters,
        trash.check_trash,
        snapshots.check_snapshots,
        snapshots.check_links,
        snapshot_schedules.check_protection,
        restores.check_restores,
        imports.check_imports,
        deleted_buckets.check_deleted_buckets,
        cluster.check_members,
        layout.check_layout,
        coding_plans.check_coding_plan,
        forms.check_forms,
        keyring.check_access,
        encryption_keys.check_encryption_keys,
        users.check_users,
        rights.check_rights,
        accounts.check_accounts,
        passwords.check_passwords,
        import_marks.check_marks,
        declared.check_declared,
        sign_outs.check_sign_outs,
        replication.check_replication,
        outbox.check_outbox,
        targets.check_targets,
        schedules.check_schedules,
        timeline.check_timeline,
        buckets.check_owners,
        entries.check_outcomes,
    )
    for check in checks:
        try:
            yield from check(reader)
        except RowDamaged as error:
            yield f"{check.__name__.lstrip('_').replace('_', ' ')}: {error}"


def _check_keys(reader: Reader) -> Iterator[str]:
    """Every row lies in a table that is written today, under a key of its form."""
    for key, _ in reader.scan(b"", b"\xff"):
        length = _KEY_BYTES.get(key[:1])
        if length is None and key[:1] not in _NAMED:
            yield f"row {key.hex()}: there is no such table"
        elif length is not None and len(key) != length:
            yield f"row {key.hex()}: a key of {len(key)} bytes in a table of {length}"


def _check_log(reader: Reader) -> Iterator[str]:
    """Nothing is newer than the last applied entry, nor than the registry's clock."""
    index, _ = entries.applied(reader)
    now = entries.latest(reader)
    for key, version in versions.all_versions(reader):
        if version.id > index or version.modified_at > now:
            yield f"row {key.hex()}: version {version.id} at {version.modified_at} is newer than entry {index}"
    for table in (keys.BODIES, keys.BUCKET_NAMES, keys.DEAD_BODIES):
        for key, _ in reader.scan(*keys.stretch(table)):
            if keys.body_id(key) > index:
                yield f"row {key.hex()}: its id is newer than entry {index}"
