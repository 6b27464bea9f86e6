"""Where a policy of a caller comes from."""

from typing import Final

import msgspec

from mys3d.messages import Message

# These sentences end in a relative clause, which needs a comma before the rest of a sentence.
_REVOKED: Final = frozenset(
    (
        "origin.deleted-key", "origin.disabled-key", "origin.deleted-session-key", "origin.disabled-session-key",
        "origin.deleted-password", "origin.changed-password", "origin.deleted-role", "origin.disabled-user",
        "origin.signed-out",
    )
)  # fmt: skip


class Origin(msgspec.Struct, frozen=True, gc=False):
    """Each request creates one for each policy of its caller, so it is not a `Message`, which costs much more."""

    kind: str  # the id of its message
    name: str = ""  # of the policy or access key, if the message has one
    group: str = ""  # through which the caller has the policy

    @property
    def message(self) -> Message:
        values = {"name": self.name, "group": self.group}
        return Message(self.kind, **{key: value for key, value in values.items() if value})

    @property
    def in_sentence(self) -> Message:
        """The same, for a sentence that goes on after it."""
        return Message("origin.with-comma", origin=self.message) if self.kind in _REVOKED else self.message
