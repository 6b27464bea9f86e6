"""MinIO's variables, and the settings that they stand for.

Invariant: a value is read by the reader of its setting; every name of MinIO that has none is mentioned once, with the
reason. What a MYS3D_ or older variable sets is never changed from here.
Source: MinIO's documentation, "Environment variables"; MINIO_DEFAULT_BUCKETS: Bitnami's image of MinIO.
"""

import re
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from mys3d.config.cluster_settings import CLUSTER_SETTINGS, fault_of
from mys3d.config.minio_access import ACCESS_VARIABLES, ROOT_ACCESS
from mys3d.config.minio_server import Read, Reading, Texts, console_address, is_on, options, s3_address, volumes
from mys3d.config.record import Problem, Webhook
from mys3d.config.sources import DOTENV_NAME, Sources
from mys3d.config.values import KEY_IN_BASE64, Reader, read_console_url, read_domains, read_origins, read_region
from mys3d.config.variables import ENV_FILE, Variables
from mys3d.messages import Message

_PREFIX: Final = "MINIO_"
_WEBHOOK: Final = "MINIO_NOTIFY_WEBHOOK_"
_SECRETS: Final = Path("/run/secrets")  # where engines mount them; a name without a path is looked up there first
_USUAL: Final = ("access_key", "secret_key", "kms_master_key")  # images name these, whether they are mounted or not
_KMS_SECRET: Final = "MINIO_KMS_SECRET_KEY"
_KEY_NAMES: Final = (_KMS_SECRET, "MINIO_KMS_KES_KEY_NAME", "MINIO_KMS_SSE_KEY")  # without a server, of KES, of MinKMS
_KNOWN_TO_ALL: Final = "minioadmin"
_WITH_PATH: Final = re.compile(r"(https?://[^/]+)(/.*[^/].*)")
_PARITY: Final = re.compile(r"EC:([0-9]{1,2})")
_NO_ORIGIN: Final = "https://none.invalid"  # no page has it (RFC 2606); an empty list would mean all origins
_BETWEEN: Final = re.compile(r"[,;\s]+")


def _as(setting: str) -> Read:
    def read(text: str, _: Reading) -> Texts:
        return {setting: text}

    return read


def _volumes(text: str, reading: Reading) -> Texts:
    return volumes(text.split(), reading.locate_volumes)


def _redirect(text: str, reading: Reading) -> Texts:
    """A path that `admin.endpoint` cannot have does not keep the node from starting."""
    found = _WITH_PATH.fullmatch(text)
    try:
        return {"admin_endpoint": text if found is None else read_console_url(text, False)}
    except ValueError:
        assert found is not None
        reading.remarks.append(f"MINIO_BROWSER_REDIRECT_URL: the console cannot have a path such as {found[2]}")
        return {"admin_endpoint": found[1]}


def _browser(text: str, _: Reading) -> Texts:
    """Switched off, the admin port stays on loopback, whatever MINIO_CONSOLE_ADDRESS says."""
    return {} if is_on(text) else {"admin_bind": "127.0.0.1"}


def _prometheus(text: str, reading: Reading) -> Texts:
    """As with MinIO, anything but `public` keeps the metrics closed, even that word in quotes."""
    if text.lower() not in ("jwt", "public"):
        reading.remarks.append(f"MINIO_PROMETHEUS_AUTH_TYPE is neither jwt nor public, so scrapes need a token: {text}")
    return {"s3_metrics_open": str(text.lower() == "public").lower()}


def _usable(entries: list[str], read: Reader, variable: str, expected: str, reading: Reading) -> str:
    """The entries that `read` accepts, with commas between them. MinIO starts with the others, which match nothing."""
    usable = []
    for entry in dict.fromkeys(filter(None, entries)):
        try:
            read(entry, False)
        except ValueError:
            reading.remarks.append(f"{variable}: {entry} is ignored, expected {expected}")
        else:
            usable.append(entry)
    return ",".join(usable)


