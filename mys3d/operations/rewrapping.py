"""Give an encrypted object another key without touching its bytes.        Floor: operations. Called by: dispatch.

Law: only the wrapping of the data key changes. The version keeps its id, date, entity tag and checksums.
Source: S3 API, UpdateObjectEncryption.
"""

from typing import Annotated

import msgspec
from msgspec.structs import replace

from mys3d import limits
from mys3d.auth.data_keys import rewrap
from mys3d.errors import S3Error
from mys3d.model.encryption import Method
from mys3d.operations.call import Call, object_for_write, propose_for
from mys3d.operations.encryption import using_key
from mys3d.operations.objects import object_key
from mys3d.registry.commands import RewrapVersion
from mys3d.s3 import version_ids
from mys3d.s3.key_ids import checked_key_id
from mys3d.s3.message import Response
from mys3d.s3.schema import Element
from mys3d.s3.table import Query, Uri, XmlBody, operation


class SSEKMSEncryption(msgspec.Struct, frozen=True):
    key_id: Annotated[str, Element("KMSKeyArn")]
    has_bucket_key: Annotated[bool, Element("BucketKeyEnabled")] = False


class ObjectEncryption(msgspec.Struct, frozen=True):
    kms: Annotated[SSEKMSEncryption | None, Element("SSE-KMS")] = None


class UpdateObjectEncryption(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]
    key: Annotated[str, Uri("Key")]
    encryption: Annotated[ObjectEncryption, XmlBody("ObjectEncryption", limits.xml_short_bytes_max)]
    version_id: Annotated[str | None, Query("versionId")] = None


@operation("PUT", "/{Bucket}/{Key+}?encryption", UpdateObjectEncryption)
async def update_object_encryption(call: Call, request: UpdateObjectEncryption) -> Response:
    key, kms = object_key(request.key), request.encryption.kms
    if kms is None:
        raise S3Error("InvalidRequest", "The new encryption type has to be SSE-KMS.")
    key_id = checked_key_id("KMSKeyArn", kms.key_id)
    bucket, found = await object_for_write(call, request.bucket, key, version_ids.parse(request.version_id))
    if found.sealing is None or found.sealing.method == Method.CUSTOMER:
        raise S3Error("InvalidRequest", "Only objects with SSE-S3 or SSE-KMS can be updated. Copy other objects.")
    wanted = replace(found.sealing, method=Method.NAMED, key_id=key_id, has_bucket_key=kms.has_bucket_key)
    with using_key():
        sealing = await rewrap(call.services.ports, call.services.vault, found.sealing, wanted)
    await propose_for(call, bucket, RewrapVersion(bucket.id, key, found.id, sealing))
    return Response(200)
