"""Attribute-based access control: whether policies see the tags of a bucket.        Floor: operations.

Called by: dispatch.
Law: a bucket with it says so in its row, where each decision sees it (`policy/decide`). The switch can give others
access, and so can each change of the tags while it is on.
Source: S3 API, PutBucketAbac, GetBucketAbac.
"""

from typing import Annotated, Final

import msgspec

from mys3d import limits
from mys3d.api.restrictions import Granted
from mys3d.errors import S3Error
from mys3d.messages import Message
from mys3d.model.buckets import ABAC
from mys3d.model.names import BucketName
from mys3d.operations import granting
from mys3d.operations.answers import XML_TYPE
from mys3d.operations.call import Call, bucket_for_write, bucket_now, propose_for
from mys3d.registry import members
from mys3d.registry.documents import Document
from mys3d.s3 import xml
from mys3d.s3.message import Response
from mys3d.s3.schema import Element
from mys3d.s3.table import Uri, XmlBody, operation

_ENABLED: Final = "Enabled"
_DISABLED: Final = "Disabled"


class AbacStatus(msgspec.Struct, frozen=True):
    status: Annotated[str, Element("Status")]


_STATUS: Final = Document(ABAC, AbacStatus, is_heeded=True)  # stored only while it is enabled


class PutBucketAbac(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]
    configuration: Annotated[AbacStatus, XmlBody("AbacStatus", limits.xml_short_bytes_max)]


async def _granted(call: Call, request: PutBucketAbac) -> Granted:
    """Enabling it can make an Allow apply, and disabling it can end a Deny."""
    return granting.everything_in(BucketName(request.bucket))


@operation("PUT", "/{Bucket}?abac", PutBucketAbac, grants=_granted)
async def put_bucket_abac(call: Call, request: PutBucketAbac) -> Response:
    wanted = request.configuration
    if wanted.status not in (_ENABLED, _DISABLED):
        raise S3Error("MalformedXML")
    bucket = await bucket_for_write(call, request.bucket)
    older = members.below(call.services.ports.registry.view(), members.BUCKET_TAG_CONDITIONS)
    if older and wanted.status == _ENABLED:
        raise S3Error("InvalidRequest", Message("s3_settings.abac-needs-upgrade", nodes=", ".join(older)))
    command = _STATUS.put(bucket.id, wanted) if wanted.status == _ENABLED else _STATUS.drop(bucket.id)
    await propose_for(call, bucket, command)
    return Response(200)


class GetBucketAbac(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]


@operation("GET", "/{Bucket}?abac", GetBucketAbac, action="s3:GetBucketABAC")
async def get_bucket_abac(call: Call, request: GetBucketAbac) -> Response:
    await call.services.ports.registry.barrier()
    bucket = await bucket_now(call, request.bucket)
    return Response(200, [XML_TYPE], xml.write("AbacStatus", {"Status": _ENABLED if bucket.has_abac else _DISABLED}))
