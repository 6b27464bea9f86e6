"""How each kind of value is read.        Floor: config (pure). Called by: the table in settings.py.

Law: a reader returns the value or raises ValueError; the sentence that says what was expected lives in the table.
"""

import enum
import re
from collections.abc import Callable
from ipaddress import IPv4Network, IPv6Network, ip_network
from pathlib import Path
from typing import Annotated, Any, Final
from urllib.parse import urlsplit

import msgspec

from mys3d import limits
from mys3d.config.cluster_settings import WINDOW, ClusterSetting, fault_of
from mys3d.config.maintenance_window import window_mistake
from mys3d.disks import devices

Reader = Callable[[object, bool], Any]  # (value, strict): strict is True for typed sources, False for plain text

PORT_MAX: Final = 65_533  # the admin and peers ports follow the S3 port
_Port = Annotated[int, msgspec.Meta(ge=1, le=65_535)]
_LogEntries = Annotated[int, msgspec.Meta(ge=0, le=limits.log_keep_entries_max)]
_Gateways = Annotated[int, msgspec.Meta(ge=0, le=limits.gateways_max)]
_SlowRequest = Annotated[int, msgspec.Meta(ge=0, le=limits.slow_request_ms_max)]
_NAME: Final = re.compile(r"[A-Za-z0-9]([A-Za-z0-9._-]{0,62})")
_MACHINE: Final = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,252}")  # as long as a DNS name
_REGION: Final = re.compile(r"[A-Za-z0-9_-]{1,32}")
_HOST: Final = re.compile(r"[A-Za-z0-9]([A-Za-z0-9.-]*)|[0-9A-Fa-f:.]+")
_ORIGIN: Final = re.compile(r"\*|[a-z][a-z0-9+.-]{0,31}://[\x21-\x2b\x2d-\x7e]+")
_ACCESS_KEY: Final = re.compile(r"[^,]{3,128}")  # a comma would break the Authorization header
_NOT_IN_KEYS: Final = re.compile(
    r"^\s|\s\Z|[\x00-\x08\x0a-\x1f\x7f\ud800-\udfff]"
)  # files and headers would lose these
_BEARER_TOKEN: Final = re.compile(r"[\x21-\x7e]{8,128}")
_HTTPS: Final = re.compile(r"https://.*")
_URL_PATH: Final = re.compile(r"(?:/(?!\.\.?(?:/|$))[A-Za-z0-9._~-]+)*")  # one that browsers send as it is
_ISSUER: Final = re.compile(r"https?://[A-Za-z0-9.-]+(:[0-9]{1,5})?(/[!-~]*)?")
KEY_IN_BASE64: Final = re.compile(r"[A-Za-z0-9+/]{43}=")
_ROLE: Final = re.compile(r"arn:aws:iam::[0-9]{12}:role/[!-~]{1,512}")
_SCOPES: Final = re.compile(r"[!#-\[\]-~ ]+")  # RFC 6749, 3.3
_SIZE: Final = re.compile(r"(\d+(?:\.\d+)?)\s*([A-Za-z]*)")
_UNITS: Final = {
    "": 1, "b": 1,
    "kb": 10**3, "mb": 10**6, "gb": 10**9, "tb": 10**12, "pb": 10**15,
    "k": limits.KIB, "m": limits.MIB, "g": limits.GIB, "t": limits.TIB,
    "kib": limits.KIB, "mib": limits.MIB, "gib": limits.GIB, "tib": limits.TIB, "pib": 1024 * limits.TIB,
}  # fmt: skip
LOG_LEVELS: Final = ("debug", "info", "warning", "error")
LOG_FORMATS: Final = ("text", "json")
BULKS: Final = ("records", "tls", "plain")
ACCESS: Final = ("none", "download", "upload", "public")  # the words of `mc anonymous set`; public: both


class UnusableCharacter(ValueError):
    """Says what is wrong with a value that may be secret, for which the length alone would mislead."""


def read_text(value: object, strict: bool) -> str:
    text: str = msgspec.convert(value, Annotated[str, msgspec.Meta(min_length=1)], strict=strict)
    return text


def read_bool(value: object, strict: bool) -> bool:
    return msgspec.convert(value, bool, strict=strict)


def read_port(value: object, strict: bool) -> int:
    return msgspec.convert(value, _Port, strict=strict)


def read_first_port(value: object, strict: bool) -> int:
    port = read_port(value, strict)
    if port > PORT_MAX:
        raise ValueError("two more ports follow")
    return port


def read_log_entries(value: object, strict: bool) -> int:
    return msgspec.convert(value, _LogEntries, strict=strict)


def read_slow_request(value: object, strict: bool) -> int:
    return msgspec.convert(value, _SlowRequest, strict=strict)


def read_gateways(value: object, strict: bool) -> int | str:
    return "auto" if value == "auto" else msgspec.convert(value, _Gateways, strict=strict)


def read_path(value: object, strict: bool) -> Path:
    return Path(read_text(value, strict)).expanduser()


