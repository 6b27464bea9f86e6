"""The console's address and link at the start of a node."""

from pathlib import Path

import pytest
import trio

from mys3d.cli.configuration import config_of
from mys3d.cli.run import console_link


def test_the_line_has_the_address_and_the_command_for_a_link(tmp_path: Path) -> None:
    line = console_link.console_line(config_of({"data": str(tmp_path), "port": "9100"}))
    assert line.startswith(f"its console is at http://127.0.0.1:9101; `mys3d console --data {tmp_path}`")


@pytest.mark.parametrize(("is_terminal", "is_in_image"), [(True, False), (False, False), (True, True)])
async def test_only_a_terminal_without_a_log_gets_a_link(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, is_terminal: bool, is_in_image: bool
) -> None:
    printed, gets_link = trio.Event(), is_terminal and not is_in_image
    if is_in_image:
        monkeypatch.setenv("MYS3D_DEFAULT_DATA", str(tmp_path))
    monkeypatch.setattr(console_link, "_is_terminal", lambda: is_terminal)
    monkeypatch.setattr(console_link, "sign_in_link", lambda _: "http://here/sign-in#secret")
    monkeypatch.setattr(console_link, "echo", lambda _: printed.set())
    async with console_link.offering_link(config_of({"data": str(tmp_path)})) as offer_link:
        offer_link()
        with trio.move_on_after(30 if gets_link else 0.02):
            await printed.wait()
    assert printed.is_set() == gets_link


def test_a_node_that_gives_no_link_does_not_end_the_command(tmp_path: Path) -> None:
    assert console_link.sign_in_link(tmp_path) == ""
