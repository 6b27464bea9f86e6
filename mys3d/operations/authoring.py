"""The caller of a request as the author of a configuration.        Floor: operations.

Called by: inventories, access_logging, notification, replication.
Law: a configuration is stored only when its work would be allowed now.
"""

from collections.abc import Iterable

from mys3d.auth import authors
from mys3d.auth.needs import Need
from mys3d.model.authors import Author
from mys3d.operations.call import Call


def author_of(call: Call) -> Author:
    """Raises S3Error AccessDenied."""
    return authors.author_of(call.services.ports.registry.view(), call.caller, call.context)


async def check_author(call: Call, author: Author, needs: Iterable[Need]) -> None:
    """Raises S3Error AccessDenied, Unavailable."""
    await authors.check(call.services.ports, author, needs, call.event)
