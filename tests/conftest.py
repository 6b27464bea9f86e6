"""How `make test` and `make test-slow` share the tests among their workers, and how they log.

There is a worker for each core, and each takes file after file, so fixtures of a file are made once. With two workers,
one takes all tests that start clusters of processes: two clusters at once on two cores would get into each other's way.
The slow tests are mostly such clusters, which also wait much. They get two workers for each core, and all share them.
One more worker makes up for the recorded scenarios, which mostly wait: they come first, and keep two workers.
"""

import gc
import os
import resource
import signal
import sys
import tempfile
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path
from typing import TYPE_CHECKING

import hypothesis
import pytest
import structlog
import trio

if TYPE_CHECKING:
    from xdist.remote import Producer
    from xdist.scheduler import LoadScopeScheduling

# Keep compiled modules, whatever this shell says. pytest rewrites each test module, which is more than half of the
# collection, and the tests start hundreds of nodes, each of which would compile the whole product.
sys.dont_write_bytecode = False
os.environ.pop("PYTHONDONTWRITEBYTECODE", None)

gc.disable()  # until all tests are collected: hardly anything of that is garbage, and looking takes half of the time

# Tests share their cores with clusters of processes, so the time of an example says nothing.
hypothesis.settings.register_profile("untimed", deadline=None, suppress_health_check=[hypothesis.HealthCheck.too_slow])
hypothesis.settings.load_profile("untimed")

PROCESSES = (
    "tests/system/",
    "tests/node/gateways/",
    "tests/released/",
    "tests/clients/",
    "tests/proxies/",
    "tests/browser/",
    "tests/testing/",
)  # whose tests start clusters, some of them shared
BROWSER = "tests/browser/"  # whose tests share one browser
SCENARIOS = "tests/released/test_scenarios.py"
# At the end, these would leave workers idle.
LONG = ("tests/simulation/", "tests/manual/", "tests/test_patterns.py", "tests/operator/")
SLOW = "slow and not campaign"  # what `make test-slow` selects
WORKERS_MIN = 2  # also on one core: clusters wait much
WORKERS_MAX = 8  # each collects all tests, which takes seconds, and the longest file decides


# A shell starts what runs in its background with SIGINT ignored, and so would be every server that a test interrupts.
if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
    signal.signal(signal.SIGINT, signal.default_int_handler)


MEMORY = Path("/dev/shm")
MEMORY_ROOM = 8 * 2**30  # several times what the tests write


def pytest_configure(config: pytest.Config) -> None:
    """Temporary directories lie in memory where it has room: the tests sync tens of thousands of times.

    Campaigns write more, and some of them are about disks. So is what uses `disk_path`, and the shared cluster.
    """
    if config.option.markexpr in ("not campaign and not slow", SLOW) and has_room(MEMORY):
        os.environ.setdefault("PYTEST_DEBUG_TEMPROOT", str(MEMORY))  # --basetemp counts more


def has_room(folder: Path) -> bool:
    """Programs run there, and neither it nor the memory behind it is short."""
    try:
        found = os.statvfs(folder)
    except OSError:
        return False
    free = min(found.f_bavail * found.f_frsize, os.sysconf("SC_AVPHYS_PAGES") * os.sysconf("SC_PAGE_SIZE"))
    return free >= MEMORY_ROOM and not found.f_flag & os.ST_NOEXEC and os.access(folder, os.W_OK)


class Folder(pytest.Package):
    """A directory without `__init__.py`, whose fixtures with the scope "package" end with its last test.

    A cluster that lived until the end of the session would take a tenth of a core from all later tests.
    """

    def setup(self) -> None:
        """There is no module to import."""


@pytest.hookimpl(tryfirst=True)
def pytest_collect_directory(path: Path, parent: pytest.Collector) -> pytest.Collector | None:
    return Folder.from_parent(parent, path=path) if f"{path.as_posix()}/".endswith(PROCESSES) else None


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(collector: pytest.Collector):
    """Every second worker collects backwards. In a new checkout, each then compiles only half of the test files."""
    report = yield
    is_second = int(os.environ.get("PYTEST_XDIST_WORKER", "gw0").removeprefix("gw")) % 2
    if is_second and isinstance(collector, pytest.Directory) and report.passed:
        report.result.reverse()
    return report


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """One order for all workers. Clusters first: they take longest."""
    if "PYTEST_XDIST_WORKER" in os.environ:
        first = (SCENARIOS, PROCESSES, LONG)
        items.sort(key=lambda item: ([not item.nodeid.startswith(each) for each in first], item.path.parts))


