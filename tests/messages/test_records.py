"""Records become sentences."""

from pathlib import Path

import pytest

from mys3d.messages import Message, Remedy, verbatim
from mys3d.messages.records import Style

pytestmark = pytest.mark.usefixtures("examples")
CRATES = Message("general.crates", path=Path("/a b"), count=1200, size=5000)


def test_values_are_formatted_and_the_hint_can_stand_apart() -> None:
    assert str(CRATES) == "'/a b' has 1,200 crates of 5.0 KB: run `unload '/a b'`"
    assert CRATES.sentence_and_hint() == ("'/a b' has 1,200 crates of 5.0 KB", "run `unload '/a b'`")


def test_the_style_applies_to_inner_messages() -> None:
    ship = Message("general.ship", name="Ada", causes=(CRATES, verbatim("fog")))
    assert ship.render(Style(lambda entry: entry.fr, number=str)) == "Ada : /a b a 1200 caisses, fog"
    assert (ship.find("general.crates"), ship.find("general.unknown-outcome")) == (CRATES, None)


def test_a_value_is_never_a_template() -> None:
    assert str(verbatim("{text.__class__} {")) == "{text.__class__} {"


def test_a_field_and_a_remedy_are_added_to_a_copy() -> None:
    changed = CRATES.about("new_path").with_remedy(Remedy("scrub", {}))
    assert (changed.field, changed.remedies) == ("new_path", (Remedy("scrub", {}),))
    assert (CRATES.field, CRATES.remedies) == ("path", ())


@pytest.mark.parametrize("message_id", ["general.newer", "general.crates"])
def test_a_message_that_does_not_fit_the_catalogue_is_shown_as_it_came(message_id: str) -> None:
    assert Message(message_id, other=1).received_as("news").sentence_and_hint() == ("news", "")
