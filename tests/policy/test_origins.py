"""Where a policy comes from, as a record."""

from mys3d.messages.catalogue import entries_about
from mys3d.policy.origins import Origin


def test_the_record_has_only_the_values_of_its_origin() -> None:
    assert Origin("origin.key-policy").message.values == {}
    assert str(Origin("origin.group-policy", "own", "team").message) == "the policy own of the group team"


def test_a_relative_clause_ends_with_a_comma_inside_a_sentence() -> None:
    for kind in entries_about("origin").keys() - {"origin.with-comma"}:
        origin = Origin(kind, "own", "team")
        assert str(origin.in_sentence) == str(origin.message) + ("," if ", wh" in str(origin.message) else "")
