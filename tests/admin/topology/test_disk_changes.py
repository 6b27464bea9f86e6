"""Disks are added, replaced and removed after a plan, by root only, under any of their names."""

import shutil
from contextlib import asynccontextmanager
from dataclasses import replace

import msgspec
import pytest
import trio

import mys3d.admin.services  # noqa: F401 (it imports all handlers)
from mys3d.admin import calls
from mys3d.admin.handlers import handler_of
from mys3d.admin.topology.capacity import Configured
from mys3d.admin.topology.disk_changes import _known, add_disks, list_disks
from mys3d.disks import devices
from mys3d.duties.duty import run_duties
from mys3d.duties.repair.disk_copies import DiskCopying
from mys3d.errors import Reason, Rejected, S3Error
from mys3d.filesystem import modes
from mys3d.limits import MIB
from mys3d.model.authors import Author
from mys3d.model.schedules import Schedule
from mys3d.ports import Mirror, Mirrors
from mys3d.registry import queries
from mys3d.registry.commands import ChangeSettings, PutSchedule
from tests.blobs.machine import Machine, take_offline
from tests.harness.waiting import until
from tests.messages.sentences import sentences
from tests.reports import directory, disk, machine, reports

COUNT = 8


async def test_the_list_has_every_member(make_grid, autojump_clock):
    grid = await make_grid(3)
    grid[1].blobs.usage = lambda: machine(2, out=[2])["disk"]
    grid.network.partition(grid.ids[2])
    found = await list_disks(grid[0].ports, grid[0].missing, grid[0].scrub)
    assert [(each.name, each.reachable) for each in found.nodes] == [("n1", True), ("n2", True), ("n3", False)]
    assert [(each.path, each.state) for each in found.nodes[1].disks] == [("/d1/blobs", "ok"), ("/d2/blobs", "offline")]


async def test_only_root_may_name_a_path_and_only_an_absolute_one(make_grid):
    node = (await make_grid(1))[0]
    parts = node.ports, node.missing, node.scrub, Configured()
    with pytest.raises(S3Error, match="Only root"):
        await add_disks(*parts, calls.AddDisks(("/d5",)), Author("ann"))
    with pytest.raises(Rejected, match="no disk is named"):
        await add_disks(*parts, calls.AddDisks(()))
    for path in ("d5", "", "/d\0", "/d" * 3000):
        with pytest.raises(Rejected, match="expected an absolute path"):
            await add_disks(*parts, calls.AddDisks((path,)), Author("root", is_root=True))


async def test_a_disk_can_be_named_as_the_status_shows_it():
    points = {"/d1/s3/blobs": "/d1", "/d2/.mys3d/blobs": "", "/d3/a": "/d3", "/d3/b": "/d3", "/srv/s3": "/"}
    usage = disk(*(directory(path=path, mount_point=point) for path, point in points.items()))
    state = reports(1, n1={"disk": usage})
    for name, path in (("/d1/", "/d1/s3/blobs"), ("/d2", "/d2/.mys3d/blobs")):
        assert (await _known(state, Configured(), name)).path == path
    for name, words in (("/d3", "of them: /d3/a, /d3/b"), ("/", "directory: /srv/s3"), ("/srv", "is not a disk of")):
        with pytest.raises(Rejected, match=words):
            await _known(state, Configured(), name)


class Operator:
    """Types at the first node of a grid, which has the disks of a machine."""

    def __init__(self, grid, disks):
        self.grid, self.disks, self.mirrors, self.uses = grid, disks, [], []
        self.ports = replace(grid[0].ports, blobs=disks.blobs, disks=disks.blobs.disks, mirrors=self._mirrors)

    def _mirrors(self):
        return Mirrors(len(self.mirrors), tuple(self.mirrors))

    async def _use(self, is_used):
        self.uses.append(is_used)

    async def __call__(self, request, data="/data"):
        node = self.grid[0]
        parts = {"ports": self.ports, "missing": node.missing, "scrub": node.scrub, "request": request, "caller": None}
        parts |= {"configured": Configured(data), "use_data_directory": self._use, "confirm_move": lambda: None}
        function, names = handler_of(request)
        return await function(**{name: parts[name] for name in names})

    async def refusal(self, request, **more):
        with pytest.raises(Rejected) as raised:
            await self(request, **more)
        assert raised.value.reason is Reason.DISKS_UNFIT
        return raised.value.detail

    async def do(self, request, **more):
        """Begin it, and wait for the copies. Mirrors are not made here."""
        plan = await self(msgspec.structs.replace(request, dry_run=False), **more)

        async def has_copied():
            return {*sentences((await self(calls.ListDisks())).progress.waits_for)} <= {"n1 mirrors its metadata"}

        await until(has_copied, 20, pause=0.002)
        return plan

    def copies(self):
        return {len(self.disks.holders(number)) for number in range(COUNT)}

    def capacity(self):
        return queries.member(self.ports.registry.view(), self.ports.node).capacity_bytes // (512 * MIB)


