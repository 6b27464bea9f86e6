"""Repeats a start that a failing disk has interrupted.

A start chooses its mirrors first and reads them afterwards. If a disk dies or is unmounted in between, the next attempt
does not choose it, so a node with a disk to spare needs no supervisor to come up.
"""

import errno
from functools import partial
from pathlib import Path
from typing import Final

import structlog

from mys3d import limits
from mys3d.config import NodeConfig
from mys3d.errors import Unavailable
from mys3d.node.mirror_lists.at_once import at_once
from mys3d.node.mirrors import files, starting

log = structlog.get_logger("mys3d.node")

_DISK_FAULTS: Final = (errno.EIO, errno.ENXIO, errno.ENODEV)


class StartAttempts:
    """The attempts of one start, until the node is ready and handles its disks itself. The methods wait for disks."""

    def __init__(self, config: NodeConfig) -> None:
        # An operator has accepted the loss that one set of disks means. Without a further disk it may be greater.
        self.is_over = bool(config.accepted_loss)
        self._config: Final = config
        self._count = 1
        self._mirrors: tuple[Path, ...] = ()  # that this attempt has chosen by their lists

    def choose(self) -> starting.Start:
        """Begin an attempt. Raises what `starting.choose` raises."""
        self._mirrors = ()
        start = starting.choose(self._config)
        self._mirrors = () if start.found is None else start.mirrors
        return start

    def may_repeat(self, error: BaseException) -> bool:
        if self.is_over or self._count >= limits.start_attempts_max:
            return False
        fault = _disk_fault_in(error) or self._lost_mirror(error)
        if fault is None:
            return False
        self._count += 1
        log.warning("a disk failed during the start, which is repeated", why=str(fault))
        return True

    def _lost_mirror(self, error: BaseException) -> OSError | None:
        """An unmounted disk shows as whichever file is read next being missing, so the mirrors are asked."""
        unrelated = BaseExceptionGroup("", [error]).split((OSError, Unavailable))[1]
        if not self._mirrors or unrelated is not None:
            return None
        faults = at_once([partial(files.require_list, place) for place in self._mirrors], limits.mirror_files_seconds)
        return next(filter(None, faults), None)


def _disk_fault_in(error: BaseException) -> OSError | None:
    """None: it has another cause, or a further one."""
    if isinstance(error, BaseExceptionGroup):
        faults = [_disk_fault_in(each) for each in error.exceptions]
        return None if None in faults else faults[0]
    if isinstance(error, OSError) and error.errno in _DISK_FAULTS:
        return error
    return None if error.__cause__ is None else _disk_fault_in(error.__cause__)
