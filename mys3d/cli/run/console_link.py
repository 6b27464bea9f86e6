"""What a starting node says about its console.

Invariant: a link that signs in is root's secret, so `start` prints it only to a terminal, and never into a log.
"""

import os
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from pathlib import Path

import trio

from mys3d.admin.calls import NewConsoleLink
from mys3d.cli.client import call
from mys3d.cli.failure import Failure
from mys3d.cli.output import echo
from mys3d.cli.suggestions import data_words
from mys3d.config import NodeConfig
from mys3d.node.identity.founding import console_address


def console_line(config: NodeConfig) -> str:
    command = f"mys3d console {data_words(config.named_data)}"
    return f"its console is at {console_address(config)}; `{command}` prints a link that signs in"


@asynccontextmanager
async def offering_link(config: NodeConfig) -> AsyncIterator[Callable[[], None]]:
    """Yield a function for the moment when the node serves. On a terminal, a link is then fetched and printed."""
    is_ready = trio.Event()

    async def offer() -> None:
        await is_ready.wait()
        if link := await trio.to_thread.run_sync(sign_in_link, config.data, abandon_on_cancel=True):
            echo(f"mys3d: open the console (this link works once): {link}")

    async with trio.open_nursery() as nursery:
        if _is_terminal() and not _is_in_image():
            nursery.start_soon(offer)
        yield is_ready.set
        nursery.cancel_scope.cancel()


def sign_in_link(data: Path) -> str:
    """A link that signs in to the console of a running node. Empty: it gave none."""
    try:
        return call(data, NewConsoleLink()).link
    except Failure:  # the node serves without it, and `mys3d console` says why
        return ""


def _is_terminal() -> bool:
    return os.isatty(1)


def _is_in_image() -> bool:
    """A container's log keeps what is printed, even on its terminal."""
    return "MYS3D_DEFAULT_DATA" in os.environ
