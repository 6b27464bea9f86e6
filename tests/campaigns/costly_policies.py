"""Requests under the most expensive legal policies.        Floor: tests.

Called by: test_cost. Law: each policy is as long as the limits allow, and is accepted.
"""

import json
from collections.abc import Callable, Iterator, Mapping
from contextlib import closing
from typing import Final

import boto3

from mys3d import limits
from mys3d.bench.sign import Keys, Signer
from tests.campaigns.client import Connection
from tests.campaigns.siege import Costly

_KEY: Final = "a" * 1000
_LONG: Final = limits.head_bytes_max - 2 * limits.KIB
_Fields = Callable[[str, int], Mapping[str, object]]  # of a statement, for the ARN of a bucket and a number of values


def _condition(operator: str, key: str, value: Callable[[int], str]) -> _Fields:
    return lambda _, count: {"Condition": {operator: {key: [value(number) for number in range(count)]}}}


_POLICIES: Final[Mapping[str, _Fields]] = {
    "resources": lambda arn, count: {"Resource": [f"{arn}/*a?a?a?b{number}*a" for number in range(count)]},
    "patterns": _condition("StringLike", "aws:Referer", lambda _: "*?z"),
    "searches": _condition("StringLike", "aws:Referer", lambda _: f"*{'a' * 60}ba{'a' * 30}*"),
    "variables": _condition("StringEqualsIgnoreCase", "aws:Referer", lambda _: "${aws:Referer}" * 100),
    "tags": _condition("ForAnyValue:StringEquals", "s3:RequestObjectTagKeys", str),
    "networks": _condition("IpAddress", "aws:SourceIp", lambda _: "::"),
}


def _largest(fields: _Fields, arn: str, **more: object) -> str:
    def text(count: int) -> str:
        statement = {"Effect": "Deny", "Action": "s3:*", "Resource": f"{arn}/*", **more, **fields(arn, count)}
        return json.dumps({"Version": "2012-10-17", "Statement": statement}, separators=(",", ":"))

    count = 0
    for step in (1 << power for power in range(13, -1, -1)):
        count += step if len(text(count + step)) <= limits.policy_bytes_max else 0
    return text(count)


def prepare_policies(port: int, keys: Keys) -> Keys:
    """Make a bucket for each policy, and a user with as many policies as it may have. Returns the key of that user."""
    signer = Signer(keys, f"127.0.0.1:{port}")

    def ask(method: str, path: str, query: str = "", body: str = "") -> bytes:
        head = signer.head(method, path, query=[(query, "")] if query else [], length=len(body))
        with closing(Connection("127.0.0.1", port, keys)) as connection:
            answer = connection.say(method, head + body.encode())
        assert answer.status < 300, f"{method} {path}: {answer.status} {answer.body[:300]!r}"
        return answer.body

    for name, fields in _POLICIES.items():
        ask("PUT", f"/ruled-{name}")
        ask("PUT", f"/ruled-{name}", "policy", _largest(fields, f"arn:aws:s3:::ruled-{name}", Principal="*"))
    iam = boto3.client("iam", "us-east-1", endpoint_url=f"http://127.0.0.1:{port}", **_credentials(keys))
    with closing(iam):
        iam.create_user(UserName="costly")
        for number in range(limits.caller_policy_bytes_max // limits.policy_bytes_max):
            fields = list(_POLICIES.values())[number % len(_POLICIES)]
            text = _largest(fields, "arn:aws:s3:::*", Sid=f"S{number}")
            made = iam.create_policy(PolicyName=f"costly-{number}", PolicyDocument=text)
            iam.attach_user_policy(UserName="costly", PolicyArn=made["Policy"]["Arn"])
        key = iam.create_access_key(UserName="costly")["AccessKey"]
    return Keys(key["AccessKeyId"], key["SecretAccessKey"])


def _credentials(keys: Keys) -> dict[str, str]:
    return {"aws_access_key_id": keys.access_key, "aws_secret_access_key": keys.secret_key}


def under_policies(port: int, user: Keys) -> Iterator[Costly]:
    """`user`: as `prepare_policies` returns it."""
    signer = Signer(user, f"127.0.0.1:{port}")
    keys = f"<Delete>{f'<Object><Key>{_KEY}</Key></Object>' * limits.delete_keys_max}</Delete>".encode()
    for name in _POLICIES:
        header = ("x-amz-tagging", "a&" * (_LONG // 2)) if name == "tags" else ("referer", "a" * _LONG)
        for what, method, key, query, body in (
            ("GET", "GET", f"/{_KEY}", [], b""),
            ("delete 1,000 keys", "POST", "", [("delete", "")], keys),
        ):
            head = signer.head(method, f"/ruled-{name}{key}", query=query, headers=[header], length=len(body))
            yield Costly(f"{what} under policies of {name}", method, head + body)
