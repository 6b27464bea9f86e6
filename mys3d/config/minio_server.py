"""The arguments of `minio server`, as settings of ours.        Floor: config (pure). Called by: minio, cli/run/server.

Law: what MinIO takes is read by the reader of the setting that it stands for, or refused with a reason; what changes
nothing here leaves a remark. Source: MinIO's documentation, "minio server".
"""

import getopt
import itertools
import re
import shlex
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

import msgspec

from mys3d import limits
from mys3d.messages import Message


@dataclass(slots=True)
class Reading:
    """What a value may look at, and the sentences that it leaves for the log."""

    has_file: Callable[[Path], bool] = lambda _: False
    remarks: list[str] = field(default_factory=list)
    locate_volumes: Callable[[Sequence[str]], Sequence[str]] = list  # as in `Sources`


Texts = dict[str, str]  # name of a setting -> text for its reader
Read = Callable[[str, Reading], Texts]  # raises ValueError with what is wrong

ANY_PORT: Final = "0"
_ON: Final = ("1", "t", "true", "on", "enabled")
_OFF: Final = ("0", "f", "false", "off", "disabled", "no")
_RANGE: Final = re.compile(r"\{(\d+)\.\.\.(\d+)\}")
_HOW_NODES_MEET: Final = Message("config.other-machines")


def is_on(text: str) -> bool:
    """Read a switch in any of MinIO's spellings. Raises ValueError."""
    if text.lower() not in (*_ON, *_OFF):
        raise ValueError("is on or off")
    return text.lower() in _ON


def volumes(paths: Sequence[str], locate: Callable[[Sequence[str]], Sequence[str]] = list) -> Texts:
    """One path is the data directory. Of several the first is, and each has a directory for blobs."""
    found = locate([path for pattern in paths for path in expanded(pattern)])
    if len(found) == 1:
        return {"data": found[0]}
    if len(found) > limits.volumes_named_max:
        raise ValueError(f"at most {limits.volumes_named_max} directories can be named")
    return {"data": found[0], "blobs": ",".join(str(Path(path) / "blobs") for path in found)} if found else {}


def expanded(pattern: str) -> list[str]:
    """`/data{1...4}` is four paths; `{01...12}` keeps its zeros."""
    if pattern.startswith(("http://", "https://")):
        raise ValueError(f"{pattern} {_HOW_NODES_MEET}")
    fixed, ranges = _RANGE.split(pattern)[::3], _RANGE.findall(pattern)
    if any(int(stop) - int(start) >= limits.volumes_named_max for start, stop in ranges):
        raise ValueError(f"{pattern} names more than {limits.volumes_named_max} directories")
    if any(int(stop) < int(start) for start, stop in ranges):
        raise ValueError(f"{pattern} has a range that ends before it starts")
    numbers = [[f"{n:0{len(start)}}" for n in range(int(start), int(stop) + 1)] for start, stop in ranges]
    choices = itertools.islice(itertools.product(*numbers), limits.volumes_named_max + 1)
    return ["".join(itertools.chain(*zip(fixed, (*choice, ""), strict=True))) for choice in choices]


def s3_address(text: str, _: Reading) -> Texts:
    return _address(text, "bind", "port")


def console_address(text: str, _: Reading) -> Texts:
    """`:9001` opens the console to other machines, as with MinIO. Port 0 and no address leave the choice to us."""
    found = _address(text or f":{ANY_PORT}", "admin_bind", "admin_port")
    if found["admin_port"] == ANY_PORT:
        del found["admin_port"]
        return found
    return {"admin_bind": "0.0.0.0", **found}


def _address(text: str, host_name: str, port_name: str) -> Texts:
    host, colon, port = text.rpartition(":")
    if not colon or not port:
        raise ValueError("is HOST:PORT or :PORT")
    return {port_name: port} | ({host_name: host} if host else {})


def certificates(text: str, reading: Reading) -> Texts:
    """As with MinIO, a directory without the pair means plain HTTP."""
    chain, key = Path(text) / "public.crt", Path(text) / "private.key"
    if reading.has_file(chain) and reading.has_file(key):
        return {"certificate": str(chain), "certificate_key": str(key)}
    reading.remarks.append(f"{text} has no public.crt and private.key: S3 is plain HTTP")
    return {}


def quiet(_: str, __: Reading) -> Texts:
    return {"log_level": "warning"}


def json_lines(_: str, __: Reading) -> Texts:
    return {"log_format": "json"}


