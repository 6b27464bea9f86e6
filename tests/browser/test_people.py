"""People sign in: with a password, and with an account that they have elsewhere."""

import json

import boto3
import pytest

from tests.browser.driving import Person
from tests.browser.provider import ROLE, Provider


@pytest.mark.slow
def test_a_user_signs_in_with_a_first_password_and_chooses_another(person: Person) -> None:
    assert person.cluster.command("user", "create", "ann").returncode == 0
    given = person.cluster.command("user", "password", "ann", "--must-change", given="correct horse\n")
    assert given.stdout == "ann can sign in to the console with this password\n", given.stderr
    person.driver.delete_all_cookies()
    person.open("sign-in")
    person.type("access_key", "ann")
    person.type("secret_key", "correct horse")
    person.press("Sign in")
    person.sees("Choose another password")
    person.check_accessibility()
    for name, text in (("old", "correct horse"), ("new", "battery staple")):
        person.type(f"{name}_password", text)
    person.type("repeated", "battery staple")
    person.press("Change password")
    person.sees("You have a new password.")


@pytest.mark.slow
def test_someone_signs_in_with_an_account_of_a_provider(person: Person, provider: Provider) -> None:
    facts = person.cluster.facts
    keys = boto3.Session(facts["access_key"], facts["secret_key"], region_name=facts["region"])
    iam = keys.client("iam", endpoint_url=facts["nodes"][0]["s3"])
    made = iam.create_open_id_connect_provider(Url=provider.url, ClientIDList=["mys3d"])
    trusted = {
        "Effect": "Allow",
        "Principal": {"Federated": made["OpenIDConnectProviderArn"]},
        "Action": "sts:AssumeRoleWithWebIdentity",
    }
    iam.create_role(RoleName=ROLE.rpartition("/")[2], AssumeRolePolicyDocument=json.dumps({"Statement": trusted}))
    person.driver.delete_all_cookies()
    person.open("sign-in")
    person.press("Sign in with Example")
    person.press("I am ann")
    person.sees("staff/ann@example.com")
    assert person.driver.current_url == f"{person.origin}/buckets"
    assert person.complaints() == []
