"""What a test has created with IAM is deleted with its account, and that of other accounts stays."""

import json

from mys3d.testing.accounts import Key, new_account

ALLOW = json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "s3:*", "Resource": "*"}]})
TRUST = json.dumps({"Statement": [{"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"AWS": "*"}}]})


def fill(iam) -> None:
    arn = iam.create_policy(PolicyName="shared", PolicyDocument=ALLOW)["Policy"]["Arn"]
    iam.create_policy_version(PolicyArn=arn, PolicyDocument=ALLOW, SetAsDefault=True)
    iam.create_user(UserName="one", PermissionsBoundary=arn)
    iam.create_access_key(UserName="one")
    iam.create_group(GroupName="one")
    iam.add_user_to_group(GroupName="one", UserName="one")
    iam.create_role(RoleName="one", AssumeRolePolicyDocument=TRUST, PermissionsBoundary=arn)
    for kind in ("user", "group", "role"):
        holder = {f"{kind.title()}Name": "one"}
        getattr(iam, f"attach_{kind}_policy")(PolicyArn=arn, **holder)
        getattr(iam, f"put_{kind}_policy")(PolicyName="inline", PolicyDocument=ALLOW, **holder)


def test_users_groups_roles_and_policies_go_with_their_account(server, endpoint, admin, connect) -> None:
    with new_account(server, endpoint, key=Key()) as other:
        fill(theirs := connect(other, "iam"))
        before = [user["id"] for user in admin.call("user-list")]
        with new_account(server, endpoint) as account:
            fill(iam := connect(account, "iam"))
            for number in range(100):  # a second page
                iam.create_group(GroupName=f"group-{number}")
        assert [user["id"] for user in admin.call("user-list")] == before
        assert theirs.list_role_policies(RoleName="one")["PolicyNames"] == ["inline"]
    assert server.is_running
