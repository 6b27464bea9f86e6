"""`server`, with the arguments of `minio server`. tests/system/test_minio_compose.py runs it."""

import socket
from pathlib import Path
from typing import Any

import pytest

from mys3d.cli.run import server
from mys3d.config import NodeConfig
from mys3d.disks.local import LocalDisks
from mys3d.node.bootstrap import first_settings
from tests.free_ports import free_port_run


@pytest.fixture
def started(monkeypatch: pytest.MonkeyPatch) -> list[NodeConfig]:
    """The configurations that would have been started."""
    found: list[NodeConfig] = []
    monkeypatch.setattr(server, "run_here", lambda config, **_: found.append(config))
    monkeypatch.setenv("HOME", "/nowhere")
    return found


def test_arguments_win_over_the_environment(
    mys3d: Any, started: list[NodeConfig], tmp_path: Path, monkeypatch: Any
) -> None:
    monkeypatch.setenv("MYS3D_PORT", "1000")
    monkeypatch.setenv("MINIO_VOLUMES", "/other{1...4}")
    assert mys3d("server", "data", "--address", ":9100", "--console-address", ":9190").exit_code == 0
    (config,) = started
    assert (config.data, config.s3_bind.port, config.admin_bind.port) == (tmp_path / "data", 9100, 9190)
    assert [str(folder) for folder in config.blobs] == [str(tmp_path / "data" / "blobs")]


def test_without_arguments_minios_volumes_count(mys3d: Any, started: list[NodeConfig], monkeypatch: Any) -> None:
    mys3d("server")
    monkeypatch.setenv("MINIO_VOLUMES", "mounted")
    mys3d("server", "--console-address", ":9001")
    assert [config.data.name for config in started] == ["mys3d-data", "mounted"]


def test_pages_of_every_origin_may_ask_as_with_minio(mys3d: Any, started: list[NodeConfig], monkeypatch: Any) -> None:
    mys3d("server", "data")
    monkeypatch.setenv("MINIO_API_CORS_ALLOW_ORIGIN", "https://app.example.org")
    mys3d("server", "data")
    assert [config.cors_origins for config in started] == [("*",), ("https://app.example.org",)]


def test_certificates_are_found_where_minio_has_them(
    mys3d: Any, started: list[NodeConfig], tmp_path: Path, monkeypatch: Any
) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    certificates = tmp_path / ".minio" / "certs"
    certificates.mkdir(parents=True)
    for name in ("public.crt", "private.key"):
        (certificates / name).touch()
    mys3d("server", "data")
    assert started[0].certificate == (certificates / "public.crt", certificates / "private.key")


@pytest.mark.parametrize(
    ("words", "sentence"),
    [
        (["http://host{1...4}/data"], "mys3d join"),
        (["data", "--address", "9000"], "--address is HOST:PORT or :PORT"),
        (["data", "--config", "server.yaml"], "cluster.toml"),
        (["data", "--quiet=very"], "--quiet is true or false"),
        (["data", "--what"], "No such option"),
    ],
)
def test_what_has_no_meaning_here_is_refused(
    mys3d: Any, started: list[NodeConfig], words: list[str], sentence: str
) -> None:
    result = mys3d("server", *words)
    assert result.exit_code == 2
    assert sentence in " ".join(result.stderr.split())
    assert not started


def test_with_a_token_a_new_node_joins_and_a_member_starts(mys3d: Any, tmp_path: Path, monkeypatch: Any) -> None:
    done: list[object] = []
    monkeypatch.setattr(server, "join_here", lambda config, token, file, **_: done.append((token, file)))
    monkeypatch.setattr(server, "run_here", lambda config, is_member, **_: done.append(is_member))
    monkeypatch.setenv("MYS3D_TOKEN_FILE", "token")
    mys3d("server", "data")
    (tmp_path / "data").mkdir()
    (tmp_path / "data" / "identity").touch()
    mys3d("server", "data")
    assert done == [(None, "token"), True]