def read_size(value: object, strict: bool) -> int:
    """`2TB` is decimal, `500GiB` and `500G` are binary, a number is bytes."""
    found = msgspec.convert(value, int | str, strict=strict)
    match = _SIZE.fullmatch(str(found).strip())
    factor = _UNITS.get(match[2].lower()) if match else None
    if match is None or factor is None or float(match[1]) <= 0:
        raise ValueError("not a size")
    return int(float(match[1]) * factor) if "." in match[1] else int(match[1]) * factor


def read_blobs(value: object, strict: bool) -> tuple[tuple[Path, int | None], ...]:
    """Paths, each optionally followed by `=SIZE`: a list, or one text with commas between them."""
    found = value if isinstance(value, list) else read_text(value, strict).split(",")
    folders = [_read_folder(text) for text in found]
    if not folders or len({path for path, _ in folders}) < len(folders):
        raise ValueError("none, or one twice")
    return tuple(folders)


def read_drives(value: object, strict: bool) -> tuple[tuple[Path, tuple[str, ...]], ...]:
    """`PATH=NAME`, or `PATH=NAME+NAME` for a pool: a list, or one text with commas between them."""
    drives: dict[Path, tuple[str, ...]] = {}
    for entry in value if isinstance(value, list) else read_text(value, strict).split(","):
        text, _, names = read_text(entry, True).rpartition("=")
        if not text.strip() or (path := read_path(text.strip(), True)) in drives:
            raise ValueError("no path, or one twice")
        drives[path] = tuple(read_name(name.strip(), True) for name in names.split("+"))
    return tuple(drives.items())


def read_disk_classes(value: object, strict: bool) -> tuple[tuple[Path, str], ...]:
    """`PATH=ssd` or `PATH=hdd`: a list, or one text with commas between them."""
    classes: dict[Path, str] = {}
    for path, names in read_drives(value, strict):
        classes[path] = "+".join(names).lower()
        if classes[path] not in (devices.SSD, devices.HDD):
            raise ValueError("neither ssd nor hdd")
    return tuple(classes.items())


def read_acknowledged(value: object, strict: bool) -> tuple[tuple[Path, tuple[str, ...]], ...]:
    """`PATH=KIND`, or `PATH=KIND+KIND`: a list, or one text with commas between them."""
    entries = read_drives(value, strict)
    if any(kind not in ("syncs-unsafe", "backup-unsafe", "disk-unmounted") for _, kinds in entries for kind in kinds):
        raise ValueError("not a warning that can be acknowledged")
    return entries


def _read_folder(text: object) -> tuple[Path, int | None]:
    path, separator, size = read_text(text, True).strip().partition("=")
    if not path.strip():
        raise ValueError("no path")
    return Path(path.strip()).expanduser(), read_size(size, False) if separator else None


def read_host(value: object, strict: bool) -> str:
    return _matching(_HOST, read_text(value, strict).removeprefix("[").removesuffix("]"))


def read_domains(value: object, strict: bool) -> tuple[str, ...]:
    """Host names, the longest first, so that one may be part of another: a list, or one text with commas between."""
    found = value if isinstance(value, list) else read_text(value, strict).split(",")
    names = [_matching(_HOST, read_text(text, True).strip().lower()) for text in found]
    if not names or len(set(names)) < len(names):
        raise ValueError("none, or one twice")
    distinct = {name.removesuffix(".") for name in names}  # the host of a request is compared without its final dot
    return tuple(sorted(distinct, key=lambda name: (-len(name), name)))


def read_buckets(value: object, strict: bool) -> tuple[tuple[str, str], ...]:
    """Names, each with what everyone may do there, one of `ACCESS`: a list, or one text with commas between. What is a
    valid name for a bucket is checked later."""
    found = value if isinstance(value, list) else read_text(value, strict).split(",")
    buckets = [_read_bucket(read_text(text, True).strip()) for text in found]
    if not buckets or len({name for name, _ in buckets}) < len(buckets):
        raise ValueError("none, or one twice")
    return tuple(buckets)


def _read_bucket(text: str) -> tuple[str, str]:
    name, colon, access = text.partition(":")
    if not name or (colon and access not in ACCESS):
        raise ValueError("not a bucket")
    return name, access or "none"


def read_origins(value: object, strict: bool) -> tuple[str, ...]:
    """Origins of pages, each with at most one `*` for any text: a list, or one text with commas between."""
    found = value if isinstance(value, list) else read_text(value, strict).split(",")
    if not found or any(str(text).count("*") > 1 for text in found):
        raise ValueError("none, or one with two stars")
    return tuple(_matching(_ORIGIN, read_text(text, True).strip()) for text in found)


def read_networks(value: object, strict: bool) -> tuple[IPv4Network | IPv6Network, ...]:
    """Addresses and networks: a list, or one text with commas between."""
    found = value if isinstance(value, list) else read_text(value, strict).split(",")
    if not found:
        raise ValueError("none")
    return tuple(ip_network(read_text(text, True).strip()) for text in found)


def read_name(value: object, strict: bool) -> str:
    return _matching(_NAME, read_text(value, strict))


def read_machine(value: object, strict: bool) -> str:
    return _matching(_MACHINE, read_text(value, strict))


def read_region(value: object, strict: bool) -> str:
    return _matching(_REGION, read_text(value, strict))


