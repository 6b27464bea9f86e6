"""A running S3 store as the source of an import. Implements source.Source.

Invariant: it is only read (see live_requests). What was learned about a bucket is learned again for each walk over it.
Source: S3 API, ListBuckets.
"""

from collections.abc import AsyncGenerator
from contextlib import aclosing
from dataclasses import dataclass
from typing import Final

from msgspec.structs import replace

from mys3d import limits
from mys3d.errors import Unavailable
from mys3d.importer.live import settings
from mys3d.importer.live.details import DetailsReader
from mys3d.importer.live.hidden import MinioListing
from mys3d.importer.live.inspection import Inspection, may_inspect
from mys3d.importer.live.listing import Listing, lists_versions
from mys3d.importer.live.opening import Recognised, origin_of, recognise
from mys3d.importer.live.requests import Maker, Requests, parse, reason
from mys3d.importer.live.seaweed import SeaweedListing
from mys3d.importer.live.versions import ReadAhead, VersionReader
from mys3d.importer.source import Details, Download, History, Identified, Source, SourceVersion, Unreadable, Unusable
from mys3d.messages import Message
from mys3d.model.imports import BucketSetup, IamSetup
from mys3d.model.names import Instant
from mys3d.ports import Ports
from mys3d.remote.address import Address, Credentials
from mys3d.remote.errors import Refused, printable
from mys3d.s3 import dates

_HIDDEN_KEYS: Final = Message("import_source.hidden-keys")


async def open_store(ports: Ports, address: Address, credentials: Credentials) -> Source:
    """`address.url` has no bucket. Raises Unusable, Unavailable."""
    address = Address(origin_of(address.url), address.region, address.authority)
    store = Requests(ports, address, credentials)
    return LiveStore(ports, address, credentials, store, await recognise(ports, store, address.url))


@dataclass(frozen=True, slots=True)
class _Bucket:
    requests: Requests
    listing: Listing
    details: DetailsReader
    versions: VersionReader


