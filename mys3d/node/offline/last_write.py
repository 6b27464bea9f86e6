"""The last change that a stopped member has of its cluster's data, which a rejoin would discard.

Invariant: an entry that is not known to be housekeeping counts as a write, and so does one that cannot be read.
"""

from contextlib import closing
from typing import Final

from mys3d.config import NodeConfig
from mys3d.consensus import membership
from mys3d.errors import Unavailable
from mys3d.model.timeline import Recovery
from mys3d.node.offline import sources
from mys3d.peers.identity import Identity
from mys3d.registry import commands, queries
from mys3d.registry.timeline import timeline

# What a cluster commits by itself, and nobody misses.
_HOUSEKEEPING: Final = (
    commands.AbandonBody, commands.BeginHistory, commands.BeginLayout, commands.BumpGcEpoch, commands.CancelOperation,
    commands.CompareRows, commands.CondemnRows, commands.ConfirmTime, commands.CountBucket, commands.CreateToken,
    commands.DropChanges, commands.DropCodingPlan, commands.FinishRun, commands.JoinMember, commands.NoteBackup,
    commands.NoteKeyUses, commands.NoteTrouble, commands.Reap, commands.RecordBackup, commands.ReleaseLayout,
    commands.RemoveMember, commands.RenewRun, commands.ReportCopied, commands.ReportHomes, commands.ReportShards,
    commands.ReportStored, commands.RequestRun, commands.RotateKeys, commands.SealLayout, commands.SetCodingGoal,
    commands.SetCodingPlan, commands.SetForm, commands.SetSingleWriter, commands.StartRun, commands.SweepSnapshots,
    commands.UpdateMember,
)  # fmt: skip


def last_write(config: NodeConfig, identity: Identity) -> tuple[tuple[int, int], tuple[Recovery, ...]]:
    """Term and index of that entry, and the recoveries before it. Raises Unavailable: the rows cannot be read."""
    with closing(sources.open_rows(config)) as store:
        (index, term), recoveries = queries.applied(store.reader()), timeline(store.reader()).recoveries
    try:
        base, *entries = sources.read_journal(config, identity, (index, term)).entries
    except (Unavailable, OSError):
        return (term, index), recoveries
    if (entries[-1] if entries else base)[1] < index:  # the journal is lost, or a snapshot has replaced it
        return (term, index), recoveries
    _, index_of_write, term_of_write = next((each for each in reversed(entries) if _is_write(each[0])), base)
    if recoveries and index_of_write == base[1] == recoveries[-1].index + 1:  # the entry that founded the cluster
        return (recoveries[-1].term, recoveries[-1].index), recoveries
    return (term_of_write, index_of_write), recoveries


def _is_write(entry: bytes) -> bool:
    if entry[0] != membership.REGULAR:
        return False
    try:
        return not isinstance(commands.decode_proposal(entry[1:]).command, _HOUSEKEEPING)
    except ValueError:
        return True
