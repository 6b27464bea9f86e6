"""The background jobs of a node to which no other part of it refers."""

from mys3d.auth.issuers import Issuers
from mys3d.auth.vault import Vault
from mys3d.duties.buckets.backups import ScheduledBackups
from mys3d.duties.buckets.counting import counting
from mys3d.duties.buckets.restores import restoring
from mys3d.duties.buckets.snapshot_schedules import SnapshotSchedules
from mys3d.duties.buckets.trash import emptying_trash
from mys3d.duties.duty import Duty
from mys3d.duties.erasure.conversion import Conversion
from mys3d.duties.erasure.planner import ShardPlanning
from mys3d.duties.gc.reaping import reaping
from mys3d.duties.gc.snapshot_sweeping import sweeping
from mys3d.duties.membership.single_machine import CatchUp, SingleWriter
from mys3d.duties.monitoring.node_warnings import (
    KeyServerProbe,
    coding_library,
    identity_providers,
)
from mys3d.duties.monitoring.registry_warnings import Watchlist
from mys3d.duties.monitoring.time_zones import TimeZones
from mys3d.duties.repair.copies import MissingCopies
from mys3d.filesystem.durable import Files
from mys3d.node.files import CONVERSION_FILE, PROGRESS_FILE, NoteFile
from mys3d.ports import Ports


def of_registry(ports: Ports, missing: MissingCopies, vault: Vault) -> list[Duty]:
    """Those that follow up on commands: plans, counts, deletions and restores."""
    return [
        ShardPlanning(ports).duty,
        SingleWriter(ports).duty,
        CatchUp(ports, missing).duty,
        counting(ports),
        reaping(ports),
        emptying_trash(ports),
        restoring(ports, vault),
        sweeping(ports),
    ]


def with_notes(ports: Ports, missing: MissingCopies, files: Files) -> list[Duty]:
    """Those that keep a note over restarts."""
    conversion, progress = NoteFile(files, CONVERSION_FILE), NoteFile(files, PROGRESS_FILE)
    return [
        Conversion(ports, conversion.load, conversion.save).duty,
        missing.progress.keeping(progress.load, progress.save),
    ]


def of_schedules(ports: Ports, issuers: Issuers, vault: Vault) -> list[Duty]:
    """Those that check or do something at intervals."""
    return [
        TimeZones(ports).duty,
        KeyServerProbe(ports).duty,
        coding_library(ports),
        identity_providers(ports, issuers),
        SnapshotSchedules(ports).duty,
        Watchlist(ports).duty,
        ScheduledBackups(ports, vault).duty,
    ]
