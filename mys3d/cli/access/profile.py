"""`profile`: add, list and remove the profiles through which commands reach other machines.

Invariant: a profile is saved only after its node has accepted the key. The secret is typed or read from a file, because
every account of a machine can see the arguments of a process.
"""

import re
from typing import Final
from urllib.parse import urlsplit

import click
from msgspec.structs import replace

from mys3d.admin import calls
from mys3d.cli import profiles, remote_client
from mys3d.cli.admin_client import NotAllowed
from mys3d.cli.client import call
from mys3d.cli.configuration import has_terminal
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.output import ask, ask_yes, echo, echo_result, json_of, json_option
from mys3d.cli.profiles import Profile
from mys3d.cli.tables import print_table
from mys3d.cli.text_files import TEXT_FILE, TextFile
from mys3d.model.admin_calls import is_loopback

_URL: Final = re.compile(
    r"https?://(?:[\w-]+(?:\.[\w-]+)*\.?|\[[0-9a-fA-F:.]+\])(?::(?P<port>[0-9]{1,5}))?(?:/[\w.~-]+)*", re.ASCII
)
_ACCESS_KEY: Final = re.compile(r"[!-~]+")
_FINGERPRINT: Final = re.compile(r"[0-9a-f]{64}")
_PORT_MAX: Final = 65_535
_LABEL_CHARS_MAX: Final = 63  # of a part of a host name: RFC 1035, 2.3.4
_SECONDS: Final = 15.0


@click.group()
def profile() -> None:
    """Save the address and a key of a node on another machine.

    Commands use it with --profile NAME, or with MYS3D_PROFILE=NAME in the environment.
    """


@profile.command("add")
@click.option("--access-key", metavar="KEY", help="The access key of root or of an administrator [a prompt].")
@click.option(
    "--secret-key-file",
    type=TEXT_FILE,
    metavar="FILE",
    help="A file with the secret key, or - for standard input [a prompt].",
)
@click.option("--ca-file", type=TEXT_FILE, metavar="FILE", help="PEM certificates to trust [those of the system].")
@click.option("--fingerprint", metavar="SHA256", help="Accept only the certificate with this fingerprint.")
@click.option("--allow-http", is_flag=True, help="Accept an http:// URL of another machine.")
@click.option("--replace", "replaces", is_flag=True, help="Replace the profile of this name.")
@json_option
@click.argument("name")
@click.argument("url")
def profile_add(
    *,
    name: str,
    url: str,
    access_key: str | None,
    secret_key_file: TextFile | None,
    ca_file: TextFile | None,
    fingerprint: str | None,
    allow_http: bool,
    replaces: bool,
    as_json: bool,
) -> None:
    """Test an access key at a node, and save both as a profile.

    URL is that of the node's admin port, where the console is: https://nas:9001. The secret key is saved in a file that
    only you can read.
    """
    if profiles.file_of(name).exists() and not replaces:
        raise Failure(f"there is a profile {name} already", "--replace replaces it", Exit.REFUSED)
    url = _checked_url(url, allows_http=allow_http)
    trust = _trust(url, ca_file, fingerprint)
    added = Profile(name, url, *_keys(access_key, secret_key_file), *trust)
    try:
        _try(added)
    except remote_client.Untrusted as refusal:
        added = replace(added, authority="", fingerprint=_confirmed_fingerprint(added, refusal))
        _try(added)
    profiles.write_profile(added)
    saved = f"saved the profile {name} in {profiles.file_of(name)}; try it: mys3d status --profile {name}"
    echo_result(_facts(added), as_json, saved)


def _checked_url(text: str, *, allows_http: bool) -> str:
    """A wrong one is not repeated, because it may contain a password."""
    url = text.removesuffix("/")
    found = _URL.fullmatch(url)
    try:
        host = urlsplit(url).hostname or ""
    except ValueError:
        found, host = None, ""
    if found is None or int(found["port"] or 0) > _PORT_MAX or max(map(len, host.split("."))) > _LABEL_CHARS_MAX:
        raise Failure(
            "expected the admin port of a node as https://HOST:PORT, such as https://nas:9001", "", Exit.USAGE
        )
    if url.startswith("http://") and not (allows_http or host == "localhost" or is_loopback(host)):
        message = "over http://, others on the network can read the keys that commands print, and repeat commands"
        hint = "set admin.tls = true on that node and use https://, or accept this with --allow-http"
        raise Failure(message, hint, Exit.REFUSED)
    return url


