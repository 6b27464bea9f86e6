"""Reads all sources into one record, or reports all problems.        Floor: config (pure). Called by: cli.

Law: every value is read before anything is refused, so an operator sees all mistakes at once.
"""

import base64
import tomllib
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, Final, TypeVar
from urllib.parse import urlsplit

from mys3d import limits
from mys3d.config.cluster_settings import CONFIGURED_SETTINGS
from mys3d.config.minio import read_minio
from mys3d.config.record import (
    Address,
    BlobsFolder,
    ConfigurationInvalid,
    Kms,
    Kubernetes,
    NodeConfig,
    OpenId,
    Origin,
    Problem,
)
from mys3d.config.remembered import REMEMBERED, REMEMBERED_NAME, absolute, plain
from mys3d.config.settings import PLACEHOLDERS, SETTINGS, Setting, is_placeholder
from mys3d.config.sources import DATA_NAME, DOTENV_NAME, Sources
from mys3d.config.toml_text import TomlText, read_toml
from mys3d.config.values import UnusableCharacter, origin_of_url, read_origin
from mys3d.config.variables import ENV_FILE, read_variables

T = TypeVar("T")
_PathTest = Callable[[Path], bool]

_WILDCARDS: Final = ("0.0.0.0", "::")
_PORT: Final = 9000
_OPENID: Final = ("openid_issuer", "openid_client", "openid_role")  # all or none


@dataclass(slots=True)
class _Found:
    """What has been read so far. `values` holds only settings that were set and are valid."""

    values: dict[str, Any] = field(default_factory=dict)
    written: dict[str, Any] = field(default_factory=dict)  # the same before they were read, without remembered ones
    broken: set[str] = field(default_factory=set)
    places: dict[str, str] = field(default_factory=dict)  # by setting: the flag, variable or line that has it
    problems: list[Problem] = field(default_factory=list)
    placeholders: list[str] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)


def load_config(
    flags: Mapping[str, object],
    sources: Sources,
    parse_bucket: Callable[[str], object] = str,
    has_open_admin: Callable[[Path], bool] = lambda _: False,
    read_remembered: Callable[[Path], Mapping[str, object]] = lambda _: {},
) -> NodeConfig:
    """Return the configuration of a node. Raises ConfigurationInvalid with every problem.

    `flags` maps setting names to values, or to a value and where it was typed; None: not given. `parse_bucket` raises
    ValueError on a bad bucket name: the rules for S3 names belong to a higher layer. `has_open_admin` checks the data
    directory, see sources.py; `read_remembered` returns the settings of the previous start, see remembered.py.
    """
    toml = read_toml(sources.toml_name, sources.toml)
    found = _Found(problems=[*sources.problems, *toml.problems])
    variables = read_variables(sources.environ, sources.dotenv, sources.read_file)
    has_data = flags.get("data") is not None or "MYS3D_DATA" in variables.found
    has_vault = "MYS3D_KMS_URL" in variables.found or "kms.url" in toml.found
    minio = read_minio(variables, sources, has_data=has_data, has_vault=has_vault)
    found.problems += [*variables.problems, *minio.problems]
    found.notes += variables.notes
    found.warnings += [*variables.warnings, *minio.remarks]
    for setting in SETTINGS:
        _take(setting, flags, variables.found, minio.texts, toml, found)
    _go_on(found, sources, read_remembered)
    _check_bucket(found, parse_bucket)
    _check_keys(found)
    _check_ports(found)
    _check_certificate(found)
    _check_openid(found)
    _check_kubernetes(found)
    _check_kms(found)
    _check_websites(found)
    _name_placeholders(found)
    secret_files = _secret_files(found, sources, variables.found, minio.texts, toml)
    config = _record(found, sources, secret_files, has_open_admin) if not found.problems else None
    if config is None or found.problems:
        raise ConfigurationInvalid(tuple(sorted(found.problems, key=_place)))
    config = replace(
        config,
        webhooks=tuple(minio.webhooks),
        minio_restrictions=minio.restrictions,
        minio_kms_secret=base64.b64decode(found.values.get("minio_kms_secret", "")),
        origin=Origin(sources.directory, sources.toml_name, found.written),
        is_region_named="region" in found.values,
        minio_compatible=found.values.get("minio_compatible"),
    )
    return config.like_minio() if config.minio_compatible else config


