"""What a stranger gets: locks, images and setup, judged without an engine at hand.

The campaigns in tests/image run `docker build` and `docker compose up`. Here the files are parsed, and the
entry point is run with a stand-in for `mys3d`.
"""

import os
import re
import subprocess
import tomllib
from itertools import chain
from pathlib import Path
from typing import Any

import pytest
import yaml
from packaging.requirements import Requirement

from tests.versions import pythons

ROOT = Path(__file__).resolve().parent.parent
DOCKER = ROOT / "docker"


def project() -> dict[str, Any]:
    document: dict[str, Any] = tomllib.loads((ROOT / "pyproject.toml").read_text())
    return document


def pins(lock: Path) -> dict[str, str]:
    return dict(re.findall(r"^([a-z0-9._-]+)==([^\s;\\]+)", lock.read_text(), flags=re.MULTILINE))


@pytest.mark.parametrize("lock", ["requirements.lock", "docker/requirements.lock"])
def test_every_locked_package_has_a_hash_and_no_index_is_named(lock: str) -> None:
    text = (ROOT / lock).read_text()
    entries = re.split(r"^(?=[a-z0-9])", text, flags=re.MULTILINE)[1:]
    assert len(entries) > 30
    assert not [entry.split()[0] for entry in entries if "--hash=sha256:" not in entry]
    assert "://" not in text
    assert "--index" not in text


def test_the_lock_holds_what_the_project_asks_for() -> None:
    locked, about = pins(ROOT / "requirements.lock"), project()["project"]
    for requirement in map(Requirement, chain(about["dependencies"], *about["optional-dependencies"].values())):
        assert locked[requirement.name] in requirement.specifier, requirement


def test_only_packages_whose_private_parts_are_used_are_pinned() -> None:
    about = project()["project"]
    wanted = list(chain(about["dependencies"], *about["optional-dependencies"].values()))
    assert {Requirement(each).name for each in wanted if ">=" not in each} == {"hypercorn", "pysyncobj", "trio"}


def test_the_images_lock_is_the_part_that_runs() -> None:
    whole, image = pins(ROOT / "requirements.lock"), pins(DOCKER / "requirements.lock")
    assert image.items() <= whole.items()
    for requirement in [*project()["project"]["dependencies"], *project()["build-system"]["requires"]]:
        assert Requirement(requirement).name in image
    assert not {"pytest", "awscli", "boto3", "mypy"} & set(image)


def instructions() -> list[tuple[str, str]]:
    """The Dockerfile as (instruction, arguments), continuation lines joined."""
    text = re.sub(r"\\\n\s*", "", (DOCKER / "Dockerfile").read_text())
    lines = [line for line in text.splitlines() if line.strip() and not line.startswith("#")]
    return [(line.split(maxsplit=1)[0], line.split(maxsplit=1)[1]) for line in lines]


def stages() -> list[list[tuple[str, str]]]:
    found: list[list[tuple[str, str]]] = []
    for instruction in instructions():
        if instruction[0] == "FROM":
            found.append([])
        found[-1].append(instruction)
    return found


def test_the_image_is_built_in_one_stage_and_run_in_another() -> None:
    build, run = stages()[:2]
    assert build[0][1].endswith(" AS build")
    assert any(word == "COPY" and "--from=build" in rest for word, rest in run)
    assert any(word == "RUN" and "--require-hashes" in rest for word, rest in build)
    assert not [rest for word, rest in run if word == "RUN" and "pip" in rest]


def test_the_image_names_the_account_that_its_node_runs_as() -> None:
    run = stages()[1]
    assert not [rest for word, rest in run if word == "USER"]  # a mounted directory may belong to anyone
    assert "MYS3D_ACCOUNT=10001" in dict(run)["ENV"]
    assert any("--uid 10001" in rest for word, rest in run if word == "RUN")