def _trust(url: str, ca_file: TextFile | None, fingerprint: str | None) -> tuple[str, str]:
    """The authority and the fingerprint of a profile. The second is also read as openssl prints it."""
    if ca_file is not None and fingerprint is not None:
        raise Failure("--ca-file and --fingerprint exclude each other", code=Exit.USAGE)
    if url.startswith("http://") and (ca_file is not None or fingerprint is not None):
        raise Failure("--ca-file and --fingerprint need an https:// URL", code=Exit.USAGE)
    if fingerprint is not None:
        digits = fingerprint.rpartition("=")[2].strip().replace(":", "").lower()
        if not _FINGERPRINT.fullmatch(digits):
            raise Failure(f"expected a SHA-256 fingerprint of 64 hex digits, found {fingerprint}", code=Exit.USAGE)
        return "", digits
    authority = "" if ca_file is None else ca_file.read_pem()
    if ca_file is not None and not authority.strip():
        raise Failure("the file of --ca-file is empty: expected PEM certificates", code=Exit.CONFIG)
    return authority, ""


def _keys(access_key: str | None, secret_key_file: TextFile | None) -> tuple[str, str]:
    if (access_key is None or secret_key_file is None) and not has_terminal():
        hint = "add --access-key KEY and --secret-key-file FILE; on the node, `mys3d key root` prints root's key"
        raise Failure("there is no terminal to type the key", hint, Exit.USAGE)
    access_key = (ask("access key") if access_key is None else access_key).strip()
    secret = ask("secret key", is_secret=True) if secret_key_file is None else secret_key_file.read_secret()
    if not _ACCESS_KEY.fullmatch(access_key) or not secret:
        raise Failure("expected an access key of printable ASCII characters, and its secret key", code=Exit.USAGE)
    return access_key, secret


def _try(added: Profile) -> None:
    try:
        call(added, calls.ShowEndpoint())
    except NotAllowed:
        echo(f"note: {added.access_key} is valid, but may use only the commands that its policies allow", err=True)


def _confirmed_fingerprint(added: Profile, refusal: Failure) -> str:
    shown = remote_client.presented_fingerprint(added, _SECONDS)
    how = "to compare it, run on the node: openssl x509 -noout -fingerprint -sha256 -in DIR/tls/node.pem"
    details = f"its fingerprint is {bytes.fromhex(shown).hex(':').upper()}\n{how}, or with the file of s3.certificate"
    if not has_terminal():
        raise Failure(refusal.message, refusal.hint, refusal.code, details)
    echo(refusal.message, *details.splitlines(), err=True)
    ask_yes("Trust this certificate, and no other?", abort=True)
    return shown


@profile.command("list")
@json_option
def profile_list(as_json: bool) -> None:
    """List the profiles, without their secret keys."""
    found = [profiles.read_profile(name) for name in profiles.names()]
    if as_json:
        echo(json_of([_facts(each) for each in found]))
        return
    rows = [[each.name, each.url, each.access_key, _trusts(each)] for each in found]
    print_table([["NAME", "URL", "ACCESS KEY", "TRUSTS"], *rows])


@profile.command("remove")
@json_option
@click.argument("name")
def profile_remove(name: str, as_json: bool) -> None:
    """Remove a profile from this machine. Its access key stays valid."""
    try:
        profiles.file_of(name).unlink()
    except FileNotFoundError as error:
        raise profiles.unknown(name) from error
    echo_result({"name": name}, as_json, f"removed the profile {name}")


def _facts(shown: Profile) -> dict[str, object]:
    facts = {"name": shown.name, "url": shown.url, "access_key": shown.access_key, "fingerprint": shown.fingerprint}
    return {**facts, "has_authority": bool(shown.authority)}


def _trusts(shown: Profile) -> str:
    if shown.url.startswith("http://"):
        return "no TLS"
    return "one certificate" if shown.fingerprint else "its own CA" if shown.authority else "the system's CAs"
