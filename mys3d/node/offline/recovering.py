"""Makes a surviving node a cluster of one, when the majority is lost for good.

Invariant: everything that this node holds becomes valid, including entries of its log that it did not know to be
committed: others may have acknowledged them. The other members are strangers to the new cluster, until they rejoin
(`rejoining`).
"""

from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from dataclasses import asdict, dataclass, field, replace
from typing import Final

from mys3d import limits
from mys3d.auth.data_keys import taken_over
from mys3d.auth.keychain import Keychain, openers_of
from mys3d.auth.vault import NONCE_BYTES, Vault
from mys3d.blobs.roster import Roster
from mys3d.config import NodeConfig
from mys3d.consensus import membership
from mys3d.consensus.machine import MACHINE
from mys3d.consensus.messages import Entry
from mys3d.errors import Unavailable
from mys3d.filesystem.durable import Unsaved
from mys3d.model.access import Credential
from mys3d.model.digest import Digest
from mys3d.model.members import Member
from mys3d.model.names import Instant, LogIndex, NodeId, Term
from mys3d.node.identity import founding
from mys3d.node.mirrors import starting
from mys3d.node.mirrors.metadata import newest_mirror, only_mirror
from mys3d.node.offline import former_members, refounding, sources, stopped
from mys3d.node.offline.sources import Source
from mys3d.peers import identity as identities
from mys3d.peers.identity import Identity
from mys3d.ports import Clock, Entropy
from mys3d.registry import carried, keys, queries, timeline
from mys3d.registry.cluster import not_returned
from mys3d.registry.outcomes import Effects
from mys3d.registry.transaction import Overlay, Reader

_END: Final = b"\xff" * 8


@dataclass(frozen=True, slots=True)
class Holdings:
    """What a stopped node holds of its cluster."""

    others: dict[str, str]  # names of the other members, and where they listened for peers
    written_at: Instant  # the latest command that it knows
    objects_count: int
    blobs_count: int
    blobs_bytes: int
    missing_count: int  # blobs that its rows name, and of which it has neither a copy nor eight shards
    missing_bytes: int
    is_witness: bool = False
    uses_coding: bool = False
    incomplete_count: int = 0  # this and the next as in `former_members.Shortfall`
    holders: dict[str, int] = field(default_factory=dict)
    enough_count: int | None = 0
    metadata_faults: tuple[str, ...] = ()  # why changes that this node has acknowledged may be missing


async def look(config: NodeConfig) -> Holdings:
    """Count what the node holds. Raises Unavailable: the node runs, or its files are damaged.

    No row and no blob changes, but the blobs are opened as at a start, which writes their index and cuts torn records.
    """
    identity, roster = identities.load(config.data), Unsaved(config.data)
    newest_mirror(config, to_write=True)
    starting.refuse_outgrown(start := starting.newest(config))
    survey = start.survey
    survey.relocate(roster, config.blobs)
    for path in survey.distrusted:  # it may be a disk of the original of this copy
        Roster(roster).change(removed=path)
    source = sources.choose(config, identity)
    with _rows(source) as rows:
        in_rows = {body.digest for body in carried.bodies(rows)}
        async with stopped.store_of(config, identity, roster) as blobs:

            def shards_of(digest: Digest) -> list[int]:
                return [each.at.number for each in blobs.shards.records_of(digest) if each.is_held]

            found = former_members.shortfall(
                rows, identity.node, lambda digest: blobs.holds(digest) or digest in in_rows, shards_of
            )
        objects = sum(1 for _ in rows.scan(*keys.stretch(keys.LIVE)))
        others = {each.name: each.addresses.peers for each in queries.members(rows) if each.id != identity.node}
        own = queries.member(rows, identity.node)
        is_witness = own is not None and own.is_witness
        uses_coding = former_members.uses_coding(rows, founding.owners_of_blobs(config))
        held = Holdings(
            others, queries.now(rows), objects, is_witness=is_witness, uses_coding=uses_coding, **asdict(found)
        )
        return replace(held, metadata_faults=sources.judged(source, identity, rows).faults)


