"""A node runs until it is stopped, and gives memory back."""

import os
import platform
import signal
import subprocess
import sys

import pytest
import trio

from mys3d import limits
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.run import serving
from mys3d.cli.run.serving import run_until_stopped
from mys3d.errors import Unavailable

PROGRAM = """
import sys, trio
from mys3d.cli.loading import uncollected
with uncollected():
    from mys3d.cli.run.serving import run_until_stopped

async def node():
    print("up", flush=True)
    try:
        await trio.sleep_forever()
    finally:
        print("in good order", flush=True)

run_until_stopped(node, until_stdin_closes="watch" in sys.argv)
"""


def start(*words: str) -> subprocess.Popen[bytes]:
    process = subprocess.Popen([sys.executable, "-c", PROGRAM, *words], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    assert process.stdout is not None
    assert process.stdout.readline() == b"up\n"
    return process


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_a_signal_stops_a_node_in_good_order(number: signal.Signals) -> None:
    process = start()
    process.send_signal(number)
    assert process.communicate(timeout=20)[0] == b"in good order\n"
    assert process.returncode == 0


def test_the_end_of_its_supervisor_stops_a_node() -> None:
    process = start("watch")
    assert process.communicate(timeout=20)[0] == b"in good order\n"  # communicate closes standard input
    assert process.returncode == 0


def test_a_node_that_ends_by_itself_ends_the_command() -> None:
    async def node() -> None:
        await trio.lowlevel.checkpoint()

    run_until_stopped(node, until_stdin_closes=False)


def test_the_loop_of_a_node_calls_no_python_to_look_for_instruments() -> None:
    found = []

    async def node() -> None:
        await trio.lowlevel.checkpoint()
        found.append(trio.lowlevel.current_task()._runner.instruments)

    run_until_stopped(node, until_stdin_closes=False)
    assert found == [{"_all": {}}] and type(found[0]) is dict


def test_what_an_operator_can_mend_is_a_failure() -> None:
    async def node() -> None:
        await trio.lowlevel.checkpoint()
        raise Unavailable("no member answers at 10.0.0.1:9002")

    with pytest.raises(Failure) as caught:
        run_until_stopped(node, until_stdin_closes=False)
    assert caught.value.code == Exit.UNREACHABLE
    assert caught.value.message == "no member answers at 10.0.0.1:9002"


def test_a_fault_of_our_own_is_not_hidden() -> None:
    async def node() -> None:
        await trio.lowlevel.checkpoint()
        assert os.getpid() < 0, "a broken promise"

    with pytest.raises(ExceptionGroup):
        run_until_stopped(node, until_stdin_closes=False)


COUNT = """
import gc, sys
from mys3d.cli.loading import uncollected
with uncollected():
    from mys3d.cli.run.serving import run_until_stopped

async def node():
    made = []
    made.append(made)
    is_looked_through = gc.isenabled() and any(one is made for one in gc.get_objects())
    print(gc.get_freeze_count(), is_looked_through, sys.getswitchinterval())

run_until_stopped(node, until_stdin_closes=False)
"""


def test_collector_and_threads_keep_a_node_waiting_for_little() -> None:
    """What was imported is not looked through, and nothing else is left out."""
    done = subprocess.run([sys.executable, "-c", COUNT], capture_output=True, text=True, check=True, timeout=60)
    count, is_looked_through, interval = done.stdout.split()
    assert int(count) > 10_000
    assert is_looked_through == "True"
    assert float(interval) == limits.interpreter_seconds


COUNT_ARENAS = """
import ctypes, threading
from mys3d.cli.run.serving import bound_heaps
bound_heaps()
libc = ctypes.CDLL(None)
libc.malloc.restype = ctypes.c_void_p
together = threading.Barrier(6)
def work():
    together.wait()
    for _ in range(200):
        assert libc.malloc(ctypes.c_size_t(60_000))
    together.wait()
threads = [threading.Thread(target=work) for _ in range(6)]
for thread in threads: thread.start()
for thread in threads: thread.join()
libc.malloc_stats()
"""


@pytest.mark.skipif(platform.libc_ver()[0] != "glibc", reason="only glibc keeps arenas")
def test_threads_share_one_heap() -> None:
    done = subprocess.run([sys.executable, "-c", COUNT_ARENAS], capture_output=True, text=True, check=True, timeout=60)
    assert done.stderr.count("Arena ") == 1


MAP_LARGE_BLOCKS = """
from pathlib import Path
from mys3d.cli.run.serving import bound_heaps
assert bound_heaps()
def heap_kib():
    maps = Path("/proc/self/maps").read_text().splitlines()
    first, last = next(line for line in maps if line.endswith("[heap]")).split()[0].split("-")
    return (int(last, 16) - int(first, 16)) // 1024
before = heap_kib()
for size in (4_000_000, 140_000):  # once a large block was freed, glibc would take such ones from its heap
    blocks = [bytes(size) for _ in range(8)]
    print(heap_kib() - before)
    del blocks
"""


@pytest.mark.skipif(platform.libc_ver()[0] != "glibc", reason="only glibc maps blocks on their own")
def test_large_blocks_are_no_part_of_the_heap() -> None:
    done = subprocess.run(
        [sys.executable, "-c", MAP_LARGE_BLOCKS], capture_output=True, text=True, check=True, timeout=60
    )
    assert max(map(int, done.stdout.split())) < 1000


LEAVE_GAPS = """
from pathlib import Path
from mys3d.cli.run.serving import give_back
def resident_mib():
    return int(Path("/proc/self/statm").read_text().split()[1]) // 256
blocks = [bytes(60_000) for _ in range(1_000)]
del blocks[::2], blocks[-1]
blocks.append(bytes(60_000))  # the end of the heap stays in use
before = resident_mib()
assert give_back()
print(before - resident_mib())
"""


@pytest.mark.skipif(platform.libc_ver()[0] != "glibc", reason="only glibc can be asked")
def test_gaps_are_given_back() -> None:
    done = subprocess.run([sys.executable, "-c", LEAVE_GAPS], capture_output=True, text=True, check=True, timeout=60)
    assert int(done.stdout) > 15, "half of 60 MB was free"


def test_another_c_library_is_left_as_it_is(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(serving, "_function", lambda _: None)
    assert not serving.bound_heaps()
    assert not serving.give_back()
