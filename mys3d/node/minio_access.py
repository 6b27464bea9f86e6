"""Follows MinIO's variables at each start of a node whose cluster has `minio_access`.

MinIO has whichever root key its environment names. Here several nodes share one, and a command can replace it. So a
node applies its configured key only if that differs from the one of its own previous start.

Invariant: a start with an unchanged configuration never brings back a key that was replaced, or access that was closed.
A key that root has had comes back only through a node that was configured with root's present key.
Source: docs/decisions/0146-minio-access.md.
"""

import hmac
from typing import Final

import msgspec
import structlog
import trio
from msgspec.structs import replace

from mys3d.auth.data_keys import agree_on_minio_secret
from mys3d.auth.root_history import command_to_record, digest_of_key
from mys3d.auth.vault import NONCE_BYTES, Vault
from mys3d.config import NodeConfig
from mys3d.config.cluster_settings import ClusterSettings, RootAccess
from mys3d.config.minio_access import ROOT_ACCESS, refuses_root, variable_refusals
from mys3d.errors import Reason, Rejected, Unavailable, message_of
from mys3d.filesystem.durable import Files
from mys3d.messages import Message, clauses
from mys3d.model.names import AccessKey
from mys3d.ports import Ports
from mys3d.registry import queries
from mys3d.registry.commands import ChangeSettings, ReplaceRootKey

PREVIOUS_NAME: Final = "minio-access.json"
_SALT_BYTES: Final = 16

log = structlog.get_logger("mys3d.node")


class _Configured(msgspec.Struct, frozen=True):
    """What a start was configured with. Secrets are salted digests, and what was not set is empty."""

    salt: bytes
    root_key: bytes
    root_access: str
    kms_secret: bytes


def has_changes(config: NodeConfig, files: Files, settings: ClusterSettings | None = None) -> bool:
    """True when this start may take access away, so that no request should be answered before. Blocks.

    `settings`: those of the cluster. None: this node does not know them yet.
    """
    if settings is not None and not settings.has_minio_access:
        return False
    may_close = settings is None or settings.root_access is RootAccess.ON
    if may_close and refuses_root(config.minio_restrictions.get(ROOT_ACCESS, "")):
        return True
    previous = _read_previous(config, files)
    if previous is None:
        return False
    present = _configured(config, previous)
    if not previous.kms_secret:  # a key that is not the cluster's is never noted, so it would be new at every start
        present = replace(present, kms_secret=b"")
    return previous != present or bool(variable_refusals(config.minio_restrictions))


async def follow_variables(config: NodeConfig, files: Files, ports: Ports, vault: Vault) -> None:
    """Safe to repeat. Raises Rejected: the node must not start; Unavailable, OutcomeUnknown: try again."""
    path = config.data / PREVIOUS_NAME
    await ports.registry.barrier()
    previous = await trio.to_thread.run_sync(_read_previous, config, files)
    present = _configured(config, previous or _Configured(ports.entropy.token(_SALT_BYTES), b"", "", b""))
    # These two checks do not depend on `minio_access`, because the objects that were encrypted with the key stay.
    if previous is not None and previous.kms_secret not in (b"", present.kms_secret):
        raise Rejected(Reason.INVALID_COMMAND, Message("minio_access.kms-secret-changed", path=path))
    if not await agree_on_minio_secret(ports):
        log.warning("minio_kms_secret.missing", note=str(Message("minio_access.kms-secret-missing")))
        present = replace(present, kms_secret=b"")  # so the next start may have the right one
    if not queries.settings(ports.registry.view()).has_minio_access:
        if previous is not None and not previous.kms_secret:
            await trio.to_thread.run_sync(files.remove, PREVIOUS_NAME)
        return
    if refusals := variable_refusals(config.minio_restrictions):
        raise Rejected(Reason.INVALID_COMMAND, clauses(refusals))
    if previous is None or previous.root_key != present.root_key:
        await _follow_root_key(config, ports, vault, previous)
    is_new = previous is not None and previous.root_access != present.root_access
    await _set_root_access(ports, present.root_access, is_new=is_new)
    if present != previous:
        await trio.to_thread.run_sync(files.write, PREVIOUS_NAME, msgspec.json.encode(present))


