"""Temporary credentials.        Floor: model (pure). Called by: policy, engine, operations.

Law: a session has no row until it is signed out. What it is stands in its token alone, so every node knows it at once,
and none can change it.
"""

import msgspec

from mys3d.model.names import AccessKey, Instant, UserId


class Session(msgspec.Struct, frozen=True, array_like=True):
    """What a token says once it was opened. New fields come at the end, with a default."""

    secret: str
    user: UserId  # the head of the account that it acts in
    is_root: bool
    member: str  # who acts, as a holder of rights; empty: the head
    issued_at: Instant
    ends_at: Instant
    key: AccessKey  # the access key that asked for it; empty: a token of an OpenID provider did
    key_mark: bytes  # of the secret of that key: another secret ends the session
    name: str = ""  # RoleSessionName; empty: the user goes on as itself
    made_at: Instant = Instant(0)  # when its role was created: one made again under that name is another
    texts: tuple[str, ...] = ()  # session policies: what none of them allows is refused
    policies: tuple[str, ...] = ()  # names of policies that count among them
    facts: tuple[tuple[str, str], ...] = ()  # condition keys with a value each; one may come again
    role: str = ""  # the name of its role, as it was written
    login: UserId = UserId("")  # whose password began it, of which `key_mark` is then. Empty: none did
    is_console: bool = False  # its secret stays inside the cookie of the console, and signing out ends it
    is_derived: bool = False  # of a role, and a temporary credential of a user asked for it, directly or through roles
