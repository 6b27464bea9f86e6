"""Amazon's IAM on three nodes, with aws cli as a user types it, and with the calls of Terraform's AWS provider."""

import json
from typing import Any

import boto3
import pytest
from botocore.config import Config
from botocore.exceptions import ClientError

from tests.system.conftest import DevCluster, s3_client
from tests.system.test_aws_cli import aws

READ = "arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess"


def iam_client(cluster: DevCluster, node: str = "n1") -> Any:
    facts = cluster.facts
    config = Config(retries={"total_max_attempts": 1})
    session = boto3.Session(facts["access_key"], facts["secret_key"], region_name="us-east-1")
    return session.client("iam", endpoint_url=cluster.node(node)["s3"], config=config)


def refusal(call: Any, **words: Any) -> str:
    """The code of the error that a call gets."""
    with pytest.raises(ClientError) as caught:
        call(**words)
    return str(caught.value.response["Error"]["Code"])


@pytest.mark.slow
def test_what_a_new_user_may_do_is_known_to_all_nodes_at_once(shared_cluster: DevCluster) -> None:
    for name in ("hall", "cellar"):
        shared_cluster.client().create_bucket(Bucket=f"iam-{name}")
    aws(shared_cluster, "iam", "create-user", "--user-name", "nora")
    key = json.loads(aws(shared_cluster, "iam", "create-access-key", "--user-name", "nora"))["AccessKey"]
    nodes = [
        s3_client(node["s3"], key["AccessKeyId"], key["SecretAccessKey"]) for node in shared_cluster.facts["nodes"]
    ]
    assert [refusal(node.list_objects_v2, Bucket="iam-hall") for node in nodes] == ["AccessDenied"] * 3
    aws(shared_cluster, "iam", "attach-user-policy", "--user-name", "nora", "--policy-arn", READ)
    assert [node.list_objects_v2(Bucket="iam-hall")["KeyCount"] for node in nodes] == [0] * 3
    shown = aws(shared_cluster, "iam", "list-attached-user-policies", "--user-name", "nora", "--output", "text")
    assert READ in shown
    aws(shared_cluster, "iam", "detach-user-policy", "--user-name", "nora", "--policy-arn", READ)
    assert [refusal(node.list_objects_v2, Bucket="iam-cellar") for node in nodes] == ["AccessDenied"] * 3
    aws(shared_cluster, "iam", "delete-access-key", "--user-name", "nora", "--access-key-id", key["AccessKeyId"])
    assert [refusal(node.list_buckets) for node in nodes] == ["InvalidAccessKeyId"] * 3
    aws(shared_cluster, "iam", "delete-user", "--user-name", "nora")


POLICY = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "s3:*", "Resource": "*"}]}
# What the provider reads of a bucket at each refresh, and the errors that it takes for: there is none.
OF_BUCKETS = (
    "policy", "acl", "cors", "website", "versioning", "accelerate_configuration", "request_payment", "logging",
    "lifecycle_configuration", "replication", "encryption", "location", "tagging",
)  # fmt: skip
ABSENT = {
    "NoSuchBucketPolicy", "NoSuchCORSConfiguration", "NoSuchWebsiteConfiguration", "NoSuchLifecycleConfiguration",
    "ReplicationConfigurationNotFoundError", "ServerSideEncryptionConfigurationNotFoundError", "NoSuchTagSet",
    "ObjectLockConfigurationNotFoundError", "NotImplemented", "MethodNotAllowed",
}  # fmt: skip


def refresh(iam: Any, s3: Any, key_id: str) -> dict[str, Any]:
    """What Terraform's AWS provider reads of aws_iam_user, aws_iam_access_key, aws_iam_user_policy, aws_s3_bucket."""
    user = iam.get_user(UserName="plan")["User"]
    keys = {key["AccessKeyId"]: key for key in iam.list_access_keys(UserName="plan")["AccessKeyMetadata"]}
    policy = iam.get_user_policy(UserName="plan", PolicyName="work")["PolicyDocument"]
    s3.head_bucket(Bucket="tf-plan")
    for call in (*(f"get_bucket_{name}" for name in OF_BUCKETS), "get_object_lock_configuration"):
        try:
            getattr(s3, call)(Bucket="tf-plan")
        except ClientError as error:
            assert error.response["Error"]["Code"] in ABSENT, call
    tags = {tag["Key"]: tag["Value"] for tag in user.get("Tags", [])}
    return {"tags": tags, "path": user["Path"], "status": keys[key_id]["Status"], "policy": policy}


def test_the_calls_of_a_terraform_plan(shared_cluster: DevCluster) -> None:
    iam, s3 = iam_client(shared_cluster), shared_cluster.client("n2")
    iam.create_user(UserName="plan", Path="/", Tags=[{"Key": "by", "Value": "terraform"}])
    key_id = iam.create_access_key(UserName="plan")["AccessKey"]["AccessKeyId"]
    iam.put_user_policy(UserName="plan", PolicyName="work", PolicyDocument=json.dumps(POLICY))
    s3.create_bucket(Bucket="tf-plan")
    reader = iam_client(shared_cluster, "n3")
    made = {"tags": {"by": "terraform"}, "path": "/", "status": "Active", "policy": POLICY}
    assert refresh(reader, s3, key_id) == made

    iam.update_user(UserName="plan", NewUserName="plan", NewPath="/ci/")
    iam.untag_user(UserName="plan", TagKeys=["by"])
    iam.tag_user(UserName="plan", Tags=[{"Key": "team", "Value": "a"}])
    iam.update_access_key(UserName="plan", AccessKeyId=key_id, Status="Inactive")
    assert refresh(reader, s3, key_id) == made | {"tags": {"team": "a"}, "path": "/ci/", "status": "Inactive"}

    s3.delete_bucket(Bucket="tf-plan")
    iam.delete_user_policy(UserName="plan", PolicyName="work")
    iam.delete_access_key(UserName="plan", AccessKeyId=key_id)
    destroy_user(iam)
    assert refusal(reader.get_user, UserName="plan") == "NoSuchEntity"


def destroy_user(iam: Any) -> None:
    """As aws_iam_user with force_destroy does it."""
    assert iam.list_groups_for_user(UserName="plan")["Groups"] == []
    assert iam.list_access_keys(UserName="plan")["AccessKeyMetadata"] == []
    assert iam.list_ssh_public_keys(UserName="plan")["SSHPublicKeys"] == []
    assert iam.list_virtual_mfa_devices(AssignmentStatus="Assigned")["VirtualMFADevices"] == []
    assert iam.list_mfa_devices(UserName="plan")["MFADevices"] == []
    assert refusal(iam.delete_login_profile, UserName="plan") == "NoSuchEntity"
    assert iam.list_signing_certificates(UserName="plan")["Certificates"] == []
    assert iam.list_service_specific_credentials(UserName="plan")["ServiceSpecificCredentials"] == []
    iam.delete_user(UserName="plan")
