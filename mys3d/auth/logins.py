"""When a node may log in to the key server. Made by: node.

Invariant: Vault locks a role for all its clients at the fifth refused login in a row, and forgets failures after a
success or 15 quiet minutes. So the nodes log in one at a time, and record each attempt in the registry before they send
it. What one node was refused, neither another node nor a restart repeats more than once before Vault has forgotten it.
LIMIT: logins of other programs and of release 0.2 are not counted, nor is a refusal whose answer does not arrive.
Source: Vault, "User lockout"; docs/decisions/0065.
"""

import hmac
import math
from collections.abc import Awaitable, Callable
from typing import Final

import msgspec
import structlog
import trio
from msgspec.structs import replace

from mys3d import limits
from mys3d.auth.vault import Vault
from mys3d.config.record import Kms
from mys3d.errors import OutcomeUnknown, Reason, Rejected, Unavailable, message_of
from mys3d.messages import Message
from mys3d.messages.adapter import recognize
from mys3d.model.access import ROOT_ACCOUNT
from mys3d.model.names import UserId
from mys3d.ports import Ports
from mys3d.registry import queries
from mys3d.registry.accounts import AccountDocument

log = structlog.get_logger("mys3d.logins")

Login = Callable[[], Awaitable[None]]  # raises one of the next three errors, or Unavailable without a verdict


class LoginRefused(Unavailable):
    """The role id or secret id is wrong. Vault counts this towards the lockout."""


class RoleLocked(Unavailable):
    """Vault denies every login of the role. It does not count these."""


class AddressRefused(Unavailable):
    """The role or secret id is bound to other networks. Vault does not count this, and other nodes may be accepted."""


class LoginPostponed(Unavailable):
    """The login was not sent, because one more refusal would lock the role."""


class NoMajority(Unavailable):
    """The login was not sent, because this node cannot agree on it with the others."""


class Attempt(msgspec.Struct, frozen=True, array_like=True):
    """One login of one node."""

    secret: bytes  # a keyed fingerprint of the credentials and the URL of the server
    node: str
    at: int  # milliseconds since 1970
    refusal: str = ""


class History(msgspec.Struct, frozen=True, array_like=True):
    """What the cluster knows of its logins."""

    running: Attempt | None = None
    accepted: bytes = b""  # the fingerprint of the last login that succeeded
    refused: tuple[Attempt, ...] = ()  # the last refusal of each secret id, the newest last
    failures_count: int = 0  # as Vault has counted them at `failed_at`; 0 after a success
    failed_at: int = 0

    def failures(self, now: int) -> int:
        """As Vault counts them now, or more."""
        return self.failures_count if _age_seconds(self.failed_at, now) < limits.wrong_login_pause_seconds else 0

    def obstacle(self, wanted: Attempt) -> Unavailable | None:
        """Why a login must not be sent now."""
        failures = self.failures(wanted.at)
        refused = [
            each for each in self.refused if _age_seconds(each.at, wanted.at) < limits.login_refusal_kept_seconds
        ]
        own = next((each for each in refused if each.secret == wanted.secret), None)
        if own is not None:
            is_due = failures <= 1 and _age_seconds(own.at, wanted.at) >= limits.first_login_retry_seconds
            return None if is_due else LoginRefused(Message("kms.logins-paused", refusal=recognize(own.refusal)))
        # The last attempt before the lock is kept for those that are likely to succeed, which resets the count.
        is_corrected = any(each.node == wanted.node for each in refused)
        if failures < limits.refused_logins_max or wanted.secret == self.accepted or is_corrected:
            return None
        nodes = ", ".join(sorted({each.node for each in refused[-failures:]})) or Message("kms.stopped-nodes")
        return LoginPostponed(Message("kms.login-postponed", count=failures, nodes=nodes))

    def after_success(self, attempt: Attempt) -> "History":
        return History(None, attempt.secret, tuple(each for each in self.refused if each.secret != attempt.secret))

    def after_refusal(self, attempt: Attempt, refusal: str) -> "History":
        others = [each for each in self.refused if each.secret != attempt.secret]
        refused = (*others, replace(attempt, refusal=refusal[:_REFUSAL_CHARS_MAX]))[-limits.login_refusals_kept :]
        accepted = b"" if self.accepted == attempt.secret else self.accepted
        return replace(self.after_failure(attempt), accepted=accepted, refused=refused)

    def after_failure(self, attempt: Attempt) -> "History":
        return replace(self, running=None, failures_count=self.failures(attempt.at) + 1, failed_at=attempt.at)


HISTORY: Final = AccountDocument("key-server", History)  # in root's account; release 0.2 stores it without knowing it
_NAME: Final = "logins"
_REFUSAL_CHARS_MAX: Final = 200
_FINGERPRINT_BYTES: Final = 16


