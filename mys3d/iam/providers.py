"""OpenID Connect providers, whose users may assume roles of an account.        Floor: iam. Called by: front.

Law: nothing is fetched from a provider here: `auth.issuers` does it when someone shows a token.
"""

import re
from typing import Annotated, Final

import msgspec
from msgspec import Meta

from mys3d import limits
from mys3d.errors import S3Error
from mys3d.iam.account import arn
from mys3d.iam.actions import IAM, action
from mys3d.iam.entities import Items, Paged, Tag, page, shown_tags, tagged, untagged
from mys3d.iam.wire import Parameters
from mys3d.model.access import IdentityProvider
from mys3d.model.declarations import Impact
from mys3d.operations.call import Call
from mys3d.registry.accounts import PROVIDERS
from mys3d.s3 import dates
from mys3d.s3.xml import Node, Tree

_URL: Final = re.compile(r"https?://([A-Za-z0-9.-]+(?::[0-9]{1,5})?(?:/[!\"$->@-~]*)?)")  # without ? and #
_ARN: Final = ":oidc-provider/"
_SERVICES: Final = ("aws", "iam", "s3", "sts")  # a claim of such a host could pass for what this store says
_CLIENTS_MAX: Final = 100  # IAM User Guide, "IAM and STS quotas"
_THUMBPRINTS_MAX: Final = 5
_Client = Annotated[str, Meta(min_length=1, max_length=255)]
_Clients = Annotated[tuple[_Client, ...], Meta(max_length=_CLIENTS_MAX)]
_Thumbprint = Annotated[str, Meta(min_length=40, max_length=40)]


class CreateOpenIDConnectProvider(Parameters, frozen=True, kw_only=True):
    url: Annotated[str, Meta(max_length=limits.account_document_name_bytes_max)]
    clients: _Clients = msgspec.field(name="ClientIDList", default=())
    thumbprint_list: Annotated[tuple[_Thumbprint, ...], Meta(max_length=_THUMBPRINTS_MAX)] = ()
    tags: tuple[Tag, ...] = ()


class OfProvider(Parameters, frozen=True):
    """The parameters of an action on one provider."""

    arn: str = msgspec.field(name="OpenIDConnectProviderArn")


class GetOpenIDConnectProvider(OfProvider, frozen=True):
    pass


class DeleteOpenIDConnectProvider(OfProvider, frozen=True):
    pass


class ListOpenIDConnectProviders(Parameters, frozen=True):
    pass


class AddClientIDToOpenIDConnectProvider(OfProvider, frozen=True):
    client: _Client = msgspec.field(name="ClientID")


class RemoveClientIDFromOpenIDConnectProvider(OfProvider, frozen=True):
    client: _Client = msgspec.field(name="ClientID")


class UpdateOpenIDConnectProviderThumbprint(OfProvider, frozen=True):
    thumbprint_list: Annotated[tuple[_Thumbprint, ...], Meta(max_length=_THUMBPRINTS_MAX)]


class TagOpenIDConnectProvider(OfProvider, frozen=True):
    tags: tuple[Tag, ...]


class UntagOpenIDConnectProvider(OfProvider, frozen=True):
    tag_keys: tuple[str, ...]


class ListOpenIDConnectProviderTags(OfProvider, frozen=True):
    marker: str = ""
    max_items: Items = 100


def _on(_: Call, request: OfProvider) -> str:
    return request.arn


def _name_of(url: str) -> str:
    """What follows its scheme. Raises S3Error ValidationError."""
    found = _URL.fullmatch(url)
    if found is None:
        raise S3Error("ValidationError", f"Url: expected an address such as https://login.example.com, found {url}")
    if found[1].lower() in _SERVICES:
        raise S3Error("ValidationError", f"Url: condition keys that begin with {found[1]}: are not those of a provider")
    return found[1]


def _new(call: Call, request: CreateOpenIDConnectProvider) -> str:
    return arn(call, f"oidc-provider/{_name_of(request.url)}")


@action(IAM, CreateOpenIDConnectProvider, Impact.GRANT, on=_new)
async def create_provider(call: Call, request: CreateOpenIDConnectProvider) -> Tree:
    name, view = _name_of(request.url), call.services.ports.registry.view()
    if PROVIDERS.of(view, call.caller.account, name) is not None:
        raise S3Error("EntityAlreadyExists", f"Provider with url {request.url} already exists.")
    tags, now = tagged((), request.tags), call.services.ports.clock.now()
    made = IdentityProvider(request.url, tuple(dict.fromkeys(request.clients)), request.thumbprint_list, now, tags)
    await _put(call, name, made)
    return {"OpenIDConnectProviderArn": _new(call, request), **shown_tags(tags)}


