import pytest

from mys3d.admin.transfer.import_fixes import _FIXES, fix_of
from mys3d.messages import Message, verbatim
from mys3d.messages.adapter import recognize
from mys3d.messages.catalogue import entry_of
from mys3d.model.imports import Verdict

USER = Message("migration.the-user")


@pytest.mark.parametrize(
    ("finding", "words"),
    [
        (Message("migration.bucket-unfit", why=Message("migration.wider-policy")), "delete-bucket-policy"),
        (Message("migration.exists-here", subject=USER), "delete the one here"),
        (Message("migration.left-out", subject=USER, why=Message("migration.key-of-other")), "rename what has"),
        (Message("migration.disabled", subject=USER, why=Message("migration.policy-differs", name="p")), "its cause"),
        (
            Message(
                "imports.version-left-out", version=Message("imports.the-object"), why=Message("imports.over-quota")
            ),
            "raise the quota",
        ),
        (verbatim("Something that a newer node has found."), "Correct this at the source"),
    ],
)
def test_a_stored_finding_gets_the_fix_for_its_cause(finding: Message, words: str) -> None:
    for verdict in (Verdict.LEFT_OUT, Verdict.DIFFERENT):
        assert words in str(fix_of(verdict, recognize(str(finding))))


def test_no_fix_is_added_to_a_note_or_to_a_finding_that_names_one() -> None:
    assert fix_of(Verdict.NOTE, Message("migration.public-policy")).is_empty
    assert fix_of(Verdict.LEFT_OUT, Message("import_volume.encrypted")).is_empty


def test_each_cause_exists_and_has_one_fix() -> None:
    ids = [each for causes, _ in _FIXES for each in causes]
    assert [each for each in ids if entry_of(each) is None or ids.count(each) > 1] == []
