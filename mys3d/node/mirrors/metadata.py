"""Opens and closes the identity, journal and registry of a node, in all its mirrors.        Floor: composition root.

Called by: running, and commands that change a stopped node. Law: the list is committed before anything else is written,
and only one mirror is listed while a journal, a registry or an identity is replaced. Every method waits for the disks.
"""

from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Final

import structlog

from mys3d import limits
from mys3d.blobs.identity import refuse_in_use
from mys3d.blobs.roster import Roster
from mys3d.config import NodeConfig
from mys3d.consensus.disk import FileDisk
from mys3d.consensus.generations import GenerationStore
from mys3d.consensus.mirrors.mirror_list import NOT_WANTED
from mys3d.consensus.mirrors.mirror_set import MirrorDamaged, MirrorSet
from mys3d.disks.local import THIS_HOST, Host
from mys3d.filesystem.durable import Folder, exists, require_mounted
from mys3d.messages import Message
from mys3d.node.identity import founding, rebirth
from mys3d.node.mirror_lists import finding
from mys3d.node.mirror_lists.at_once import at_once
from mys3d.node.mirrors import starting
from mys3d.node.mirrors.keeper import Keeper
from mys3d.node.mirrors.stamping import Stamper
from mys3d.node.mirrors.starting import Start
from mys3d.node.ownership import format_marks
from mys3d.node.ownership.survey import has_outer_registry
from mys3d.peers import identity as identities
from mys3d.peers.identity import Identity

log = structlog.get_logger("mys3d.node")


class Metadata:
    """`identity` and `mirrors` are there between `open` and `close`."""

    identity: Identity
    mirrors: MirrorSet

    def __init__(self, start: Start, host: Host = THIS_HOST) -> None:
        self.keeper: Final = Keeper(start, host)
        self.stamper: Final = Stamper(start, self.keeper)
        self._start: Final = start
        self.is_forced: Final = start.is_forced
        self.is_old_state = False  # as `open` has found: it is a copy, or lacks writes that it had in an earlier run
        self._is_open = False
        self._read_last = start.config.data  # the mirror that the rows came from when it was closed

    @property
    def config(self) -> NodeConfig:
        """With a current mirror as its data directory."""
        current = self.keeper.current
        in_use = [path for path in current if not self._is_open or self.keeper.place_of(path) in self.mirrors.places]
        return finding.located(self._start.config, (in_use or current)[0])

    def open(self) -> None:
        """Raises StoreDamaged, Unavailable, OSError."""
        _lock(self._start, self.keeper)
        _refuse_damaged_files(self._start)
        _mark(self._start)
        self.is_old_state = starting.warn_of_old_state(self._start)
        if self._start.is_forced:
            _give_up_vote(self.config, identities.load(self.config.data))
        self.keeper.open()
        self.stamper.begin(is_rolled_back=self.is_old_state and not self._start.survey.is_copy)
        identity = identities.load(self.config.data)
        if len(self.keeper.current) == 1:
            _make_registry(self.config)
        try:
            self.mirrors = MirrorSet(self.keeper.places, identity.cluster_id, self.keeper.record, self.keeper.spindles)
        except MirrorDamaged as damage:
            self._read_last = damage.place.journal.parent
            raise
        self._is_open = True
        self.identity = replace(identity, directory=self.config.data, files=self.keeper)

    def close(self) -> None:
        try:
            if self._is_open:
                self._read_last, self._is_open = self._read_now(), False
                self.mirrors.close()
                self.keeper.close()
        finally:
            self.keeper.unlock()

    def distrust(self, why: Message) -> bool:
        """A damaged row has ended the node. True: its mirror is given up, and the next start reads another one."""
        return self._is_open and (self.mirrors.store.has_given_up_rows or self.mirrors.store.distrust(why))

    def keep_one(self) -> NodeConfig:
        """Give up all mirrors but the one that is read, and return the configuration with that one. Raises OSError."""
        if self._is_open:
            self._read_last = self._read_now()
            self.keeper.drop_failed()
            self.mirrors.keep_only(self.mirrors.places[0], NOT_WANTED)
        while not self._keep_read_last():
            self._read_last = self.keeper.current[0]
        return self.config

    def keep_damaged(self) -> NodeConfig | None:
        """After `close`: give up all mirrors but the one whose registry was found damaged. Raises OSError.

        None: its disk has failed, and nothing is known against the registries of the others.
        """
        return self.config if self._keep_read_last() else None

    def _keep_read_last(self) -> bool:
        try:
            return self.keeper.keep_only(self._read_last)
        finally:
            if not self._is_open:
                self.keeper.unlock()

    def _read_now(self) -> Path:
        return self.mirrors.places[0].journal.parent


