"""One machine whose directories d1, d2, ... pass for disks."""

import http.client
import shutil
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import replace
from functools import partial
from pathlib import Path

import trio
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from mys3d.config import BlobsFolder, NodeConfig
from mys3d.node import running
from mys3d.node.identity import founding, rebirth
from mys3d.node.life import Node
from mys3d.node.mirrors import starting
from mys3d.node.mirrors.keeper import Keeper
from mys3d.node.ownership.survey import survey_for
from mys3d.node.world import MachineClock, MachineEntropy
from tests.harness import waiting


class Box:
    """As `mys3d server ROOT/d{1...count}`."""

    def __init__(self, config: NodeConfig, root: Path, count: int) -> None:
        self.root, self.disks = root, [root / f"d{number}" for number in range(1, count + 1)]
        self.places = [self.disks[0], *(disk / "blobs" / "mirror" for disk in self.disks[1:])]
        self.nodes: list[Node] = []
        self._keepers: list[Keeper] = []
        self.config = replace(
            config,
            data=self.disks[0],
            registry_path=self.disks[0] / "registry",
            blobs=tuple(BlobsFolder(disk / "blobs", None) for disk in self.disks),
            state=root / "state",
            bucket="things",
        )

    def unplug(self, *numbers: int) -> None:
        """Leave an empty mount point."""
        for number in numbers:
            self.disks[number - 1].rename(self.root / f"away-{number}")
            self.disks[number - 1].mkdir()

    def plug(self, *numbers: int) -> None:
        for number in numbers:
            self.disks[number - 1].rmdir()
            (self.root / f"away-{number}").rename(self.disks[number - 1])

    def lose_note(self) -> None:
        shutil.rmtree(self.config.state)

    def with_lists(self, survive: int) -> Keeper:
        """Identity and lists, as a node leaves them; its journal is an empty file."""
        identity = founding.open_identity(self.config, MachineEntropy(), MachineClock())
        rebirth.life_of(self.places[0], identity)
        for place in self.places[1:]:
            shutil.copytree(self.places[0] / founding.JOURNAL_NAME, place / founding.JOURNAL_NAME, dirs_exist_ok=True)
        keeper = self.keeper()
        keeper.describe(self.places, survive, survive + 1, uses_home=True)
        keeper.record(tuple(map(keeper.place_of, self.places[: survive + 1])), {})
        keeper.unlock()
        return keeper

    def keeper(self, **changes: object) -> Keeper:
        """That of a new process; earlier ones have crashed."""
        for earlier in self._keepers:
            earlier.unlock()
        keeper = Keeper(starting.choose(replace(self.config, **changes)))
        self._keepers.append(keeper)
        keeper.open()
        return keeper

    def current(self) -> list[Path]:
        return survey_for(self.config).found.usable

    @asynccontextmanager
    async def running(self, **changes: object) -> AsyncIterator[Node]:
        ready = trio.Event()
        async with trio.open_nursery() as nursery:
            config = replace(self.config, **changes)
            nursery.start_soon(lambda: running.run_node(config, on_ready=lambda _: ready.set()))
            await ready.wait()
            yield self.nodes[-1]
            nursery.cancel_scope.cancel()

    async def put(self, key: str, body: bytes) -> None:
        assert (await trio.to_thread.run_sync(self._ask, "PUT", key, body))[0] == 200

    async def get(self, key: str) -> bytes | int:
        """The body, or the status of a failure."""
        status, body = await trio.to_thread.run_sync(self._ask, "GET", key, b"")
        return body if status == 200 else status

    def _ask(self, method: str, key: str, body: bytes) -> tuple[int, bytes]:
        config = self.config
        request = AWSRequest(method, f"http://{config.s3_bind}/things/{key}", data=body)
        S3SigV4Auth(Credentials(config.access_key, config.secret_key), "s3", config.region).add_auth(request)
        connection = http.client.HTTPConnection(*config.s3_bind, timeout=30)
        try:
            connection.request(method, f"/things/{key}", body, dict(request.headers))
            answer = connection.getresponse()
            return answer.status, answer.read()
        finally:
            connection.close()


until = partial(waiting.until, seconds=30, pause=0.01)