def pytest_collection_finish() -> None:
    """The objects of all tests stay: each full collection of garbage would look at them all."""
    gc.enable()
    gc.collect()
    gc.freeze()
    gc.set_threshold(20_000)  # tests build large trees, and the default of 700 looks at them again and again


@pytest.fixture(scope="session", autouse=True)
def plain_logs() -> Iterator[None]:
    """Drawing a traceback with all its variables holds up whoever logs it for seconds on a busy machine."""
    before = structlog.get_config()["processors"]
    plain = structlog.dev.ConsoleRenderer(colors=False, exception_formatter=structlog.dev.plain_traceback)
    structlog.configure(processors=[*before[:-1], plain])
    yield
    structlog.configure(processors=before)


@pytest.fixture(autouse=True)
def logs_as_they_were() -> Iterator[None]:
    """Nodes and some commands set up the log for their whole process, and so for later tests as well."""
    before = structlog.get_config()
    yield
    structlog.configure(**before)


@pytest.fixture(scope="session", autouse=True)
def own_notes(tmp_path_factory: pytest.TempPathFactory) -> None:
    """Nodes of the tests are not noted where this machine notes its own."""
    os.environ["MYS3D_STATE"] = str(tmp_path_factory.mktemp("state"))


@pytest.fixture
def no_threads(monkeypatch: pytest.MonkeyPatch) -> None:
    """The work of Trio's threads is done in the loop: `autojump_clock` would jump while a thread works."""

    async def run_sync(work, *arguments, **_):
        await trio.lowlevel.checkpoint()
        return work(*arguments)

    monkeypatch.setattr(trio.to_thread, "run_sync", run_sync)


@pytest.fixture
def scale() -> float:
    """MYS3D_CAMPAIGN_SCALE: a part of the whole campaign, to try it."""
    return float(os.environ.get("MYS3D_CAMPAIGN_SCALE") or 1)


@pytest.fixture
def disk_path() -> Iterator[Path]:
    """As tmp_path, and on the disk of this machine: a file system in memory cannot tell which pages are in memory."""
    with tempfile.TemporaryDirectory() as name:
        yield Path(name).resolve()


@pytest.fixture
def open_place() -> Iterator[Path]:
    """An empty directory that every account of the machine can reach, as /srv/s3 is; those of pytest are closed."""
    with tempfile.TemporaryDirectory() as name:
        place = Path(name).resolve()
        if not all(parent.stat().st_mode & 0o011 for parent in place.parents):
            pytest.skip(f"{place.parent} is closed to other accounts")
        place.chmod(0o755)
        yield place


@pytest.fixture
def no_descriptors() -> Callable[[], AbstractContextManager[None]]:
    """`with no_descriptors():` this process has used up its file descriptors, and can open no file."""

    @contextmanager
    def used_up() -> Iterator[None]:
        before = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (0, before[1]))
        try:
            yield
        finally:
            resource.setrlimit(resource.RLIMIT_NOFILE, before)

    return used_up


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_auto_num_workers(config: pytest.Config) -> int:
    """One for each core that this process may use, and more for the slow tests."""
    cores = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1
    wanted = 2 * cores + 1 if config.option.markexpr == SLOW else cores
    return max(WORKERS_MIN, min(wanted, WORKERS_MAX))


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_make_scheduler(config: pytest.Config, log: "Producer") -> "LoadScopeScheduling":
    from xdist.scheduler import LoadScopeScheduling

    class ByFile(LoadScopeScheduling):
        def _split_scope(self, nodeid: str) -> str:
            if self.numnodes <= WORKERS_MIN and nodeid.startswith(PROCESSES):
                return "clusters"
            if nodeid.startswith(SCENARIOS) and "_old_" in nodeid:
                return "scenarios with the last release"
            return BROWSER if nodeid.startswith(BROWSER) else nodeid.partition("::")[0]

    return ByFile(config, log)
