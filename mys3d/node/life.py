"""What a node consists of, and in which order it starts and stops.

Parts are the drivers: network, consensus, blobs. Ports are what requests and duties see of them. Duties are the work
in the background: a new one is a line in `Node._background`.
Invariant: up, the parts start one after the other, then the duties, then the front. Down, the front answers what is in
flight, leadership is handed over, then duties and parts end.
"""

import time
from collections.abc import Callable, Sequence
from contextlib import aclosing
from dataclasses import replace
from functools import partial
from pathlib import Path

import msgspec
import structlog
import trio

from mys3d import limits
from mys3d.admin.access.console_links import Links
from mys3d.admin.monitoring import bucket_traffic
from mys3d.admin.monitoring.alerts import ProblemMetrics, survey
from mys3d.admin.monitoring.live import own_part
from mys3d.admin.services import Services as AdminServices
from mys3d.admin.topology.capacity import Configured, announcing_late_disks
from mys3d.admin.topology.greeting import greeting
from mys3d.admin.transfer.backup_status import measure_backups
from mys3d.api.services import Services
from mys3d.audit.log import AuditLog
from mys3d.auth.admission import announce_machine
from mys3d.auth.keychain import Keychain
from mys3d.auth.logins import SharedLogins
from mys3d.auth.transit import Transit
from mys3d.auth.vault import Vault
from mys3d.blobs.compaction import Hours
from mys3d.blobs.store import BlobStore
from mys3d.brokers.publisher import BrokerPublisher
from mys3d.config.minio_access import is_browser_off
from mys3d.consensus.consensus import Consensus
from mys3d.consensus.identity import Life
from mys3d.consensus.machine import MACHINE
from mys3d.console.frame.parts import Parts as Console
from mys3d.console.frame.reach import probe_routes
from mys3d.console.routes import console_routes
from mys3d.disks import devices
from mys3d.duties.buckets.access_logs import AccessLogs
from mys3d.duties.buckets.changed_keys import ChangedKeys
from mys3d.duties.buckets.inventories import inventories
from mys3d.duties.buckets.lifecycle import lifecycle
from mys3d.duties.carrier import CarriedBodies
from mys3d.duties.clock import Timekeeping
from mys3d.duties.duty import Duty, run_duties
from mys3d.duties.events.delivery import Events
from mys3d.duties.gc.collector import Collector, Epochs
from mys3d.duties.gc.emptying import Emptying
from mys3d.duties.gc.reclaim import Reclaimer
from mys3d.duties.membership.changes import Membership
from mys3d.duties.membership.full_nodes import full_nodes
from mys3d.duties.membership.key_rotation import rotation
from mys3d.duties.monitoring.alerts import QUESTION, Alerts
from mys3d.duties.monitoring.bucket_counters import BucketCounters
from mys3d.duties.monitoring.chart_file import ChartFile
from mys3d.duties.monitoring.disk_forecast import Filling
from mys3d.duties.monitoring.key_uses import KeyUses
from mys3d.duties.monitoring.node_warnings import (
    Served,
    certificates,
)
from mys3d.duties.monitoring.recent_requests import Recent
from mys3d.duties.monitoring.registry_comparison import Comparison
from mys3d.duties.monitoring.request_history import History
from mys3d.duties.monitoring.usage import Usage
from mys3d.duties.repair.copies import MissingCopies
from mys3d.duties.repair.disk_check import DiskCheck
from mys3d.duties.repair.disk_copies import DiskCopying
from mys3d.duties.repair.scrub import Scrub
from mys3d.duties.replication.scheduler import Replicator
from mys3d.duties.service import Service, own_status
from mys3d.duties.window import Timing, is_closed, must_wait, opened_at
from mys3d.engine.budget import BufferBudget
from mys3d.errors import OutcomeUnknown, Reason, Rejected, Unavailable
from mys3d.health.recent_space import RecentSpace
from mys3d.health.reports import collect_reports
from mys3d.iam.front import serve
from mys3d.importer.duty import Importing
from mys3d.importer.takeover.run import Takeover
from mys3d.messages import Message
from mys3d.minio.bearer import scraper
from mys3d.minio.front import serve as serve_minio
from mys3d.minio.metrics import PAGES
from mys3d.model.access import Authority
from mys3d.model.admin_calls import RUN_BYTES
from mys3d.model.names import NodeId
from mys3d.node import duty_lists
from mys3d.node.backup_processes import BackupProcesses, Directories
from mys3d.node.bootstrap import become_ready, wait_to_open
from mys3d.node.declaring import add_webhooks, declare, enforce_settings, sources_of, without_declared
from mys3d.node.files import ALERTS_FILE, CHARTS_FILE, FILLING_FILE, SCRUB_FILE, NoteFile, announced
from mys3d.node.gateways import machine
from mys3d.node.gateways.desk import Parts
from mys3d.node.gateways.pool import Pool
from mys3d.node.host_checks import HostChecks
from mys3d.node.identity import founding, rejoining
from mys3d.node.identity.acquaintances import Acquaintances
from mys3d.node.inbound import Inbound
from mys3d.node.marking import Marking, marks_of
from mys3d.node.mirrors.labelling import Labelling
from mys3d.node.mirrors.metadata import Metadata
from mys3d.node.mirrors.placing import Placing
from mys3d.node.offline.doctor import advice
from mys3d.node.quiet import Quiet
from mys3d.node.services import endpoint_of, issuers_of, services_of, settings_of
from mys3d.node.verdicts import Verdicts
from mys3d.node.waking import Waking
from mys3d.node.world import MachineClock, MachineEntropy
from mys3d.objects.listeners import Listeners
from mys3d.operations.control import serve as serve_control
from mys3d.operations.sites import serve as serve_site
from mys3d.peers import pki
from mys3d.peers.bulk import Bulk
from mys3d.peers.identity import Identity
from mys3d.peers.join import token_for
from mys3d.peers.network import PeerNetwork
from mys3d.ports import Mirrors, Ports
from mys3d.ports.downloads import Downloads
from mys3d.runtime.buffers import Buffers
from mys3d.web import admin_keys, in_flight
from mys3d.web import takeover as takeover_front
from mys3d.web.admin_guard import Guard
from mys3d.web.app import admin_app, s3_app
from mys3d.web.certificate import Certificate, checked_certificate
from mys3d.web.client import HttpClient
from mys3d.web.forwarded import Proxies
from mys3d.web.health import Health
from mys3d.web.metrics import Scrape
from mys3d.web.minio_metrics import MinioScrape
from mys3d.web.refusal import refuse_while_starting
from mys3d.web.relay import relay
from mys3d.web.serve import Bound, serve_front
from mys3d.web.signpost import Signpost

