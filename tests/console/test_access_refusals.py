"""Refusals about users, keys and policies do not depend on their English words."""

from typing import Any

import pytest

from mys3d.messages.catalogue import entries_about
from tests.console.conftest import ACCESS_KEY
from tests.messages.nonsense import nonsense

SUBJECTS = "activity authors declared keys kms openid origin policy policy_warnings reasons remedies users"
STATEMENT = '{"Statement": {"Effect": "Allow", "Action": "*", "Resource": "*", "Condition": {"Bool": {"a:b": "x"}}}}'
CASES = [
    ("create-user", {"name": "bob", "email": "a@b.c"}, "email", "adresse e-mail"),
    ("create-group", {"group": "Team"}, "group", "le groupe team existe déjà"),
    ("change-members", {"group": "team", "user": "Bob B"}, "user", "utilisateur Bob B"),
    ("delete-group", {"group": "no one"}, "", "groupe no one"),
    ("change-key", {"access_key": "a key", "state": "enabled"}, "", "clé d’accès a key"),
    ("change-rights", {"user": "ann", "leave": "team"}, "attach", "ne fait pas partie de team"),
    ("policy", {"name": "new", "text": STATEMENT}, "text", "il faut true ou false, et non x"),
    ("change-password", {"user": "root", "password": "long enough for it"}, "password", "n’a pas de mot de passe"),
    ("change-key", {"access_key": ACCESS_KEY, "state": "enabled"}, "", "est la clé de root"),
]


@pytest.mark.parametrize("subject", SUBJECTS.split())
def test_every_message_has_french(subject: str) -> None:
    assert [name for name, entry in entries_about(subject).items() if not entry.fr] == []


async def test_a_refusal_is_french_and_marks_its_field_whatever_its_english_is(root: Any) -> None:
    await root.post("create-user", name="ann", email="a@b.c")
    await root.post("create-group", group="team")
    root.client.set_cookie("localhost", "mys3d_language", "fr")
    for page, form, field, french in CASES:
        answer = await root.post(page, **form)
        assert (answer.field, french in answer.text) == (field, True), answer.text
        with nonsense():
            again = await root.post(page, **form)
        assert (again.status, again.field, again.text) == (answer.status, answer.field, answer.text)