def _domains(text: str, reading: Reading) -> Texts:
    entries = [entry.strip().lower() for entry in text.split(",")]
    usable = _usable(entries, read_domains, "MINIO_DOMAIN", "a host name without scheme or port", reading)
    return {"domain": usable} if usable else {}


def _region(variable: str) -> Read:
    def read(text: str, reading: Reading) -> Texts:
        usable = _usable([text], read_region, variable, "a region such as us-east-1", reading)
        return {"region": usable} if usable else {}

    return read


def _origins(text: str, reading: Reading) -> Texts:
    """In MinIO, the star of `*.example.org` also covers the scheme."""
    entries = []
    for entry in map(str.strip, text.split(",")):
        lacks_scheme = entry.startswith("*") and entry != "*" and "://" not in entry
        entries += [f"http://{entry}", f"https://{entry}"] if lacks_scheme else [entry]
    expected = "an origin such as https://app.example.org, with at most one *"
    return {
        "cors_origins": _usable(entries, read_origins, "MINIO_API_CORS_ALLOW_ORIGIN", expected, reading) or _NO_ORIGIN
    }


def _parity(text: str, reading: Reading) -> Texts:
    """`EC:2` means that two disks may fail. So it does here; the number of parity shards follows from that."""
    found = _PARITY.fullmatch(text)
    if found is None:
        reading.remarks.append("MINIO_STORAGE_CLASS_STANDARD changes nothing: expected EC:N, for N disks that may fail")
        return {}
    survive = min(int(found[1]), CLUSTER_SETTINGS["survive"].about.most)
    is_capped = survive < int(found[1])
    remark = Message("config.parity-capped" if is_capped else "config.parity", text=text, survive=survive)
    reading.remarks.append(str(remark))
    return {"survive": str(survive)}


def _auto_encryption(text: str, _: Reading) -> Texts:
    return {"auto_encryption": "on" if is_on(text) else "off"}


def _key_name(variable: str, *, has_secret: bool = False) -> Read:
    """The name of MinIO's default key. Its secret, after the colon in `NAME:SECRET`, is never shown."""

    def read(text: str, reading: Reading) -> Texts:
        name, colon, _ = text.partition(":")
        if not name or bool(colon) != has_secret or fault_of("default_kms_key", name):
            expected = CLUSTER_SETTINGS["default_kms_key"].expected
            form = "NAME:SECRET, with a name" if has_secret else "a name"
            reading.remarks.append(f"{variable} changes nothing: expected {form} of {expected}")
            return {}
        reading.remarks.append(str(Message("config.minio-key-name", variable=variable, name=name)))
        return {"default_kms_key": name}

    return read


def _default_buckets(text: str, _: Reading) -> Texts:
    """`a,b:public`, also with blanks or semicolons between them."""
    return {"buckets": ",".join(word for word in _BETWEEN.split(text) if word)}


# Of two names for one setting the later wins.
VARIABLES: Final[dict[str, Read]] = {
    "MINIO_ENDPOINTS": _volumes,
    "MINIO_VOLUMES": _volumes,
    "MINIO_OPTS": options,
    "MINIO_ACCESS_KEY": _as("access_key"),
    "MINIO_ROOT_USER": _as("access_key"),
    "MINIO_SECRET_KEY": _as("secret_key"),
    "MINIO_ROOT_PASSWORD": _as("secret_key"),
    "MINIO_ADDRESS": s3_address,
    "MINIO_CONSOLE_ADDRESS": console_address,
    "MINIO_BROWSER": _browser,
    "MINIO_SERVER_URL": _as("endpoint"),
    "MINIO_BROWSER_REDIRECT_URL": _redirect,
    "MINIO_DOMAIN": _domains,
    **{name: _region(name) for name in ("MINIO_REGION_NAME", "MINIO_REGION", "MINIO_SITE_REGION")},
    "MINIO_API_CORS_ALLOW_ORIGIN": _origins,
    "MINIO_PROMETHEUS_AUTH_TYPE": _prometheus,
    "MINIO_DEFAULT_BUCKETS": _default_buckets,
    "MINIO_STORAGE_CLASS_STANDARD": _parity,
    "MINIO_KMS_AUTO_ENCRYPTION": _auto_encryption,
    **{name: _key_name(name, has_secret=name == _KMS_SECRET) for name in _KEY_NAMES},
}
IN_FILES: Final = ("MINIO_ACCESS_KEY", "MINIO_ROOT_USER", "MINIO_SECRET_KEY", "MINIO_ROOT_PASSWORD", _KMS_SECRET)