log = structlog.get_logger("mys3d.node")


class RunningNode(msgspec.Struct, frozen=True):
    """A node that has begun to serve."""

    name: str
    node: NodeId
    bound: Bound
    greeting: tuple[str, ...] = ()  # what it says of its disks
    data: Path | None = None  # its first current mirror, which may not be the one that it started from


Ready = Callable[[RunningNode], None]


class Restarting(Exception):
    """The node has stopped gracefully, and is to start again: someone has asked for that."""


class Node:
    """Everything of one node, wired up. `stop` begins its shutdown."""

    pool: Pool | None = None  # None: there are no gateways
    is_restarting = False
    is_held = False  # the ports opened before MinIO's variables were applied, so this run accepts no access key
    has_cleaned_up = False  # after the backups of its last run

    def __init__(self, metadata: Metadata, identity: Identity, blobs: BlobStore, stop: trio.Event, life: Life) -> None:
        config, store = metadata.config, metadata.mirrors.store
        self.metadata, self.files = metadata, metadata.keeper
        clock, entropy = MachineClock(), MachineEntropy()
        identity = identity.at(founding.addresses_of(config).peers)
        self.config, self.identity, self.stop, self.store = config, identity, stop, store
        self.begun, self.announced, self.run_name = trio.Event(), trio.Event(), entropy.token(RUN_BYTES).hex()

        # Parts
        inbound, self.buffers, self.blobs = Inbound(), Buffers(), blobs
        bulk = Bulk(self.buffers, entropy, has_plain=config.peers_bulk == "plain", keeps_tls=config.peers_bulk == "tls")
        marks = marks_of(metadata.stamper.history, self.run_name.encode())
        self.network = PeerNetwork(identity, inbound, inbound, clock, entropy, config.peers_bind, bulk, marks)
        self.network.look_at(config.peer_hints)
        self.consensus = self._make_consensus(clock, entropy, life)
        self.changed_keys = ChangedKeys(self.consensus)  # first: a listener that fails hides entries from later ones

        # Ports
        bare = Ports(identity.node, self.consensus, blobs, self.network, clock, entropy, disks=blobs.disks)
        bare = replace(bare, shards=blobs.shards, order=blobs.order, downloads=Downloads(buffers=self.buffers))
        blobs.is_quiet, self.network.is_quiet = Quiet(bare), self._may_ping_less
        bare = replace(bare, is_quiet=blobs.is_quiet, takeover=lambda: self.takeover)
        self.marking = Marking(bare, metadata, marks, self.network.announce)
        self.carried = CarriedBodies(bare)
        self.audit = AuditLog(metadata.keeper.audit_folder, self.consensus, clock, metadata.keeper.has_given_up)
        self.labelling = Labelling(bare, metadata.keeper, lambda: metadata.stamper.inner_paths)
        self.placing = Placing(bare, metadata.keeper, metadata.mirrors, self.audit, self.labelling.renew_data_directory)
        self.host_checks = HostChecks(bare, metadata, blobs)
        bare = replace(bare, disk_labels=self.labelling.labels, predict_warnings=self.host_checks.predict)
        self.backups = BackupProcesses(self._directories, self._may_back_up)
        bare = replace(bare, carrier=self.carried, mirrors=self._mirrors, backups=self.backups)
        self.missing = MissingCopies(bare)
        self.audit.follow(self.consensus)
        self.http = HttpClient()
        vault = Vault(identity.cluster_key)
        bare = replace(bare, minio_kms_secret=config.minio_kms_secret, compatibility=config.compatibility)
        if config.kms is not None:
            bare = replace(bare, key_server=Transit(self.http, config.kms, SharedLogins(bare, vault, config.kms)))
        self.ports = ports = replace(
            bare, repairs=self.missing, audit=self.audit, http=self.http, publisher=BrokerPublisher
        )

        # Duties
        note = NoteFile(self.files, SCRUB_FILE)
        self.scrub = Scrub(ports, note.load, note.save)
        self.keys = Keychain(identity.node, identity.key, identity.cluster_key, identity.authority, vault)
        self.acquaintances = Acquaintances(ports, identity, self.keys, self.network, self.consensus, stop.set)
        self._watch()
        self.key_uses, self.usage, self.history = KeyUses(), Usage(ports), History(ports, self.filling)
        self.access_logs, self.own_budget = AccessLogs(), BufferBudget()  # of objects that the store writes itself
        self.recent, self.bucket_counters = Recent(clock, config.slow_request_ms), BucketCounters()
        self.listeners = Listeners()
        self.listeners.follow(ports.registry)
        self._make_collectors()
        self.membership = Membership(self.ports, self.missing, limits.leave_notice_seconds)
        self._make_transfers()
        self.timekeeping = Timekeeping(ports, self.keys.vault)
        self.duties, self.outward_duties = self._background(), self._outward()
        service = Service(ports, self.missing, self.scrub, self.reclaimer.answering(self._tell))
        inbound.attach(service, self.consensus, self.network.address_of)

    def _make_consensus(self, clock: MachineClock, entropy: MachineEntropy, life: Life) -> Consensus:
        return Consensus(
            self.identity.node,
            self.metadata.mirrors.journal(),
            self.store,
            MACHINE,
            self.network,
            clock,
            entropy,
            [self.identity.node] if founding.is_founder(self.identity) else [],
            life=life,
            log_keep_entries=self.config.log_keep_entries,
        )

    def _may_ping_less(self) -> bool:
        return self.consensus.ticker.idle_seconds() >= limits.idle_ping_after_seconds or self.blobs.is_quiet()

    def _make_collectors(self) -> None:
        """Make what frees the space of deleted blobs."""
        self.collector = Collector(self.ports, self.missing)
        self.reclaimer = Reclaimer(self.ports, self.collector, self._busy_seconds)

    def _make_transfers(self) -> None:
        """Make what copies objects to and from other stores."""
        self.replicator = Replicator(self.ports, self.keys.vault)
        self.importing = Importing(self.ports, self._services())
        folder = self.config.named_data if self.config.has_takeover else None
        self.takeover: Takeover = Takeover(self.ports, self.importing, folder)

    def _watch(self) -> None:
        """Make what finds warnings, and what sends problems."""
        ports = self.ports
        disks, alerts = NoteFile(self.files, FILLING_FILE), NoteFile(self.files, ALERTS_FILE)
        self.filling = Filling(ports, disks.load, disks.save)
        problems = partial(survey, ports, self.missing, self.scrub)
        self.alerts = Alerts(ports, self.keys.vault, problems, alerts.load, alerts.save)
        self.certificates: dict[str, Certificate | None] = {}  # by port, once the ports are open
        has_any = bool(self.config.certificate or self.config.admin_certificate)
        self.issuers = issuers_of(self.config, ports.clock)
        self.expiry = certificates(ports, self._served, has_any=has_any)

    def _directories(self) -> Directories:
        """Ask this before each use: `self.config` names the disks of the start, which may have failed since."""
        blobs, mirrors, config = self.blobs.usage().directories, self.metadata.mirrors.places, self.config
        in_service = [path for each in mirrors for path in (each.journal.parent, each.registry)]
        in_service += [Path(each.path) for each in blobs if not each.offline]
        known = [config.named_data, config.named_registry, *(Path(each.path) for each in blobs)]
        return Directories(mirrors, in_service, [path for path in known if path not in in_service])

    def _mirrors(self) -> Mirrors:
        return replace(self.placing.report(), rolled_back_at=self.metadata.stamper.rolled_back_at)

    def _folders(self) -> list[Path]:
        """The directories in service, by which `Spindles` knows their disks."""
        mirrors = [path for each in self.metadata.mirrors.places for path in (each.journal.parent, each.registry_disk)]
        return [*mirrors, *(directory.folder for directory in self.blobs.directories if directory.offline is None)]

    def _read_registry(self) -> tuple[Path, Path]:
        read = self.metadata.mirrors.places[0]
        return read.registry_disk, read.registry

    def _advice(self) -> list[str]:
        """For a thread."""
        in_service = trio.from_thread.run_sync(self._directories).in_service
        return [*(each.paragraph for each in self.host_checks.problems), *advice(self.metadata.config, in_service)]

    def _warn_of_unused_drives(self, directories: Sequence[Path]) -> None:
        """With a mistyped path, a declaration would silently have no effect."""
        for name, declared in (("drives", self.config.drives), ("disk_classes", self.config.disk_classes)):
            for path, _ in declared:
                if not any(devices.is_within(each, path) for each in directories):
                    log.warning(f"a path in node.{name} contains no directory that is in service", path=str(path))

    def _may_back_up(self) -> bool:
        """A copy pauses the schedules of its original first."""
        return self.has_cleaned_up and not self.stop.is_set() and self.marking.history_is_known.is_set()

    def _served(self) -> list[Served]:
        return [each.served(port) for port, each in self.certificates.items() if each is not None]

    async def _tell(self, question: bytes) -> bytes:
        """Answer what another node asks this one."""
        if question.startswith(QUESTION):
            return await self.alerts.answer(question)
        if question.startswith(bucket_traffic.QUESTION):
            return bucket_traffic.answer(self.bucket_counters, question)
        return await own_part(self.ports, self.history, self.recent, question)

    def _outward(self) -> list[Duty]:
        """The work that sends requests to targets."""
        presence = self.replicator.presence
        events = Events(self.ports, self.keys.vault)
        return [self.replicator.duty, presence.duty, lifecycle(self.ports, presence.removable), events.duty]

    def _background(self) -> list[Duty]:
        """The work that goes on beside requests."""
        return [
            *self.missing.duties,
            self.carried.duty,
            self.placing.duty,
            self.labelling.duty,
            announcing_late_disks(self.ports, self._configured(), self.begun),
            self.placing.audit.duty,
            DiskCopying(self.ports, self.missing, self.scrub).duty,
            *duty_lists.with_notes(self.ports, self.missing, self.files),
            self.scrub.duty,
            DiskCheck(self.ports).duty,
            full_nodes(self.ports),
            *self.membership.duties,
            *duty_lists.of_registry(self.ports, self.missing, self.keys.vault),
            self.importing.duty,
            *self.takeover.duties,
            self.key_uses.duty(self.ports),
            self.usage.duty,
            self.access_logs.duty(self.ports, self.own_budget, self.keys.vault),
            inventories(self.ports, self.own_budget, self.keys.vault),
            Comparison(self.ports).duty,
            Epochs(self.ports).duty,
            self.collector.duty,
            Emptying(self.ports).duty,
            *self.reclaimer.duties,
            rotation(self.ports, self.keys, self.identity.certificate, self._new_authority),
            *self.acquaintances.duties,
            self.filling.duty,
            self.host_checks.duty,
            self.expiry,
            self.timekeeping.duty,
            *duty_lists.of_schedules(self.ports, self.issuers, self.keys.vault),
            self.alerts.duty,
        ]

    async def run(self, on_ready: Ready | None) -> None:
        """Serve until `stop` is set, then answer what is in flight, hand over leadership, and end.

        Raises Restarting when it is to start again.
        """
        async with aclosing(self.http), trio.open_nursery() as drivers:
            await self.scrub.remember()  # before a peer can ask for it
            await self.labelling.restore()
            await self.takeover.restore()
            note = NoteFile(self.files, CHARTS_FILE)
            charts = ChartFile(self.history, self.usage.trends, note.load, note.save)
            await charts.restore()
            await drivers.start(Waking(self.identity.node, self.files.spindles, self._folders, self._read_registry).run)
            await drivers.start(self.metadata.mirrors.run, self.ports.is_quiet)
            await drivers.start(self.network.run)
            await drivers.start(self.consensus.run)
            drivers.start_soon(self.marking.stop_if_refuted, self.config)
            drivers.start_soon(self.marking.run)
            drivers.start_soon(self.blobs.maintain, self._compaction_hours())
            drivers.start_soon(self.buffers.follow_demand)
            drivers.start_soon(self.audit.run)
            drivers.start_soon(self.ports.downloads.run)
            drivers.start_soon(run_duties, self.duties)
            drivers.start_soon(self.marking.run_outward, self.outward_duties)
            drivers.start_soon(self.history.run)
            drivers.start_soon(charts.run, partial(is_closed, self.ports))
            async with trio.open_nursery() as front:
                opened, is_open = trio.open_memory_channel[Bound](1)
                drivers.start_soon(self._begin, is_open, on_ready)
                self.is_held = await wait_to_open(self.config, self.files, self.identity, self.ports, self.begun)
                bound = await front.start(self._front)
                async with announced(self.config, self.files, founding.addresses_of(self.config), self.run_name):
                    self.announced.set()
                    await opened.send(bound)  # commands find the node as soon as it says that it serves
                    await self.backups.clean_up()
                    self.has_cleaned_up = True
                    await self.stop.wait()
                self.listeners.close()
            await self._write_logs()
            await self.carried.finish()
            await self.timekeeping.finish()
            await self.consensus.hand_over()
            await self.marking.finish()
            await charts.save()
            drivers.cancel_scope.cancel()
        if self.acquaintances.is_removed:
            await trio.to_thread.run_sync(rejoining.note_removal, self.metadata.config.data)
            ending = "start.left" if self.membership.was_asked_to_leave else "start.removed"
            raise Rejected(Reason.NO_SUCH_MEMBER, Message(ending, data=self.config.data))
        if self.is_restarting:
            raise Restarting

    def _compaction_hours(self) -> Hours:
        return Hours(partial(must_wait, self.ports, Timing.FREES_SPACE), lambda: opened_at(self.ports) is not None)

    async def _write_logs(self) -> None:
        """Lines that wait would be lost with this process."""
        with trio.move_on_after(limits.access_log_stop_seconds):
            try:
                await self.access_logs.write(self.ports, self.own_budget, self.keys.vault)
            except (Unavailable, OutcomeUnknown) as error:
                log.warning("access_logs.lost", why=str(error))

    def restart(self) -> None:
        """Stop gracefully and start again. Unless it is stopping already: then it ends."""
        self.is_restarting = self.is_restarting or not self.stop.is_set()
        self.stop.set()

    @property
    def _serves_after_restart(self) -> bool:
        return self.is_held or self.takeover.is_pending

    async def _begin(self, is_open: trio.MemoryReceiveChannel[Bound], on_ready: Ready | None) -> None:
        """Say that this node is ready, as soon as it is."""
        sources = await trio.to_thread.run_sync(sources_of, self.config)
        config = without_declared(self.config, sources)
        known, files, local = self.acquaintances, self.files, self.files.local_disks
        name = await become_ready(config, self.identity, self.ports, self.keys, known, self.consensus, local, files)
        await trio.to_thread.run_sync(self.files.copy_files)
        await self.placing.begin()
        if config.drives or config.disk_classes:
            await trio.to_thread.run_sync(self._warn_of_unused_drives, self._directories().in_service)
        await self.host_checks.begin()
        await self.marking.begin()
        async with trio.open_nursery() as later:
            later.start_soon(announce_machine, self.ports, config.machine)
            await later.start(enforce_settings, config.enforced_settings, self.ports)
            await later.start(add_webhooks, config.webhooks, self.ports, self.keys.vault)  # the file may name them
            if not self.takeover.is_pending:  # as at MinIO's next start, they only add what its volume lacks
                await later.start(declare, sources, self.ports, self.keys.vault)
            self.begun.set()
            bound = await is_open.receive()
            if self._serves_after_restart:  # so no part of this run has to change its answers
                if self.takeover.is_pending:
                    await self.takeover.complete(self._admin_services())
                self.restart()
                return
            log.info("ready", node=self.identity.node, s3=bound.s3, admin=bound.admin)
            if on_ready is not None:
                on_ready(RunningNode(name, self.identity.node, bound, greeting(self.ports), self.metadata.config.data))

    async def _front(self, *, task_status: trio.TaskStatus[Bound]) -> None:
        """The S3 port and the admin port."""
        config, services = self.config, self._services()
        health = self._health()
        signpost = Signpost(founding.console_of(config), config.admin_endpoint)
        status = partial(own_status, self.ports, self.missing, self.scrub)
        stored, newest = lambda: self.acquaintances.identity.cluster_key, lambda: self.keys.cluster_key
        guard = Guard(stored, self.run_name, self.ports.clock.now, next_key=newest)
        parts = self._admin_services()
        answer = partial(serve_minio, services, parts, partial(serve_control, services, partial(serve, services)))
        # A site has a host name of its own, so its scripts reach nothing else.
        front = partial(serve_site, replace(services, sandboxes_pages=False), answer)
        front_now = takeover_front.refuse if self.takeover.is_pending else front
        minio = MinioScrape(
            lambda path: PAGES[path](parts), partial(scraper, services), config.metrics_token, config.s3_metrics_open
        )
        proxies = Proxies(config.proxies) if config.proxies else None
        s3_port = "https" if config.certificate else "http", config.s3_bind.port, config.public_endpoint
        address, is_off = config.admin_endpoint or "", is_browser_off(config.minio_restrictions)
        console = Console(answer, services, parts, *s3_port, address, config.openid, is_off)
        problems = ProblemMetrics(self.ports, self.missing, self.scrub)
        measures = (self.usage.measure, problems.measure, partial(measure_backups, self.ports))
        await self._load_certificates()
        await serve_front(
            s3_app(
                refuse_while_starting if self.is_held else front_now,
                health,
                signpost,
                config.domains,
                proxies=proxies,
                minio=None if self.is_held else minio,
                recent=self.recent,
                websites=config.websites,
                probe=probe_routes(services),
                counters=self.bucket_counters,
            ),
            str(config.s3_bind),
            admin_app(
                parts.answer,
                guard,
                health,
                Scrape(status, config.metrics_token, config.metrics_open, measures),
                note=self.audit.note,
                pages=None if self.is_held else console_routes(console),
                transfers=refuse_while_starting if self.is_held else partial(relay, partial(serve, services)),
                admit_key=admin_keys.admit_nobody if self.is_held else partial(admin_keys.admit, services, parts),
                proxies=proxies,
                counters=self.bucket_counters,
            ),
            str(config.admin_bind),
            shutdown=self.stop,
            certificate=self.certificates["s3"],
            admin_certificate=self.certificates["admin"],
            lender=self._gateways(services),
            task_status=task_status,
        )

    def _health(self) -> Health:
        events = self.begun, self.announced, self.stop
        health = Verdicts(self.ports, self.missing, self.scrub, *events, self.membership.is_departing).health()
        return takeover_front.unready(health) if self.takeover.is_pending else health

    async def _load_certificates(self) -> None:
        self.certificates["s3"] = await checked_certificate(self.config.certificate)
        # The node's own certificate never changes, and the mirror that it is read from may fail later.
        files, is_renewable = self.metadata.config.admin_certificate, self.config.certificate is not None
        self.certificates["admin"] = await checked_certificate(files, is_renewable=is_renewable)
        self.expiry.wake()

    def _services(self) -> Services:
        return replace(
            services_of(settings_of(self.config), self.ports, BufferBudget(buffers=self.buffers), self.keys.vault),
            issuers=self.issuers,
            key_uses=self.key_uses,
            access_logs=self.access_logs,
            listeners=self.listeners,
            space=RecentSpace(partial(collect_reports, self.ports, self.missing, self.scrub)),
        )

    def _gateways(self, services: Services) -> Pool | None:
        if self.config.gateways == 0 or not machine.IS_SUPPORTED or self._serves_after_restart:
            return None
        parts = Parts(self.ports, services, self.audit, self.recent, self.blobs, self.bucket_counters)
        self.pool = Pool(self.config, parts, self.store)
        return self.pool

    def _busy_seconds(self) -> float:
        """For how long the oldest request has been running, here or in a gateway."""
        oldest: float = min([in_flight.ended_before(), *(self.pool.ended_before() if self.pool else ())])
        return time.monotonic() - oldest

    def _admin_services(self) -> AdminServices:
        """What the calls of the admin API may use."""

        def join_token(secret: bytes) -> str:
            return token_for(self.keys.authority, secret, founding.addresses_of(self.config).peers).text()

        return AdminServices(
            self.ports,
            self.missing,
            self.scrub,
            self.keys,
            self.consensus,
            self.config.region,
            self._new_authority,
            join_token,
            self._advice,
            self.usage,
            self.restart,
            Links(founding.console_address(self.config)),
            self.history,
            self.recent,
            self.reclaimer,
            configured=self._configured(),
            use_data_directory=self.placing.use_data_directory,
            confirm_move=self.placing.confirm_move,
            accept_rollback=self.marking.accept_rollback,
            endpoint=endpoint_of(self.config),
            changed_keys=self.changed_keys,
            bucket_counters=self.bucket_counters,
        )

    def _configured(self) -> Configured:
        weights = {str(path): given for path, given in self.config.blobs if given is not None}
        return Configured(str(self.config.named_data), self.config.capacity_bytes, weights)

    def _new_authority(self) -> Authority:
        return pki.new_authority(self.identity.cluster_id, self.ports.clock.now())
