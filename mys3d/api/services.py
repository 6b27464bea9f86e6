"""What every operation may use.        Floor: api. Made by: node.

Law: an operation reaches the world only through this record; it holds no state of a request.
"""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from mys3d import limits
from mys3d.api.public_host import Mismatches
from mys3d.auth.attempts import Attempts
from mys3d.auth.issuers import Issuers
from mys3d.auth.vault import Vault
from mys3d.config.cluster_settings import MinioHabits
from mys3d.config.minio_compatibility import Compatibility
from mys3d.duties.buckets.access_logs import AccessLogs
from mys3d.duties.monitoring.key_uses import KeyUses
from mys3d.engine.budget import BufferBudget
from mys3d.model.cors import ConsolePlace, CorsRule
from mys3d.objects.batch import BatchMemory
from mys3d.objects.listeners import Listeners
from mys3d.ports import ObjectPorts
from mys3d.registry import queries
from mys3d.s3 import cors
from mys3d.s3.sigv4 import SigningKeys

if TYPE_CHECKING:  # worker processes do not load what a status needs
    from mys3d.health.recent_space import RecentSpace


@dataclass(frozen=True, slots=True)
class Services:
    """The ports, the budget of body buffers, the secrets, and the names of this cluster and node."""

    ports: ObjectPorts
    budget: BufferBudget
    vault: Vault
    own_region: str  # configured, or the default
    host_id: str  # x-amz-id-2: which node answered
    issuers: Issuers  # OpenID providers, and their keys
    domains: tuple[str, ...] = ()  # the Host header may be BUCKET.DOMAIN for each; none: path style only
    websites: tuple[str, ...] = ()  # BUCKET.NAME is the website of a bucket for each, and NAME that of the bucket NAME
    endpoint: str = ""  # the public URL of the S3 port, if one is configured
    accepts_v2: bool = True  # Signature Version 2
    guesses_types: bool = True  # guess the content type when the client sends none
    sandboxes_pages: bool = False  # objects that a browser would run as a page
    own_compatibility: Compatibility = field(default_factory=Compatibility)
    encrypts_all: bool = False  # this node is configured with auto_encryption, so it stores no plain object
    console: ConsolePlace = field(default_factory=ConsolePlace)  # whose pages may use every bucket
    space: "RecentSpace | None" = None  # None: this is a worker process
    pages: BufferBudget = field(default_factory=lambda: BufferBudget(limits.pages_bytes_max))  # of lists, until sent
    batches: BatchMemory = field(default_factory=BatchMemory)  # of batch uploads
    key_uses: KeyUses = field(default_factory=KeyUses)
    access_logs: AccessLogs = field(default_factory=AccessLogs)
    listeners: Listeners = field(default_factory=Listeners)
    signing_keys: SigningKeys = field(default_factory=SigningKeys)
    attempts: Attempts = field(default_factory=Attempts)  # to sign in
    mismatches: Mismatches = field(default_factory=Mismatches)

    @property
    def compatibility(self) -> Compatibility:
        """The node's own settings, with what it inherits now."""
        return self.own_compatibility.within(queries.settings(self.ports.registry.view()))

    @property
    def region(self) -> str:
        """The region that requests are signed for."""
        return self.compatibility.region or self.own_region

    @property
    def cors_rules(self) -> tuple[CorsRule, ...]:
        """The rules of buckets that have none of their own, and of requests without a bucket."""
        origins = self.compatibility.origins
        return (cors.rule_for(origins),) if origins else ()

    @property
    def has_minio_habits(self) -> bool:
        return queries.settings(self.ports.registry.view()).minio_habits is MinioHabits.ON
