"""The bucket of a replication target.

Invariant: an answer is not trusted: what is kept of it is bounded.
"""

from collections.abc import Mapping
from typing import Final, NamedTuple
from urllib.parse import urlsplit

from mys3d.errors import Unavailable
from mys3d.messages import Message
from mys3d.model.encryption import Method
from mys3d.model.targets import Target
from mys3d.ports import HttpAnswer, Ports, Streamed
from mys3d.remote.address import Address, Credentials
from mys3d.remote.client import S3Client, etag_of
from mys3d.remote.errors import Refused, is_like_web_server
from mys3d.remote.pacing import Pacer
from mys3d.s3 import replicas
from mys3d.s3.extensions import IN_UTF_8
from mys3d.s3.signer import path_of

ENCRYPTION: Final = "x-amz-server-side-encryption"
_NOTHING: Final[Mapping[str, str]] = {}
_ID_CHARS_MAX: Final = 1024  # S3 User Guide, "Version IDs"
_QUOTA_CODES: Final = ("QuotaExceeded", "XMinioAdminBucketQuotaExceeded")
_GARAGE_QUOTA: Final = "quota is reached"  # in the message of a 403 AccessDenied


class Stored(NamedTuple):
    """What a target shows under a key."""

    size: int
    etag: str
    head: HttpAnswer | None = None  # None: the access key may only list it
    is_marker: bool = False

    @property
    def may_be_held(self) -> bool:
        return self.head is None or self.head.headers.get("x-amz-object-lock-legal-hold") == "ON"


class RemoteBucket:
    """The bucket of one target, addressed in path style."""

    def __init__(self, ports: Ports, target: Target, secret: str, own_site: str, pacer: Pacer | None = None) -> None:
        self.target: Final = target
        self.site = ""  # as `check` found it; empty: the target is not a mys3d
        self._own_site: Final = own_site
        self._bucket: Final = target.option("bucket")
        parts, credentials = urlsplit(target.address), Credentials(target.option("access-key"), secret)
        url = f"{parts.scheme}://{parts.netloc}{parts.path.rstrip('/')}{path_of(self._bucket)}"
        address = Address(url, target.option("region", "us-east-1"), target.authority)
        self.client: Final = S3Client(ports.http, ports.clock, ports.entropy, address, lambda: credentials, pacer=pacer)

    async def check(self) -> None:
        """Check that the bucket can be reached, and learn whether it is in a mys3d. Raises Unavailable."""
        try:
            answer = await self.send("HEAD", headers={replicas.REPLICA_HEADER: self._own_site})
        except Refused as error:
            if is_like_web_server(error.status) and not error.region:
                await self._require_s3()
            region = error.region or (await self._expected_region() if error.status == 400 else "")
            raise Unavailable(self._diagnosis(error, region)) from error
        self.site = answer.headers.get(replicas.REPLICA_HEADER, "")
        if not self.site and answer.headers.get("content-type", "").startswith("text/html"):
            await self._require_s3()
        if self.site == self._own_site:
            raise Unavailable(Message("remote.same-bucket"))

    def _diagnosis(self, error: Refused, region: str) -> Message:
        about = {"response": error.summary, "bucket": self._bucket}
        if region not in ("", self.client.region):
            return Message("remote.wrong-region", region=region, given=self.client.region, **about)
        if error.status in (401, 403):
            return Message("remote.bucket-denied" if error.status == 403 else "remote.bucket-unauthorized", **about)
        return Message("remote.bucket-missing" if error.status == 404 else "remote.bucket-refused", **about)

    async def _require_s3(self) -> None:
        """The answer to a HEAD has no body, so only a GET tells a store from a web server. Raises Unavailable."""
        try:
            is_s3 = b"LocationConstraint" in (await self.send("GET", query={"location": ""})).body
        except Refused as error:
            if error.is_transient:
                raise
            is_s3 = bool(error.code)
        if not is_s3:
            raise Unavailable(Message("remote.not-s3"))

    async def _expected_region(self) -> str:
        """Garage names its region only in the body of an error, and the answer to a HEAD has no body."""
        try:
            await self.send("GET", query={"location": ""})
        except Refused as error:
            return error.region
        return ""

    async def stored(self, key: str, version_id: str = "") -> Stored | None:
        """The copy of this id, or without one the current object. None: there is none. Raises Unavailable."""
        try:
            answer = await self.send("HEAD", key, {"versionId": version_id} if version_id else {}, IN_UTF_8)
        except Refused as error:
            if error.status in (404, 405):
                is_marker = error.answer.headers.get("x-amz-delete-marker") == "true"
                return Stored(0, "", is_marker=True) if is_marker else None
            if error.status != 403 or version_id:
                raise
            return await self._listed(key)
        size = answer.headers.get("content-length", "")
        return Stored(int(size) if size.isdecimal() else -1, etag_of(answer), answer)

    async def _listed(self, key: str) -> Stored | None:
        """An access key that may only write can still list."""
        page = await self.client.call("ListObjectsV2", Prefix=key, MaxKeys=1, EncodingType="url")
        entry = next((each for each in page.get("Contents", ()) if each.get("Key") == key), None)
        return None if entry is None else Stored(entry.get("Size", -1), entry.get("ETag", "").strip('"'))

    async def send(
        self,
        method: str,
        key: str = "",
        query: Mapping[str, str] = _NOTHING,
        headers: Mapping[str, str] = _NOTHING,
        body: bytes | Streamed = b"",
    ) -> HttpAnswer:
        """Raises Unavailable; Refused for any status but a success."""
        checks_etag = not self.site  # a mys3d gives a replica the ETag of its origin
        return await self.client.send(method, key, query, headers, body, checks_etag=checks_etag)


def is_temporary(error: Refused) -> bool:
    """True when the target is busy, failing or full. Such a refusal says nothing about the request."""
    return error.is_transient or error.status > 501 or error.code in _QUOTA_CODES or _GARAGE_QUOTA in error.summary


def encryption_headers(key_id: str) -> dict[str, str]:
    """Ask for encryption with this KMS key, or without one with the target's own key."""
    if key_id:
        return {ENCRYPTION: Method.NAMED.value, f"{ENCRYPTION}-aws-kms-key-id": key_id}
    return {ENCRYPTION: Method.CLUSTER.value}


def checked_id(text: str) -> str:
    """The id of a version or an upload. Raises Unavailable."""
    if len(text.encode()) > _ID_CHARS_MAX:
        raise Unavailable(Message("remote.long-id", count=len(text), most=_ID_CHARS_MAX))
    return text


def version_in(answer: HttpAnswer) -> str:
    """The id of the version that a request made. Empty: the bucket keeps no versions."""
    found = answer.headers.get("x-amz-version-id", "")
    return "" if found == "null" else checked_id(found)
