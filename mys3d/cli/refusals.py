"""Choose the exit code and the hint for a call that a node has refused.

Invariant: both follow from the reason and the id of the message, never from its words. Scripts rely on the codes.
"""

from typing import Final, NamedTuple

from mys3d.cli.failure import WITHOUT_MAJORITY, Exit, Failure, without_ids
from mys3d.errors import NO_MAJORITY, Reason
from mys3d.messages import Message


class _Outcome(NamedTuple):
    code: Exit = Exit.FAILED
    hint: str = ""  # empty: that of the message, if it has one


# By the id of a message or, if that is not listed, by the reason.
OUTCOMES: Final[dict[str, _Outcome]] = {
    Reason.DESTINATION_UNFIT: _Outcome(Exit.REFUSED),
    Reason.DISKS_UNFIT: _Outcome(Exit.REFUSED),
    Reason.LEADING_SLASH: _Outcome(Exit.REFUSED),
    Reason.SNAPSHOT_PROTECTED: _Outcome(Exit.REFUSED),
    Reason.NOT_IN_TRASH: _Outcome(Exit.NOT_FOUND, "mys3d trash list [BUCKET]"),
    Reason.NO_SUCH_RESTORE: _Outcome(Exit.NOT_FOUND),
    "reason.no-such-restore-unnamed": _Outcome(),  # it has ended during the call
    "registry.no-undo-snapshot": _Outcome(Exit.REFUSED),
    "registry.schedule-exceeds-snapshots": _Outcome(Exit.REFUSED),
    "registry.snapshot-exists": _Outcome(Exit.REFUSED),
    "registry.snapshot-slots-locked": _Outcome(Exit.REFUSED),
    "registry.snapshots-being-removed": _Outcome(Exit.REFUSED),
    "registry.snapshots-reserved": _Outcome(Exit.REFUSED),
    "registry.too-many-snapshots": _Outcome(Exit.REFUSED),
    "snapshots.exists": _Outcome(Exit.REFUSED),
    "takeover.may-need-records": _Outcome(Exit.REFUSED),
    "takeover.needs-records": _Outcome(Exit.REFUSED),
    "takeover.no-token": _Outcome(Exit.REFUSED),
    "takeover.nothing-to-accept": _Outcome(Exit.REFUSED),
    "reason.no-such-user": _Outcome(hint="mys3d user list"),
    "reason.user-exists": _Outcome(hint="mys3d user list"),
    "reason.user-owns-buckets": _Outcome(hint="mys3d bucket list"),
    "reason.no-such-group": _Outcome(hint="mys3d group list"),
    "reason.no-such-target": _Outcome(hint="mys3d target list"),
    "reason.no-such-schedule": _Outcome(hint="mys3d backup schedule list"),
    "reason.no-such-policy": _Outcome(hint="mys3d policy list"),
    "reason.no-such-access-key": _Outcome(hint="mys3d key list"),
    "reason.access-key-exists": _Outcome(hint="mys3d key list"),
    "reason.no-such-bucket": _Outcome(hint="mys3d bucket list"),
    "reason.bucket-exists": _Outcome(hint="mys3d bucket list"),
    "reason.bucket-owned-by-you": _Outcome(hint="mys3d bucket list"),
    "reason.no-such-snapshot": _Outcome(hint="mys3d snapshot list"),
    "reason.has-snapshots": _Outcome(hint="mys3d snapshot list"),
    "reason.no-such-member": _Outcome(hint="mys3d status"),
    "reason.transition-running": _Outcome(hint="mys3d status"),
    "reason.access-key-exists-unnamed": _Outcome(hint="mys3d key list"),
    "reason.no-such-bucket-unnamed": _Outcome(hint="mys3d bucket list"),
}


def refused(reason: str, message: Message) -> Failure:
    """The failure for a `Rejected` of a node."""
    code, hint = OUTCOMES.get(message.id) or OUTCOMES.get(reason, _Outcome())
    return Failure(message, hint, code, reason=reason)


def unavailable(node: str, cause: Message) -> Failure:
    """The failure for an `Unavailable` or an `OutcomeUnknown` of the node with this name."""
    hint = WITHOUT_MAJORITY if cause.find(*NO_MAJORITY) else "look at: mys3d status"
    return Failure(Message("refusals.not-now", node=node, cause=without_ids(cause)), hint, Exit.UNREACHABLE)