def _place(problem: Problem) -> tuple[str, int, int]:
    """Problems of one file stand together and in the order of its lines; sorting is stable for all others."""
    file, *numbers = problem.where.split(" ")[0].split(":")
    if len(numbers) == 2 and all(number.isdecimal() for number in numbers):
        return file, int(numbers[0]), int(numbers[1])
    return "~", 0, 0


def _take(
    setting: Setting,
    flags: Mapping[str, object],
    texts: dict[str, tuple[str, str]],
    minio: dict[str, tuple[str, str]],
    toml: TomlText,
    found: _Found,
) -> None:
    """Read one setting from the first source that has it."""
    given = flags.get(setting.name)
    if given is not None:
        text, where = given if isinstance(given, tuple) else (given, setting.flag)
        _read(setting, str(text), where, found)
        return
    for name in (setting.variable, setting.ancestor):
        value, where = texts.get(name, ("", ""))
        if value:
            _read(setting, value, where, found)
            return
    if setting.name in minio:
        _read(setting, *minio[setting.name], found, may_be_placeholder=False)
        return
    if setting.path in toml.found:
        _read_toml_value(setting, toml, found)


def _read(setting: Setting, text: str, where: str, found: _Found, *, may_be_placeholder: bool = True) -> None:
    """MinIO takes keys such as `changeme`, and whoever moves here has them in use."""
    found.places[setting.name] = where
    if may_be_placeholder and is_placeholder(text):
        found.broken.add(setting.name)
        found.placeholders.append(f"{where}={_placeholder(text)}")
        return
    try:
        found.values[setting.name] = setting.read(text, False)
        found.written[setting.name] = text
    except ValueError as error:
        found.broken.add(setting.name)
        message = f"{_subject(setting)} must be {setting.expected}, {_seen(setting, text, error)}"
        found.problems.append(Problem(where, message))


def _read_toml_value(setting: Setting, toml: TomlText, found: _Found) -> None:
    value = toml.found[setting.path]
    found.places[setting.name] = toml.problem_at(setting.path, "").where
    if isinstance(value, str) and is_placeholder(value):
        found.broken.add(setting.name)
        found.placeholders.append(f"{toml.problem_at(setting.path, '').where} {setting.path}={_placeholder(value)}")
        return
    try:
        found.values[setting.name] = setting.read(value, True)
        found.written[setting.name] = value
    except ValueError as error:
        found.broken.add(setting.name)
        message = f"{setting.path} must be {setting.expected}, {_seen(setting, value, error)}"
        advice = ": remove the quotes" if _is_valid_without_quotes(setting, value) else ""
        found.problems.append(toml.problem_at(setting.path, message + advice))


def _is_valid_without_quotes(setting: Setting, value: object) -> bool:
    """True for a number or a boolean that was written as a string."""
    if not isinstance(value, str):
        return False
    try:
        setting.read(tomllib.loads(f"value = {value}")["value"], True)
    except ValueError:  # also that of tomllib
        return False
    return True


def _go_on(found: _Found, sources: Sources, read_remembered: Callable[[Path], Mapping[str, object]]) -> None:
    """Take settings that are not given now from the data directory, and note those that have changed."""
    if "data" in found.broken:
        return
    here = sources.directory
    data = here / found.values.get("data", sources.data)
    try:
        before = read_remembered(data)
    except ValueError as error:
        found.problems.append(Problem(REMEMBERED_NAME, str(error)))
        return
    for setting in (setting for setting in SETTINGS if setting.name in before and setting.name not in found.broken):
        try:
            value = absolute(setting.read(before[setting.name], True), data)
        except ValueError:
            message = f"{setting.name} must be {setting.expected}, {_seen(setting, before[setting.name])}"
            found.problems.append(Problem(str(data / REMEMBERED_NAME), message))
            continue
        kept, now = before[setting.name], found.values.setdefault(setting.name, value)
        if now is value:
            found.notes.append(f"{_subject(setting)} is {_shown(kept)}, as before")
        elif plain(now, here, data) != plain(value, here, data):
            found.notes.append(f"{_subject(setting)} is {_shown(plain(now, here, data))} now, it was {_shown(kept)}")


