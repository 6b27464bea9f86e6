"""What the forms of targets share: addresses, secrets, certificates, and why a connection failed.

A secret goes from its field to the admin call, and onto no page.
"""

import re
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Final

from quart import Response

from mys3d.admin.transfer.targets import mistake_in_authority
from mys3d.console.frame.forms import FieldError
from mys3d.console.frame.visit import Visit
from mys3d.errors import Reason, Rejected, message_of
from mys3d.messages import Message
from mys3d.model.targets import FORMS, NAME, Kind, Target, mistake_in_address
from mys3d.remote.errors import REFUSED, foreign_cause

_UNRESOLVED: Final = re.compile(r"Name or service not known|name resolution|nodename nor servname|No address assoc")
_HOST_FIRST: Final = re.compile(r"\S*:")  # a host name keeps its case
_OF_THE_BUCKET: Final = (
    "remote.not-s3",
    "remote.same-bucket",
    "remote.wrong-region",
    "remote.bucket-denied",
    "remote.bucket-unauthorized",
    "remote.bucket-missing",
    "remote.bucket-refused",
)
# The fields of the forms, by those of the requests. A failure that concerns no other field marks the address.
_FIELDS: Final = {"secret": "secret", "region": "region", "authority": "authority", "url": "remote"}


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
    if mistake := mistake_in_address(address, FORMS[kind]):
        # A password with a slash makes the address unreadable, which would hide the real mistake.
        raise FieldError(field, visit.say(Message("targets.password-in-address") if "@" in address else mistake))
    return address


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
        field, sentence = _diagnosis(visit, message_of(error))
        raise FieldError(field if field == "authority" else prefix + field, sentence) from error


def show_result(visit: Visit, sentence: str, *, is_good: bool = True) -> Response:
    """The piece that says how a test went."""
    return visit.show("connection_result.html", sentence=sentence, is_good=is_good)


def in_plain_words(visit: Visit, trouble: Message) -> str:
    """Explain the error of a connection. An unknown error of the system or of a library is shown as it came."""
    return _diagnosis(visit, trouble)[1]


def not_s3(visit: Visit) -> str:
    return visit.say(Message("remote.not-s3"))


def _diagnosis(visit: Visit, trouble: Message) -> tuple[str, str]:
    """The field to correct, and a sentence."""
    if trouble.is_a("replication.plaintext-stays"):  # that matters more than its cause
        return "address", visit.say(trouble)
    trouble = trouble.find(*_OF_THE_BUCKET) or trouble
    if isinstance(status := trouble.values.get("status"), int):
        if trouble.is_a("connection.webhook-refused"):
            return _of_webhook(visit, status)
        if trouble.is_a(*REFUSED):
            return "address", _of_refusal(visit, status, str(trouble.values.get("text", "")))
    if trouble.find("connection.timeout"):
        return "address", visit.t("The server did not answer in time. Check the address and the firewall.")
    if diagnosis := _of_network(visit, foreign_cause(trouble)):
        return diagnosis
    text = visit.say(trouble)
    return _FIELDS.get(trouble.field, "address"), text if _HOST_FIRST.match(text) else text[:1].upper() + text[1:]


def _of_webhook(visit: Visit, status: int) -> tuple[str, str]:
    if status in (401, 403):
        return "secret", visit.t("The webhook refused the token (HTTP {status}).", status=status)
    return "address", visit.t("The webhook did not accept the event (HTTP {status}).", status=status)


def _of_refusal(visit: Visit, status: int, message: str) -> str:
    """`message`: the other store's own, which may be the only hint at the cause."""
    if status == 403 and message.lower().rstrip(".") in ("", "access denied"):
        return visit.t("The remote store denied access. Check the permissions of the access key there.")
    return f"{visit.t('The remote store refused the request (HTTP {status}).', status=status)} {message}".strip()


def _of_network(visit: Visit, foreign: str) -> tuple[str, str] | None:
    """Rows and the client libraries of brokers keep only the text of these errors, and not their number."""
    if "CERTIFICATE_VERIFY_FAILED" in foreign:
        return "authority", visit.t(
            "The server's certificate is not trusted. Check its host name and expiry, or add its CA certificate."
        )
    if "connection refused" in foreign.lower():
        return "address", visit.t(
            "The connection was refused. Check the host and the port, and that the server is running."
        )
    if _UNRESOLVED.search(foreign):
        return "address", visit.t("The host name was not found.")
    if "WRONG_VERSION_NUMBER" in foreign or "record layer failure" in foreign:
        return "address", visit.t("The server does not use TLS on this port.")
    return None
