"""Records as the English that the admin API sends, for tests of their wording."""

from collections.abc import Iterable

from mys3d.messages import Message


def sentences(messages: Iterable[Message]) -> tuple[str, ...]:
    return tuple(map(str, messages))