def _shown(value: object) -> str:
    return ",".join(map(str, value)) if isinstance(value, list) else str(value)


def _placeholder(text: str) -> str:
    """Text in angle brackets may be a real secret."""
    return text if text.strip().lower() in PLACEHOLDERS else "<...>"


def _subject(setting: Setting) -> str:
    return setting.name.replace("_", " ")


def _seen(setting: Setting, value: object, error: ValueError | None = None) -> str:
    if isinstance(error, UnusableCharacter):
        return f"found {error}"
    if setting.is_secret or "@" in str(value):  # http://user:password@host
        return f"found {len(str(value))} characters"
    return f'found "{value}"' if isinstance(value, str) else f"found {value}"


def _check_bucket(found: _Found, parse_bucket: Callable[[str], object]) -> None:
    one = [found.values["bucket"]] if "bucket" in found.values else []
    for name in [*one, *(name for name, _ in found.values.get("buckets", ()))]:
        try:
            parse_bucket(name)
        except ValueError as error:
            found.problems.append(Problem("bucket", f'"{name}": {error}'))


def _check_keys(found: _Found) -> None:
    given = [name for name in ("access_key", "secret_key") if name in found.values or name in found.broken]
    if len(given) == 1:
        subject, missing = ("access key", "secret key") if given == ["access_key"] else ("secret key", "access key")
        message = f"the {subject} is set without its {missing}: set both, or neither"
        found.problems.append(Problem(found.places.get(given[0], subject), message))


def _check_ports(found: _Found) -> None:
    if found.broken & {"port", "admin_port", "peers_port"}:
        return
    port = found.values.get("port", _PORT)
    ports = [port, found.values.get("admin_port", port + 1), _peers_port(found.values, port)]
    if len(set(ports)) < len(ports):
        message = "s3, admin and peers need three different ports, found {}, {} and {}".format(*ports)
        found.problems.append(Problem("ports", message))


def _peers_port(values: Mapping[str, Any], port: int) -> int:
    """Two above S3; one above when the admin port was put there."""
    return int(values.get("peers_port", port + 1 if values.get("admin_port") == port + 2 else port + 2))


def _check_certificate(found: _Found) -> None:
    given = [name for name in ("certificate", "certificate_key") if name in found.values or name in found.broken]
    if len(given) == 1:
        missing = "key" if given == ["certificate"] else "certificate"
        message = f"is set without its {missing}: set both, or neither"
        found.problems.append(Problem(given[0].replace("_", " "), message))


def _check_websites(found: _Found) -> None:
    """The pages of users and those of the console must not share an origin, and S3 clients find no pages."""
    sites, values = found.values.get("website_domain", ()), found.values
    taken = [(name, "s3.domain") for name in values.get("domain", ())]
    taken += [(urlsplit(str(values[name])).hostname or "", path) for name, path in _ADDRESSES if name in values]
    for name, path in taken:
        if name in sites or any(name.endswith(f".{site}") for site in sites):
            found.problems.append(Problem("website domain", f"{name} is the address in {path}, and no website"))


_ADDRESSES: Final = (("endpoint", "s3.endpoint"), ("admin_endpoint", "admin.endpoint"))


def _may_share_origin(values: Mapping[str, Any]) -> bool:
    """True when the console may be at the origin of S3, where a stored page could use the session of its reader."""
    console = values.get("admin_endpoint", "")
    if not urlsplit(console).path:
        return False
    return "endpoint" not in values or read_origin(values["endpoint"], False) == origin_of_url(console)


def _check_openid(found: _Found) -> None:
    known = found.values.keys() | found.broken
    given = sorted(name for name in known if name.startswith("openid_"))
    missing = [name for name in _OPENID if name not in known]
    if given and missing:
        listed = " and ".join(name.replace("_", ".") for name in missing)
        found.problems.append(Problem(found.places[given[0]], f"is set without {listed}"))


