"""From the words of a command line to a configuration."""

import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from mys3d.cli import configuration
from mys3d.cli.configuration import config_of, data_directory
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.run import start
from mys3d.cli.service.host import Host
from tests.node.test_machine_notes import note_node


@pytest.fixture(autouse=True)
def empty_place(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("MYS3D_DATA", raising=False)


def test_the_file_of_this_directory_is_read(tmp_path: Path) -> None:
    (tmp_path / "cluster.toml").write_text('[node]\nzone = "home"\n')
    assert config_of({}).zone == "home"
    assert config_of({"zone": "garage"}).zone == "garage"


def test_problems_end_the_command_with_their_own_code(tmp_path: Path) -> None:
    (tmp_path / "cluster.toml").write_text("[node]\nzoen = 1\n")
    with pytest.raises(Failure) as caught:
        config_of({"port": "many", "bucket": "A"})
    assert caught.value.code == Exit.CONFIG
    assert 'cluster.toml:2:1: unknown key "zoen" in [node] - did you mean "zone"?' in caught.value.details
    assert '--port: port must be a whole number from 1 to 65533, found "many"' in caught.value.details
    assert "a bucket name has 3 to 63 characters" in caught.value.details


def test_a_command_is_about_the_named_directory_first(tmp_path: Path, monkeypatch: Any) -> None:
    assert data_directory(None) == tmp_path / "mys3d-data"
    (tmp_path / "cluster.toml").write_text('[node]\ndata = "/srv/s3"\n')
    assert data_directory(None) == Path("/srv/s3")
    monkeypatch.setenv("MYS3D_DATA", "/srv/other")
    assert data_directory(None) == Path("/srv/other")
    assert data_directory("flagged") == tmp_path / "flagged"


def test_the_only_node_of_a_machine_is_found_where_nothing_else_is_meant(tmp_path: Path, state: Path) -> None:
    node = note_node(state, tmp_path / "n1")
    assert data_directory(None) == node
    assert data_directory(None, searches=False) == tmp_path / "mys3d-data"
    (tmp_path / "cluster.toml").write_text('[node]\ndata = "missing"\n')
    assert data_directory(None) == tmp_path / "missing"
    (tmp_path / "cluster.toml").unlink()
    (tmp_path / "mys3d-data").mkdir()
    assert data_directory(None) == tmp_path / "mys3d-data"


@pytest.fixture
def terminal(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(configuration, "has_terminal", lambda: True)


def test_a_script_only_reads_from_a_node_that_it_has_not_named(mys3d: Any, tmp_path: Path, state: Path) -> None:
    node = note_node(state, tmp_path / "n1")
    for words in (("bucket", "delete", "photos", "--yes"), ("user", "create", "ann"), ("env",), ("start",)):
        result = mys3d(*words)
        assert result.exit_code == (Exit.REFUSED if words == ("start",) else Exit.NOT_FOUND)
        assert f"if that one is meant, add --data {node}, or" in result.stderr
    assert mys3d("status").stderr.startswith(f"mys3d: no node runs in {node}\n")


@pytest.mark.usefixtures("terminal")
def test_a_command_that_can_change_something_first_says_which_node_it_has_found(
    mys3d: Any, tmp_path: Path, state: Path
) -> None:
    node = note_node(state, tmp_path / "n1")
    for words in (("bucket", "delete", "photos"), ("target", "remove", "hook"), ("alerts", "remove"), ("env",)):
        assert mys3d(*words).stderr.startswith(f"mys3d: using the node n1 in {node}\n")


@pytest.mark.usefixtures("terminal")
@pytest.mark.parametrize("words", [("bucket", "delete", "photos", "--yes"), ("remove", "n2"), ("key", "delete", "K")])
def test_nothing_is_destroyed_on_a_found_node_without_a_question(
    mys3d: Any, tmp_path: Path, state: Path, words: tuple[str, ...]
) -> None:
    node = note_node(state, tmp_path / "n1")
    assert mys3d(*words, given="n\n").exit_code == Exit.NOT_FOUND
    assert f"no node runs in {node}" in mys3d(*words, given="y\n").stderr


@pytest.mark.usefixtures("terminal")
@pytest.mark.parametrize(
    "words",
    [
        "takeover update",
        "takeover delete-files",
        "import /old",
        "import confirm",
        "import finish",
        "snapshot restore photos monday",
        "snapshot release photos",
        "clock confirm",
        "target skip hook",
        "disk remove /mnt/a --accept-data-loss",
        "recover",
        "admin trash-empty --bucket photos --until 1",
        "admin snapshot-delete --bucket photos --name monday",
    ],
)
def test_yes_does_not_choose_the_node_on_which_data_is_deleted(
    mys3d: Any, tmp_path: Path, state: Path, words: str
) -> None:
    node = note_node(state, tmp_path / "n1")
    assert f"if that one is meant, add --data {node}" in mys3d(*words.split(), "--yes", given="n\n").stderr


@pytest.mark.usefixtures("terminal")
@pytest.mark.parametrize("words", ["snapshot schedule backups --daily 14 --lock-daily 14d", "alerts remove"])
def test_yes_adds_no_question(mys3d: Any, tmp_path: Path, state: Path, words: str) -> None:
    node = note_node(state, tmp_path / "n1")
    said = mys3d(*words.split(), "--yes").stderr
    assert said.startswith(f"mys3d: using the node n1 in {node}\nmys3d: no node runs in {node}\n")


def test_without_a_terminal_the_suggestions_name_the_node_that_was_found(
    mys3d: Any, tmp_path: Path, state: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(*_: object) -> None:
        raise Failure("a disk has failed", "mys3d disk replace /mnt/a")

    node = note_node(state, tmp_path / "n1")
    monkeypatch.setattr("mys3d.cli.cluster.commands.call", refuse)
    assert mys3d("status").stderr.endswith(f"-> mys3d disk replace /mnt/a --data {node}\n")
    monkeypatch.setattr(configuration, "has_terminal", lambda: True)
    assert mys3d("status").stderr.endswith("-> mys3d disk replace /mnt/a\n")


def test_without_systemd_the_advised_start_works_without_a_terminal(
    mys3d: Any, tmp_path: Path, state: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("mys3d.cli.service.commands.Host", lambda: Host(tmp_path))
    assert "`mys3d start --member --data DIR`" in mys3d("service", "install").stderr
    node, started = note_node(state, tmp_path / "n1"), []
    monkeypatch.setattr(start, "run_here", lambda config, **_: started.append(config.data))
    for options in (("--dry-run",), ("--data", node)):
        result = mys3d("service", "install", *options)
        assert (result.exit_code, "does not run systemd" in result.stderr) == (Exit.REFUSED, True)
        assert mys3d(*result.stderr.split("`")[1].split()[1:]).exit_code == 0
    assert started == [node, node]


def test_the_check_shows_every_bucket_that_a_start_creates(mys3d: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    assert "bucket     none\n" in mys3d("config", "check").stdout
    monkeypatch.setenv("MYS3D_BUCKETS", "logs,site:download")
    assert "bucket     one, logs, site (public: download)\n" in mys3d("config", "check", "--bucket", "one").stdout


def test_an_ascii_locale_does_not_keep_a_path_from_being_used(tmp_path: Path) -> None:
    (tmp_path / "cluster.toml").write_text('[node]\ndata = "Daten für alle"\n', encoding="utf-8")
    environment = os.environ | {"LC_ALL": "C", "PYTHONUTF8": "0", "PYTHONCOERCECLOCALE": "0"}
    words = [sys.executable, "-m", "mys3d", "config", "check"]
    done = subprocess.run(words, cwd=tmp_path, env=environment, capture_output=True, encoding="utf-8", check=False)
    assert (done.returncode, f"{tmp_path}/Daten für alle\n" in done.stdout) == (0, True), done.stderr


def test_a_path_that_cannot_be_encoded_is_named(mys3d: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(start, "run_here", lambda config, **_: str(config.data).encode())
    result = mys3d("start", "--data", os.fsdecode(b"/srv/f\xfcr"))
    assert result.stderr.startswith("mys3d: the path /srv/f\\udcfcr cannot be encoded as UTF-8\n")


@pytest.mark.parametrize(("command", "code"), [("status", Exit.NOT_FOUND), ("start", Exit.REFUSED)])
def test_several_nodes_are_listed_and_none_is_chosen(
    mys3d: Any, tmp_path: Path, state: Path, command: str, code: Exit
) -> None:
    first, second = note_node(state, tmp_path / "n1"), note_node(state, tmp_path / "n2", mount=tmp_path / "n2")
    (second / "identity").unlink()  # its disk is not mounted
    result = mys3d(command)
    assert result.exit_code == code
    assert f"  n1  --data {first}\n  n2  --data {second}\n" in result.stderr


@pytest.mark.usefixtures("terminal")
def test_start_runs_the_only_node_unless_options_describe_another_one(
    mys3d: Any, tmp_path: Path, state: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    node, started = note_node(state, tmp_path / "n1"), []
    monkeypatch.setattr(start, "run_here", lambda config, **_: started.append(config.data))
    for options in ((), ("--port", "9100"), ("--new-cluster",)):
        mys3d("start", *options)
    for lines in ("S3_ACCESSKEY=SOMEKEY\nS3_SECRETKEY=of-another-project\n", "S3_BUCKET=uploads\n"):
        (tmp_path / ".env").write_text(lines)
        mys3d("start")
    assert started == [node, *[tmp_path / "mys3d-data"] * 4]


def test_what_a_node_would_use_is_shown_and_defaults_are_noted(mys3d: Any) -> None:
    result = mys3d("config", "check", "--port", "9100")
    assert result.exit_code == 0
    assert "s3         0.0.0.0:9100 as http://" in result.stdout
    assert "log entries kept 20000\n" in result.stdout
    assert "note: MYS3D_BUCKET is not set" in result.stderr


def test_a_directory_of_the_first_release_keeps_its_open_admin_port_with_a_warning(mys3d: Any, tmp_path: Path) -> None:
    assert "admin      127.0.0.1:9001" in mys3d("config", "check", "--data", tmp_path).stdout
    (tmp_path / "identity").touch()
    result = mys3d("config", "check", "--data", tmp_path)
    assert "admin      0.0.0.0:9001" in result.stdout
    assert "warning: the admin port listens on 0.0.0.0" in result.stderr


def test_every_problem_is_shown_and_nothing_else(mys3d: Any, tmp_path: Path) -> None:
    (tmp_path / ".env").write_text("S3_PORT= nine\nS3_ACCESSKEY= your-S3-accesskey\n")
    result = mys3d("config", "check", "--capacity", "lots")
    assert result.exit_code == 3
    assert result.stdout == ""
    for words in (".env:1:1 S3_PORT: port must be", "placeholders", "--capacity: capacity must be", "nothing started"):
        assert words in result.stderr


def test_a_secret_is_never_shown(mys3d: Any, tmp_path: Path) -> None:
    (tmp_path / ".env").write_text("S3_ACCESSKEY=SOMEKEY\nS3_SECRETKEY=never-shown-anywhere\n")
    result = mys3d("config", "check")
    assert result.exit_code == 0
    assert "SOMEKEY" in result.stdout
    assert "never-shown" not in result.output


def test_in_a_container_a_command_finds_the_usual_directory_without_loading_the_node(tmp_path: Path) -> None:
    """The health check of the image is such a command, every ten seconds."""
    (tmp_path / "identity").touch()
    program = "import sys; from mys3d.cli.configuration import data_directory as of; print(of(None), *sys.modules)"
    done = subprocess.run(
        [sys.executable, "-c", program],
        env={**os.environ, "MYS3D_DEFAULT_DATA": str(tmp_path)},
        capture_output=True,
        text=True,
        check=True,
    )
    found, *modules = done.stdout.split()
    assert found == str(tmp_path)
    assert not {"mys3d.node.identity.known_directories", "mys3d.peers", "trio"} & set(modules)


@pytest.mark.parametrize(("value", "ending"), [("24700", '"24700": remove the quotes'), ("many", '"many"')])
def test_a_number_in_quotes_gets_its_remedy(mys3d: Any, tmp_path: Path, value: str, ending: str) -> None:
    (tmp_path / "cluster.toml").write_text(f'[s3]\nport = "{value}"\n')
    assert f"found {ending}\n" in mys3d("config", "check").stderr