def test_a_wrong_port_is_named_by_its_option(mys3d: Any, started: list[NodeConfig]) -> None:
    result = mys3d("server", "data", "--address", ":99999")
    assert result.exit_code == 3
    assert "--address: port must be" in result.stderr


def test_a_taken_port_is_changed_by_the_options_of_minio(mys3d: Any) -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        result = mys3d("server", "data", "--address", f"127.0.0.1:{listener.getsockname()[1]}")
    assert result.exit_code == 1
    assert "choose other ports: --address HOST:PORT, --console-address HOST:PORT" in result.stderr


def test_a_directory_of_minio_that_cannot_be_taken_over_is_left_alone(mys3d: Any, tmp_path: Path) -> None:
    (tmp_path / "data" / ".minio.sys").mkdir(parents=True)
    result = mys3d("server", tmp_path / "data", "--address", f"127.0.0.1:{free_port_run(3)}")
    assert result.exit_code == 7
    assert "format.json is missing" in result.stderr
    assert [path.name for path in (tmp_path / "data").iterdir()] == [".minio.sys"]
    assert "mys3d import http://" in result.stderr


@pytest.mark.parametrize("variable", ["", "MINIO_VOLUMES", "MINIO_OPTS"])
@pytest.mark.parametrize(
    ("is_image", "files", "expected"),
    [
        (True, ["export/.minio.sys"], "export/.mys3d"),
        (True, [], "data/export"),
        (True, ["export/.minio.sys", "data/export/identity"], "data/export"),
        (False, ["export/.minio.sys"], "data/export"),
    ],
)
def test_in_the_image_a_relative_path_finds_the_volume_that_minio_had(
    mys3d: Any,
    started: list[NodeConfig],
    tmp_path: Path,
    monkeypatch: Any,
    is_image: bool,
    files: list,
    expected: str,
    variable: str,
) -> None:
    (tmp_path / "data").mkdir()
    for name in files:
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).touch()
    monkeypatch.chdir(tmp_path / "data")
    if is_image:
        monkeypatch.setenv("MYS3D_DEFAULT_DATA", str(tmp_path / "data"))
    if variable:
        monkeypatch.setenv(variable, "./export")
    assert mys3d("server", *([] if variable else ["./export"])).exit_code == 0
    assert started[0].data == tmp_path / expected


def test_in_the_image_a_relative_range_finds_the_drives_that_minio_had(
    mys3d: Any, started: list[NodeConfig], tmp_path: Path, monkeypatch: Any
) -> None:
    for name in ("data", "disk1/.minio.sys", "disk2/.minio.sys"):
        (tmp_path / name).mkdir(parents=True)
    monkeypatch.chdir(tmp_path / "data")
    monkeypatch.setenv("MYS3D_DEFAULT_DATA", str(tmp_path / "data"))
    assert mys3d("server", "disk{1...2}").exit_code == 0
    assert started[0].data == tmp_path / "disk1", "where the start is refused"


def test_the_status_of_a_minio_volume_without_a_node_suggests_its_takeover(mys3d: Any, tmp_path: Path) -> None:
    (tmp_path / "my data" / ".minio.sys").mkdir(parents=True)
    assert f"mys3d server '{tmp_path}/my data'" in mys3d("status", "--data", tmp_path / "my data").stderr


def test_the_refusal_of_a_minio_volume_names_its_import(mys3d: Any, tmp_path: Path) -> None:
    (tmp_path / "my data" / ".minio.sys").mkdir(parents=True)
    (tmp_path / "my data" / ".minio.sys" / "format.json").write_text('{"format": "xl-single", "xl": {"sets": [["a"]]}}')
    result = mys3d("start", "--data", tmp_path / "my data")
    assert result.exit_code == 7
    assert f"mys3d server '{tmp_path}/my data'" in result.stderr
    assert f"mys3d import '{tmp_path}/my data'" in result.stderr
    assert "mys3d import /old`" in result.stderr