def own_row(config: NodeConfig, identity: Identity) -> Member | None:
    """What a stopped node was, by its own rows. None: they do not name it. Raises Unavailable."""
    with closing(sources.open_rows(config)) as store:
        return queries.member(replayed(config, identity, store.reader()), identity.node)


def recover(config: NodeConfig, clock: Clock, entropy: Entropy) -> NodeId:
    """Make the cluster of one; return the new id of this node. After an interruption, call it again to continue.

    Raises Unavailable: its files are damaged, or it does not have the keys of its cluster.
    """
    if not refounding.has_rows(config.data):
        config = newest_mirror(config, to_write=True)
        starting.refuse_outgrown(starting.newest(config))
        before = identities.load(config.data)
        source = sources.choose(config, before)
        with _rows(source) as rows:
            cluster = queries.cluster(rows)
            if cluster is None:
                raise Unavailable(f"{config.data} holds no registry that could be recovered")
            openers = openers_in(before, rows)
            sources.keep_files(sources.judged(source, before, rows))
            identity = refounding.begin(config, clock, entropy, before.cluster_id)
            vault = Vault(identity.cluster_key)

            def sealed_again(found: Credential) -> bytes:
                nonce = entropy.token(NONCE_BYTES)
                sealed = vault.take_over(found.access_key, found.sealed_secret, openers, nonce)
                return found.sealed_secret if sealed is None else sealed  # it could not be opened before either

            index, term = queries.applied(rows)
            noted = Overlay(rows)
            timeline.note_recovery(noted, identity.node)
            belonging = (row for row in noted.scan(b"", _END) if refounding.belongs(row[0]))
            kept = refounding.with_targets(belonging, vault, openers, entropy)
            others = {each.name for each in queries.members(rows) if each.id != before.node and not each.is_witness}
            names = _bounded([*sorted(others), *not_returned(rows)])
            uses_coding = former_members.uses_coding(rows, founding.owners_of_blobs(config))
            awaited = former_members.awaited(rows, before.node, identity.authority, clock.now()) if uses_coding else ()
            origin = refounding.Origin(index, term, cluster.region, names, before.node, awaited)
            key_again = taken_over(vault, openers, entropy)
            refounding.write_rows(config, identity, kept, origin, sealed_again, key_again, entropy)
    identity = refounding.begin(config, clock, entropy)
    refounding.finish(only_mirror(config), identity)
    return identity.node


def _bounded(names: list[str]) -> tuple[str, ...]:
    return tuple(names[: limits.members_max])


def openers_in(identity: Identity, rows: Reader) -> list[bytes]:
    """The keys that open the secrets in `rows`, also if the node was away during a rotation. Raises Unavailable."""
    vault = Vault(identity.cluster_key)
    chain = Keychain(identity.node, identity.key, identity.cluster_key, identity.authority, vault)
    chain.follow(queries.keyring(rows))
    return openers_of(queries.keyring(rows), chain.cluster_key)


@contextmanager
def _rows(source: Source) -> Iterator[Reader]:
    """The rows with everything applied that the journal holds. LIMIT: what it changes is in memory."""
    with closing(sources.open_rows(source.mirror)) as store:
        yield _with_entries(store.reader(), source.entries)


def replayed(config: NodeConfig, identity: Identity, rows: Reader) -> Reader:
    """The rows, and on them in memory what the journal holds beyond. Raises Unavailable."""
    position = queries.applied(rows)
    return _with_entries(rows, sources.following(sources.read_journal(config, identity, position), position))


def _with_entries(rows: Reader, entries: Sequence[Entry]) -> Reader:
    overlay = Overlay(rows)
    for command, number, in_term in entries:
        index, term = LogIndex(number), Term(in_term)
        if command[0] == membership.REGULAR:
            MACHINE.apply_command(overlay, index, term, command[1:], Effects())
        elif command[0] == membership.MEMBERSHIP:
            MACHINE.apply_membership(overlay, index, term, *membership.decode_change(command))
        else:
            MACHINE.apply_noop(overlay, index, term)
    return overlay