def _openid(values: Mapping[str, Any]) -> OpenId | None:
    if "openid_issuer" not in values:
        return None
    given = {name.removeprefix("openid_"): value for name, value in values.items() if name.startswith("openid_")}
    return OpenId(**{"label": urlsplit(given["issuer"]).hostname} | given)


def _check_kubernetes(found: _Found) -> None:
    given = sorted(name for name in found.values.keys() | found.broken if name.startswith("kubernetes_"))
    if given and "kubernetes_issuer" not in given:
        found.problems.append(Problem(found.places[given[0]], "is set without kubernetes.issuer"))


def _kubernetes(values: Mapping[str, Any], directory: Path) -> Kubernetes | None:
    if "kubernetes_issuer" not in values:
        return None
    paths = (values.get("kubernetes_token_file"), values.get("kubernetes_ca_file"))
    return Kubernetes(values["kubernetes_issuer"], *(path and directory / path for path in paths))


def _check_kms(found: _Found) -> None:
    given = sorted(name for name in found.values.keys() | found.broken if name.startswith("kms_"))
    if given and "kms_url" not in given:
        found.problems.append(Problem(found.places[given[0]], "is set without kms.url"))
    if "kms_secret_id" in given and "kms_role_id" not in given:
        found.problems.append(Problem(found.places["kms_secret_id"], "is set without kms.role_id"))


def _kms(values: Mapping[str, Any]) -> Kms | None:
    given = {name.removeprefix("kms_"): value for name, value in values.items() if name.startswith("kms_")}
    return Kms(**given) if given else None


def _name_placeholders(found: _Found) -> None:
    if found.placeholders:
        listed = ", ".join(found.placeholders)
        message = "these are placeholders: put your own values, or remove them (keys are generated then)"
        found.problems.append(Problem(listed, message))


def _secret_files(
    found: _Found,
    sources: Sources,
    texts: dict[str, tuple[str, str]],
    minio: dict[str, tuple[str, str]],
    toml: TomlText,
) -> tuple[Path, ...]:
    """The operator's files that no other account should read."""
    files = []
    for setting in (setting for setting in SETTINGS if setting.is_secret):
        places = [texts[name][1] for name in (setting.variable, setting.ancestor) if name in texts]
        if any(place.startswith(f"{DOTENV_NAME}:") for place in places):
            files.append(DOTENV_NAME)
        if setting.name in minio and ENV_FILE in texts and minio[setting.name][1].startswith(f"{texts[ENV_FILE][0]}:"):
            files.append(texts[ENV_FILE][0])
        if setting.path in toml.found:
            files.append(sources.toml_name)
    key = found.values.get("certificate_key")
    return tuple(sources.directory / file for file in [*files, *([] if key is None else [key])])


