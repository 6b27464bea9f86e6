"""What the values of the chart declare, and what the controller and a node tell each other about it.

Invariant: the file is only passed on here, so the controller loads none of the code that validates it.
"""

import enum
from hashlib import sha256
from typing import Any, Final

import msgspec

VARIABLE: Final = "DECLARATION"  # in which the chart passes it, as JSON


class SecretKey(msgspec.Struct, frozen=True):
    name: str
    key: str


class Application(msgspec.Struct, frozen=True, rename="camel"):
    name: str  # of its Secret
    access_key: str


class Declaration(msgspec.Struct, frozen=True):
    file: dict[str, Any]
    secrets: dict[str, SecretKey] = {}  # by the variable that `secret_env` names
    applications: tuple[Application, ...] = ()
    endpoint: str = ""

    @property
    def digest(self) -> str:
        return sha256(msgspec.json.encode(self)).hexdigest()


class Order(msgspec.Struct, frozen=True):
    """What the controller sends to a node."""

    declaration: Declaration
    variables: dict[str, str]
    copies_count: int  # that the cluster is to keep before the first key is created


class Outcome(enum.StrEnum):
    APPLIED = "is applied"
    INCOMPLETE = "is applied, but not all Secrets were written"
    FAILED = "was not applied"
    WAITING = "waits"


class Report(msgspec.Struct, frozen=True):
    outcome: Outcome
    details: str = ""
    region: str = ""
    secrets: dict[str, str] = {}  # of the applications' access keys that exist

    @property
    def sentence(self) -> str:
        return f"the declared file {self.outcome}{f': {self.details}' if self.details else ''}"