def test_the_image_tells_its_health_its_ports_and_its_volume() -> None:
    run = dict(stages()[1])
    assert 'CMD ["mys3d-ready"]' in run["HEALTHCHECK"]
    assert run["EXPOSE"] == "9000 9001 9002"
    assert run["VOLUME"] == "/data"
    assert "MYS3D_DEFAULT_DATA=/data" in run["ENV"]
    assert (run["ENTRYPOINT"], run["CMD"]) == ('["mys3d-entrypoint"]', '["start"]')


def test_only_the_target_for_tests_forgets_its_data() -> None:
    _, _, tests, *_, whole = stages()
    assert tests[0][1] == "node AS test"
    assert ("ENV", "MYS3D_TEMPORARY=1") in tests
    assert whole == [("FROM", "node")]  # what is built when no target is named
    assert [stage for stage in stages() if any("TEMPORARY" in rest for _, rest in stage)] == [tests]


def test_every_file_that_the_image_copies_exists_and_is_not_ignored() -> None:
    shown = {line[1:] for line in (ROOT / ".dockerignore").read_text().splitlines() if line.startswith("!")}
    for word, rest in instructions():
        if word == "COPY" and "--from" not in rest:
            for source in [part for part in rest.split() if not part.startswith("--")][:-1]:
                assert (ROOT / source).exists(), source
                assert source.removeprefix("./") in shown, source


def compose() -> dict[str, Any]:
    document: dict[str, Any] = yaml.safe_load((DOCKER / "compose.yml").read_text())
    return document


def test_compose_forms_three_nodes_by_tokens() -> None:
    services = compose()["services"]
    assert set(services) == {"n1", "n2", "n3", "tokens"}
    assert "mys3d token > /tokens/$$node" in services["tokens"]["entrypoint"][-1]
    assert services["tokens"]["depends_on"]["n1"]["condition"] == "service_started"
    assert "MYS3D_TOKEN_FILE" not in services["n1"]["environment"]
    for name in ("n2", "n3"):
        assert services[name]["environment"]["MYS3D_TOKEN_FILE"] == f"/tokens/{name}"
        assert services[name]["depends_on"]["tokens"]["condition"] == "service_completed_successfully"


@pytest.mark.parametrize(
    ("has_tokens", "failures_count", "token"), [(False, 3, "new\n"), (True, 0, "new\n"), (True, 1000, "old\n")]
)
def test_compose_waits_for_the_first_node_only_the_first_time(
    tmp_path: Path, has_tokens: bool, failures_count: int, token: str
) -> None:
    """After `down`, the first node is not ready until the others run."""
    ready = f"echo >> {tmp_path}/asked; [ $(wc -l < {tmp_path}/asked) -gt {failures_count} ]"
    for name, text in {"mys3d-ready": ready, "mys3d": "mys3d-ready && echo new", "sleep": ""}.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{text}\n")
        (tmp_path / name).chmod(0o755)
    for node in ("n2", "n3") if has_tokens else ():
        (tmp_path / node).write_text("old\n")
    *shell, script = compose()["services"]["tokens"]["entrypoint"]
    script = script.replace("$$", "$").replace("/tokens", str(tmp_path))
    subprocess.run([*shell, script], env={"PATH": f"{tmp_path}:{os.defpath}"}, check=True)
    assert [(tmp_path / node).read_text() for node in ("n2", "n3")] == [token, token]


def test_compose_gives_each_node_its_own_volume_zone_and_port() -> None:
    services = {name: compose()["services"][name] for name in ("n1", "n2", "n3")}
    assert {service["environment"]["MYS3D_ZONE"] for service in services.values()} == set(services)
    assert [service["ports"] for service in services.values()] == [
        [f"127.0.0.1:{port}:9000", f"127.0.0.1:{port + 1}:9001"] for port in (9000, 9010, 9020)
    ]
    for name, service in services.items():
        assert f"{name}:/data" in service["volumes"]
    assert set(compose()["volumes"]) == {"n1", "n2", "n3", "state", "tokens"}


def test_compose_uses_only_names_that_mys3d_reads() -> None:
    from mys3d.config.settings import BY_ANCESTOR, BY_VARIABLE

    for service in compose()["services"].values():
        for name in service.get("environment", {}):
            assert name in BY_ANCESTOR or name in BY_VARIABLE or name == "MYS3D_TOKEN_FILE", name


