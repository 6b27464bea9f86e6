"""Documents: what is read, what is refused and where, and which statement decides."""

import json

import pytest

from mys3d import limits
from mys3d.policy.language import PolicyFault, Request, parse_policy
from mys3d.policy.work import finish

ALL = {"Effect": "Allow", "Principal": "*", "Action": "s3:*", "Resource": "*"}


def policy(*statements, version="2012-10-17", has_principals=True):
    return parse_policy(json.dumps({"Version": version, "Statement": statements}), has_principals=has_principals)


def request(action="s3:getobject", resource="arn:aws:s3:::b/k", who=(), **facts):
    names = {name.replace("_", ":"): (value,) for name, value in facts.items()}
    return Request(frozenset(("*", *who)), action, resource, names.get)


def decided(found, asked):
    statement = found.effect(asked)
    return None if statement is None else (statement.name, statement.is_deny)


def test_a_denial_wins_wherever_it_stands():
    deny = {**ALL, "Sid": "Closed", "Effect": "Deny", "Action": "s3:GetObject"}
    for found in (policy(ALL, deny), policy(deny, ALL)):
        assert decided(found, request()) == ("Closed", True)
        assert decided(found, request("s3:putobject")) is not None
        assert not decided(found, request("s3:putobject"))[1]


def test_every_part_of_a_statement_has_to_fit():
    ann = "arn:aws:iam::1:user/ann"
    found = policy(
        {
            "Effect": "Allow",
            "Principal": {"AWS": [ann]},
            "Action": ["s3:Get*", "s3:ListBucket"],
            "Resource": ["arn:aws:s3:::b", "arn:aws:s3:::b/public/*"],
            "Condition": {"StringEquals": {"s3:signatureversion": "4"}, "Bool": {"aws:SecureTransport": True}},
        }
    )
    fitting = {"resource": "arn:aws:s3:::b/public/k", "who": (ann,), "s3_signatureversion": "4"}
    good = request(**fitting, aws_securetransport="true")
    statement = found.statements[0]
    assert finish(statement.mismatching(good)) is None
    assert finish(statement.mismatching(good._replace(principals=frozenset("*")))) == "Principal"
    assert finish(statement.mismatching(good._replace(action="s3:putobject"))) == "Action"
    assert finish(statement.mismatching(good._replace(resource="arn:aws:s3:::b/private"))) == "Resource"
    assert finish(statement.mismatching(request(**fitting))) == "Condition Bool aws:SecureTransport true"


def test_the_opposites_name_what_is_left_out():
    found = policy(
        {
            "Effect": "Deny",
            "NotPrincipal": {"AWS": "me"},
            "NotAction": "s3:Get*",
            "NotResource": "arn:aws:s3:::b/open/*",
        }
    )
    assert decided(found, request("s3:putobject")) == ("Statement[0]", True)
    assert decided(found, request("s3:getobject")) is None
    assert decided(found, request("s3:putobject", "arn:aws:s3:::b/open/k")) is None
    assert decided(found, request("s3:putobject", who=("me",))) is None


def test_wildcards_of_a_resource_stay_within_its_parts():
    found = policy({**ALL, "Resource": "arn:aws:s3:*:*:mine/*"})
    assert decided(found, request(resource="arn:aws:s3:::mine/k"))
    assert not decided(found, request(resource="arn:aws:s3:::yours/a:b:mine/k"))
    assert decided(policy({**ALL, "Resource": "arn:aws:s3:*"}), request())
    assert not decided(policy({**ALL, "Resource": "arn:aws:ec2:*"}), request())


def test_variables_exist_since_the_second_version():
    own = {**ALL, "Resource": "arn:aws:s3:::b/${aws:username}/*"}
    asked = request(resource="arn:aws:s3:::b/ann/k", aws_username="ann")
    assert decided(policy(own), asked)
    assert not decided(policy(own, version="2008-10-17"), asked)


def test_a_document_is_read_as_editors_save_it():
    assert parse_policy("\ufeff" + json.dumps({"Statement": ALL}), has_principals=True).statements