class LiveStore:
    def __init__(
        self, ports: Ports, address: Address, credentials: Credentials, store: Requests, recognised: Recognised
    ) -> None:
        self._ports, self._address, self._credentials, self._store = ports, address, credentials, store
        self._maker: Final = recognised.maker
        self.identity: Final = recognised.identity
        self.description: Final = recognised.description
        self._created: dict[str, Instant | None] | None = None  # by bucket; None: they have not been listed yet
        self._buckets: dict[str, _Bucket] = {}  # those that were used last
        self._ahead: Final = ReadAhead()
        self._may_inspect: bool | None = None  # None: the store was not asked yet
        self._foreign_classes: Final[set[str]] = set()  # that its listings have shown

    async def identify(self) -> Identified:
        """LIMIT: other stores have no id, and some change the dates of their buckets."""
        if self._maker not in (Maker.MINIO, Maker.MYS3D):
            return Identified(self.identity)
        identity = (await recognise(self._ports, self._store, self._address.url)).identity
        if identity != self._address.url:
            return Identified(identity)
        try:
            await self.bucket_names()
        except Unusable:  # this key may not list them
            return Identified(identity)
        return Identified(identity, self._created or {})

    async def notes(self) -> list[str]:
        notes = await self.comparison_notes()
        if self._foreign_classes:
            notes.append(str(Message("import_source.foreign-classes", names=tuple(sorted(self._foreign_classes)))))
        return notes

    async def comparison_notes(self) -> list[str]:
        return [str(_HIDDEN_KEYS)] if self._maker is Maker.MINIO and not await self._finds_hidden_keys() else []

    async def _finds_hidden_keys(self) -> bool:
        """Raises Unavailable."""
        if self._may_inspect is None:
            self._may_inspect = self._maker is Maker.MINIO and await may_inspect(self._store)
        return self._may_inspect

    async def bucket_names(self) -> list[str]:
        created: dict[str, Instant | None] = {}
        query = {"max-buckets": str(limits.source_page_rows)} if self._maker is Maker.AMAZON else {}
        while True:
            count, token = len(created), await self._list_buckets(query, created)
            if not token:
                self._created = created
                return sorted(created)
            if not count < len(created) <= limits.source_buckets_max:
                raise Unusable(Message("import_source.endless-buckets"))
            query["continuation-token"] = token

    async def bucket(self, name: str) -> BucketSetup:
        requests = (await self._examine(name)).requests
        documents, unreadable = await settings.settings_of(requests, self._store, name, self._maker)
        if self._created is None:
            try:
                await self.bucket_names()
            except Unusable:
                self._created = {}  # the dates are not known then
        drops = self._maker is Maker.MYS3D and await _drops_leading_slash(requests)
        created_at = (self._created or {}).get(name)
        return BucketSetup(name, created_at, self._maker is Maker.MINIO, documents, unreadable, drops)

    async def iam(self) -> IamSetup | None:
        return await settings.iam_of(self._store, self._credentials) if self._maker is Maker.MINIO else None

    async def histories(self, bucket: str, after: str = "") -> AsyncGenerator[History, None]:
        examined = await self._examine(bucket)
        async with aclosing(examined.listing.pages(after)) as pages:
            async for page in pages:
                for history in page:
                    for name in (version.foreign_class for version in history.versions):
                        if name and len(self._foreign_classes) < limits.source_dropped_names_max:
                            self._foreign_classes.add(printable(name))
                    yield await _with_proven_details(examined, history)

    async def history(self, bucket: str, key: str) -> History:
        examined = self._buckets.get(bucket) or await self._examine(bucket)
        return await _with_proven_details(examined, await examined.listing.history(key))

    async def details(self, bucket: str, version: SourceVersion) -> Details:
        return await (self._buckets.get(bucket) or await self._examine(bucket)).versions.details(version)

    async def open(self, bucket: str, version: SourceVersion) -> Download:
        return await (self._buckets.get(bucket) or await self._examine(bucket)).versions.open(version)

    async def _list_buckets(self, query: dict[str, str], created: dict[str, Instant | None]) -> str:
        """Add one page to `created`, and return the token for the next. Raises Unusable, Unavailable."""
        try:
            root = parse((await self._store.send("GET", query=query)).body)
        except Refused as error:
            raise Unusable(Message("import_source.may-not-list", why=reason(error))) from error
        except Unreadable as error:
            raise Unavailable(*error.args) from error
        if root is None or not root.tag.startswith("ListAllMyBuckets"):
            raise Unavailable(Message("import_source.invalid-bucket-list"))
        for bucket in root.iterfind("Buckets/Bucket"):
            created[bucket.findtext("Name") or ""] = dates.parse_date(bucket.findtext("CreationDate") or "")
        created.pop("", None)
        return root.findtext("ContinuationToken") or ""

    async def _examine(self, name: str) -> _Bucket:
        """Find out whether a bucket has versions and locks. Raises Unreadable, Unavailable."""
        if name in ("", ".", ".."):
            raise Unreadable(Message("import_source.no-bucket"))
        address = Address(self._address.url, self._store.region, self._address.authority)
        requests = Requests(self._ports, address, self._credentials, name)
        is_unversioned = await _is_absent(requests, "versioning")
        is_seaweed = self._maker is Maker.SEAWEEDFS
        has_versions = not (is_seaweed and is_unversioned) and await lists_versions(
            requests, is_unversioned=is_unversioned
        )
        may_lock = not is_unversioned and not await _is_absent(requests, "object-lock")
        details = DetailsReader(requests, self._maker, has_versions=has_versions, may_lock=may_lock)
        listing = (SeaweedListing if is_seaweed and has_versions else Listing)(
            requests, self._maker, has_versions=has_versions
        )
        if await self._finds_hidden_keys():
            listing = MinioListing(requests, Inspection(self._store, name), has_versions=has_versions)
        examined = _Bucket(requests, listing, details, VersionReader(requests, self._maker, details, self._ahead))
        self._buckets.pop(name, None)
        if len(self._buckets) >= limits.source_buckets_kept_max:
            del self._buckets[next(iter(self._buckets))]
        self._buckets[name] = examined
        return examined


async def _drops_leading_slash(requests: Requests) -> bool:
    """Ask a mys3d about one of its buckets. Raises Unreadable, Unavailable."""
    try:
        return (await requests.send("HEAD")).headers.get("x-mys3d-drop-leading-slash") == "on"
    except Refused:  # listing needs the same permission, and reports the refusal
        return False


async def _is_absent(requests: Requests, subresource: str) -> bool:
    """False also if it is unknown. Raises Unavailable."""
    try:
        return await settings.setting(requests, subresource) is None
    except Unreadable:
        return False


async def _with_proven_details(bucket: _Bucket, history: History) -> History:
    """MinIO's listing silently omits the tags that the key may not read. Its details are not passed on then."""
    listed = next((version for version in history.versions if version.details is not None), None)
    if listed is None or await bucket.details.may_read_tags(listed):
        return history
    return replace(history, versions=[replace(version, details=None) for version in history.versions])