# What the log says of other names, by how they begin; the first that fits.
REASONS: Final = (
    ("MINIO_KMS_", Message("config.minio-kms")),
    ("MINIO_IDENTITY_OPENID_", Message("config.minio-identity-openid")),
    ("MINIO_IDENTITY_", Message("config.minio-identity")),
    ("MINIO_POLICY_", Message("config.minio-policy")),
    ("MINIO_NOTIFY_", Message("config.minio-notify")),
    ("MINIO_AUDIT_", Message("config.minio-audit")),
    ("MINIO_LOGGER_", Message("config.minio-logger")),
    ("MINIO_STORAGE_CLASS_", Message("config.minio-storage-class")),
    ("MINIO_ERASURE_", Message("config.minio-erasure")),
    ("MINIO_COMPRESSION_", Message("config.minio-compression")),
    ("MINIO_CACHE_", Message("config.minio-cache")),
    ("MINIO_ETCD_", Message("config.minio-etcd")),
    ("MINIO_PROMETHEUS_", Message("config.minio-prometheus")),
    ("MINIO_API_", Message("config.minio-api")),
    ("MINIO_SCANNER_", Message("config.minio-scanner")),
    ("MINIO_HEAL_", Message("config.minio-heal")),
    ("MINIO_ILM_", Message("config.minio-ilm")),
    ("MINIO_BROWSER_", Message("config.minio-browser")),
    ("MINIO_CONFIG", Message("config.minio-config")),
    ("MINIO_UPDATE", Message("config.minio-update")),
    ("MINIO_SUBNET_", Message("config.minio-subnet")),
    ("MINIO_PORT", Message("config.minio-port")),
    ("MINIO_SERVICE_", Message("config.minio-service")),
)
_NO_SETTING: Final = Message("config.minio-no-setting")


@dataclass(slots=True)
class Found:
    """Settings by name, each with its text and where it was read; sentences for the log; what is wrong."""

    texts: dict[str, tuple[str, str]] = field(default_factory=dict)
    remarks: list[str] = field(default_factory=list)
    problems: list[Problem] = field(default_factory=list)
    webhooks: list[Webhook] = field(default_factory=list)
    restrictions: dict[str, str] = field(default_factory=dict)  # those of ACCESS_VARIABLES that are set


def read_minio(variables: Variables, sources: Sources, *, has_data: bool, has_vault: bool) -> Found:
    """Read all names of MinIO. `has_data`: a flag or a variable of ours names the data directory, so the directories
    for MinIO are not this node's. `has_vault`: `kms.url` is set, so `kms.key` is the default key."""
    found, read_file = Found(), sources.read_file
    reading = Reading(lambda path: _exists(path, read_file), found.remarks, sources.locate_volumes)
    named = {name: text for name, text in variables.found.items() if name.startswith(_PREFIX) and name != ENV_FILE}
    if variables.found.get(ENV_FILE, ("", ""))[0] != DOTENV_NAME:
        _leave_to_clients(named, found)
    _add_secrets(named, read_file, found)
    _take_webhooks(named, found)
    _note_restrictions(named, found)
    for name in _KEY_NAMES if has_vault else ():
        if named.pop(name, None):
            found.remarks.append(str(Message("config.key-name-ignored", name=name)))
    for name, read in VARIABLES.items():
        if name not in named:
            continue
        text, where = named.pop(name)
        try:
            texts = read(text, reading)
        except ValueError as error:
            found.problems.append(Problem(where, str(error)))
            continue
        if has_data and "data" in texts:
            del texts["data"]
            texts.pop("blobs", None)
        found.texts |= {setting: (value, where) for setting, value in texts.items()}
    found.remarks += [f"{name} changes nothing: {_reason(name)}" for name in sorted(named)]
    if found.texts.get("secret_key", ("",))[0] == _KNOWN_TO_ALL:
        found.remarks.append("root's secret key is the one of MinIO's examples, which everyone knows: choose your own")
    return found