class Logins:
    """The pauses of one process after its own failed logins. Callers make one attempt at a time."""

    def __init__(self) -> None:
        self._failure = Unavailable("")
        self._paused_until = -math.inf

    async def attempt(self, login: Login) -> None:
        """Call `login` unless it has to wait. Raises what `login` raises, now or the last time."""
        self._check_pause()
        await self._send(login, {LoginRefused: limits.wrong_login_pause_seconds})

    def _check_pause(self) -> None:
        if trio.current_time() < self._paused_until:
            raise type(self._failure)(message_of(self._failure))

    async def _send(self, login: Login, pauses: dict[type[Unavailable], float]) -> None:
        """`pauses`: in seconds, by the kind of failure."""
        try:
            with trio.CancelScope(shield=True):  # Vault counts a login also when the client that caused it has left
                await login()
        except Unavailable as error:
            is_uncounted = isinstance(error, RoleLocked | AddressRefused)
            seconds = limits.uncounted_login_pause_seconds if is_uncounted else pauses.get(type(error), 0.0)
            self._failure, self._paused_until = type(error)(message_of(error)), trio.current_time() + seconds
            raise


class SharedLogins(Logins):
    """The same, and the nodes of the cluster take turns and share what they were answered."""

    def __init__(self, ports: Ports, vault: Vault, settings: Kms) -> None:
        super().__init__()
        self._ports: Final = ports
        self._vault: Final = vault
        self._is_store_failing = False
        # With the URL: what a node with a wrong one is answered says nothing about the secret id of the others.
        self._credentials: Final = msgspec.json.encode(
            (settings.url, settings.namespace, settings.role_id, settings.secret_id)
        )

    async def attempt(self, login: Login) -> None:
        """Also raises LoginPostponed and NoMajority."""
        self._check_pause()
        try:
            await self._ports.registry.barrier()
        except Unavailable as error:
            raise NoMajority(message_of(error)) from error
        with trio.move_on_after(limits.key_server_seconds):
            while True:
                if (other := self._running()) is None and await self._take_turn(login):
                    return
                await trio.sleep(limits.login_poll_seconds)
        node = other.node if other else Message("kms.another-node")
        raise Unavailable(Message("kms.login-running", node=node))

    async def _take_turn(self, login: Login) -> bool:
        """Record an attempt, make it, and record its result. False: another node was faster."""
        history, attempt = self._history(), self._new_attempt()
        if history.running is not None:  # its node has died, and Vault may have refused it
            history = history.after_failure(history.running)
        if (obstacle := history.obstacle(attempt)) is not None:
            raise obstacle
        if queries.root_credential(self._ports.registry.view()) is None:
            raise NoMajority(Message("kms.first-start"))
        with trio.CancelScope(shield=True):
            try:
                await self._store(replace(history, running=attempt))
            except (Rejected, Unavailable, OutcomeUnknown) as error:
                if isinstance(error, Rejected) and error.reason is Reason.RIGHTS_CHANGED:
                    return False
                if not self._is_store_failing:  # probably an election, which all nodes run into at once
                    self._is_store_failing = True
                    cause = message_of(error).received_as(str(error))
                    raise NoMajority(Message("kms.login-not-recorded", cause=cause)) from error
                # A cluster that cannot write still has to read its encrypted objects.
                log.warning("key_server.login_not_recorded", why=str(error))
                await self._run(login, attempt, limits.wrong_login_pause_seconds)
            else:
                self._is_store_failing = False
                await self._run(login, attempt, limits.first_login_retry_seconds)
        return True

    async def _run(self, login: Login, attempt: Attempt, pause_seconds: float) -> None:
        try:
            await self._send(login, {LoginRefused: pause_seconds, Unavailable: limits.failed_login_pause_seconds})
        except LoginRefused as error:
            refusal = str(error)
            await self._record(attempt, lambda history: history.after_refusal(attempt, refusal))
            raise
        except Unavailable:
            await self._record(attempt, lambda history: replace(history, running=None))
            raise
        await self._record(attempt, lambda history: history.after_success(attempt))

    async def _record(self, attempt: Attempt, change: Callable[[History], History]) -> None:
        """End this node's turn. If that fails, the others count the attempt as a failure."""
        if (history := self._history()).running != attempt:
            return
        try:
            await self._store(change(history))
        except (Rejected, Unavailable, OutcomeUnknown) as error:
            log.warning("key_server.login_not_recorded", why=str(error))

    async def _store(self, history: History) -> None:
        view = self._ports.registry.view()
        root = queries.root_credential(view)
        assert root is not None, "root's key is replaced, but never removed"
        await self._ports.registry.propose(HISTORY.put(view, UserId(root.access_key), _NAME, history))

    def _history(self) -> History:
        return HISTORY.of(self._ports.registry.view(), ROOT_ACCOUNT, _NAME) or History()

    def _running(self) -> Attempt | None:
        running = self._history().running
        is_alive = running is not None and _age_seconds(running.at, self._ports.clock.now()) < limits.login_turn_seconds
        return running if is_alive else None

    def _new_attempt(self) -> Attempt:
        member = queries.member(self._ports.registry.view(), self._ports.node)
        secret = hmac.digest(self._vault.keys[1], b"mys3d key server login " + self._credentials, "sha256")
        name = self._ports.node if member is None else member.name
        return Attempt(secret[:_FINGERPRINT_BYTES], name, self._ports.clock.now())


def _age_seconds(at: int, now: int) -> float:
    """A time far in the future counts as old, so that a clock that was wrong does not block logins."""
    return abs(now - at) / 1000
