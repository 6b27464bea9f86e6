"""What has to hold of the contents of `features`, shown by changing them.        Floor: tests.

Law: the release has kept each promise when its archive was made. None depends on another one having run.
"""

import json
import threading
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any, Final

from tests.harness.clients import AskedNode
from tests.harness.software import SECOND, Release
from tests.harness.waiting import eventually
from tests.released import features
from tests.released.answers import answer
from tests.released.contents import Keys
from tests.released.features import BY_DEFAULT, ENCRYPTED, GUARDED, IN_TRASH, LIMITED, LOCKED, WITH_TRASH

DENIED: Final = [403, "AccessDenied"]


def read(client: Any, bucket: str, key: str) -> Any:
    """The bytes, or the status and code of a refusal."""
    found = answer(client.head_object, Bucket=bucket, Key=key)
    return client.get_object(Bucket=bucket, Key=key)["Body"].read() if isinstance(found, dict) else found


def policies_allow_what_they_allowed(node: AskedNode, keys: Keys) -> None:
    stored = [each["Key"] for each in node.client(**keys["root"]).list_objects_v2(Bucket=GUARDED)["Contents"]]
    stored = [key for key in stored if not key.startswith("uploaded/")]

    def readable(client: Any) -> set[str]:
        return {key for key in stored if isinstance(read(client, GUARDED, key), bytes)}

    public = {"public/notice", "public/draft"}
    assert readable(node.client("", "")) == {"public/notice"}
    assert readable(node.client(**keys["nora"])) == public | {"team/plan", "home/nora/diary"}
    assert readable(node.client(**keys["bounded"])) == {"audit/report"}
    assert readable(node.client(**keys["read-only key"])) == set(stored)
    assert readable(node.client(**keys["put-only key"])) == readable(node.client(**keys["disabled key"])) == set()
    assert answer(node.client(**keys["read-only key"]).put_object, Bucket=GUARDED, Key="uploaded/no") == DENIED


def a_user_who_may_only_put_objects_uploads_them_with_tags(node: AskedNode, keys: Keys) -> None:
    client, asked = node.client(**keys["uploader"]), {"Bucket": GUARDED, "Key": "uploaded/by a user"}
    client.put_object(**asked, Body=b"tagged", Tagging="colour=blue")
    assert node.client(**keys["root"]).get_object_tagging(**asked)["TagSet"] == [{"Key": "colour", "Value": "blue"}]
    assert answer(client.put_object_tagging, **asked, Tagging={"TagSet": []}) == DENIED
    assert answer(client.delete_object, **asked) == DENIED


def a_key_that_is_limited_to_put_object_uploads_without_tags(node: AskedNode, keys: Keys) -> None:
    """Its user may tag. What the policy of a key does not allow was denied in 0.2, so an upgrade must not allow it."""
    client, asked = node.client(**keys["put-only key"]), {"Bucket": GUARDED, "Key": "uploaded/by a key"}
    assert answer(client.put_object, **asked, Body=b"tagged", Tagging="colour=blue") == DENIED
    client.put_object(**asked, Body=b"plain")
    assert read(node.client(**keys["root"]), GUARDED, asked["Key"]) == b"plain"
    assert answer(client.delete_object, **asked) == DENIED


def a_role_is_assumed_by_whom_it_trusts(node: AskedNode, keys: Keys) -> None:
    asked = {"RoleArn": features.ROLE, "RoleSessionName": "after-the-upgrade"}
    assert answer(node.client(**keys["bounded"], service="sts").assume_role, **asked) == DENIED
    given = node.client(**keys["nora"], service="sts").assume_role(**asked)["Credentials"]
    session = node.client(given["AccessKeyId"], given["SecretAccessKey"], token=given["SessionToken"])
    assert read(session, GUARDED, "audit/report") == b"the audit/report"
    assert answer(session.get_object, Bucket=GUARDED, Key="team/plan") == DENIED