@pytest.fixture
def operating(make_grid, tmp_path):
    @asynccontextmanager
    async def make(names, failures):
        grid, disks = await make_grid(1), Machine(tmp_path)
        grid[0].missing.reconciling = False
        await grid[0].ports.registry.propose(ChangeSettings(survive=failures))
        async with disks.started(names, failures + 1), trio.open_nursery() as nursery:
            await disks.fill(COUNT)
            operator = Operator(grid, disks)
            await nursery.start(run_duties, [DiskCopying(operator.ports, grid[0].missing, grid[0].scrub).duty])
            yield operator, disks
            nursery.cancel_scope.cancel()

    return make


@pytest.mark.slow
async def test_one_disk_grows_to_three_is_protected_and_shrinks_again(operating):
    async with operating("a", 0) as (operator, disks):
        for name in "bc":  # else both would be made on the file system above them
            await trio.Path(disks.path(name)).mkdir()
        adding = calls.AddDisks((disks.path("b"), disks.path("c")))
        plan = await operator(adding)
        assert "`mys3d survive 1`" in str(plan.notes[-2]) and plan.usable_after_bytes > 2 * plan.usable_before_bytes
        assert not disks.folder("b").exists(), "a plan writes nothing"
        await operator.do(adding)
        assert (list(disks.states()), operator.capacity(), operator.copies()) == (["a", "b", "c"], 3, {1})
        await operator.do(calls.Survive(2))
        assert operator.copies() == {3}
        assert "lower `mys3d survive`" in await operator.refusal(calls.RemoveDisk(disks.path("c")))
        await operator.do(calls.Survive(1))
        assert not sentences((await operator.do(calls.RemoveDisk(disks.path("c")))).lowers)
        assert (list(disks.states()), operator.capacity(), operator.copies()) == (["a", "b"], 2, {2})


@pytest.mark.slow
async def test_a_disk_is_replaced_in_its_place_once_it_has_failed_and_elsewhere_at_any_time(operating, tmp_path):
    async with operating("ab", 1) as (operator, disks):
        (tmp_path / "link").symlink_to(disks.path("a"))
        for name in (disks.path("a"), f"{disks.folder('a')}/", f"{tmp_path}/link", f"{tmp_path}/link/../a/blobs"):
            assert f"{disks.folder('a')} is in service" in await operator.refusal(calls.ReplaceDisk(name))
        assert "is not a disk of n1" in await operator.refusal(calls.ReplaceDisk(str(tmp_path / "mnt")))
        take_offline(disks.blobs.disks, disks.path("a"), "for the test")
        assert "mys3d disk replace" in await operator.refusal(calls.AddDisks((disks.path("a"),)))
        shutil.rmtree(disks.folder("a"))
        assert (await operator.do(calls.ReplaceDisk(f"{tmp_path}/link"))).tolerance.disks == 1
        assert (disks.states(), operator.copies()) == ({"a": "", "b": ""}, {2})
        assert (await operator.do(calls.ReplaceDisk(disks.path("b"), disks.path("c")))).copied_bytes
        assert (disks.states(), operator.copies()) == ({"a": "", "c": ""}, {2})


async def test_what_is_no_further_disk_needs_force(operating):
    async with operating("a", 0) as (operator, disks):
        assert "already" in await operator.refusal(calls.AddDisks((disks.path("a"),)))
        assert "named twice" in await operator.refusal(calls.AddDisks((disks.path("b"), str(disks.folder("b")))))
        for paths in ((disks.path("a2"),), (disks.path("b1"), disks.path("b2"))):
            assert "--force" in await operator.refusal(calls.AddDisks(paths))
        plan = await operator.do(calls.AddDisks((disks.path("a2"),), force=True))
        assert "would fail together" in str(plan.notes[0]) and list(disks.states()) == ["a", "a2"]


@pytest.mark.slow
async def test_a_removal_is_taken_back_by_adding_the_disk(operating):
    async with operating("abc", 1) as (operator, disks):
        operator.mirrors.append(Mirror(f"{disks.folder('c')}/mirror", ("c",), True))  # it stays, and so does the disk
        await operator(calls.RemoveDisk(disks.path("c"), dry_run=False))
        await operator.do(calls.AddDisks((disks.path("c"),)))
        assert not any(each.is_leaving for each in disks.blobs.usage().directories) and operator.capacity() == 3


async def test_the_plan_that_cancels_a_removal_counts_the_room_of_the_disk(operating):
    async with operating("abc", 1) as (operator, disks):
        operator.mirrors.append(Mirror(f"{disks.folder('c')}/mirror", ("c",), True))
        removal = await operator(calls.RemoveDisk(disks.path("c"), dry_run=False))
        plan = await operator(calls.AddDisks((disks.path("c"),)))
        assert plan.usable_after_bytes == pytest.approx(removal.usable_before_bytes, rel=0.01)