def test_empty_directories_are_buckets_but_not_those_of_the_node(
    mys3d: Any, started: list[NodeConfig], tmp_path: Path
) -> None:
    for name in ("uploads", "registry", "Not-A-Bucket", "full/file"):
        (tmp_path / "data" / name).mkdir(parents=True)
    mys3d("server", tmp_path / "data")
    (tmp_path / "data" / "identity").touch()
    mys3d("server", tmp_path / "data")
    assert [config.buckets for config in started] == [
        (("registry", "none"), ("uploads", "none")),
        (("uploads", "none"),),
    ]


def test_minios_habits_are_the_default_and_can_be_switched_off(
    mys3d: Any, started: list[NodeConfig], monkeypatch: Any
) -> None:
    mys3d("server", "data")
    monkeypatch.setenv("MINIO_REGION", "us-east-1")
    mys3d("server", "data")
    monkeypatch.setenv("MYS3D_MINIO_COMPATIBLE", "false")
    mys3d("server", "data")
    assert [(config.minio_compatible, config.is_region_named, config.cors_origins) for config in started] == [
        (True, False, ("*",)),
        (True, True, ("*",)),
        (False, True, ()),
    ]


@pytest.mark.parametrize(
    "line",
    [
        "--compat --quiet server --address :9100 data",
        "--no-compat -S=certs -quiet server -address :9100 data",
        "server data -address=:9100 --quiet=true --json=false",
        "server --quiet --address :9100 --console-address :0 data",
        "server --quiet --address :9100 --console-address= data",
    ],
)
def test_options_have_the_places_and_forms_of_minio(mys3d: Any, started: list[NodeConfig], line: str) -> None:
    assert mys3d(*line.split()).exit_code == 0
    (config,) = started
    assert (config.data.name, config.s3_bind.port, config.admin_bind.host) == ("data", 9100, "127.0.0.1")
    assert (config.log_level, config.log_format) == ("warning", "text")


def test_the_word_server_after_another_command_starts_nothing(mys3d: Any, started: list[NodeConfig]) -> None:
    assert mys3d("--json", "usage", "server").exit_code == 2
    assert not started


def test_port_zero_is_a_free_port(mys3d: Any, started: list[NodeConfig]) -> None:
    mys3d("server", "data", "--address", "127.0.0.1:0")
    assert started[0].s3_bind.port > 0 and started[0].endpoint == f"http://{started[0].s3_bind}"


@pytest.mark.parametrize(("use", "above"), [("admin", 1), ("peers", 2)])
def test_only_a_new_node_avoids_a_taken_port_that_nobody_named(
    mys3d: Any, started: list[NodeConfig], tmp_path: Path, monkeypatch: Any, use: str, above: int
) -> None:
    port = free_port_run(1)
    words = "server", "data", "--address", f"127.0.0.1:{port}"
    with socket.create_server(("127.0.0.1", port + above)):
        assert f"port {port + above} is taken, so the {use} port is" in mys3d(*words).stderr
        with monkeypatch.context() as patch:
            patch.setenv(f"MYS3D_{use.upper()}_PORT", str(port + above))
            mys3d(*words)
        (tmp_path / "data").mkdir()
        (tmp_path / "data" / "identity").touch()
        mys3d(*words)
    moved, named, old = (getattr(config, f"{use}_bind").port for config in started)
    assert moved == started[0].remembered[f"{use}_port"] != named == old == port + above


def test_a_new_cluster_gets_minios_answers_unless_it_is_a_fixture_or_told_otherwise(
    mys3d: Any, started: list[NodeConfig], monkeypatch: Any
) -> None:
    monkeypatch.setattr(server, "run_temporary", lambda config, **_: started.append(config))
    for options in ([], ["--temporary"], ["--temporary", "--until-stdin-closes"]):
        mys3d("server", "data", *options)
    for name, value in (("MYS3D_MINIO_HABITS", "off"), ("MYS3D_MINIO_COMPATIBLE", "false")):
        with monkeypatch.context() as patch:
            patch.setenv(name, value)
            mys3d("server", "data")
    first = [first_settings(config, LocalDisks()) for config in started]
    assert [each.minio_habits for each in first] == ["on", "on", None, "off", None]
    assert [each.minio_compatible for each in first] == ["on", "on", "on", "on", None]
