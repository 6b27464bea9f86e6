"""The caller who configured work that the store does later.        Floor: model (pure). Called by: engine, duties.

Law: an author is stored with its configuration and holds no secret. It names who acted and within which limits, and
never what that caller may do: that is looked up whenever the work runs.
Source: docs/decisions/0049.
"""

import msgspec

from mys3d.model.names import AccessKey, Instant, UserId


class AuthorKey(msgspec.Struct, frozen=True, array_like=True):
    """The access key that an author acted with, and what identifies a key that replaces it."""

    access_key: AccessKey
    user: UserId
    created_at: Instant
    policy_digest: bytes
    expires: bool


class Author(msgspec.Struct, frozen=True, array_like=True):
    """A user or a role. New fields come at the end, with a default."""

    user: UserId  # the head of its account; empty: the request was not signed
    is_root: bool = False
    member: str = ""  # who acts in the account, as a holder of rights; empty: its head
    key: AuthorKey | None = None  # None: root, a password, or a role unless an expiring key assumed it
    has_password: bool = False  # it signed in with one
    role: str = ""  # the name of the role, as it was written; empty: it is a user
    role_created_at: Instant = Instant(0)
    session: str = ""  # RoleSessionName
    texts: tuple[str, ...] = ()  # session policies
    policies: tuple[str, ...] = ()  # names of policies that count among them
    session_facts: tuple[tuple[str, str], ...] = ()  # condition keys of its session
    request_facts: tuple[tuple[str, str], ...] = ()  # condition keys of its request, such as aws:SourceIp
