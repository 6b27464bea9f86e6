"""`mys3d dev` before and around its supervisor."""

import dataclasses
import json
import socket
import stat
from pathlib import Path
from typing import Any

from mys3d.cli.dev.commands import Surroundings, banner, plan_of
from mys3d.cli.dev.plan import DevPlan
from mys3d.config import read_credentials


def test_a_new_cluster_has_three_nodes_and_its_own_key(mys3d: Any, tmp_path: Path) -> None:
    plan = plan_of(None, None, None)
    assert plan.data == tmp_path / "mys3d-data"
    assert [node.port for node in plan.nodes] == [9000, 9010, 9020]
    assert (plan.bucket, plan.registry) == ("demo", None)
    assert read_credentials(plan.data / "credentials") == plan.credentials
    assert stat.S_IMODE((plan.data / "credentials").stat().st_mode) == 0o600


def test_a_directory_that_an_earlier_release_left_open_is_closed(mys3d: Any, tmp_path: Path) -> None:
    data = tmp_path / "mys3d-data"
    (data / "n1").mkdir(parents=True)
    for name in ("dev.lock", "n1/log"):
        (data / name).touch(0o644)
    (data / "dev.json").write_text("{}")
    plan_of(None, None, None)
    assert stat.S_IMODE(data.stat().st_mode) == 0o700
    assert {stat.S_IMODE((data / name).stat().st_mode) for name in ("dev.lock", "dev.json", "n1/log")} == {0o600}


def test_a_cluster_keeps_its_key_its_port_and_its_size(mys3d: Any, tmp_path: Path) -> None:
    first = plan_of(None, 4, "9400")
    (first.data / "dev.json").write_text(json.dumps({"nodes": 4, "port": 9400}))
    again = plan_of(None, None, None)
    assert again.credentials == first.credentials
    assert [node.port for node in again.nodes] == [9400, 9410, 9420, 9430]
    assert len(plan_of(None, 2, None).nodes) == 4
    assert plan_of(None, None, "9500").nodes[0].port == 9500


def test_the_older_variable_names_are_accepted(mys3d: Any, tmp_path: Path, capsys: Any) -> None:
    names = "S3_PORT= 9300\nS3_ACCESSKEY=ANCESTOR\nS3_SECRETKEY=ancestor-secret\nS3_BUCKET=photos\nDB_BOLT_PATH=my.db\n"
    (tmp_path / ".env").write_text(names)
    plan = plan_of(None, None, None)
    assert (plan.nodes[0].port, plan.bucket, plan.credentials.access_key) == (9300, "photos", "ANCESTOR")
    assert plan.registry == tmp_path / "my.db"
    (tmp_path / ".env").write_text(names.replace("ANCESTOR", "OTHERKEY"))
    assert plan_of(None, None, None).credentials.access_key == "ANCESTOR"
    assert "this cluster was made with key ANCESTOR, which it keeps" in capsys.readouterr().err


def test_a_nodes_own_directory_is_refused(mys3d: Any, tmp_path: Path) -> None:
    (tmp_path / "identity").touch()
    result = mys3d("dev", "--data", tmp_path)
    assert result.exit_code == 7
    assert "is the directory of a node" in result.stderr


def test_a_port_too_high_for_all_nodes_names_the_highest_one(mys3d: Any, tmp_path: Path) -> None:
    result = mys3d("dev", "--data", tmp_path / "d", "--port", 65_530)
    assert result.exit_code == 3
    assert "3 nodes from port 65530 on do not fit below 65536" in result.stderr
    assert "choose one up to 65513" in result.stderr
    assert not (tmp_path / "d").exists()


def test_another_credentials_file_is_reported(mys3d: Any, tmp_path: Path) -> None:
    (tmp_path / "credentials").write_text("hello\n")
    result = mys3d("dev", "--data", tmp_path)
    assert result.exit_code == 1
    assert f"{tmp_path / 'credentials'} is not a credentials file" in result.stderr
    assert "-> put the right one there" in result.stderr


def test_a_file_where_the_directory_should_be_is_named(mys3d: Any, tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    result = mys3d("dev", "--data", tmp_path / "file")
    assert result.exit_code == 1
    assert result.stderr.endswith(f"mys3d: File exists ({tmp_path / 'file'})\n")


def test_a_damaged_dev_file_may_be_removed(mys3d: Any, tmp_path: Path) -> None:
    (tmp_path / "dev.json").write_bytes(b"\xa1{")
    result = mys3d("dev", "--data", tmp_path)
    assert result.exit_code == 1
    assert "-> remove that file: the nodes keep their data" in result.stderr


def test_a_taken_port_names_its_node(mys3d: Any, tmp_path: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
        result = mys3d("dev", "--data", tmp_path / "d", "--port", port - 10)
    assert result.exit_code == 1
    assert f"n2's S3 port {port} taken by process" in result.stderr


def test_telling_a_cluster_that_does_not_run_says_how_to_start_it(mys3d: Any, tmp_path: Path) -> None:
    result = mys3d("dev", "kill", "n2", "--data", tmp_path)
    assert result.exit_code == 6
    assert f"-> start one: mys3d dev --data {tmp_path}" in result.stderr
    assert mys3d("dev", "--data", tmp_path, "start", "n2").exit_code == 6


def here(directory: Path, *on_path: str) -> Surroundings:
    return Surroundings(directory, directory / ".venv" / "bin", frozenset(on_path))


def test_programs_are_typed_as_they_can_be_found(plan: DevPlan, tmp_path: Path) -> None:
    text = banner(plan, here(tmp_path), 3.1, True)
    assert 'eval "$(.venv/bin/mys3d env --data .)"' in text
    assert ".venv/bin/aws s3 cp" in text
    text = banner(plan, here(tmp_path, "mys3d", "aws"), 3.1, True)
    assert 'eval "$(mys3d env --data .)"' in text


def test_the_usual_directory_needs_no_option(plan: DevPlan, tmp_path: Path) -> None:
    usual = dataclasses.replace(plan, data=tmp_path / "mys3d-data")
    text = banner(usual, here(tmp_path), 3.1, True)
    assert ".venv/bin/mys3d dev kill n2\n" in text
    assert "--data" not in text


def test_a_directory_with_a_blank_is_quoted(plan: DevPlan, tmp_path: Path) -> None:
    other = dataclasses.replace(plan, data=Path("/srv/my data"))
    assert "--data '/srv/my data'" in banner(other, here(tmp_path), 3.1, True)


def test_a_file_that_is_there_is_copied_else_text(plan: DevPlan, tmp_path: Path) -> None:
    assert "echo hello | .venv/bin/aws s3 cp - s3://demo/hello" in banner(plan, here(tmp_path), 1, True)
    (tmp_path / "README.md").touch()
    assert "  .venv/bin/aws s3 cp README.md s3://demo/\n" in banner(plan, here(tmp_path), 1, True)


def test_the_keys_and_their_file_are_printed(plan: DevPlan, tmp_path: Path) -> None:
    text = banner(plan, here(tmp_path.parent), 1, True)
    assert "THEKEY" in text
    assert f"saved in {tmp_path.name}/credentials, mode 600" in text


def test_copies_on_their_way_are_not_hidden(plan: DevPlan, tmp_path: Path) -> None:
    assert "copies are still on their way" in banner(plan, here(tmp_path), 1, False)
    assert "copies are still on their way" not in banner(plan, here(tmp_path), 1, True)
