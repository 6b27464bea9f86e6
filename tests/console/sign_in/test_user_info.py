"""Which claims of UserInfo are added to an ID token. test_openid.py has whole sign-ins."""

from mys3d.console.sign_in.user_info import without_conflicts


def test_user_info_replaces_no_claim_and_adds_none_of_the_protocol():
    of_token = {"sub": "7", "groups": ["banned"]}
    tags = {"https://aws.amazon.com/tags": {"principal_tags": {"team": ["red"]}}}
    answer = {"sub": "7", "Groups": [], "AZP": "other", "amr": ["mfa"], "name": "Ann", **tags}
    assert without_conflicts(answer, of_token) == {"name": "Ann"}


def test_user_info_verifies_no_other_address_than_its_own():
    answer = {"email": "ann@example.com", "email_verified": True}
    assert without_conflicts(answer, {"email": "boss@example.com"}) == {}
    assert without_conflicts(answer, {"email": "ann@example.com"}) == {"email_verified": True}
