"""Inventories: which lists of its objects a bucket wants.        Floor: operations. Called by: dispatch.

Law: a configuration that changed gets a list soon, whenever the last one was made.
Source: S3 API, PutBucketInventoryConfiguration, ListBucketInventoryConfigurations.
"""

from typing import Annotated, Final

from msgspec.structs import fields

from mys3d import limits
from mys3d.duties.buckets.inventories import INVENTORIES, RUNS, Inventory, needs_of
from mys3d.operations import configurations
from mys3d.operations.authoring import author_of, check_author
from mys3d.operations.call import Call, bucket_for_write, propose_for
from mys3d.operations.configurations import OfAll, OfOne
from mys3d.registry.documents import Document
from mys3d.s3 import inventory
from mys3d.s3.inventory import InventoryConfiguration
from mys3d.s3.message import Response
from mys3d.s3.table import XmlBody, operation

_PUT: Final = "s3:PutInventoryConfiguration"
_GET: Final = "s3:GetInventoryConfiguration"
_ROOT: Final = "InventoryConfiguration"
_SHOWN: Final = Document(INVENTORIES.kind, InventoryConfiguration)  # the same rows, read without their authors


class PutBucketInventoryConfiguration(OfOne, frozen=True):
    configuration: Annotated[InventoryConfiguration, XmlBody(_ROOT, limits.xml_setting_bytes_max)]


@operation("PUT", "/{Bucket}?inventory", PutBucketInventoryConfiguration, action=_PUT)
async def put_bucket_inventory_configuration(call: Call, request: PutBucketInventoryConfiguration) -> Response:
    inventory.check(request.configuration)
    configurations.check_id(request.id, request.configuration.id, "IdMismatch")
    bucket, ports = await bucket_for_write(call, request.bucket), call.services.ports
    await ports.registry.barrier()  # the target, or its policy, may be new
    author = author_of(call)
    given = {field.name: getattr(request.configuration, field.name) for field in fields(request.configuration)}
    wanted = Inventory(**given, author=author)
    if wanted.is_enabled:
        await check_author(call, author, list(needs_of(ports.registry.view(), bucket, wanted, ports.clock.now())))
    found = await configurations.put(call, request, INVENTORIES, wanted)
    await propose_for(call, bucket, RUNS.drop(bucket.id, request.id))
    return found


class GetBucketInventoryConfiguration(OfOne, frozen=True):
    pass


@operation("GET", "/{Bucket}?inventory", GetBucketInventoryConfiguration, action=_GET)
async def get_bucket_inventory_configuration(call: Call, request: GetBucketInventoryConfiguration) -> Response:
    return await configurations.get(call, request, _SHOWN, _ROOT)


class ListBucketInventoryConfigurations(OfAll, frozen=True):
    pass


@operation("GET", "/{Bucket}?inventory", ListBucketInventoryConfigurations, action=_GET)
async def list_bucket_inventory_configurations(call: Call, request: ListBucketInventoryConfigurations) -> Response:
    return await configurations.list_all(call, request, _SHOWN, "ListInventoryConfigurationsResult", _ROOT)


class DeleteBucketInventoryConfiguration(OfOne, frozen=True):
    pass


@operation("DELETE", "/{Bucket}?inventory", DeleteBucketInventoryConfiguration, action=_PUT)
async def delete_bucket_inventory_configuration(call: Call, request: DeleteBucketInventoryConfiguration) -> Response:
    found = await configurations.delete(call, request, INVENTORIES)
    bucket = await bucket_for_write(call, request.bucket)
    await propose_for(call, bucket, RUNS.drop(bucket.id, request.id))
    return found
