"""What the calls may use of a node, and which function answers which call.

Invariant: a function receives what its parameters name, and nothing else. A row that does not decode is not the
caller's mistake: the node stops serving, and the caller gets Unavailable.
"""

from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass, field
from typing import Final, TypeVar

from mys3d.admin.access import console_links, encryption_keys, passwords, rights, users  # noqa: F401 # their handlers register themselves
from mys3d.admin.access.console_links import Links
from mys3d.admin.buckets import (  # noqa: F401 # their handlers register themselves
    contents,
    folder_sizes,
    handover,
    lifecycle,
    restores,
    search,
    snapshot_diffs,
    snapshots,
    trash,
)
from mys3d.admin.calls import Endpoint, Request
from mys3d.admin.declared import apply  # noqa: F401 # their handlers register themselves
from mys3d.admin.handlers import handler_of
from mys3d.admin.integrity import damage, reclaim, xray  # noqa: F401 # their handlers register themselves
from mys3d.admin.monitoring import alerts, audit, bucket_traffic, live, status  # noqa: F401 # their handlers register themselves
from mys3d.admin.topology import clock, cluster, disk_changes, members, survive, tiering  # noqa: F401 # their handlers register themselves
from mys3d.admin.topology.capacity import Configured
from mys3d.admin.topology.disk_changes import UseData
from mys3d.admin.topology.lock_rules import refuse_if_locked
from mys3d.admin.transfer import backup, imports, replica_verification, replication, schedules, takeover, targets  # noqa: F401 # their handlers register themselves
from mys3d.auth.keychain import Keychain
from mys3d.auth.vault import Vault
from mys3d.duties.buckets.changed_keys import ChangedKeys
from mys3d.duties.gc.reclaim import Reclaimer
from mys3d.duties.monitoring.bucket_counters import BucketCounters
from mys3d.duties.monitoring.recent_requests import Recent
from mys3d.duties.monitoring.request_history import History
from mys3d.duties.monitoring.usage import Usage
from mys3d.duties.repair.copies import MissingCopies
from mys3d.duties.repair.scrub import Scrub
from mys3d.errors import Unavailable
from mys3d.messages import Message
from mys3d.model.access import Authority
from mys3d.model.authors import Author
from mys3d.ports import Ports, WireListener
from mys3d.registry import queries
from mys3d.registry.codec import RowDamaged

REQUEST: Final = "request"
CALLER: Final = "caller"
_Response = TypeVar("_Response")


async def _keep_data_directory(_is_used: bool) -> None:
    raise Unavailable(Message("disks.no-mirrors"))


async def _was_not_rolled_back() -> bool:
    return False


@dataclass(frozen=True, slots=True)
class Services:
    """Parts of one node, by the parameter names of the functions."""

    ports: Ports
    missing: MissingCopies
    scrub: Scrub
    keys: Keychain
    rows: WireListener  # frozen copies of the registry
    own_region: str  # configured, or the default
    new_authority: Callable[[], Authority]
    join_token: Callable[[bytes], str]  # a secret -> the line that `mys3d join` takes
    advice: Callable[[], Iterable[str]]  # what an operator should look at; may wait for the disk
    usage: Usage
    restart: Callable[[], None]  # of this node, once it has answered what is in flight
    links: Links
    steps: History
    recent: Recent
    reclaimer: Reclaimer
    configured: Configured = field(default_factory=Configured)
    use_data_directory: UseData = _keep_data_directory
    confirm_move: Callable[[], None] = lambda: None  # the mirrors of this node may all go to SSDs
    accept_rollback: Callable[[], Awaitable[bool]] = _was_not_rolled_back
    endpoint: Endpoint = field(default_factory=Endpoint)
    changed_keys: ChangedKeys = field(default_factory=ChangedKeys)
    bucket_counters: BucketCounters = field(default_factory=BucketCounters)

    @property
    def vault(self) -> Vault:
        return self.keys.vault

    @property
    def region(self) -> str:
        return self.ports.compatibility.within(queries.settings(self.ports.registry.view())).region or self.own_region

    async def answer(self, request: Request[_Response], caller: Author | None = None) -> _Response:
        """Run a call. `caller`: a visitor of the console or an access key, whose S3 permissions count too; None: the
        cluster key.

        Raises Rejected, Unavailable, OutcomeUnknown; for a visitor S3Error AccessDenied.
        """
        if caller is not None:
            await refuse_if_locked(self.ports, request)
        function, names = handler_of(request)
        own = {REQUEST: request, CALLER: caller}
        given = {name: own[name] if name in own else getattr(self, name) for name in names}
        try:
            return await function(**given)
        except RowDamaged as error:
            raise self.ports.registry.report_corruption(error) from error
