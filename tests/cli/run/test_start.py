"""`start` and `join`: what they refuse, and where a token comes from."""

import json
import os
import shutil
import socket
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from mys3d.cli.configuration import config_of
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.run.start import BYTES_MAX, _join, read_token
from mys3d.errors import Reason, Rejected, Unavailable
from mys3d.messages import Message
from mys3d.node.identity import known_directories
from mys3d.node.offline import joining
from mys3d.node.world import MachineClock, MachineEntropy
from mys3d.peers import identity as identities
from tests.free_ports import free_port_run


def test_a_wrong_configuration_starts_nothing(mys3d: Any) -> None:
    result = mys3d("start", "--port", "0")
    assert result.exit_code == 3
    assert "Traceback" not in result.output


def test_a_dev_directory_is_not_a_nodes_directory(mys3d: Any, tmp_path: Path) -> None:
    (tmp_path / "dev.json").touch()
    result = mys3d("start", "--data", tmp_path)
    assert result.exit_code == 7
    assert "is a directory of `mys3d dev`" in result.stderr


def test_an_empty_directory_that_held_a_node_begins_no_cluster(
    mys3d: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("MYS3D_STATE", str(tmp_path / "state"))
    data = tmp_path / "data"
    identities.create_cluster(data, MachineEntropy(), MachineClock().now(), "127.0.0.1:1")
    known_directories.remember(config_of({"data": str(data), "name": "n1"}))
    unnamed, renewed = mys3d("start", "--zone", "attic"), mys3d("start", "--new-cluster", "--data", data)
    assert (unnamed.exit_code, renewed.exit_code) == (7, 7)
    assert f"-> start that one: mys3d start --data {data}; another node has a directory of its own" in unnamed.stderr
    assert "holds a node already" in renewed.stderr
    shutil.rmtree(data)
    data.mkdir()
    refused = mys3d("start", "--data", data)
    assert refused.exit_code == 7
    assert f"{data} held the node n1 and holds none now: is its disk mounted?" in refused.stderr
    assert f"all the same: mys3d start --new-cluster --data {data}" in refused.stderr
    assert not list(data.iterdir())


def test_a_node_does_not_join_beneath_a_missing_disk(
    mys3d: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("mys3d.node.identity.known_directories.missing_mount", lambda _: tmp_path)
    refused = mys3d("join", "MYS1.x", "--data", tmp_path / "new")
    assert refused.exit_code == 7
    assert f"nothing is mounted at {tmp_path}, where the disk for {tmp_path / 'new'} belongs" in refused.stderr


@pytest.mark.parametrize("words", [("start",), ("join", "MYS1.x")], ids=["start", "join"])
def test_no_node_begins_around_the_node_of_a_takeover(mys3d: Any, tmp_path: Path, words: tuple[str, ...]) -> None:
    (inner := tmp_path / "volume/.mys3d").mkdir(parents=True)
    (inner / "identity").touch()
    refused = mys3d(*words, "--data", inner.parent, "--bind", "127.0.0.1", "--port", free_port_run(1))
    assert refused.exit_code == 7 and f"mys3d start --data {inner}" in refused.stderr
    assert list(inner.parent.iterdir()) == [inner]


def test_a_join_in_a_volume_of_minio_warns_that_its_objects_are_not_served(mys3d: Any, tmp_path: Path) -> None:
    (tmp_path / "volume/.minio.sys").mkdir(parents=True)
    ended = mys3d("join", "MYS1.x", "--data", tmp_path / "volume", "--bind", "127.0.0.1", "--port", free_port_run(1))
    assert "which a node that joins does not serve" in ended.stderr and "a join token looks like" in ended.stderr


def test_a_member_is_never_the_first_of_a_cluster(mys3d: Any, tmp_path: Path) -> None:
    refused = mys3d("start", "--member", "--data", tmp_path / "new")
    assert refused.exit_code == 7
    assert "holds no node: is its disk mounted?" in refused.stderr
    assert not (tmp_path / "new").exists()
    assert mys3d("start", "--member", "--new-cluster").exit_code == 2


def test_a_peer_is_named_with_its_port(mys3d: Any, tmp_path: Path) -> None:
    result = mys3d("start", "--data", tmp_path / "new", "--port", free_port_run(1), "--peer", "10.0.0.2")
    assert result.exit_code == 2
    assert "found 10.0.0.2" in result.stderr


def test_a_node_that_runs_is_not_started_twice(mys3d: Any, tmp_path: Path) -> None:
    program = [sys.executable, "-c", "print(flush=True); input()", "mys3d"]
    with subprocess.Popen(program, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout is not None
        process.stdout.readline()
        facts = {"name": "n1", "pid": process.pid, "s3": "a:1", "admin": "a:2", "peers": "a:3"}
        (tmp_path / "node.json").write_text(json.dumps(facts))
        result = mys3d("start", "--data", tmp_path)
        process.communicate(b"\n")
    assert result.exit_code == 7
    assert f"n1 (process {process.pid}) runs in {tmp_path} already" in result.stderr


def test_a_member_does_not_join_again(mys3d: Any, tmp_path: Path) -> None:
    (tmp_path / "identity").touch()
    result = mys3d("join", "MYS1.x", "--data", tmp_path)
    assert result.exit_code == 7
    assert f"-> run it: mys3d start --data {tmp_path}" in result.stderr


def test_a_taken_port_is_named_before_anything_is_written(mys3d: Any, tmp_path: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = min(listener.getsockname()[1], 65_533)
        result = mys3d("start", "--data", tmp_path / "new", "--bind", "127.0.0.1", "--port", port)
    assert result.exit_code == 1
    assert f"S3 port {port} taken by process {os.getpid()}" in result.stderr
    assert not (tmp_path / "new").exists()


def test_join_needs_a_token(mys3d: Any) -> None:
    result = mys3d("join")
    assert result.exit_code == 2
    assert "Missing argument 'TOKEN'" in result.stderr


def test_a_member_that_cannot_be_reached_is_named_with_where_to_look(mys3d: Any, tmp_path: Path) -> None:
    token = f"MYS1.{'a' * 64}.{'b' * 32}@127.0.0.1:1"
    result = mys3d("join", token, "--data", tmp_path / "new", "--bind", "127.0.0.1", "--port", free_port_run(1))
    assert result.exit_code == 4
    assert "no node answers at 127.0.0.1:1" in result.stderr
    assert "-> look whether that member runs, and whether this machine reaches 127.0.0.1:1" in result.stderr


def test_an_invalid_token_is_reported_without_an_address(mys3d: Any, tmp_path: Path) -> None:
    result = mys3d("join", "nonsense", "--data", tmp_path / "new", "--bind", "127.0.0.1", "--port", free_port_run(1))
    assert result.exit_code == 4
    assert "copy the whole line" in result.stderr
    assert "->" not in result.stderr


TOKEN = f"MYS1.{'a' * 64}.{'b' * 32}@127.0.0.1:1"
UNREACHABLE = "no node answers at 127.0.0.1:1"  # what a join says that has read TOKEN


@pytest.fixture
def join(mys3d: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Any:
    """Type `mys3d join` on a new machine."""
    monkeypatch.delenv("MYS3D_TOKEN", raising=False)
    monkeypatch.delenv("MYS3D_TOKEN_FILE", raising=False)
    return lambda *words: mys3d("join", *words, "--data", tmp_path / "new", "--bind", "127.0.0.1", "--port", ports())


def ports() -> int:
    return free_port_run(1)


@pytest.mark.parametrize(
    "saved",
    [
        f"{TOKEN}\n".encode(),
        TOKEN.encode(),
        f"\n\n  {TOKEN}\r\n\r\n".encode(),
        f"{TOKEN}\r".encode(),
        f'"{TOKEN}"\n'.encode(),
        f"‘{TOKEN}’\n".encode(),
        f"{TOKEN}\n".encode("utf-8-sig"),
        f"{TOKEN}\r\n".encode("utf-16"),
        b"\xfe\xff" + f"\r\n{TOKEN}\r\n".encode("utf-16-be"),
        f"{TOKEN}\r\n".encode("utf-16-le"),
        f"{TOKEN}\r\n".encode("utf-16-be"),
    ],
    ids=["line", "no end", "blanks", "old Mac", "quotes", "curly", "mark", "UTF-16", "big end", "no mark", "neither"],
)
@pytest.mark.slow
def test_a_token_is_read_however_it_was_saved(tmp_path: Path, saved: bytes) -> None:
    (tmp_path / "token").write_bytes(saved)
    assert read_token(str(tmp_path / "token")) == TOKEN
    program = "from mys3d.cli.run.start import read_token; print(read_token('-'))"
    done = subprocess.run([sys.executable, "-c", program], input=saved, capture_output=True, check=True, timeout=60)
    assert done.stdout.decode() == f"{TOKEN}\n"


@pytest.mark.parametrize(
    ("saved", "found"),
    [
        (b"", "found no lines"),
        (b"\xef\xbb\xbf \r\n", "found no lines"),
        (f"{TOKEN}\n{TOKEN}\n".encode(), "found 2 lines"),
        (b"x" * (BYTES_MAX + 1), f"found more than {BYTES_MAX} bytes"),
    ],
)
def test_a_file_without_exactly_one_line_is_refused_unseen(tmp_path: Path, saved: bytes, found: str) -> None:
    (tmp_path / "token").write_bytes(saved)
    with pytest.raises(Failure, match=found) as caught:
        read_token(str(tmp_path / "token"))
    assert "MYS1" not in caught.value.message


def test_a_missing_file_is_named(join: Any, tmp_path: Path) -> None:
    result = join("--token-file", tmp_path / "nothing")
    assert result.exit_code == Exit.NOT_FOUND
    assert f"there is no file {tmp_path / 'nothing'}" in result.stderr


def test_a_file_joins_as_the_argument_does(join: Any, tmp_path: Path) -> None:
    (tmp_path / "token").write_text(TOKEN)
    assert UNREACHABLE in join("--token-file", tmp_path / "token").stderr
    assert UNREACHABLE in join(TOKEN).stderr


def test_the_environment_names_the_token_or_its_file(
    join: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "token").write_text(TOKEN)
    monkeypatch.setenv("MYS3D_TOKEN_FILE", str(tmp_path / "token"))
    assert UNREACHABLE in join().stderr
    monkeypatch.setenv("MYS3D_TOKEN", "nonsense")
    assert "copy the whole line" in join().stderr
    assert UNREACHABLE in join(TOKEN).stderr


def test_two_tokens_are_a_mistake_of_usage(join: Any) -> None:
    result = join(TOKEN, "--token-file", "token")
    assert result.exit_code == Exit.USAGE
    assert "exclude each other" in result.stderr


def test_standard_input_is_read_up_to_the_token_and_no_further() -> None:
    """A supervisor writes the token and keeps the pipe open."""
    program = "from mys3d.cli.run.start import read_token; print(read_token('-'), flush=True); input()"
    words = [sys.executable, "-c", program]
    with subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdin is not None and process.stdout is not None
        process.stdin.write(f"\n{TOKEN}\n".encode())
        process.stdin.flush()
        assert process.stdout.readline().decode() == f"{TOKEN}\n"
        process.stdin.write(b"\n")


def test_a_closed_standard_input_has_no_token() -> None:
    program = "from mys3d.cli.run.start import read_token; read_token('-')"
    done = subprocess.run(
        ["sh", "-c", f'exec "{sys.executable}" -c "{program}" <&-'], capture_output=True, text=True, check=False
    )
    assert "expected one line with a token in standard input, found no lines" in done.stderr


def test_a_machine_joins_with_the_token_that_is_piped_to_it(tmp_path: Path) -> None:
    words = [sys.executable, "-m", "mys3d", "join", "-", "--data", str(tmp_path / "new")]
    words += ["--bind", "127.0.0.1", "--port", str(ports())]
    environ = {name: value for name, value in os.environ.items() if not name.startswith("MYS3D_")}
    done = subprocess.run(
        words, input=f"{TOKEN}\n", capture_output=True, text=True, check=False, cwd=tmp_path, env=environ, timeout=60
    )
    assert done.returncode == Exit.UNREACHABLE
    assert UNREACHABLE in done.stderr


@pytest.mark.parametrize(
    ("refusal", "given", "code", "hint"),
    [
        (Rejected(Reason.TOKEN_INVALID), ["--replace", "n3"], 5, "mys3d token --replace n3"),
        (Rejected(Reason.NO_SUCH_MEMBER, "no member is called n7"), ["--replace", "n7"], 6, "without --replace"),
        (Rejected(Reason.MEMBER_EXISTS, "n3 is still a member"), ["--rejoin"], 7, "mys3d start --data '{}'"),
        (
            Rejected(Reason.NAME_TAKEN, Message("members.name-of-absent", node="n3", word="n3")),
            ["--rejoin"],
            7,
            "`mys3d token --replace n3` on a member, and "
            "`mys3d join - --replace n3 --rejoin --data '{}'` on the new machine",
        ),
        (
            Unavailable("h:1 did not admit this node: no majority of the voters is within reach"),
            [],
            4,
            "run `mys3d recover`",
        ),
    ],
)
async def test_the_advice_of_a_refused_join_fits_what_was_typed(
    tmp_path: Path, monkeypatch: Any, refusal: Exception, given: list[str], code: int, hint: str
) -> None:
    async def refuse(*_: object, **__: object) -> None:
        raise refusal

    data = tmp_path / "a node"
    monkeypatch.setattr(joining, "join_cluster", refuse)
    replaces = given[1] if "--replace" in given else ""
    with pytest.raises(Failure) as failed:
        await _join(config_of({"data": str(data)}), "token@h:1", replaces, "--rejoin" in given)
    assert failed.value.code == code and failed.value.hint.endswith(hint.format(data))