def _leave_to_clients(named: dict[str, tuple[str, str]], found: Found) -> None:
    """MinIO does not read `.env`: there such names configure the client of an application."""
    others = [name for name, (_, where) in named.items() if where.startswith(f"{DOTENV_NAME}:")]
    for name in others:
        del named[name]
    if others:
        remedy = f"to configure this node by them, set {ENV_FILE}={DOTENV_NAME}"
        found.remarks.append(f"MinIO's names in {DOTENV_NAME} are left to clients ({', '.join(others)}): {remedy}")


def _add_secrets(named: dict[str, tuple[str, str]], read_file: Callable[[Path], str], found: Found) -> None:
    """Replace `NAME_FILE` by NAME with the content of the file, which wins over NAME itself."""
    for name in IN_FILES:
        path, where = named.pop(f"{name}_FILE", ("", ""))
        mounted = _SECRETS / path
        is_mounted = bool(path) and _exists(mounted, read_file)
        if not path or (path in _USUAL and not is_mounted):
            continue
        try:
            text = read_file(mounted if is_mounted else Path(path)).strip()
        except (OSError, UnicodeDecodeError) as error:
            why = error.strerror if isinstance(error, OSError) else "it is not text"
            if name == _KMS_SECRET:  # objects are encrypted without it too
                found.remarks.append(f"{name}_FILE changes nothing: {path} cannot be read: {why}")
            else:
                found.problems.append(Problem(where, f"{path} cannot be read: {why}"))
            continue
        if text:
            named[name] = (text, where)


def _note_restrictions(named: dict[str, tuple[str, str]], found: Found) -> None:
    """Keep what a cluster with `minio_access` follows."""
    found.restrictions = {name: named[name][0] for name in ACCESS_VARIABLES if name in named}
    if named.pop(ROOT_ACCESS, None):
        found.remarks.append(str(Message("config.minio-api-root-access")))
    text, where = named.get(_KMS_SECRET, ("", ""))
    if KEY_IN_BASE64.fullmatch(secret := text.partition(":")[2]):
        found.texts["minio_kms_secret"] = (secret, where)


def _take_webhooks(named: dict[str, tuple[str, str]], found: Found) -> None:
    """The variables of a webhook end with its name. Without one it is called `_`."""
    for variable in sorted(each for each in named if f"{each}_".startswith(f"{_WEBHOOK}ENABLE_")):
        (switch, where), ending = named.pop(variable), variable.removeprefix(f"{_WEBHOOK}ENABLE")
        address, token = (named.pop(f"{_WEBHOOK}{word}{ending}", ("", ""))[0] for word in ("ENDPOINT", "AUTH_TOKEN"))
        try:
            if not is_on(switch):
                continue
        except ValueError as error:
            found.problems.append(Problem(where, str(error)))
            continue
        if not address.startswith(("http://", "https://")):
            found.problems.append(Problem(where, f"needs a URL in {_WEBHOOK}ENDPOINT{ending}"))
        else:
            found.webhooks.append(Webhook(ending[1:] or "_", address, token))


def _exists(path: Path, read_file: Callable[[Path], str]) -> bool:
    try:
        read_file(path)
    except (FileNotFoundError, NotADirectoryError, IsADirectoryError):
        return False
    except (OSError, UnicodeDecodeError):
        return True
    return True


def _reason(name: str) -> str:
    return str(next((why for prefix, why in REASONS if name.startswith(prefix)), _NO_SETTING))
