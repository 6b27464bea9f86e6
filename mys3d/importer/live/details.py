"""The tags and locks of the versions in a bucket of a running store.

Invariant: stores silently omit the tags and locks that a key may not read, so a missing header alone proves nothing. A
version is unreadable rather than imported without them.
LIMIT: the permission to read tags is tested in the first top-level folders of a bucket, not for each key. If a policy
denies it only elsewhere, Amazon's tags are missed there, and at MinIO later changes of tags.
Source: S3 API, GetObject ("x-amz-tagging-count") and HeadObject (permissions for the lock headers).
"""

from collections.abc import Mapping
from typing import Final
from xml.etree.ElementTree import Element

from mys3d import limits
from mys3d.importer.details import details_of
from mys3d.importer.live.requests import Maker, Requests, is_unsupported, parse, refusal
from mys3d.importer.source import Changed, Details, SourceVersion, Unreadable
from mys3d.messages import Message
from mys3d.model.locks import Lock
from mys3d.remote.errors import Refused
from mys3d.s3 import dates

_MODE: Final = "x-amz-object-lock-mode"
_UNTIL: Final = "x-amz-object-lock-retain-until-date"
_HOLD: Final = "x-amz-object-lock-legal-hold"
# By subresource: the root of its document, its name in a sentence, and the permissions that read it.
_DOCUMENTS: Final = {
    "tagging": ("Tagging", Message("import_source.its-tags"), ("s3:GetObjectTagging", "s3:GetObjectVersionTagging")),
    "retention": ("Retention", Message("import_source.its-retention"), ("s3:GetObjectRetention",)),
    "legal-hold": ("LegalHold", Message("import_source.its-legal-hold"), ("s3:GetObjectLegalHold",)),
}
_NOT_SET: Final = ("NoSuchObjectLockConfiguration", "ObjectLockConfigurationNotFoundError", "NoSuchTagSet")


class DetailsReader:
    """Remembers what the store has proved about one bucket. All methods raise Unavailable."""

    def __init__(self, requests: Requests, maker: Maker, *, has_versions: bool, may_lock: bool) -> None:
        self._requests, self._maker, self._has_versions, self._may_lock = requests, maker, has_versions, may_lock
        self._unsupported: set[str] = set()  # subresources
        self._counts_tags: set[str] = set()  # the methods that have returned a count of tags
        self._folders: dict[str, bool] = {}  # True: its tags may be read

    def query(self, version: SourceVersion) -> dict[str, str]:
        """The query that names this version."""
        return {"versionId": version.id} if self._has_versions else {}

    async def may_read_tags(self, version: SourceVersion) -> bool:
        """True if the key was seen to read tags in the top-level folder of this version, or in all that were tried."""
        folder = version.key.partition("/")[0] if "/" in version.key else ""
        if (is_permitted := self._folders.get(folder)) is None:
            if len(self._folders) >= limits.source_folders_max:
                return all(self._folders.values())
            try:
                await self._document(version, "tagging")
                is_permitted = True
            except Changed:
                return False
            except Unreadable:
                is_permitted = False
            self._folders[folder] = is_permitted
        return is_permitted

    async def details(self, version: SourceVersion, method: str, received: Mapping[str, str]) -> Details:
        """Complete the headers of an answer to GET or HEAD. Raises Unreadable, Changed."""
        headers = {name: value if value.isascii() else _text(value) for name, value in received.items()}
        if self._may_lock:
            headers |= await self._missing_locks(version, headers)
        return details_of(headers, await self._tags(version, method, headers.get("x-amz-tagging-count", "0")))

    async def _tags(self, version: SourceVersion, method: str, count: str) -> list[tuple[str, str]]:
        if count != "0":
            self._counts_tags.add(method)
            listed = () if version.details is None else version.details.content.tags
            if method == "GET" and count == str(len(listed)):
                return list(listed)
        elif await self._always_counts_tags(version, method):
            return []
        root = await self._document(version, "tagging")
        if root is None and count != "0" and "tagging" in self._unsupported:
            raise Unreadable(Message("import_source.tags-unreadable"))
        tags = () if root is None else root.iter("Tag")
        return [(tag.findtext("Key") or "", tag.findtext("Value") or "") for tag in tags]

    async def _always_counts_tags(self, version: SourceVersion, method: str) -> bool:
        """True if an answer without a count of tags proves that there are none."""
        if self._maker in (Maker.MINIO, Maker.MYS3D):
            return True
        return (self._maker is Maker.AMAZON or method in self._counts_tags) and await self.may_read_tags(version)

    async def _missing_locks(self, version: SourceVersion, headers: Mapping[str, str]) -> dict[str, str]:
        """Return the lock headers that the answer should have had. MinIO's listing has locks for every reader."""
        listed = None if version.details is None else version.details.lock or Lock(is_held=None)
        missing: dict[str, str] = {}
        if not headers.get(_MODE) and (listed is None or listed.mode is not None):
            try:
                root = await self._document(version, "retention")
                if root is not None:
                    missing |= {_MODE: root.findtext("Mode") or "", _UNTIL: root.findtext("RetainUntilDate") or ""}
            except Unreadable:
                if listed is None:
                    raise
                missing |= {_MODE: str(listed.mode), _UNTIL: dates.iso_millisecond(listed.until)}
        if not headers.get(_HOLD) and (listed is None or listed.is_held is not None):
            try:
                root = await self._document(version, "legal-hold")
                missing[_HOLD] = "" if root is None else root.findtext("Status") or ""
            except Unreadable:
                if listed is None:
                    raise
                missing[_HOLD] = "ON" if listed.is_held else "OFF"
        return missing

    async def _document(self, version: SourceVersion, subresource: str) -> Element | None:
        """None: the version does not have it. Raises Unreadable, Changed."""
        if subresource in self._unsupported:
            return None
        tag, what, permissions = _DOCUMENTS[subresource]
        query = {subresource: "", **self.query(version)}
        try:
            answer = await self._requests.send("GET", version.key, query, bytes_max=limits.source_error_bytes_max)
        except Refused as error:
            if is_unsupported(error) or (error.code == "InvalidRequest" and "is missing Object" in error.message):
                self._unsupported.add(subresource)
            elif is_gone(error):
                raise Changed from error
            elif error.code not in _NOT_SET:
                raise Unreadable(refusal(error, what, *permissions)) from error
            return None
        root = parse(answer.body)
        if root is None or not root.tag.endswith(tag):
            raise Unreadable(Message("import_source.invalid-document", what=what))
        return root


def is_gone(error: Refused) -> bool:
    """True if the version no longer exists or has another ETag. 405: a delete marker has replaced the null version."""
    return error.status in (405, 412, 416) or (error.status == 404 and error.code in ("", "NoSuchKey", "NoSuchVersion"))


def _text(value: str) -> str:
    """A header value arrives with a character for each byte. As in a PUT, it is UTF-8 where it can be."""
    try:
        return value.encode("latin-1").decode()
    except UnicodeError:
        return value