@action(IAM, GetOpenIDConnectProvider, Impact.READ, on=_on)
async def get_provider(call: Call, request: GetOpenIDConnectProvider) -> Tree:
    found = _find(call, request)[1]
    return {
        "Url": found.url,
        "ClientIDList": {"member": list(found.clients)},
        "ThumbprintList": {"member": list(found.thumbprints)},
        "CreateDate": dates.iso_date(found.created_at),
        **shown_tags(found.tags),
    }


@action(IAM, ListOpenIDConnectProviders, Impact.READ, on=lambda call, _: arn(call, "oidc-provider/*"))
async def list_providers(call: Call, _: ListOpenIDConnectProviders) -> Tree:
    found = PROVIDERS.all(call.services.ports.registry.view(), call.caller.account)
    arns: list[Node] = [{"Arn": arn(call, f"oidc-provider/{_name_of(each.url)}")} for each in found]
    return {"OpenIDConnectProviderList": {"member": arns}}


@action(IAM, DeleteOpenIDConnectProvider, Impact.CHANGE, on=_on)
async def delete_provider(call: Call, request: DeleteOpenIDConnectProvider) -> None:
    await _put(call, _find(call, request)[0], None)


@action(IAM, AddClientIDToOpenIDConnectProvider, Impact.GRANT, on=_on)
async def add_client(call: Call, request: AddClientIDToOpenIDConnectProvider) -> None:
    name, found = _find(call, request)
    clients = tuple(dict.fromkeys((*found.clients, request.client)))
    if len(clients) > _CLIENTS_MAX:
        raise S3Error("LimitExceeded", f"Cannot exceed quota for ClientIdsPerOpenIdConnectProvider: {_CLIENTS_MAX}")
    await _put(call, name, msgspec.structs.replace(found, clients=clients))


@action(IAM, RemoveClientIDFromOpenIDConnectProvider, Impact.CHANGE, on=_on)
async def remove_client(call: Call, request: RemoveClientIDFromOpenIDConnectProvider) -> None:
    name, found = _find(call, request)
    clients = tuple(each for each in found.clients if each != request.client)
    await _put(call, name, msgspec.structs.replace(found, clients=clients))


@action(IAM, UpdateOpenIDConnectProviderThumbprint, Impact.CHANGE, on=_on)
async def update_thumbprints(call: Call, request: UpdateOpenIDConnectProviderThumbprint) -> None:
    name, found = _find(call, request)
    await _put(call, name, msgspec.structs.replace(found, thumbprints=request.thumbprint_list))


@action(IAM, TagOpenIDConnectProvider, Impact.CHANGE, on=_on)
async def tag_provider(call: Call, request: TagOpenIDConnectProvider) -> None:
    name, found = _find(call, request)
    await _put(call, name, msgspec.structs.replace(found, tags=tagged(found.tags, request.tags)))


@action(IAM, UntagOpenIDConnectProvider, Impact.CHANGE, on=_on)
async def untag_provider(call: Call, request: UntagOpenIDConnectProvider) -> None:
    name, found = _find(call, request)
    await _put(call, name, msgspec.structs.replace(found, tags=untagged(found.tags, request.tag_keys)))


@action(IAM, ListOpenIDConnectProviderTags, Impact.READ, on=_on)
async def list_provider_tags(call: Call, request: ListOpenIDConnectProviderTags) -> Tree:
    tags = _find(call, request)[1].tags
    paged = Paged(marker=request.marker, max_items=request.max_items)
    return page(paged, "Tags", ((name, {"Key": name, "Value": value}) for name, value in tags))


def _find(call: Call, request: OfProvider) -> tuple[str, IdentityProvider]:
    """The provider of an ARN, with the name of its document. Raises S3Error NoSuchEntity."""
    account, _, name = request.arn.partition(_ARN)
    found = PROVIDERS.of(call.services.ports.registry.view(), call.caller.account, name) if name else None
    if found is None or account + _ARN != arn(call, _ARN[1:]):
        raise S3Error("NoSuchEntity", f"OpenIDConnect Provider not found for arn {request.arn}")
    return name, found


async def _put(call: Call, name: str, provider: IdentityProvider | None) -> None:
    registry = call.services.ports.registry
    await registry.propose(PROVIDERS.put(registry.view(), call.caller.user, name, provider))