def read_access_key(value: object, strict: bool) -> str:
    return _matching(_ACCESS_KEY, _read_key(value, strict))


def read_secret_key(value: object, strict: bool) -> str:
    """Blanks and any letters are allowed, and the length counts in bytes, as in MinIO."""
    text = _read_key(value, strict)
    if not 8 <= len(text.encode()) <= 256:
        raise ValueError("too short or too long")
    return text


def _read_key(value: object, strict: bool) -> str:
    text = read_text(value, strict)
    if _NOT_IN_KEYS.search(text):
        raise UnusableCharacter("a control character, a blank at one end, or bytes that are not UTF-8")
    return text


def read_bearer_token(value: object, strict: bool) -> str:
    text = read_text(value, strict)
    if not all("!" <= character <= "~" for character in text):
        raise UnusableCharacter("a blank or a character that is not ASCII")
    return _matching(_BEARER_TOKEN, text)


def read_endpoint(value: object, strict: bool) -> str:
    """A URL without path. `host` and `host:port` are accepted too, and mean http."""
    text = read_text(value, strict)
    parts = urlsplit(text if "://" in text else f"http://{text}")
    _ = parts.port  # raises ValueError unless it is a port
    if parts.scheme not in ("http", "https") or not parts.hostname or parts.path not in ("", "/"):
        raise ValueError("not an endpoint")
    if parts.query or parts.fragment or parts.username:
        raise ValueError("not an endpoint")
    _matching(_HOST, parts.hostname)
    return f"{parts.scheme}://{parts.netloc}"


def read_origin(value: object, strict: bool) -> str:
    """An endpoint as browsers write it in the header Origin: in lower case, without the usual port."""
    scheme, _, place = read_endpoint(value, strict).lower().partition("://")
    return f"{scheme}://{place.removesuffix(':443' if scheme == 'https' else ':80')}"


def read_console_url(value: object, strict: bool) -> str:
    """An origin, and the path under which a proxy serves the console, without a slash at its end."""
    scheme, mark, rest = read_text(value, strict).rpartition("://")
    place, slash, path = rest.partition("/")
    return read_origin(scheme + mark + place, strict) + _matching(_URL_PATH, (slash + path).removesuffix("/"))


def origin_of_url(url: str) -> str:
    """A URL of `read_console_url` without its path."""
    return url.removesuffix(urlsplit(url).path)


def read_issuer(value: object, strict: bool) -> str:
    """The address of an OpenID provider, exactly as the provider calls itself."""
    return _matching(_ISSUER, read_text(value, strict))


def read_https_issuer(value: object, strict: bool) -> str:
    """The address of a provider that may be sent a credential."""
    return _matching(_HTTPS, read_issuer(value, strict))


def read_key_server(value: object, strict: bool) -> str:
    """An endpoint. Keys travel to it, so a bare host means https."""
    text = read_text(value, strict)
    return read_endpoint(text if "://" in text else f"https://{text}", strict)


def read_key(value: object, strict: bool) -> str:
    """A key of 256 bits in Base64."""
    return _matching(KEY_IN_BASE64, read_text(value, strict))


def read_mount(value: object, strict: bool) -> str:
    """Names with slashes between them."""
    return "/".join(read_name(name, strict) for name in read_text(value, strict).strip("/").split("/"))


def read_role(value: object, strict: bool) -> str:
    return _matching(_ROLE, read_text(value, strict))


def read_scopes(value: object, strict: bool) -> str:
    """Scopes with blanks or commas between them, and `openid`, without which a provider names nobody."""
    scopes = _matching(_SCOPES, read_text(value, strict)).replace(",", " ").split()
    return " ".join(dict.fromkeys(("openid", *scopes)))


def read_log_level(value: object, strict: bool) -> str:
    return _one_of(LOG_LEVELS, value, strict, "not a level")


def read_log_format(value: object, strict: bool) -> str:
    return _one_of(LOG_FORMATS, value, strict, "not a format")


def read_bulk(value: object, strict: bool) -> str:
    return _one_of(BULKS, value, strict, "not a way to send bulk")


def reader_of(setting: ClusterSetting) -> Reader:
    """How a setting of the whole cluster is read."""

    def read(value: object, strict: bool) -> object:
        if issubclass(setting.kind, enum.StrEnum):
            return setting.kind(_one_of(tuple(setting.kind), value, strict, f"not {setting.expected}"))
        if setting.kind is str:
            text = read_text(value, strict)
            if fault := window_mistake(text) if setting.name == WINDOW else fault_of(setting.name, text):
                raise ValueError(fault)
            return text
        bounds = msgspec.Meta(ge=setting.about.least, le=setting.about.most)
        return msgspec.convert(value, Annotated[int, bounds], strict=strict)

    return read


def _one_of(words: tuple[str, ...], value: object, strict: bool, otherwise: str) -> str:
    word = read_text(value, strict).lower()
    if word not in words:
        raise ValueError(otherwise)
    return word


def _matching(pattern: re.Pattern[str], text: str) -> str:
    if pattern.fullmatch(text) is None:
        raise ValueError("does not match")
    return text
