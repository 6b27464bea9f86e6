"""Applies what a file declares, at each start of a node.

Invariant: nothing here stops a node or delays it for long. Without a majority, or while a node has older software, it
is tried again and again; a fault in the file is one line of the log, and nothing is added then. No secret is logged.
"""

import os
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any, Final

import structlog
import trio

from mys3d import limits
from mys3d.admin.calls import ApplyResult, DeclaredOutcome
from mys3d.admin.declared.apply import apply_state
from mys3d.admin.declared.file import DeclaredFile, read_declared
from mys3d.admin.declared.secret_files import write_secret
from mys3d.admin.declared.state import Bucket, Key, read_state
from mys3d.admin.transfer.targets import ensure_webhook
from mys3d.auth.vault import Vault
from mys3d.config import NodeConfig, Problem
from mys3d.config.record import Webhook
from mys3d.duties.duty import own_name
from mys3d.duties.monitoring.file_warnings import IGNORED, REFUSED
from mys3d.errors import OutcomeUnknown, Rejected, Unavailable
from mys3d.messages import Message
from mys3d.model.names import AccessKey
from mys3d.model.problems import Kind, Template
from mys3d.ports import Ports
from mys3d.registry import queries
from mys3d.registry.commands import ChangeSettings
from mys3d.registry.declared import managed

_CONFIGURATION: Final = "s3.buckets"

log = structlog.get_logger("mys3d.node")


def sources_of(config: NodeConfig) -> list[DeclaredFile]:
    """What is declared: by the file, and by the configuration for buckets that the file does not name."""
    file = [] if config.apply is None else [read_declared(config.apply, os.environ)]
    named = _buckets_of(file)
    buckets = {"buckets": {name: {"public": access} for name, access in config.buckets if name not in named}}
    state = replace(read_state(buckets), yields=True)
    return [DeclaredFile(_CONFIGURATION, (), buckets, state, ()), *file] if buckets["buckets"] else file


def without_declared(config: NodeConfig, sources: list[DeclaredFile]) -> NodeConfig:
    """The configuration without a bucket that is declared: made before, it would stay without what is said of it."""
    return replace(config, bucket=None) if config.bucket in _buckets_of(sources) else config


def _buckets_of(sources: list[DeclaredFile]) -> set[str]:
    """With a fault in its file none is added."""
    return {
        thing.name for each in sources if not each.problems for thing in each.state.things if isinstance(thing, Bucket)
    }


async def declare(
    sources: list[DeclaredFile], ports: Ports, vault: Vault, *, task_status: trio.TaskStatus[None]
) -> None:
    await add_declared(sources, ports, vault, task_status=task_status)
    for each in sources:
        if each.name != _CONFIGURATION:
            await _review(Path(each.name), ports, vault)


async def add_declared(
    sources: list[DeclaredFile], ports: Ports, vault: Vault, *, task_status: trio.TaskStatus[None]
) -> None:
    """Add what is missing. The task counts as started once everything was tried, or when it has to wait."""
    has_waited = False
    for declared in sources:
        _log_faults(declared, declared.problems, ports)
        while not declared.problems:
            try:
                await _add(declared, ports, vault)
                break
            except (Unavailable, OutcomeUnknown) as error:
                if not has_waited:
                    log.warning("what is declared is added later", by=declared.name, why=str(error))
                    task_status.started()
                has_waited = True
                await trio.sleep(limits.membership_tick_seconds)
            except (Rejected, OSError) as error:
                log.error("not everything that is declared was added", by=declared.name, why=str(error))
                _warn(declared, ports, REFUSED, reason=error)
                break
    if not has_waited:
        task_status.started()


async def _review(path: Path, ports: Ports, vault: Vault) -> None:
    """End the warning about the file once it is the one that the cluster has, as after it was replaced and applied."""
    while any(each.kind == Kind.FILE_NOT_APPLIED for each in ports.warnings.all()):
        await trio.sleep(limits.declared_review_seconds)
        declared = await trio.to_thread.run_sync(read_declared, path, os.environ)
        state = managed(ports.registry.view())
        if declared.problems or not 0 < declared.state.revision == state.finished == state.revision:
            continue
        try:
            done = await apply_state(ports, vault, declared.state, partial(_save, declared), dry_run=True)
        except (Unavailable, Rejected) as error:
            log.info("the file is compared later", file=declared.name, why=str(error))
            continue
        if done.outcome is DeclaredOutcome.UNCHANGED:
            ports.warnings.replace(Kind.FILE_NOT_APPLIED, ())


