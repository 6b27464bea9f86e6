"""Messages in JSON: the hooks for msgspec.

A message is its English sentence, as in all releases, unless the client asks for records with `RECORDS_HEADER`. An
older node ignores that header, so a reader takes both forms.
"""

from typing import Final

import msgspec

from mys3d.messages.adapter import recognize
from mys3d.messages.records import Message, Remedy, Value

RECORDS_HEADER: Final = "Mys3d-Messages"
RECORDS: Final = "records"


class _Remedy(msgspec.Struct, frozen=True):
    call: str
    fields: dict[str, object]


class _Record(msgspec.Struct, frozen=True, omit_defaults=True):
    id: str
    text: str  # for a reader that does not know the id
    values: dict[str, object] = {}
    field: str = ""
    remedies: tuple[_Remedy, ...] = ()


def as_sentence(value: object) -> str:
    """An `enc_hook`, and a `default` for `json.dumps`."""
    if not isinstance(value, Message):
        raise TypeError(f"{type(value).__name__} cannot be encoded")
    return str(value)


def as_record(value: object) -> object:
    """An `enc_hook`."""
    if not isinstance(value, Message):
        raise TypeError(f"{type(value).__name__} cannot be encoded")
    remedies = tuple(_Remedy(remedy.call, dict(remedy.fields)) for remedy in value.remedies)
    return _Record(value.id, str(value), dict(value.values), value.field, remedies)


def from_either(kind: type, encoded: object) -> Message:
    """A `dec_hook`."""
    if kind is not Message:
        raise NotImplementedError(f"{kind} cannot be decoded")
    if isinstance(encoded, Message):
        return encoded
    if isinstance(encoded, str):
        return recognize(encoded)
    record = msgspec.convert(encoded, _Record)
    message = Message(record.id, **{name: _value(value) for name, value in record.values.items()})
    remedies = (Remedy(remedy.call, remedy.fields) for remedy in record.remedies)
    return message.about(record.field).with_remedy(*remedies).received_as(record.text)


def to_plain(value: object) -> object:
    """A response as the lists, dictionaries and sentences of its JSON."""
    return msgspec.json.decode(msgspec.json.encode(value, enc_hook=as_sentence))


def _value(encoded: object) -> Value:
    if isinstance(encoded, str | int | float):
        return encoded
    if isinstance(encoded, list | tuple):
        return tuple(map(_value, encoded))
    return from_either(Message, encoded)
