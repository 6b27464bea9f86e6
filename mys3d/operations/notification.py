"""Which events a bucket sends, and to which targets.        Floor: operations. Called by: dispatch.

Law: a configuration names only targets that an operator has defined and opened to this bucket. Saving it contacts none.
Source: S3 API, PutBucketNotificationConfiguration, GetBucketNotificationConfiguration.
"""

from typing import Annotated, Final

import msgspec

from mys3d import limits
from mys3d.duties.events.held import needs_of
from mys3d.errors import S3Error
from mys3d.messages import Message
from mys3d.model.events import Rules
from mys3d.operations.answers import XML_TYPE
from mys3d.operations.authoring import author_of, check_author
from mys3d.operations.call import Call, bucket_for_write, bucket_now, propose_for
from mys3d.registry.events import NOTIFICATION, receiver
from mys3d.s3 import notification, xml
from mys3d.s3.message import Response
from mys3d.s3.notification import NotificationConfiguration
from mys3d.s3.table import Header, Uri, XmlBody, operation

_ROOT: Final = "NotificationConfiguration"


class PutBucketNotificationConfiguration(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]
    configuration: Annotated[NotificationConfiguration, XmlBody(_ROOT, limits.xml_setting_bytes_max)]
    skips_validation: Annotated[bool, Header("x-amz-skip-destination-validation")] = False


@operation("PUT", "/{Bucket}?notification", PutBucketNotificationConfiguration, action="s3:PutBucketNotification")
async def put_bucket_notification_configuration(call: Call, request: PutBucketNotificationConfiguration) -> Response:
    ports = call.services.ports
    rules = notification.rules_of(request.configuration, ports.entropy.token(6).hex())
    bucket = await bucket_for_write(call, request.bucket)
    await ports.registry.barrier()  # a target may just have been added through another node
    for rule in () if request.skips_validation else rules:
        if receiver(ports.registry.view(), rule.target, bucket) is None:
            why = Message("s3_settings.no-event-target", name=rule.target)
            raise S3Error("InvalidArgument", why, ArgumentName=rule.element, ArgumentValue=rule.arn)
    author = author_of(call)
    await check_author(call, author, needs_of(bucket, rules))
    command = NOTIFICATION.put(bucket.id, Rules(rules, author)) if rules else NOTIFICATION.drop(bucket.id)
    await propose_for(call, bucket, command)
    return Response(200)


class GetBucketNotificationConfiguration(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]


@operation("GET", "/{Bucket}?notification", GetBucketNotificationConfiguration, action="s3:GetBucketNotification")
async def get_bucket_notification_configuration(call: Call, request: GetBucketNotificationConfiguration) -> Response:
    registry = call.services.ports.registry
    await registry.barrier()
    found = NOTIFICATION.of(registry.view(), (await bucket_now(call, request.bucket)).id)
    return Response(200, [XML_TYPE], xml.write(_ROOT, notification.tree_of(() if found is None else found.rules)))
