"""MinIO's variables."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from mys3d.config.minio import VARIABLES
from mys3d.config.settings import SETTINGS
from mys3d.config.sources import no_file

KEYS = {"MINIO_ROOT_USER": "admin", "MINIO_ROOT_PASSWORD": "a-long-password"}


def files(**contents: str) -> Callable[[Path], str]:
    """A machine with these files in /etc and /run/secrets."""
    return lambda path: contents[path.name] if path.name in contents else no_file(path)


@pytest.mark.parametrize(
    ("name", "value", "field", "found"),
    [
        ("MINIO_ADDRESS", ":9100", "s3_bind", ("0.0.0.0", 9100)),
        ("MINIO_ADDRESS", "127.0.0.1:9100", "s3_bind", ("127.0.0.1", 9100)),
        ("MINIO_CONSOLE_ADDRESS", ":9090", "admin_bind", ("0.0.0.0", 9090)),
        ("MINIO_CONSOLE_ADDRESS", "0.0.0.0:9090", "admin_bind", ("0.0.0.0", 9090)),
        ("MINIO_BROWSER", "off", "admin_bind", ("127.0.0.1", 9001)),
        ("MINIO_BROWSER", "disabled", "admin_bind", ("127.0.0.1", 9001)),
        ("MINIO_CONSOLE_ADDRESS", ":0", "admin_bind", ("127.0.0.1", 9001)),
        ("MINIO_OPTS", "-address=:9100 --compat", "s3_bind", ("0.0.0.0", 9100)),
        ("MINIO_API_CORS_ALLOW_ORIGIN", "*.b.org", "cors_origins", ("http://*.b.org", "https://*.b.org")),
        ("MINIO_BROWSER", "on", "admin_bind", ("127.0.0.1", 9001)),
        ("MINIO_SERVER_URL", "https://s3.example.org", "endpoint", "https://s3.example.org"),
        ("MINIO_BROWSER_REDIRECT_URL", "https://c.example.org", "admin_endpoint", "https://c.example.org"),
        ("MINIO_BROWSER_REDIRECT_URL", "https://Example.org/minio/UI/", "admin_endpoint", "https://example.org/minio/UI"),
        ("MINIO_BROWSER_REDIRECT_URL", "https://example.org/a b", "admin_endpoint", "https://example.org"),
        ("MINIO_DOMAIN", "s3.example.org,s3.local", "domains", ("s3.example.org", "s3.local")),
        ("MINIO_REGION", "eu-west-1", "region", "eu-west-1"),
        ("MINIO_SITE_REGION", "eu-west-1", "region", "eu-west-1"),
        ("MINIO_REGION_NAME", "eu-west-1", "region", "eu-west-1"),
        ("MINIO_VOLUMES", "/mnt/data", "data", Path("/mnt/data")),
        ("MINIO_ENDPOINTS", "/mnt/data", "data", Path("/mnt/data")),
        ("MINIO_OPTS", "--address :9100", "s3_bind", ("0.0.0.0", 9100)),
        ("MINIO_API_CORS_ALLOW_ORIGIN", "https://a.org,https://*.b.org", "cors_origins", ("https://a.org", "https://*.b.org")),
        ("MINIO_PROMETHEUS_AUTH_TYPE", "public", "s3_metrics_open", True),
        ("MINIO_PROMETHEUS_AUTH_TYPE", "jwt", "s3_metrics_open", False),
        ("MINIO_DEFAULT_BUCKETS", "abc,def:public;ghi:none jkl", "buckets",
         (("abc", "none"), ("def", "public"), ("ghi", "none"), ("jkl", "none"))),
    ],
)  # fmt: skip
def test_a_variable_sets_what_it_stands_for(config: Any, name: str, value: str, field: str, found: object) -> None:
    assert getattr(config(environ={name: value}), field) == found


@pytest.mark.parametrize(
    "names", [("MINIO_ROOT_USER", "MINIO_ROOT_PASSWORD"), ("MINIO_ACCESS_KEY", "MINIO_SECRET_KEY")]
)
def test_roots_key_has_two_pairs_of_names(config: Any, names: tuple[str, str]) -> None:
    found = config(environ=dict(zip(names, ("minioadmin", "minioadmin"), strict=True)))
    assert (found.access_key, found.secret_key) == ("minioadmin", "minioadmin")
    assert any("which everyone knows" in warning for warning in found.warnings)


@pytest.mark.parametrize(
    ("value", "cluster", "remark"),
    [
        ("EC:0", {"survive": 0}, "survive 0; the parity"),
        ("EC:1", {"survive": 1}, "survive 1; the parity"),
        ("EC:4", {"survive": 2}, "survive 2, the most that is possible"),
        ("two", {}, "changes nothing: expected EC:N"),
    ],
)
def test_parity_is_the_number_of_failures_to_survive(config: Any, value: str, cluster: object, remark: str) -> None:
    found = config(environ={"MINIO_STORAGE_CLASS_STANDARD": value})
    assert found.cluster == cluster and any(remark in warning for warning in found.warnings)
    assert config(environ={"MINIO_STORAGE_CLASS_STANDARD": value, "MYS3D_SURVIVE": "1"}).cluster == {"survive": 1}


def test_keys_that_others_use_as_placeholders_are_taken(config: Any) -> None:
    assert config(environ=KEYS | {"MINIO_ROOT_PASSWORD": "changeme"}).secret_key == "changeme"


def test_every_variable_stands_for_settings_of_the_table() -> None:
    from mys3d.config.minio_server import Reading

    samples = {
        "MINIO_ADDRESS": "h:1", "MINIO_CONSOLE_ADDRESS": "h:1", "MINIO_OPTS": "/d", "MINIO_PROMETHEUS_AUTH_TYPE": "jwt",
        "MINIO_BROWSER": "off", "MINIO_STORAGE_CLASS_STANDARD": "EC:1", "MINIO_KMS_AUTO_ENCRYPTION": "on",
        "MINIO_KMS_SECRET_KEY": "my-key:secret",
    }  # fmt: skip
    known = {setting.name for setting in SETTINGS}
    for name, read in VARIABLES.items():
        found = read(samples.get(name, "x"), Reading())
        assert found and set(found) <= known, name


def test_our_names_win(config: Any) -> None:
    environ = {"MINIO_REGION": "eu-west-1", "MYS3D_REGION": "eu-north-1", "MINIO_ADDRESS": ":1000", "S3_PORT": "2000"}
    found = config(environ=environ, toml='[s3]\nregion = "us-west-2"')
    assert (found.region, found.s3_bind.port) == ("eu-north-1", 2000)
    assert config(environ={"MINIO_REGION": "eu-west-1"}, toml='[s3]\nregion = "us-west-2"').region == "eu-west-1"


def test_directories_of_minio_are_not_mixed_with_a_named_one(config: Any) -> None:
    found = config(environ={"MYS3D_DATA": "/mine", "MINIO_VOLUMES": "/data{1...2}"})
    assert [str(folder) for folder in found.blobs] == ["/mine/blobs"]


def test_an_admin_port_may_take_the_place_of_the_peers_port(config: Any) -> None:
    found = config(environ={"MINIO_CONSOLE_ADDRESS": ":9002"})
    assert (found.admin_bind.port, found.peers_bind.port) == (9002, 9001)


def test_a_file_of_variables_wins_over_the_environment(config: Any) -> None:
    text = (
        '# settings\nMINIO_ROOT_USER=admin\nexport MINIO_ROOT_PASSWORD="a-long-password"\nMINIO_VOLUMES="/mnt/data"\n'
    )
    environ = {"MINIO_CONFIG_ENV_FILE": "/etc/config.env", "MINIO_ROOT_USER": "other"}
    found = config(environ=environ, read_file=files(**{"config.env": text}))
    assert (found.access_key, found.secret_key, found.data) == ("admin", "a-long-password", Path("/mnt/data"))
    assert found.secret_files == (Path("/etc/config.env"),)


def test_a_mistake_in_that_file_has_its_line(problems: Any) -> None:
    environ = {"MINIO_CONFIG_ENV_FILE": "/etc/config.env"}
    (found,) = problems(environ=environ, read_file=files(**{"config.env": "\nMINIO_ADDRESS=nine\n"}))
    assert str(found) == "/etc/config.env:2:1 MINIO_ADDRESS: is HOST:PORT or :PORT"
    (absent,) = problems(environ=environ)
    assert str(absent) == "MINIO_CONFIG_ENV_FILE: /etc/config.env cannot be read: No such file or directory"


def test_secrets_come_from_files(config: Any, problems: Any) -> None:
    environ = {"MINIO_ROOT_USER_FILE": "user", "MINIO_ROOT_PASSWORD_FILE": "/etc/password"}
    found = config(environ=environ, read_file=files(user="admin\n", password="a-long-password\n"))
    assert (found.access_key, found.secret_key) == ("admin", "a-long-password")
    absent = problems(environ=environ)
    assert [problem.where for problem in absent] == ["MINIO_ROOT_USER_FILE", "MINIO_ROOT_PASSWORD_FILE"]


def test_webhooks_are_named_by_the_end_of_their_variables(config: Any, problems: Any) -> None:
    given = {"ENABLE": "on", "ENDPOINT": "http://a", "AUTH_TOKEN": "hush", "ENABLE_OLD": "off", "ENABLE_B": "on"}
    environ = {f"MINIO_NOTIFY_WEBHOOK_{name}": text for name, text in given.items()}
    assert [problem.where for problem in problems(environ=environ)] == ["MINIO_NOTIFY_WEBHOOK_ENABLE_B"]
    found = config(environ=environ | {"MINIO_NOTIFY_WEBHOOK_ENDPOINT_B": "http://b"})
    webhooks = [(each.name, each.address, each.token) for each in found.webhooks]
    assert webhooks == [("_", "http://a", "hush"), ("B", "http://b", "")]
    assert "hush" not in repr(found)


def test_every_other_name_is_mentioned_once_with_a_reason(config: Any) -> None:
    names = ("MINIO_KMS_SECRET_KEY", "MINIO_IDENTITY_OPENID_CONFIG_URL", "MINIO_NOTIFY_KAFKA_ENABLE", "MINIO_NEW")
    found = config(environ=dict.fromkeys(names, "hidden-value"))
    for name in names:
        assert len([warning for warning in found.warnings if warning.startswith(f"{name} changes nothing: ")]) == 1
    assert "hidden-value" not in str(found.warnings)


@pytest.mark.parametrize(
    "environ",
    [
        {"MINIO_ROOT_USER": "admin"}, {"MINIO_ADDRESS": ":0"}, {"MINIO_BROWSER": "maybe"},
        {"MINIO_KMS_AUTO_ENCRYPTION": "yes please"}, {"MINIO_DEFAULT_BUCKETS": "abc:all"}, {"MINIO_OPTS": "--what"},
        {"MINIO_VOLUMES": "http://h{1...4}/data"},
        {"MINIO_ROOT_USER": "admin", "MINIO_ROOT_PASSWORD": "short"},
    ],
)  # fmt: skip
def test_a_wrong_value_starts_nothing(problems: Any, environ: dict[str, str]) -> None:
    (problem,) = problems(environ=environ)
    assert "short" not in str(problem)


@pytest.mark.parametrize(
    ("name", "value", "field", "found"),
    [
        ("MINIO_DOMAIN", "localhost:9000", "domains", ()),
        ("MINIO_DOMAIN", "a b,s3.local", "domains", ("s3.local",)),
        ("MINIO_REGION", '"eu-west-1"', "is_region_named", False),
        ("MINIO_PROMETHEUS_AUTH_TYPE", '"public"', "s3_metrics_open", False),
        ("MINIO_PROMETHEUS_AUTH_TYPE", "none", "s3_metrics_open", False),
        ("MINIO_API_CORS_ALLOW_ORIGIN", "app.example,https://a.org", "cors_origins", ("https://a.org",)),
        ("MINIO_API_CORS_ALLOW_ORIGIN", "app.example", "cors_origins", ("https://none.invalid",)),
        ("MINIO_API_CORS_ALLOW_ORIGIN", "https://*.*.org", "cors_origins", ("https://none.invalid",)),
    ],
)
def test_an_unusable_value_with_which_minio_starts_is_named_and_opens_nothing(
    config: Any, name: str, value: str, field: str, found: object
) -> None:
    loaded = config(environ={name: value, "MYS3D_MINIO_COMPATIBLE": "true"})
    assert getattr(loaded, field) == found
    assert [warning for warning in loaded.warnings if warning.startswith(name)]


@pytest.mark.parametrize(
    ("written", "secret"),
    [
        *((same, same) for same in ("correct horse battery", "Geheimß2024ä", "longpassword #1", "äöüß", "x" * 200)),
        ('"unbalanced-quote', '"unbalanced-quote'),
        ('"back\\nslash"', "back\\nslash"),
        ("'it's-quoted'", "it's-quoted"),
    ],
)
def test_a_password_in_the_file_is_the_one_that_minio_reads(config: Any, written: str, secret: str) -> None:
    text = f'export MINIO_ROOT_PASSWORD={written}\nMINIO_ROOT_USER=a b/c\nMINIO_ADDRESS=":9100" # S3\n'
    found = config(environ={"MINIO_CONFIG_ENV_FILE": "/etc/minio"}, read_file=files(minio=text))
    assert (found.access_key, found.secret_key, found.s3_bind.port) == ("a b/c", secret, 9100)
    assert ["are part of this value" in warning for warning in found.warnings] == [True] * ("#" in written)


@pytest.mark.parametrize(
    ("line", "said"),
    [
        ("MYS3D_SECRET_KEY=longpassword #1", ["the # starts a comment"]),
        ('MYS3D_SECRET_KEY="longpassword "', ["the white space around this value is not part of it"]),
        ('MYS3D_SECRET_KEY="longpassword" # of root', []),
    ],
)
def test_a_secret_is_never_shortened_silently(config: Any, line: str, said: list[str]) -> None:
    found = config(dotenv=f"MYS3D_ACCESS_KEY=admin\n{line}\n")
    assert found.secret_key == "longpassword" and "longpassword" not in str(found.warnings)
    assert [warning.partition(": ")[2].partition(";")[0] for warning in found.warnings] == said


@pytest.mark.parametrize("secret", ["first line\nsecond line", "latin-1: \udcfc"])
def test_the_refusal_of_a_password_names_the_cause_and_not_its_length(problems: Any, secret: str) -> None:
    (problem,) = problems(environ=KEYS | {"MINIO_ROOT_PASSWORD": secret})
    assert problem.message.endswith("found a control character, a blank at one end, or bytes that are not UTF-8")


def test_names_in_dotenv_are_for_clients_unless_the_file_is_named(config: Any) -> None:
    text = "MINIO_ACCESS_KEY=app\nMINIO_REGION=eu-west-1\n"
    found = config(dotenv=text)
    assert (found.access_key, found.region) == (None, "us-east-1")
    assert "left to clients (MINIO_ACCESS_KEY, MINIO_REGION)" in found.warnings[0]
    named = config(
        dotenv=text,
        environ={"MINIO_CONFIG_ENV_FILE": ".env", "MINIO_SECRET_KEY": "a-long-password"},
        read_file=files(**{".env": text}),
    )
    assert (named.access_key, named.region) == ("app", "eu-west-1")


def test_the_usual_secrets_of_an_engine_count_when_they_are_mounted(config: Any) -> None:
    environ = {"MINIO_ACCESS_KEY_FILE": "access_key", "MINIO_SECRET_KEY_FILE": "secret_key"}
    assert config(environ=environ | {"MINIO_CONFIG_ENV_FILE": "config.env"}).access_key is None
    found = config(environ=environ, read_file=files(access_key="admin", secret_key="a-long-password"))
    assert (found.access_key, found.secret_key) == ("admin", "a-long-password")
    assert config(environ=environ | KEYS).access_key == KEYS["MINIO_ROOT_USER"]


@pytest.mark.parametrize(
    "environ",
    [
        {"MINIO_KMS_SECRET_KEY": "my-key:c2VjcmV0"},
        {"MINIO_KMS_SECRET_KEY_FILE": "/etc/kms"},
        {"MINIO_KMS_KES_KEY_NAME": "my-key"},
    ],
)
def test_automatic_encryption_uses_the_name_of_minios_key_and_never_its_secret(config: Any, environ: Any) -> None:
    found = config(environ=environ | {"MINIO_KMS_AUTO_ENCRYPTION": "on"}, read_file=files(kms="my-key:c2VjcmV0\n"))
    assert found.enforced_settings == {"auto_encryption": "on", "default_kms_key": "my-key"}
    assert "anyone with the data directory can open" in "".join(found.warnings)
    assert "c2VjcmV0" not in repr(found)


@pytest.mark.parametrize(
    "environ",
    [
        {"MINIO_KMS_SECRET_KEY": "c2VjcmV0"},
        {"MINIO_KMS_SECRET_KEY_FILE": "/etc/missing"},
        {"MINIO_KMS_SECRET_KEY": "my-key:c2VjcmV0", "MYS3D_KMS_URL": "https://vault.example.org"},
    ],
)
def test_without_a_usable_name_objects_are_still_encrypted(config: Any, environ: Any) -> None:
    found = config(environ=environ | {"MINIO_KMS_AUTO_ENCRYPTION": "on"}, read_file=files())
    assert found.enforced_settings == {"auto_encryption": "on"}
    assert "changes nothing" in "".join(found.warnings)
    assert "c2VjcmV0" not in repr(found)


def test_no_start_switches_automatic_encryption_off(config: Any) -> None:
    assert config(environ={"MINIO_KMS_AUTO_ENCRYPTION": "off"}).enforced_settings == {}