def _refuse_damaged_files(start: Start) -> None:
    """Raise Unavailable before other mirrors leave the list for one that cannot start: they may have the journal."""
    if start.found is not None and len(start.found.usable) > len(start.mirrors):
        identities.load(start.config.data)
        Roster(Folder(start.config.data))


def _make_registry(config: NodeConfig) -> None:
    """A first start has none, and a lost one is created again, but not in an empty mount point. Raises OSError."""
    if not exists(config.registry_path):
        require_mounted(config.data, identities.NAME)
        config.registry_path.mkdir(mode=0o700, parents=True, exist_ok=True)


def _mark(start: Start) -> None:
    """Mark the directories that are known to be this node's. Raises OSError if that fails for its only metadata.

    Any other one is marked when it is opened or gets the list, or else is out of service.
    """
    config, found, first = start.config, start.found, start.survey.at(start.config.data)
    places = [*start.mirrors, *([] if found is None else found.records)]
    places += [each.path for each in start.directories if first and each.blobs_id in first.roster.values()]
    places += [config.named_registry] if has_outer_registry(config) else []
    directories = [each for each in map(start.survey.at, dict.fromkeys(places)) if each is not None]
    works = [partial(format_marks.mark, each, has_mirrors=found is not None) for each in directories]
    for each, error in zip(directories, at_once(works, limits.mirror_files_seconds), strict=True):
        if error is not None and found is None and not each.blobs_id:
            raise error
        if error is not None:
            log.warning("disks.not_marked", path=str(each.path), why=str(error))


def _give_up_vote(config: NodeConfig, identity: Identity) -> None:
    """A journal that may be old has forgotten votes and acknowledgements: other voters must not rely on it."""
    log.error("this node starts from disks that may be out of date, as its operator has asked", data=str(config.data))
    if founding.is_founder(identity):
        return
    journal = FileDisk(config.data / founding.JOURNAL_NAME, identity.cluster_id)
    store = GenerationStore(config.registry_path, journal=journal)
    try:
        is_alone = rebirth.is_alone(identity, store.reader())
    finally:
        store.close()
    if not is_alone:
        rebirth.put_aside(config.data)


def _lock(start: Start, keeper: Keeper) -> None:
    """Raises Unavailable if another process uses any of the directories, before this one has written to them."""
    keeper.lock()
    if folders := [each.path for each in start.directories if each.blobs_id]:
        at_once([partial(refuse_in_use, folder) for folder in folders], limits.mirror_files_seconds)


def newest_mirror(config: NodeConfig, *, to_write: bool = False) -> NodeConfig:
    """The configuration with the newest mirror of a stopped node. Raises Unavailable: it runs.

    Changes nothing, unless the caller is about `to_write` there: then the node is marked, which raises OSError.
    """
    start = starting.newest(config)
    keeper = Keeper(start)
    try:
        _lock(start, keeper)
        if to_write:
            _mark(start)
    finally:
        keeper.unlock()
    return keeper.config


def only_mirror(config: NodeConfig) -> NodeConfig:
    """Give up all mirrors of a stopped node but the newest, which may be stale. Raises OSError, Unavailable.

    The others would bring the former node back when this one is lost. Call it only when the next identity is whole,
    so that the former one cannot start from here.
    """
    start = starting.newest(config)
    if start.found is None or start.found.best is None:
        (config.data / finding.LIST_NAME).unlink(missing_ok=True)  # it would name the lost mirrors of the former node
        start = replace(start, survey=replace(start.survey, found=None))
    keeper = Keeper(start)
    try:
        _lock(start, keeper)
        _mark(start)
        keeper.open()
        if finding.node_in(keeper.config.data):
            Stamper(start, keeper).begin()
    finally:
        keeper.unlock()
    return keeper.config