def enter(tmp_path: Path, *words: str, **environ: str) -> subprocess.CompletedProcess[str]:
    """Run the entry point with a program `mys3d` that prints what it was told."""
    programs = tmp_path / "bin"
    programs.mkdir(exist_ok=True)
    (programs / "mys3d").write_text('#!/bin/sh\necho "mys3d $*"\n')
    (programs / "mys3d").chmod(0o755)
    return subprocess.run(
        ["sh", str(DOCKER / "entrypoint.sh"), *words],
        env={"PATH": f"{programs}:{os.environ['PATH']}", "MYS3D_DATA": str(tmp_path)} | environ,
        capture_output=True,
        text=True,
        check=False,
    )


def test_a_new_node_with_a_token_joins_and_a_member_starts(tmp_path: Path) -> None:
    (tmp_path / "token").write_text("MYS1.a.b@n1:9002\n")
    token_file = str(tmp_path / "token")
    joining = enter(tmp_path, "start", "--zone", "a", MYS3D_TOKEN_FILE=token_file)
    assert joining.stdout == f"mys3d join --token-file {token_file} --zone a\n"
    (tmp_path / "identity").touch()
    assert enter(tmp_path, "start", MYS3D_TOKEN_FILE=token_file).stdout == "mys3d start --member\n"


def test_a_removed_node_rejoins_when_a_token_waits(tmp_path: Path) -> None:
    token_file = str(tmp_path / "token")
    (tmp_path / "identity").touch()
    (tmp_path / "removed").touch()
    assert enter(tmp_path, "start", MYS3D_TOKEN_FILE=token_file).stdout == "mys3d start --member\n"
    (tmp_path / "token").write_text("MYS1.a.b@n1:9002\n")
    rejoining = enter(tmp_path, "start", MYS3D_TOKEN_FILE=token_file)
    assert rejoining.stdout == f"mys3d join --rejoin --token-file {token_file}\n"


def test_without_a_token_the_container_does_as_it_is_told(tmp_path: Path) -> None:
    assert enter(tmp_path, "start", "--zone", "a").stdout == "mys3d start --zone a\n"
    assert enter(tmp_path, "status", "--json").stdout == "mys3d status --json\n"


def test_words_for_minio_mean_the_same(tmp_path: Path) -> None:
    serving = "mys3d server /data --console-address :9001\n"
    for words in (["server"], ["minio", "server"], ["mys3d", "server"]):
        assert enter(tmp_path, *words, "/data", "--console-address", ":9001").stdout == serving
    assert enter(tmp_path).stdout == "mys3d start\n"
    assert enter(tmp_path, "sh", "-c", "echo $0 is a shell").stdout == "sh is a shell\n"
    assert enter(tmp_path, "--quiet", "server", "/data").stdout == "mys3d --quiet server /data\n"
    (tmp_path / "bin" / "minio").write_text((DOCKER / "minio").read_text())
    (tmp_path / "bin" / "minio").chmod(0o755)
    for words in (["minio", "--version"], ["--version"]):
        assert enter(tmp_path, *words).stdout.startswith("minio version RELEASE.2025-")


@pytest.mark.parametrize(
    ("program", "words", "printed"),
    [
        ("minio", "server /data", "mys3d server /data\n"),
        ("mc", "ready local", "mys3d health ready\n"),
        ("mc", "ping local --count 1", "mys3d health ready\n"),
        ("mc", "ls", ""),
    ],
)
def test_programs_of_minios_image_stand_for_ours(tmp_path: Path, program: str, words: str, printed: str) -> None:
    enter(tmp_path)  # makes the stand-in for mys3d
    (tmp_path / "bin/mys3d-ready").write_text((DOCKER / "ready").read_text())  # it finds no node, and asks mys3d
    (tmp_path / "bin/mys3d-ready").chmod(0o755)
    environ = {"PATH": f"{tmp_path / 'bin'}:{os.environ['PATH']}"}
    done = subprocess.run(
        ["sh", str(DOCKER / program), *words.split()], env=environ, capture_output=True, text=True, check=False
    )
    assert done.stdout == printed
    assert (done.returncode == 0) == bool(printed)


