"""The two forms of a message in JSON."""

import msgspec
import pytest

from mys3d.messages import Message, Remedy, verbatim
from mys3d.messages.wire import as_record, as_sentence, from_either, to_plain

pytestmark = pytest.mark.usefixtures("examples")
SHIP = Message("general.ship", name="Ada", causes=(verbatim("fog"),))


def test_a_record_arrives_whole() -> None:
    sent = SHIP.about("name").with_remedy(Remedy("scrub", {"node": "n1"}))
    received = msgspec.json.decode(msgspec.json.encode(sent, enc_hook=as_record), type=Message, dec_hook=from_either)
    assert (received, received.field, received.remedies) == (sent, "name", sent.remedies)


def test_a_sentence_is_read_as_its_record() -> None:
    encoded = msgspec.json.encode([SHIP, None], enc_hook=as_sentence)
    assert to_plain([SHIP, None]) == ["the ship Ada cannot sail, as fog", None]
    assert msgspec.json.decode(encoded, type=list[Message | None], dec_hook=from_either) == [SHIP, None]


@pytest.mark.parametrize("encoded", [b"1", b"{}", b'{"id": "a", "text": "b", "values": {"c": null}}'])
def test_anything_else_is_invalid(encoded: bytes) -> None:
    with pytest.raises(msgspec.ValidationError):
        msgspec.json.decode(encoded, type=Message, dec_hook=from_either)
