"""A user for one bucket, her own key, and the reason why she is denied elsewhere."""

from typing import Any

import boto3
import pytest
from botocore.exceptions import ClientError

from tests.browser.driving import Person

pytestmark = pytest.mark.slow


def client_of(person: Person, key: str, secret: str, service: str = "s3") -> Any:
    facts = person.cluster.facts
    return boto3.Session(key, secret, region_name=facts["region"]).client(service, endpoint_url=facts["nodes"][0]["s3"])


def create_user(person: Person, name: str, bucket: str) -> None:
    """With the password `correct horse`, and access to a new bucket."""
    person.cluster.client().create_bucket(Bucket=bucket)
    person.press("Users and groups")
    person.check_accessibility()
    person.press("Create user")
    person.fill("Name", name)
    person.fill("Console password (optional)", "correct horse")
    person.tick("Grant access to a bucket")
    person.fill("Bucket", bucket)
    person.choose("Access level", "Read and write")
    assert not person.field("May create buckets").is_selected()
    person.check_accessibility()
    person.press("Create")
    person.sees(f"Read and write in {bucket}")
    person.check_accessibility()


def test_a_user_for_one_bucket_makes_and_deletes_her_own_key(person: Person) -> None:
    create_user(person, "vera", "letters")
    person.find(".person > button").click()
    person.press("Sign out")
    person.fill("User name or access key", "vera")
    person.fill("Password or secret key", "correct horse")
    person.press("Sign in")
    person.sees("letters")
    assert "demo" not in person.text
    assert "Users and groups" not in person.text
    person.open("create-bucket")
    person.type("name", "mine")
    person.find("main form .primary").click()
    assert "permission" in person.find(".notice.error, .field-error").text

    person.press("Access keys")
    person.press("Create access key")
    person.fill("Name (optional)", "laptop")
    person.tick("Same as the user")
    person.choose("Expires", "Never")
    person.check_accessibility()
    person.press("Create")
    person.sees("It is not shown again.")
    person.check_accessibility()
    key, secret = (person.find(f"#made-{name}").text for name in ("key", "secret"))
    s3 = client_of(person, key, secret)
    s3.put_object(Bucket="letters", Key="a.txt", Body=b"hello")
    for refused in (
        lambda: s3.create_bucket(Bucket="mine"),
        lambda: s3.list_objects_v2(Bucket="demo"),
        lambda: client_of(person, key, secret, "iam").create_user(UserName="friend"),
    ):
        with pytest.raises(ClientError, match="AccessDenied"):
            refused()

    person.press("Buckets")
    person.press("letters")
    person.sees("a.txt")
    person.driver.back()
    person.driver.back()
    person.sees(key)
    assert secret not in person.driver.page_source, "the back button does not show a secret again"
    person.press("Actions for laptop")
    person.press("Delete")
    person.sees("stop working at once")
    person.press("Delete access key")
    person.sees("No access keys yet")
    with pytest.raises(ClientError, match="InvalidAccessKeyId"):
        s3.list_objects_v2(Bucket="letters")
    assert all("403" in each for each in person.complaints())


def test_an_administrator_reads_why_a_request_was_denied_and_allows_it(person: Person) -> None:
    create_user(person, "walter", "parcels")
    person.sign_in("walter", "correct horse")
    person.open("objects?bucket=demo")
    person.press("Why?")
    person.sees("Missing permission")
    person.sees("s3:ListBucket")

    person.sign_in()
    person.press("Activity")
    person.fill("Bucket", "demo")
    person.choose("Result", "Denied")
    person.press("Filter")
    person.until(lambda: "refused=on" in person.driver.current_url, "the log is filtered")
    person.check_accessibility()
    person.press("Why?")
    person.sees("walter may not do this")
    person.check_accessibility()
    person.press("Apply this change")
    person.press("Grant access")
    person.sees("walter may do this")


def test_a_policy_survives_both_editors_and_is_attached_to_a_group(person: Person) -> None:
    person.press("Policies")
    person.check_accessibility()
    person.press("Create policy")
    person.fill("Name", "drop-box")
    person.tick("Upload")
    person.press("Save")
    person.sees("Choose specific buckets or all buckets.")
    person.tick("Specific buckets")
    person.fill("Buckets", "demo")
    person.check_accessibility()
    person.press("Edit as JSON")
    assert "arn:aws:s3:::demo/*" in person.field("Policy document (JSON)").get_property("value")
    person.press("Visual editor")
    assert person.field("Upload").is_selected()
    person.press("Save")
    person.sees("The policy drop-box was saved.")
    person.press("Users and groups")
    person.press("Groups")
    person.press("Create group")
    person.fill("Name", "scanners")
    person.press("Create")
    person.sees("No members yet.")
    person.press("Attach policy")
    person.press("Attach")
    assert person.field("Policy").get_property("validationMessage"), "nothing is preselected"
    person.choose("Policy", "drop-box")
    person.check_accessibility()
    person.press("Attach")
    person.press("Remove drop-box")
    person.sees("No permissions yet.")


def test_a_key_for_a_locked_bucket_works_and_its_requests_are_seen_live(person: Person) -> None:
    person.cluster.client().create_bucket(Bucket="vault", ObjectLockEnabledForBucket=True)
    person.press("Access keys")
    person.press("Create a key for a bucket")
    person.fill("Bucket", "vault")
    person.choose("Access level", "Read and write")
    person.choose("Expires", "Never")
    person.check_accessibility()
    person.press("Create access key")
    person.sees("Set up a client")
    person.check_accessibility()
    s3 = client_of(person, *(person.find(f"#card-{name}").text for name in ("key", "secret")))
    person.press("Activity")
    person.press("Live")
    person.sees("Pause updates")
    s3.put_object(Bucket="vault", Key="monday.tar", Body=b"backup")
    person.sees("Upload vault/monday.tar")
    person.check_accessibility()