@pytest.mark.parametrize(
    ("words", "printed"),
    [
        ("", "mys3d-entrypoint"),
        ("start --zone a", "mys3d-entrypoint start --zone a"),
        ("server /data", "mys3d-entrypoint minio server /data"),
        ("--certs-dir /certs --quiet server /data", "mys3d-entrypoint minio --certs-dir /certs --quiet server /data"),
        ("minio server /data", "mys3d-entrypoint minio server /data"),
        ("mys3d find photos", "mys3d-entrypoint mys3d find photos"),
        ("/bin/sh -c true", "mys3d-entrypoint /bin/sh -c true"),
        ("find store/photos", "mc find store/photos"),
        ("mc ls store", "mc ls store"),
        ("--json ls server", "mc --json ls server"),
        ("-C server ls store", "mc -C server ls store"),
        ("--config-dir", "mc --config-dir"),
        ("--version", "mc --version"),
    ],
)
def test_the_image_with_mc_takes_the_commands_of_both_of_minios_images(
    tmp_path: Path, words: str, printed: str
) -> None:
    for name in ("mys3d-entrypoint", "mc"):
        (tmp_path / name).write_text(f'#!/bin/sh\necho {name} "$@"\n')
        (tmp_path / name).chmod(0o755)
    command = ["/bin/sh", str(DOCKER / "with-mc/docker-entrypoint.sh"), *words.split()]
    assert subprocess.check_output(command, env={"PATH": str(tmp_path)}, text=True) == f"{printed}\n"


def test_the_image_and_setup_prefer_the_newest_supported_python() -> None:
    oldest, newest = pythons()
    assert project()["project"]["requires-python"] == f">={oldest}"
    assert {stage[0][1].partition("-")[0] for stage in stages() if ":" in stage[0][1]} == {f"python:{newest}"}
    assert f"PYTHONS := python{newest} " in (ROOT / "Makefile").read_text()


@pytest.mark.parametrize(
    "script",
    ["docker/setup.sh", "docker/entrypoint.sh", "docker/minio", "docker/mc", "docker/ready", ".ci/run", ".ci/install"],
)
def test_scripts_are_sound_shell(script: str) -> None:
    shell = "bash" if script.startswith((".ci/", "docker/ready")) else "sh"
    assert subprocess.run([shell, "-n", str(ROOT / script)], check=False).returncode == 0


def test_ci_runs_the_checks_and_both_tiers_of_tests() -> None:
    assert (ROOT / ".ci/run").read_text().splitlines()[-3:] == ["make check", "make test", "make test-slow"]


def test_make_help_has_a_line_for_every_target() -> None:
    rules = (ROOT / "Makefile").read_text() + (ROOT / "tests/campaigns.mk").read_text()
    targets = set(re.findall(r"^([a-z][a-z0-9-]*):(?!=)", rules, re.MULTILINE))
    printed = subprocess.check_output(["make", "--silent", "--no-print-directory", "help"], cwd=ROOT, text=True)
    listed = re.findall(r"^  make (\S+) +\S", printed, re.MULTILINE)
    assert "test" in targets
    assert sorted(listed) == sorted(targets), "end the line of each target with: ## What it does"


def test_no_file_names_an_index() -> None:
    for path in [ROOT / "Makefile", ROOT / "pyproject.toml", *filter(Path.is_file, DOCKER.rglob("*"))]:
        assert not re.search(r"index-url|extra-index|find-links", path.read_text()), path.name


def test_only_one_service_of_compose_builds_the_image() -> None:
    """Several builds of one tag collide."""
    services = compose()["services"]
    assert [name for name, service in services.items() if "build" in service] == ["n1"]
    assert {service["image"] for service in services.values()} == {"mys3d"}