def _record(found: _Found, sources: Sources, secret_files: tuple[Path, ...], has_open_admin: _PathTest) -> NodeConfig:
    values, port, bind = found.values, _default(found, "port", _PORT), found.values.get("bind", "0.0.0.0")
    advertise = _default(found, "advertise", sources.host_address if bind in _WILDCARDS else bind)
    data = sources.directory / _default(found, "data", sources.data)
    _note_absent_keys(found)
    return NodeConfig(
        data=data,
        registry_path=sources.directory / _default(found, "registry", data / "registry"),
        blobs=_blobs(found, sources, data),
        s3_bind=Address(bind, port),
        admin_bind=Address(_admin_host(found, bind, data, has_open_admin), values.get("admin_port", port + 1)),
        peers_bind=Address(bind, _peers_port(values, port)),
        advertise_host=advertise,
        endpoint=_default(found, "endpoint", f"{_scheme(values)}://{Address(advertise, port)}"),
        name=_default(found, "name", _host_label(sources.host_name)),
        zone=_default(found, "zone", "default"),
        machine=values.get("machine", ""),
        capacity_bytes=values.get("capacity"),
        region=_default(found, "region", "us-east-1"),
        access_key=values.get("access_key"),
        secret_key=values.get("secret_key"),
        bucket=values.get("bucket"),
        log_level=values.get("log_level", "info"),
        log_format=values.get("log_format", "text"),
        cluster={name: values[name] for name in CONFIGURED_SETTINGS if name in values},
        domains=values.get("domain", ()),
        websites=values.get("website_domain", ()),
        proxies=values.get("proxies", ()),
        is_endpoint_named="endpoint" in values,
        signature_v2=values.get("signature_v2", True),
        admin_endpoint=values.get("admin_endpoint"),
        gateways=None if values.get("gateways") == "auto" else values.get("gateways"),
        guess_types=values.get("guess_types", True),
        sandbox_pages=values.get("sandbox_pages", _may_share_origin(values)),
        certificate=_certificate(found, sources),
        admin_tls=values.get("admin_tls", False),
        metrics_token=values.get("metrics_token"),
        metrics_open=values.get("metrics_open", False),
        s3_metrics_open=values.get("s3_metrics_open", False),
        openid=_openid(values),
        kubernetes=_kubernetes(values, sources.directory),
        kms=_kms(values),
        slow_request_ms=values.get("slow_request_ms", limits.slow_request_ms),
        log_keep_entries=values.get("log_keep_entries", limits.log_keep_entries),
        buckets=values.get("buckets", ()),
        cors_origins=values.get("cors_origins", ()),
        apply=sources.directory / values["apply"] if "apply" in values else None,
        drives=_by_path(values.get("drives", ()), sources),
        disk_classes=_by_path(values.get("disk_classes", ()), sources),
        acknowledged=_by_path(values.get("acknowledged", ()), sources),
        direct_writes=values.get("direct_writes", True),
        peers_bulk=values.get("peers_bulk", "records"),
        state=sources.directory / values["state"] if "state" in values else sources.state,
        is_data_named="data" in values or sources.data != Path(DATA_NAME),
        remembered={name: plain(values[name], sources.directory, data) for name in REMEMBERED if name in values},
        secret_files=secret_files,
        notes=tuple(found.notes),
        warnings=tuple(found.warnings),
    )


def _scheme(values: Mapping[str, Any]) -> str:
    return "https" if "certificate" in values else "http"


def _by_path(declared: tuple[tuple[Path, T], ...], sources: Sources) -> tuple[tuple[Path, T], ...]:
    return tuple((sources.directory / path, value) for path, value in declared)


def _admin_host(found: _Found, bind: str, data: Path, has_open_admin: _PathTest) -> str:
    """Loopback, unless it is configured or the directory is older than this default."""
    if "admin_bind" in found.values:
        return str(found.values["admin_bind"])
    if bind.startswith("127.") or bind in ("::1", "localhost"):
        return bind
    if not has_open_admin(data):
        return "127.0.0.1"
    found.warnings.append(
        f"the admin port listens on {bind}, as in the release that made {data}. To close it to other machines write "
        f'bind = "127.0.0.1" under [admin] in cluster.toml, or set MYS3D_ADMIN_BIND=127.0.0.1; bind = "{bind}" keeps it'
    )
    return bind


def _blobs(found: _Found, sources: Sources, data: Path) -> tuple[BlobsFolder, ...]:
    """The configured directories, or the one within the data directory."""
    given = found.values.get("blobs", ((data / "blobs", None),))
    return tuple(BlobsFolder(sources.directory / path, capacity) for path, capacity in given)


def _certificate(found: _Found, sources: Sources) -> tuple[Path, Path] | None:
    if "certificate" not in found.values:
        return None
    return sources.directory / found.values["certificate"], sources.directory / found.values["certificate_key"]


def _note_absent_keys(found: _Found) -> None:
    if "access_key" not in found.values:
        found.notes.append(
            "MYS3D_ACCESS_KEY and MYS3D_SECRET_KEY are not set, the first start of a cluster generates them"
        )
    if not {"bucket", "buckets"} & set(found.values):
        found.notes.append("MYS3D_BUCKET is not set, no bucket is created at start")


def _default(found: _Found, name: str, value: Any) -> Any:
    """The value that was set; otherwise `value`, and a note that says so and how to set it."""
    if name in found.values:
        return found.values[name]
    setting = next(setting for setting in SETTINGS if setting.name == name)
    found.notes.append(f"{setting.variable} is not set, {_subject(setting)} is {value}")
    return value


def _host_label(host_name: str) -> str:
    label = host_name.split(".")[0][:63]
    return label if label and label[0].isalnum() else "node"
