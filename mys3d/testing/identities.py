"""Deletes the IAM users, groups, roles and policies of an account, which would keep the account from being deleted.

Invariant: IAM is called with the account's own key, so it reaches no other account.
"""

from collections.abc import Iterator
from urllib.parse import urlencode
from xml.etree import ElementTree

from .client import Client
from .errors import Refused


def delete_identities(admin: Client, account: str, iam: Client) -> None:
    """Raises Refused, StoreError."""
    for user in admin.call("user-list"):
        if user["account"] == account:
            admin.call("user-delete", user=user["id"])  # unlike IAM, this also deletes its keys and policies
    for kind in ("Group", "Role"):
        for name in _list(iam, f"List{kind}s", f"{kind}Name"):
            holder = {f"{kind}Name": name}
            for policy in _list(iam, f"List{kind}Policies", "member", **holder):
                _call(iam, f"Delete{kind}Policy", PolicyName=policy, **holder)
            for arn in _list(iam, f"ListAttached{kind}Policies", "PolicyArn", **holder):
                _call(iam, f"Detach{kind}Policy", PolicyArn=arn, **holder)
            _call(iam, f"Delete{kind}", **holder)
    for arn in _list(iam, "ListPolicies", "Arn", Scope="Local"):
        default = _call(iam, "GetPolicy", PolicyArn=arn).findtext(".//{*}DefaultVersionId")
        for version in _list(iam, "ListPolicyVersions", "VersionId", PolicyArn=arn):
            if version != default:
                _call(iam, "DeletePolicyVersion", PolicyArn=arn, VersionId=version)
        _call(iam, "DeletePolicy", PolicyArn=arn)


def _list(iam: Client, action: str, tag: str, **parameters: str) -> Iterator[str]:
    """The text of each element `tag`. All pages are read before the caller deletes anything."""
    pages = [_call(iam, action, **parameters)]
    while marker := pages[-1].findtext(".//{*}Marker"):
        pages.append(_call(iam, action, Marker=marker, **parameters))
    return (element.text or "" for page in pages for element in page.iterfind(f".//{{*}}{tag}"))


def _call(iam: Client, action: str, **parameters: str) -> ElementTree.Element:
    body = urlencode({"Action": action, "Version": "2010-05-08", **parameters}).encode()
    response = iam.request("POST", "/", body, {"content-type": "application/x-www-form-urlencoded"}, "iam")
    response.require_known_outcome(action)
    try:
        document = ElementTree.fromstring(response.body)
    except ElementTree.ParseError as error:
        raise Refused(f"{action} got the status {response.status}, and no XML") from error
    if response.status != 200:
        raise Refused(f"{action} was refused: {document.findtext('.//{*}Message')}")
    return document