async def _follow_root_key(config: NodeConfig, ports: Ports, vault: Vault, previous: _Configured | None) -> None:
    former = await ports.registry.scan(queries.current_root_key)
    first = former and queries.credential(ports.registry.view(), AccessKey(former.root_id))
    if config.access_key is None or config.secret_key is None or former is None or first is None:
        return
    name = AccessKey(config.access_key)
    secrets = vault.accepted(former.access_key, former.sealed_secret, ports.clock.now())
    digest = await digest_of_key(first, name, config.secret_key)
    is_known = digest in first.configured_digests
    if (former.access_key, *secrets) == (name, config.secret_key):
        if not is_known:  # the cluster was created with it
            await _propose(ports, ReplaceRootKey(name, name, b"", vault.generation, digest))
        return
    if previous is None:
        return
    present = vault.open(former.access_key, former.sealed_secret)
    if is_known and previous.root_key != _root_digest(previous.salt, former.access_key, present):
        log.warning("root_key.outdated", access_key=name, note=str(Message("minio_access.root-key-outdated")))
        return
    if (record := await command_to_record(ports, vault, former)) is not None:
        await _propose(ports, record)
    sealed = vault.seal(name, config.secret_key, ports.entropy.token(NONCE_BYTES))
    await _propose(ports, ReplaceRootKey(former.access_key, name, sealed, vault.generation, digest))
    log.warning("root_key.replaced", access_key=name, note=str(Message("minio_access.root-key-replaced")))
    if name != former.access_key:
        log.warning("root_key.renamed", former=former.access_key, note=str(Message("minio_access.root-key-renamed")))


def _root_digest(salt: bytes, access_key: str | None, secret: str) -> bytes:
    return hmac.digest(salt, f"{access_key}\n{secret}".encode(), "sha256")


async def _propose(ports: Ports, command: ReplaceRootKey) -> None:
    try:
        await ports.registry.propose(command)
    except Rejected as refusal:
        if refusal.reason is Reason.ACCESS_KEY_EXISTS:
            why = Message("minio_access.root-key-taken", access_key=command.access_key)
            raise Rejected(refusal.reason, why) from refusal
        if refusal.reason in (Reason.KEYS_ROTATED, Reason.RIGHTS_CHANGED):
            raise Unavailable(message_of(refusal)) from refusal
        raise


async def _set_root_access(ports: Ports, variable: str, *, is_new: bool) -> None:
    """`off` holds at every start. `on` holds only when it is new, because another node may have closed the access."""
    is_open = queries.settings(ports.registry.view()).root_access is RootAccess.ON
    if refuses_root(variable):
        if is_open:
            await ports.registry.propose(ChangeSettings(root_access=RootAccess.OFF))
    elif not is_open and variable and is_new:
        await ports.registry.propose(ChangeSettings(root_access=RootAccess.ON))
    elif not is_open:
        log.warning("root_access.off", note=str(Message("minio_access.root-stays-refused")))


def _configured(config: NodeConfig, previous: _Configured) -> _Configured:
    """A start without a root key keeps the previous digest. Otherwise the same key would count as new afterwards."""

    def digest(secret: bytes) -> bytes:
        return secret and hmac.digest(previous.salt, secret, "sha256")

    secret = config.secret_key
    root_access = config.minio_restrictions.get(ROOT_ACCESS, "")
    root_digest = previous.root_key if secret is None else _root_digest(previous.salt, config.access_key, secret)
    return _Configured(previous.salt, root_digest, root_access, digest(config.minio_kms_secret))


def _read_previous(config: NodeConfig, files: Files) -> _Configured | None:
    """None: this is the node's first start with `minio_access`. Raises Rejected."""
    path = config.data / PREVIOUS_NAME
    try:
        return msgspec.json.decode(files.read(PREVIOUS_NAME), type=_Configured)
    except FileNotFoundError:
        return None
    except (OSError, msgspec.DecodeError, UnicodeDecodeError) as error:
        why = Message("minio_access.previous-unreadable", path=path, why=str(error))
        raise Rejected(Reason.INVALID_COMMAND, why) from error