@pytest.mark.parametrize(
    ("text", "fault"),
    [
        ("{", "line 1, column 2: not valid JSON: "),
        ("[]", r"the policy: expected an object, found \[\]"),
        ("[" * 10_000, "found lists within lists|column 10001: not valid JSON"),  # Python 3.14 nests deeper
        ("{}", "expected a Statement, found none"),
        ('{"Version": "2012", "Statement": []}', 'Version: expected 2012-10-17, found "2012"'),
        ('{"Statement": []}', "Statement: expected at least one"),
        ('{"Statement": {}, "Statement": {}}', "found Statement twice"),
        (json.dumps({"Statement": {**ALL, "Resources": "*"}}), r"Statement\[0\]: expected Sid, .*, found Resources"),
        (
            json.dumps({"Statement": {**ALL, "Effect": "allow"}}),
            r'Statement\[0\].Effect: expected Allow or Deny, found "a',
        ),
        (json.dumps({"Statement": {**ALL, "NotAction": "*"}}), "expected Action or NotAction, found both"),
        (json.dumps({"Statement": {**ALL, "Action": []}}), "expected at least one value"),
        (
            json.dumps({"Statement": {**ALL, "Action": ["s3:*", 5]}}),
            r"Statement\[0\].Action\[1\]: expected a text, found 5",
        ),
        (json.dumps({"Statement": {**ALL, "Action": "GetObject"}}), "expected an action such as s3:GetObject"),
        (json.dumps({"Statement": {**ALL, "Resource": "b/*"}}), "expected an ARN such as arn:aws:s3:::bucket"),
        (json.dumps({"Statement": {**ALL, "Resource": "arn:aws:s3"}}), "expected an ARN"),
        (
            json.dumps({"Version": "2012-10-17", "Statement": {**ALL, "Resource": "arn:${a:b}:s3:::b/*"}}),
            "expected an ARN",
        ),
        (json.dumps({"Statement": {**ALL, "Resource": "arn:\ud800"}}), "expected a text"),
        (json.dumps({"Statement": {**ALL, "Principal": "me"}}), r"Statement\[0\].Principal: expected "),
        (json.dumps({"Statement": {**ALL, "Principal": {"Me": "*"}}}), "expected AWS, CanonicalUser"),
        *(
            (json.dumps({"Statement": {**ALL, "Principal": {kind: name}}}), "expected a whole name")
            for kind, name in (("AWS", "arn:aws:iam::1:user/*"), ("Service", "*"), ("CanonicalUser", "*"))
        ),
        (json.dumps({"Statement": {**ALL, "Condition": {"Bool": {"a:b": "x"}}}}), "Condition.Bool.a:b: expected true"),
        (json.dumps({"Statement": {**ALL, "Sid": 5}}), "Sid: expected a text"),
        (json.dumps({"Statement": {**ALL, "Sid": "\ud800"}}), "Sid: expected a text"),
        ('{"Id": ' + "1" * 5_000 + "}", "a number of thousands of digits"),
        (json.dumps({"Statement": ALL, "Id": "x" * 20_480}), "expected at most 20480 bytes"),
    ],
)
def test_what_is_no_policy_is_refused_with_its_place(text, fault):
    with pytest.raises(PolicyFault, match=fault):
        parse_policy(text, has_principals=True)


def test_spaces_between_words_do_not_count_in_the_size_of_a_bucket_policy():
    text = json.dumps({"Statement": {**ALL, "Sid": "a b" * 6_000}}, indent=" " * 1_000)
    assert len(text) > limits.policy_bytes_max
    assert parse_policy(text, has_principals=True).statements
    with pytest.raises(PolicyFault, match=r"expected at most 20480 bytes, found 20\d{3}$"):
        parse_policy(text.replace("a b", "a b ", 2_500), has_principals=True)


def test_statements_of_a_bucket_policy_may_share_a_name():
    """S3 takes them, and other stores do; a reason still names the one that decided."""
    same = [{**ALL, "Sid": "A", "Effect": effect} for effect in ("Allow", "Deny")]
    assert decided(policy(*same), request()) == ("A (Statement[1])", True)
    own = [{name: value for name, value in each.items() if name != "Principal"} for each in same]
    with pytest.raises(PolicyFault, match="expected a name of its own for each statement, found A twice"):
        policy(*own, has_principals=False)


def test_a_policy_of_users_names_no_principal():
    own = {name: value for name, value in ALL.items() if name != "Principal"}
    assert decided(policy(own, has_principals=False), request())
    with pytest.raises(PolicyFault, match="expected no Principal"):
        policy(ALL, has_principals=False)


def test_rights_of_minio_need_no_resource_and_others_do() -> None:
    for actions in ("admin:*", ["admin:ServerInfo", "kms:*"]):
        (read,) = parse_policy(
            json.dumps({"Statement": {"Effect": "Allow", "Action": actions}}), has_principals=False
        ).statements
        assert [str(each) for each in read.resources] == ["*"]
    with pytest.raises(PolicyFault, match="Resource"):
        text = json.dumps({"Statement": {"Effect": "Allow", "Action": ["admin:*", "s3:*"]}})
        parse_policy(text, has_principals=False)
