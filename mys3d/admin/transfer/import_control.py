"""Begins, confirms, cancels and finishes imports, and keeps the keys of their source.

All functions that propose raise Rejected, Unavailable and OutcomeUnknown.
Invariant: the keys are sealed like the secret of a target, so a rotation of the cluster key covers them.
"""

from collections.abc import Iterable
from typing import Final

import msgspec

from mys3d import limits
from mys3d.auth.targets import seal, secret_of
from mys3d.auth.vault import Vault
from mys3d.errors import Reason, Rejected, Unavailable
from mys3d.messages import Message
from mys3d.model.imports import Import, Options
from mys3d.model.names import BucketId
from mys3d.model.targets import IMPORT, NO_BUCKET, Kind, Target
from mys3d.objects.proposals import propose_all
from mys3d.ports import Ports
from mys3d.registry import imports, keyring, targets
from mys3d.registry.codec import FORMAT
from mys3d.registry.commands import BeginImport, CancelImport, ConfirmImport, FinishImport
from mys3d.remote.address import Address, Credentials

_NO_KEYS: Final = Credentials("", "")


async def begin(
    ports: Ports,
    vault: Vault,
    options: Options,
    credentials: Credentials | None,
    region: str = "us-east-1",
    authority: str = "",
) -> Import:
    """Replace a job that is not running by a new one."""
    await ports.registry.barrier()
    given = credentials or _NO_KEYS
    secret = msgspec.json.encode((given.access_key, given.secret_key, given.token)).decode()
    generation, sealed = keyring.key_generation(ports.registry.view()), seal(vault, ports.entropy, IMPORT, secret)
    fields = options.address, (("region", region),), authority, NO_BUCKET, sealed, ports.clock.now()
    applied = await ports.registry.propose(BeginImport(options, Target(FORMAT, IMPORT, Kind.S3, *fields), generation))
    job = imports.current(ports.registry.view())
    if job is None or job.id != applied.index:
        raise Rejected(Reason.NO_SUCH_IMPORT, Message("imports.begun-twice"))
    return job


async def confirm(ports: Ports, job: int) -> None:
    await ports.registry.propose(ConfirmImport(job))


async def cancel(ports: Ports, job: int) -> None:
    await ports.registry.propose(CancelImport(job))


async def finish(ports: Ports) -> None:
    """Resume lifecycle rules. The leader deletes the ledger afterwards."""
    await ports.registry.propose(FinishImport())
    await resume_lifecycle(ports, await ports.registry.scan(imports.paused_ids))


async def resume_lifecycle(ports: Ports, buckets: Iterable[BucketId]) -> None:
    """The only refusal is that a bucket was deleted, and then it has no rules."""
    await propose_all(ports, [imports.PAUSE.drop(bucket) for bucket in buckets], limits.import_keys_in_flight)


def source_of(ports: Ports, vault: Vault) -> tuple[Address, Credentials]:
    """Of the job that has not ended. Raises Rejected NO_SUCH_IMPORT, Unavailable."""
    target = targets.target(ports.registry.view(), IMPORT)
    if target is None:
        raise Rejected(Reason.NO_SUCH_IMPORT)
    try:
        secret = secret_of(vault, target)
    except Unavailable as error:
        raise Unavailable(Message("imports.cluster-key-missing")) from error
    credentials = Credentials(*msgspec.json.decode(secret, type=tuple[str, str, str]))
    return Address(target.address, target.option("region"), target.authority), credentials