async def test_a_data_directory_without_blobs_is_removed_and_replaced(operating, monkeypatch):
    async with operating("ab", 1) as (operator, disks):
        operator.mirrors += [Mirror("/data", ("z",), True), Mirror(f"{disks.folder('a')}/mirror", ("a",), True)]
        assert "/data is in service" in await operator.refusal(calls.ReplaceDisk("/data"))
        assert "cannot get another path" in await operator.refusal(calls.ReplaceDisk("/data", "/other"))
        await operator(calls.RemoveDisk("/data", dry_run=False))
        operator.mirrors[0] = Mirror("/data", ("z",), False, "EIO")
        monkeypatch.setattr(devices, "disk_of", lambda _: "system")
        assert "on the system disk" in await operator.refusal(calls.ReplaceDisk("/data"))
        monkeypatch.setattr(modes, "is_writable", lambda _: False)
        assert "-m 700 /data" in await operator.refusal(calls.ReplaceDisk("/data", force=True))
        monkeypatch.setattr(modes, "is_writable", lambda _: True)
        await operator(calls.ReplaceDisk("/data", force=True))
        monkeypatch.setattr(devices, "disk_of", str)
        await operator(calls.ReplaceDisk("/data/", dry_run=False))
        assert operator.uses == [False, True]
        operator.mirrors[0] = Mirror("/data", ("z",), True)
        take_offline(disks.blobs.disks, disks.path("b"), "for the test")
        assert "kept on 2 disks, and 1 would be left" in await operator.refusal(calls.RemoveDisk("/data"))


async def test_the_data_directory_is_given_up_with_its_failed_disk(operating):
    async with operating("abc", 1) as (operator, disks):
        operator.mirrors.append(Mirror(f"{disks.folder('b')}/mirror", ("b",), True))
        take_offline(disks.blobs.disks, disks.path("a"), "for the test")
        plan = await operator.do(calls.RemoveDisk(disks.path("a")), data=disks.path("a"))
        assert "name a remaining disk" in str(plan.notes[-1])
        assert (list(disks.states()), operator.uses, operator.copies()) == (["b", "c"], [False], {2})


async def test_every_plan_that_gives_up_the_only_copies_says_so(operating):
    async with operating("ab", 0) as (operator, disks):
        old = disks.path("a")
        assert "unreadable" not in str(sentences((await operator(calls.ReplaceDisk(old, disks.path("c")))).notes))
        take_offline(disks.blobs.disks, old, "for the test")
        assert "unreadable" not in str(sentences((await operator(calls.ReplaceDisk(old))).notes)), "it is back"
        shutil.rmtree(disks.folder("a"))
        for request in (calls.RemoveDisk(old), calls.ReplaceDisk(old), calls.ReplaceDisk(old, disks.path("c"))):
            assert "stay unreadable" in str((await operator(request)).notes[0])


async def test_a_replacement_that_is_repeated_or_swapped_is_recognised(operating):
    async with operating("ab", 1) as (operator, disks):
        old, new = disks.path("b"), disks.path("c")
        request, swapped = calls.ReplaceDisk(old, new, dry_run=False), calls.ReplaceDisk(new, old)
        assert "seem swapped" in await operator.refusal(swapped)
        assert "mys3d disk remove" in await operator.refusal(calls.ReplaceDisk(old, disks.path("a")))
        operator.mirrors.append(Mirror(f"{disks.folder('b')}/mirror", ("b",), True))  # it keeps the disk in use
        first, again = await operator(request), await operator(request)
        assert again.is_begun and again.action.is_a("disks.still-replacing")
        assert again.leaving == first.leaving and first.leaving.path == str(disks.folder("b"))
        assert "seem swapped" in await operator.refusal(swapped)
        operator.mirrors.clear()
        await until(lambda: list(disks.states()) == ["a", "c"], 20, pause=0.002)
        for data in ("/data", old):
            assert "already removed from n1 or replaced" in await operator.refusal(request, data=data)
        assert "already removed or replaced" in await operator.refusal(calls.RemoveDisk(old))
        assert (await operator(swapped)).action.is_a("disks.replacing"), "the old disk may be used again"
        take_offline(disks.blobs.disks, new, "for the test")
        assert (await operator(swapped)).leaving is None


async def test_a_plan_knows_that_backups_go_to_the_disk_that_is_emptied(operating):
    async with operating("abc", 1) as (operator, disks):
        request, ports = calls.RemoveDisk(disks.path("c")), operator.ports
        point = (await operator(request)).leaving.mount_point
        for name, mount, expected in (("usb", "/mnt/usb", False), ("beside", point, True)):
            schedule = Schedule(1, name, f"{mount.rstrip('/')}/backups", 600, 0, node=ports.node, mount=mount)
            await ports.registry.propose(PutSchedule(schedule, 0))
            assert (await operator(request)).leaving.has_backups is expected