def _log_faults(declared: DeclaredFile, problems: Sequence[Problem], ports: Ports) -> None:
    for problem in problems:
        log.error("nothing of the file was added", where=problem.where, why=problem.message)
    if problems:
        _warn(declared, ports, REFUSED, reason=problems[0].message)


def _warn(declared: DeclaredFile, ports: Ports, template: Template, **values: object) -> None:
    """Only where a managed file is involved: other files have never had a warning."""
    is_managed = declared.document.get("managed") or managed(ports.registry.view()).revision
    if is_managed and declared.name != _CONFIGURATION:
        ports.warnings.put(template.problem(own_name(ports), ports.clock.now(), file=declared.name, **values))


async def enforce_settings(wanted: Mapping[str, Any], ports: Ports, *, task_status: trio.TaskStatus[None]) -> None:
    """Give the cluster the settings for encryption that this node is configured with. The task counts as started as
    `add_declared` does."""
    has_waited = False
    while changes := {
        name: value for name, value in wanted.items() if getattr(queries.settings(ports.registry.view()), name) != value
    }:
        try:
            await ports.registry.propose(ChangeSettings(**changes))
            log.info("settings of the cluster were changed as this node is configured", **changes)
            break
        except (Unavailable, OutcomeUnknown) as error:
            if not has_waited:
                log.warning("settings for encryption reach the other nodes later", why=str(error), **changes)
                task_status.started()
            has_waited = True
            await trio.sleep(limits.membership_tick_seconds)
    if not has_waited:
        task_status.started()


async def add_webhooks(
    webhooks: tuple[Webhook, ...], ports: Ports, vault: Vault, *, task_status: trio.TaskStatus[None]
) -> None:
    """Define the targets that MinIO's variables name. The task counts as started as `add_declared` does."""
    left = [each for each in webhooks if not await _is_settled(each, ports, vault)]
    task_status.started()
    while left:
        await trio.sleep(limits.event_pause_seconds_max)
        left = [each for each in left if not await _is_settled(each, ports, vault)]


async def _is_settled(webhook: Webhook, ports: Ports, vault: Vault) -> bool:
    try:
        await ensure_webhook(ports, vault, webhook.name, webhook.address, webhook.token)
    except (Unavailable, OutcomeUnknown) as error:
        log.info("a webhook is added later", target=webhook.name, why=str(error))
        return False
    except Rejected as error:
        log.error("a webhook was not added", target=webhook.name, why=str(error))
    return True


async def _save(declared: DeclaredFile, key: Key, secret: str) -> None:
    if key.new_secret_file:
        path = Path(declared.name).parent / key.new_secret_file
        if kept := await trio.to_thread.run_sync(write_secret, path, secret):
            log.warning("the file of a new secret had another one", file=str(path), kept_in=str(kept))


async def _add(declared: DeclaredFile, ports: Ports, vault: Vault) -> None:
    """Raises Rejected, Unavailable, OutcomeUnknown, OSError."""
    state = declared.state
    secretless = [each for each in state.things if isinstance(each, Key) and each.has_no_secret]
    wanted = replace(state, things=[each for each in state.things if each not in secretless])
    done = await apply_state(ports, vault, wanted, partial(_save, declared))
    _log_faults(declared, [declared.problem_of(fault) for fault in done.faults[: limits.declared_faults_max]], ports)
    if done.outcome is DeclaredOutcome.IGNORED:
        log.warning("the file is older than the cluster's, and is ignored", revision=state.revision, has=done.revision)
        _warn(declared, ports, IGNORED, revision=state.revision)
    elif not (state.revision and done.faults):
        _log_result(declared, done, secretless, ports)


def _log_result(declared: DeclaredFile, done: ApplyResult, secretless: list[Key], ports: Ports) -> None:
    for thing in done.added:
        log.info("added", declared=thing)
    for each in done.changed:
        log.info("changed", declared=each.thing, field=each.field, before=each.here, after=each.declared)
    if declared.state.revision and done.outcome is DeclaredOutcome.APPLIED:
        log.info("the file is applied", revision=done.revision)
    is_file = declared.name != _CONFIGURATION
    remedy = str(Message("start.apply-file", file=declared.name)) if is_file else "create it with an S3 client"
    view = ports.registry.view()
    if new := [each.name for each in secretless if queries.credential(view, AccessKey(each.name)) is None]:
        log.warning("these keys have no secret yet, and no file for one", keys=new, remedy=remedy)
    if done.deleted:
        remedy = "see the manual's page on the declared file" if declared.state.revision else remedy
        log.info("was deleted here, and stays away", declared=done.deleted, remedy=remedy)
    if done.differences and is_file:
        show = Message("start.compare-file", file=declared.name)
        log.info("some things differ from the file, and stay as they are", show=str(show))
