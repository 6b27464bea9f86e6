"""The rules by which a visitor of the console manages its own access keys.

As with MinIO's service accounts, no policy has to allow it, but nothing may deny it: neither under IAM's name for the
action nor under MinIO's. A key never does more than its user, and the pipeline refuses a new or enabled key to a
session that began with a key that is limited or expires. Root and roles are not users, and have no keys of this kind.
Members of other accounts than root's cannot use MinIO's API, so they need the Allow that IAM demands of them.
"""

from collections.abc import Mapping
from http import HTTPStatus
from typing import Final

from msgspec.structs import replace

from mys3d.admin.access.rights import not_found
from mys3d.admin.calls import ChangeKey, CreateKey, DeleteKey, ListUsers, Request
from mys3d.admin.exchange import AdminExchange
from mys3d.api.restrictions import Granted, ToIdentity
from mys3d.auth.decisions import decide_now
from mys3d.auth.identities import without_policies
from mys3d.console.frame.replies import Refusal
from mys3d.console.frame.visitor import Answer
from mys3d.errors import Reason
from mys3d.messages import Message
from mys3d.minio.calls import PLACE
from mys3d.model.access import ROOT_ACCOUNT, ROOTS, User, bare
from mys3d.model.names import AccessKey, UserId
from mys3d.policy.decide import Resource, Verdict
from mys3d.policy.facts import Principal, arn_of
from mys3d.policy.minio_facts import DURATION
from mys3d.registry import queries
from mys3d.registry.rights import of_user
from mys3d.registry.transaction import Reader
from mys3d.registry.users import has_access_key

_ACTIONS: Final[Mapping[type[Request[object]], tuple[str, str]]] = {
    ListUsers: ("iam:ListAccessKeys", "admin:ListServiceAccounts"),
    CreateKey: ("iam:CreateAccessKey", "admin:CreateServiceAccount"),
    ChangeKey: ("iam:UpdateAccessKey", "admin:UpdateServiceAccount"),
    DeleteKey: ("iam:DeleteAccessKey", "admin:RemoveServiceAccount"),
}


def owner_of(reader: Reader, caller: Principal) -> User | None:
    """The user whose keys the caller manages. None: it is root, a service account of root, or a role."""
    user = None if caller.is_root or caller.session else queries.user(reader, UserId(caller.actor))
    return None if user is None or user.name == ROOTS else user


class OwnKeyExchange(AdminExchange[Answer]):
    """An admin call about the caller's own keys, decided by these rules in place of its `mys3d:` permission."""

    async def read(self) -> Mapping[str, object]:
        """The audit log gets the name of the user, where the call has its id."""
        owner = owner_of(self._view(), self.event.caller)
        return {**await super().read(), "user": "" if owner is None else owner.name}

    def demand(self) -> None:
        return None

    async def granted(self) -> Granted:
        rights = queries.rights(self._view(), of_user(self._owner().id))
        return ToIdentity(("" if rights is None else rights.boundary,), is_own_credential=True)

    async def run(self) -> Answer:
        owner = self._owner()
        if (verdict := await self._denial(owner)) is not None:
            self.event.refusal = verdict
            message_id = "keys.permission-denied" if verdict.is_denied else "pages.permission-needed"
            raise self._refusal(Message(message_id, name=verdict.action))
        self._check_is_own(owner)
        return await super().run()

    def _view(self) -> Reader:
        assert self.services is not None, "a visitor makes this call"
        return self.services.ports.registry.view()

    def _owner(self) -> User:
        """Raises Refusal."""
        owner = owner_of(self._view(), self.event.caller)
        if owner is None:
            raise self._refusal(Message("keys.only-users"))
        return owner

    def _refusal(self, why: Message) -> Refusal:
        return Refusal(HTTPStatus.FORBIDDEN, "AccessDenied", why, self.event.request)

    async def _denial(self, owner: User) -> Verdict | None:
        """The decision that forbids the call, if there is one."""
        caller = self.event.caller
        iam_action, minio_action = _ACTIONS[type(self._request)]
        as_user = (
            arn_of(without_policies(self._view(), caller), bare(owner.name) if caller.member else owner.name) or ""
        )
        # In its own IAM requests the head of an account is that account's root; for an operator it is a user.
        iam = await self._decide(iam_action, as_user if caller.member else f"arn:aws:iam::{caller.account}:root")
        minio = await self._decide(minio_action, PLACE.arn)
        if iam.is_denied or (caller.member and caller.account != ROOT_ACCOUNT and not iam.is_allowed):
            return iam
        if minio.is_denied and not iam.is_allowed:
            return minio
        others = (minio,) if caller.member else (minio, await self._decide(iam_action, as_user))
        return next((each for each in others if each.rulings.own is not None and each.rulings.own[1].is_deny), None)

    async def _decide(self, action: str, arn: str) -> Verdict:
        assert self.services is not None, "a visitor makes this call"
        assert self._demand is not None, "a visitor makes this call"
        context, event = self._demand.context, self.event
        if isinstance(self._request, CreateKey) and self._request.expires_seconds:
            context = replace(context, said={DURATION: str(self._request.expires_seconds)})
        return await decide_now(self.services.ports, event.caller, action, Resource(arn=arn), context, event.budget)

    def _check_is_own(self, owner: User) -> None:
        """Raises Rejected, in the same way for the key of someone else as for none."""
        request = self._request
        if isinstance(request, ListUsers | CreateKey):
            assert request.user == owner.id, "a page names the visitor by its id"
            return
        assert isinstance(request, ChangeKey | DeleteKey), "no other call is about keys"
        if not has_access_key(self._view(), owner.id, AccessKey(request.access_key)):
            raise not_found(Reason.NO_SUCH_ACCESS_KEY, request.access_key)
        if request.access_key == owner.name:  # `mc admin user add` made it: without it the user could not sign in
            raise self._refusal(Message("keys.is-sign-in"))