def without_effect(why: str) -> Read:
    def read(_: str, reading: Reading) -> Texts:
        if why:
            reading.remarks.append(why)
        return {}

    return read


def refused(why: str) -> Read:
    def read(_: str, __: Reading) -> Texts:
        raise ValueError(why)

    return read


class Option(msgspec.Struct, frozen=True):
    """One option of `minio server`. `metavar` is empty for a switch; without `help` it is not listed."""

    name: str
    metavar: str
    read: Read
    help: str = ""
    short: str = ""


_FTP: Final = without_effect("mys3d speaks S3 only: no FTP or SFTP server is started")
_PACED: Final = without_effect("mys3d sets its own timeouts and buffers")
_LOGS: Final = without_effect("the log goes to standard error")

OPTIONS: Final = (
    Option("address", "HOST:PORT", s3_address, "Where S3 listens [:9000]."),
    Option("console-address", "HOST:PORT", console_address, "Where the admin port listens [one above S3]."),
    Option("certs-dir", "DIR", certificates, "Serve HTTPS with public.crt and private.key from DIR.", "S"),
    Option("quiet", "", quiet, "Log warnings and errors only."),
    Option("json", "", json_lines, "Log one JSON object per line."),
    Option("anonymous", "", without_effect(""), "Has no effect: the log never contains secrets."),
    *(Option(name, "", without_effect("")) for name in ("compat", "no-compat")),
    Option("config", "FILE", refused("MinIO's YAML is not read: name the directory, and put settings in cluster.toml")),
    Option("config-dir", "DIR", without_effect("MinIO's directory of configuration is not read"), short="C"),
    Option("license", "FILE", without_effect("")),
    Option("ftp", "TEXT", _FTP),
    Option("sftp", "TEXT", _FTP),
    *(Option(name, "TEXT", _LOGS) for name in ("log-dir", "log-size", "log-prefix")),
    Option("log-compress", "", _LOGS),
    *(
        Option(name, "TEXT", _PACED)
        for name in (
            "listeners", "shutdown-timeout", "idle-timeout", "read-header-timeout", "conn-user-timeout", "interface",
            "conn-read-deadline", "conn-write-deadline", "dns-cache-ttl", "max-idle-conns-per-host", "crossdomain-xml",
            "memlimit", "send-buf-size", "recv-buf-size",
        )
    ),
)  # fmt: skip
_BY_FLAG: Final = {f"--{each.name}": each for each in OPTIONS} | {
    f"-{each.short}": each for each in OPTIONS if each.short
}


def in_gnu_style(words: Iterable[str]) -> list[str]:
    """Rewrite the forms that only Go's parser takes: `-address :9000`, `-S=DIR` and `--quiet=true`.

    Raises ValueError that begins with the option.
    """
    rest = iter(words)
    found: list[str] = []
    for word in rest:
        if word == "--":
            return [*found, word, *rest]
        flag, equals, value = word.partition("=")
        option = _BY_FLAG.get(flag) or _BY_FLAG.get(f"-{flag}")
        if option is None or not flag.startswith("-"):
            found.append(word)
        elif option.metavar:
            found += [f"--{option.name}", *([value] if equals else itertools.islice(rest, 1))]
        elif equals and value.lower() not in (*_ON, *_OFF):
            raise ValueError(f"{flag} is true or false")
        elif not equals or is_on(value):
            found.append(f"--{option.name}")
    return found


def read_options(given: Iterable[tuple[Option, str]], reading: Reading) -> dict[str, tuple[str, str]]:
    """Settings of options that were typed: name -> (text, where). Raises ValueError that begins with the option."""
    found: dict[str, tuple[str, str]] = {}
    for option, value in given:
        try:
            texts = option.read(value, reading)
        except ValueError as error:
            raise ValueError(f"--{option.name} {error}") from error
        found |= {name: (text, f"--{option.name}") for name, text in texts.items()}
    return found


def options(text: str, reading: Reading) -> Texts:
    """A whole command line after `minio server`, as MINIO_OPTS has it."""
    long = [each.name + ("=" if each.metavar else "") for each in OPTIONS]
    short = "".join(each.short + ":" for each in OPTIONS if each.short)
    try:
        pairs, paths = getopt.gnu_getopt(in_gnu_style(shlex.split(text)), short, long)
    except getopt.GetoptError as error:
        raise ValueError(f"has arguments that `minio server` does not take: {error}") from error
    found = read_options(((_BY_FLAG[flag], value) for flag, value in pairs), reading)
    return volumes(paths, reading.locate_volumes) | {name: value for name, (value, _) in found.items()}
