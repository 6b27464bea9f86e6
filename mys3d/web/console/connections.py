"""What the forms of targets share: addresses, secrets, certificates, and why a connection failed.        Floor: web.

Called by: the pages of targets and replication. A secret goes from its field to the admin call, and onto no page.
"""

import re
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Final

from quart import Response

from mys3d.admin.targets import mistake_in_authority
from mys3d.duties.remote_bucket import NOT_S3
from mys3d.errors import Reason, Rejected
from mys3d.model.targets import FORMS, NAME, Kind, Target, mistake_in_address
from mys3d.web.console.forms import FieldError
from mys3d.web.console.frame import Visit

_UNRESOLVED: Final = re.compile(r"Name or service not known|name resolution|nodename nor servname|No address assoc")
_WEBHOOK_STATUS: Final = re.compile(r"expected status 2xx, found (\d+)")
_REGION: Final = re.compile(r"its region is ([^,]+), not ")
_STORE_STATUS: Final = re.compile(r"the target answered (\d{3}).* for the bucket ")
_STORE_REFUSAL: Final = re.compile(r"the target answered (\d{3})[^:]*+:? ?(.*)")


def name_in(visit: Visit) -> str:
    """The name of a target. Raises FieldError."""
    name = visit.given.get("target", "").strip()
    if not NAME.fullmatch(name):
        raise FieldError("target", visit.t("Use 1 to 64 letters, digits and _ . - and begin with a letter or digit."))
    return name


def line_in(visit: Visit, field: str, *, is_required: bool = False) -> str:
    """One line of text, without the spaces around it. Raises FieldError."""
    text = visit.given.get(field, "").strip()
    if is_required and not text:
        raise FieldError(field, visit.t("Fill in this field."))
    if not text.isprintable():
        raise FieldError(field, visit.t("Enter one line of text, without control characters."))
    return text


def address_in(visit: Visit, field: str, kind: Kind) -> str:
    """Raises FieldError."""
    address = visit.given.get(field, "").strip()
    if not mistake_in_address(address, FORMS[kind]):
        return address
    if "@" in address:
        raise FieldError(
            field, visit.t("Leave the user and the password out of the address. They have their own fields.")
        )
    plain, secure = FORMS[kind].schemes
    text = visit.t("Enter an address such as {secure}://host:port or {plain}://host:port.", secure=secure, plain=plain)
    raise FieldError(field, text)


def authority_in(visit: Visit, former: Target | None) -> str:
    """The certificates to trust. A browser changes the ends of their lines, which is no change. Raises FieldError."""
    text = visit.given.get("authority", "").replace("\r\n", "\n").strip()
    if former is not None and text.split() == former.authority.split():
        return former.authority
    if mistake_in_authority(text):
        raise FieldError("authority", visit.t("Paste certificates in PEM format, without a private key."))
    return text


def keeps_secret(
    visit: Visit, field: str, former: Target | None, address: str, authority: str, options: Mapping[str, str]
) -> bool:
    """True when the field is empty, and the stored secret is to stay. Raises FieldError."""
    if former is None or not former.sealed_secret or line_in(visit, field) or visit.given.get("no-secret"):
        return False
    if not former.is_at(address, authority, options):
        text = visit.t("The connection has changed, so enter the secret again. A stored one is never sent elsewhere.")
        raise FieldError(field, text)
    return True


@contextmanager
def connecting(visit: Visit, prefix: str = "") -> Iterator[None]:
    """Show a failed connection next to the field that is likely to be wrong. `prefix`: of the names of the fields."""
    try:
        yield
    except Rejected as error:
        if error.reason is not Reason.INVALID_COMMAND:
            raise
        field, sentence = _diagnosis(visit, error.detail)
        raise FieldError(field if field == "authority" else prefix + field, sentence) from error


def show_result(visit: Visit, sentence: str, *, is_good: bool = True) -> Response:
    """The piece that says how a test went."""
    return visit.show("connection_result.html", sentence=sentence, is_good=is_good)


def in_plain_words(visit: Visit, trouble: str) -> str:
    """Explain the error of a connection. One that is not known here stays as the node reported it."""
    return _diagnosis(visit, trouble)[1]


def not_s3(visit: Visit) -> str:
    return visit.t("This address is not an S3 endpoint; the console has another port.")


def _diagnosis(visit: Visit, trouble: str) -> tuple[str, str]:
    """The field to correct, and a sentence."""
    if NOT_S3 in trouble:
        return "address", not_s3(visit)
    if status := _WEBHOOK_STATUS.match(trouble):
        return _of_webhook(visit, int(status[1]))
    if region := _REGION.search(trouble):
        return "region", visit.t("The remote bucket is in the region {region}.", region=region[1])
    if status := _STORE_STATUS.match(trouble):
        return _of_store(visit, int(status[1]))
    if refusal := _STORE_REFUSAL.fullmatch(trouble):
        return "address", _of_refusal(visit, int(refusal[1]), refusal[2])
    if "the target is this same bucket" in trouble:
        return "remote", visit.t("This is the source bucket itself, or a restored copy of it. Choose another bucket.")
    if "CERTIFICATE_VERIFY_FAILED" in trouble:
        return "authority", visit.t(
            "The server's certificate is not trusted. Check its host name and expiry, or add its CA certificate."
        )
    return "address", _of_network(visit, trouble)


def _of_webhook(visit: Visit, status: int) -> tuple[str, str]:
    if status in (401, 403):
        return "secret", visit.t("The webhook refused the token (HTTP {status}).", status=status)
    if 300 <= status < 400:
        return "address", visit.t("The webhook redirects (HTTP {status}). Use its final address.", status=status)
    return "address", visit.t("The webhook did not accept the event (HTTP {status}).", status=status)


def _of_store(visit: Visit, status: int) -> tuple[str, str]:
    if status in (401, 403):
        return "secret", visit.t(
            "The remote store denied access. Check the access key, the secret key, and that they may list the bucket."
        )
    if status == 404:
        return "remote", visit.t("The remote bucket does not exist.")
    return "address", visit.t(
        "The server answered with HTTP {status}. Check that this is the address of its S3 API.", status=status
    )


def _of_refusal(visit: Visit, status: int, message: str) -> str:
    """`message`: the other store's own, which may be the only hint at the cause."""
    if status == 403 and message.lower().rstrip(".") in ("", "access denied"):
        return visit.t("The remote store denied access. Check the permissions of the access key there.")
    return f"{visit.t('The remote store refused the request (HTTP {status}).', status=status)} {message}".strip()


def _of_network(visit: Visit, trouble: str) -> str:
    if "connection refused" in trouble.lower():
        return visit.t("The connection was refused. Check the host and the port, and that the server is running.")
    if _UNRESOLVED.search(trouble):
        return visit.t("The host name was not found.")
    if "no answer within" in trouble:
        return visit.t("The server did not answer in time. Check the address and the firewall.")
    if "WRONG_VERSION_NUMBER" in trouble or "record layer failure" in trouble:
        return visit.t("The server does not use TLS on this port.")
    return trouble[:1].upper() + trouble[1:] if " " in trouble.partition(":")[0] else trouble
