"""The keys that encrypt objects: listed, created and rotated."""

import re
from typing import Final

from quart import Response

from mys3d.admin import calls
from mys3d.auth.data_keys import bare_name
from mys3d.console.frame.forms import FieldError
from mys3d.console.frame.visit import Visit, page
from mys3d.model.encryption import OWN_KEY, USUAL_KEY
from mys3d.registry import queries

_NAME: Final = re.compile(r"[A-Za-z0-9/_.-]{1,128}")


@page("/encryption")
async def show(visit: Visit) -> Response:
    visitor = visit.visitor
    keys = await visitor.ask(calls.ListEncryptionKeys())
    settings = None if visitor.lacks(calls.Settings) else queries.settings(visitor.ports.registry.view())
    return await visit.show_list(
        "encryption_keys.html",
        keys=keys,
        settings=settings,
        own_key=OWN_KEY,
        usual_key=None if settings is None else bare_name(settings.default_kms_key or USUAL_KEY),
        has_key_server=visitor.ports.key_server is not None,
    )


@page("/create-encryption-key", "POST")
async def create(visit: Visit) -> Response:
    _refuse_with_key_server(visit)
    name = visit.given.get("name", "").strip()
    if not _NAME.fullmatch(name):
        raise FieldError("name", visit.t("Use 1 to 128 letters, digits and / _ . - without spaces."))
    if bare_name(name) != name:
        raise FieldError("name", visit.t("Leave out alias/ or key/ at the start. Clients can add it themselves."))
    with visit.field("name"):
        await visit.visitor.ask(calls.AddEncryptionKey(name))
    return visit.go("encryption", visit.t("The encryption key {name} was created.", name=name))


@page("/rotate-encryption-key", "POST")
async def rotate(visit: Visit) -> Response:
    _refuse_with_key_server(visit)
    name = visit.given["name"]
    visit.confirm(
        visit.t("Rotate the key {name}?", name=name),
        visit.t("The key gets a new version, which encrypts new objects. Its name stays, so clients need no change."),
        visit.t("Existing objects are not encrypted again. They stay readable with the old versions, which are kept."),
        button=visit.t("Rotate key"),
        is_dangerous=False,
    )
    key = await visit.visitor.ask(calls.RotateEncryptionKey(name))
    said = visit.t("New objects now use version {number} of {name}.", number=key.versions, name=name)
    return visit.go("encryption", said)


def _refuse_with_key_server(visit: Visit) -> None:
    if visit.visitor.ports.key_server is not None:
        raise FieldError("", visit.t("Keys are created and rotated in the key server."), status=409)