def a_password_is_known(node: AskedNode, keys: Keys) -> None:
    change = node.client(**keys["alice"], service="iam").change_password
    assert isinstance(answer(change, OldPassword="another password", NewPassword="a later password"), list)
    assert answer(change, OldPassword=features.PASSWORD, NewPassword="a later password") == {}


def locks_hold(node: AskedNode, keys: Keys) -> None:
    root = node.client(**keys["root"])
    versions = {each["Key"]: each["VersionId"] for each in root.list_object_versions(Bucket=LOCKED)["Versions"]}
    assert set(versions) == {"compliance", "governance", "held", "by default"}
    for key, version in versions.items():
        asked = {"Bucket": LOCKED, "Key": key, "VersionId": version}
        assert answer(root.delete_object, **asked) == DENIED
        bypassed = answer(root.delete_object, **asked, BypassGovernanceRetention=True)
        assert (bypassed == DENIED) == (key in ("compliance", "held")), f"{key}: {bypassed}"


def keys_still_encrypt(node: AskedNode, keys: Keys) -> None:
    root = node.client(**keys["root"])
    assert root.put_object(Bucket=BY_DEFAULT, Key="later", Body=b"later")["SSEKMSKeyId"].endswith("team")
    assert read(root, BY_DEFAULT, "later") == b"later"
    asked = {"Bucket": ENCRYPTED, "Key": f"{features.CUSTOMER_PREFIX}small"}
    assert answer(root.get_object, **asked)[0] == 400
    assert answer(root.get_object, **asked, **features.CUSTOMER_KEY | {"SSECustomerKey": "x" * 32})[0] in (400, 403)


def the_trash_gives_back(node: AskedNode, keys: Keys) -> None:
    root = node.client(**keys["root"])
    for key in ("deleted", "replaced"):
        node.ask("undo-object", bucket=WITH_TRASH, key=key)
    node.say("undo", IN_TRASH)
    assert read(root, WITH_TRASH, "replaced") == b"overwritten"
    for bucket in (WITH_TRASH, IN_TRASH):
        assert read(root, bucket, "deleted") == f"deleted from {bucket}".encode()


def a_quota_holds(node: AskedNode, keys: Keys) -> None:
    assert "Quota" in answer(node.client(**keys["root"]).put_object, Bucket=LIMITED, Key="one more")[1]


PROMISES: Final[tuple[Callable[[AskedNode, Keys], None], ...]] = (
    policies_allow_what_they_allowed,
    a_user_who_may_only_put_objects_uploads_them_with_tags,
    a_key_that_is_limited_to_put_object_uploads_without_tags,
    a_role_is_assumed_by_whom_it_trusts,
    a_password_is_known,
    locks_hold,
    keys_still_encrypt,
    the_trash_gives_back,
    a_quota_holds,
)


def promises_of(release: Release | None) -> tuple[Callable[[AskedNode, Keys], None], ...]:
    """Only a policy that release 0.2 stored allows tags with `s3:PutObject` alone."""
    lenient = a_user_who_may_only_put_objects_uploads_them_with_tags
    return tuple(promise for promise in PROMISES if release == SECOND or promise is not lenient)


def delivered(node: AskedNode) -> list[Any]:
    """Give the target an address that answers; return the records of the events that waited, by their sequencer."""
    records: dict[str, Any] = {}

    class Webhook(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            (record,) = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["Records"]
            records[record["s3"]["object"]["sequencer"]] = record
            self.send_response(204)
            self.end_headers()

        def log_message(self, *_: Any) -> None:
            """Nothing goes to standard error."""

    with ThreadingHTTPServer(("127.0.0.1", 0), Webhook) as server:
        serving = threading.Thread(target=server.serve_forever, args=(0.02,))
        serving.start()
        try:
            address = f"http://127.0.0.1:{server.server_port}/events"
            node.ask("target-add", name=features.TARGET, kind="webhook", address=address, replace=True)
            eventually(lambda: len(records) >= features.EVENTS_COUNT, 60, "the events arrive")
            node.ask("target-remove", name=features.TARGET)  # before its port is given up
        finally:
            server.shutdown()
            serving.join()
    return [records[sequencer] for sequencer in sorted(records)]
