"""Stored sentences become records again."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from mys3d.messages import Message, verbatim
from mys3d.messages.adapter import recognize, recognize_refusal
from tests.messages.nonsense import nonsense


@pytest.mark.parametrize("count", [1, 1200])
def test_a_sentence_gives_its_values(examples: None, count: int) -> None:
    crates = Message("general.crates", path="/it's {here}", count=count, size="5.0 KB")
    assert recognize(str(crates)) == crates


def test_inner_messages_are_recognized(examples: None) -> None:
    message = recognize("the ship Ada cannot sail, as 3 boxes of 1 B lie in /a; fog")
    assert message.values["causes"] == (Message("general.crates", count=3, size="1 B", path="/a"), verbatim("fog"))


def test_an_inner_sentence_does_not_swallow_the_beginning_of_the_outer_one(examples: None) -> None:
    crates = Message("general.crates", path="/a", count=2, size="1 B")
    ship = Message("general.ship", name="Ada", causes=(crates,))
    assert recognize(str(ship)) == ship


def test_a_stored_wording_outlives_a_rewording(examples: None) -> None:
    with nonsense():
        assert recognize("3 boxes of 1 B lie in /a").id == "general.crates"


@given(st.text())
def test_any_text_is_kept(text: str) -> None:
    assert str(recognize(text)) == text


@pytest.mark.parametrize("quoted", ["'',{[]}", r"'\ud800'", "'open"])
def test_a_quoted_value_is_never_evaluated(examples: None, quoted: str) -> None:
    text = f"{quoted} has 1 crate of 1 B: run `unload a`"
    assert recognize(text, ("general",)) == verbatim(text)


def test_other_subjects_can_be_left_out(examples: None) -> None:
    assert recognize("3 boxes of 1 B lie in /a", ("start",)).is_a("general.verbatim")


@pytest.mark.parametrize("name", ["legal hold", "a already has a snapshot named b"])
@pytest.mark.parametrize("reason", ["no-such-bucket", "no-such-group"])
def test_a_name_is_not_taken_for_a_sentence(reason: str, name: str) -> None:
    assert recognize_refusal(reason, name) == Message(f"reason.{reason}", name=name)


def test_a_long_list_stays_text(examples: None) -> None:
    causes = "; ".join(map(str, range(1000)))
    assert recognize(f"the ship Ada cannot sail, as {causes}").values["causes"] == causes
