"""Messages in JSON: the hooks for msgspec.

A message is its English sentence, as in all releases, unless the client asks for records with `RECORDS_HEADER`. An
older node ignores that header, so a reader takes both forms.
"""

from typing import Final, overload

import msgspec

from mys3d.messages.adapter import recognize
from mys3d.messages.catalogue import entry_of
from mys3d.messages.records import Message, Remedy, Value, placeholders, verbatim

RECORDS_HEADER: Final = "Mys3d-Messages"
RECORDS: Final = "records"
_PACKED_BYTES_MAX: Final = 7 * 1024  # with its text, it has to fit the smallest frame: the 16 KiB of a join


class _Remedy(msgspec.Struct, frozen=True):
    call: str
    fields: dict[str, object]


class _Record(msgspec.Struct, frozen=True, omit_defaults=True):
    id: str
    text: str = ""  # for a reader that does not know the id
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


def without_sentence(message: Message) -> object:
    """The JSON of a record that is stored beside its sentence. `with_sentence` reads it."""

    def encode(value: Message) -> _Record:
        remedies = tuple(_Remedy(remedy.call, dict(remedy.fields)) for remedy in value.remedies)
        return _Record(value.id, values=dict(value.values), remedies=remedies)

    return msgspec.to_builtins(message, enc_hook=encode)


def as_verbatim(kind: type, value: object) -> object:
    """A `dec_hook` that keeps each sentence as text."""
    return verbatim(value) if kind is Message and isinstance(value, str) else value


def with_sentence(stored: object, sentence: str, subjects: tuple[str, ...]) -> Message:
    """A record that is missing, damaged or from software with another catalogue gives way to its sentence."""
    try:
        message = from_either(Message, stored)
    except msgspec.ValidationError:
        return recognize(sentence, subjects)
    return message.received_as(sentence) if _fits_catalogue(message) else recognize(sentence, subjects)


def _fits_catalogue(value: Value) -> bool:
    if not isinstance(value, Message):
        return not isinstance(value, tuple) or all(map(_fits_catalogue, value))
    entry = entry_of(value.id)
    is_complete = entry is not None and placeholders(entry.line) <= value.values.keys()
    return is_complete and all(map(_fits_catalogue, value.values.values()))


@overload
def from_either(kind: type[Message], encoded: object) -> Message: ...
@overload
def from_either(kind: type, encoded: object) -> object: ...
def from_either(kind: type, encoded: object) -> object:
    """A `dec_hook`. msgspec calls it for the type `object` too."""
    if kind is object:
        return encoded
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


def pack(record: Message | None) -> bytes:
    """For an error that goes to another process, beside its text. Empty: the text has to do."""
    packed = b"" if record is None else msgspec.json.encode(record, enc_hook=as_record)
    return packed if len(packed) <= _PACKED_BYTES_MAX else b""


def unpack(packed: bytes, text: str) -> Message | str:
    """The record, or the text if there is none that this software can read."""
    try:
        return msgspec.json.decode(packed, type=Message, dec_hook=from_either) if packed else text
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError):
        return text


def _value(encoded: object) -> Value:
    if isinstance(encoded, str | int | float):
        return encoded
    if isinstance(encoded, list | tuple):
        return tuple(map(_value, encoded))
    return from_either(Message, encoded)
