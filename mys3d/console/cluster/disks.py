"""Forms that add, replace and remove a disk of this node.

Each shows its plan and asks. The calls act on the node that answers, so a form names the node that it was made for,
and is refused if a load balancer has sent it to another one.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from http import HTTPStatus

from msgspec.structs import replace
from quart import Response

from mys3d.admin.calls import AddDisks, RemoveDisk, ReplaceDisk
from mys3d.console.cluster.advice import effects_of, refusal_at
from mys3d.console.frame.forms import FieldError
from mys3d.console.frame.visit import Visit, page
from mys3d.errors import Unavailable


@page("/add-disk", "POST")
async def add(visit: Visit) -> Response:
    """Add a disk, or cancel its removal."""
    path = _path_in(visit, "path")
    wanted = AddDisks((path,), force="force" in visit.given)
    effect = visit.t("{path} is taken into service, and gets its share of the data.", path=path)
    await _change(visit, wanted, "path", visit.t("Add a disk"), effect, visit.t("Add disk"))
    return visit.go("nodes", visit.t("{path} is in service.", path=path))


@page("/replace-disk", "POST")
async def replace_disk(visit: Visit) -> Response:
    old, new = visit.given["path"], _path_in(visit, "new_path")
    wanted = ReplaceDisk(old, new, force="force" in visit.given)
    if old == new:
        effect = visit.t("The disk that is now at {path} is taken into service, and gets its copies.", path=new)
    else:
        effect = visit.t("{new} takes the place of {old}, and gets its copies.", old=old, new=new)
    await _change(visit, wanted, "new_path", visit.t("Replace a disk"), effect, visit.t("Replace disk"))
    return visit.go("nodes", visit.t("{path} is in service.", path=new))


@page("/remove-disk", "POST")
async def remove(visit: Visit) -> Response:
    path = visit.given["path"]
    effect = visit.t("The node stops using {path}. If the disk still works, its data is moved first.", path=path)
    await _change(visit, RemoveDisk(path), "", visit.t("Remove a disk"), effect, visit.t("Remove disk"))
    return visit.go("nodes", visit.t("Unmount {path} once it is no longer listed here.", path=path))


def _path_in(visit: Visit, field: str) -> str:
    path = visit.given.get(field, "").strip()
    if not path.startswith("/"):
        raise FieldError(field, visit.t("Enter the full path at which the disk is mounted, such as /mnt/disk5."))
    return path


async def _change(
    visit: Visit, planned: AddDisks | ReplaceDisk | RemoveDisk, field: str, title: str, effect: str, button: str
) -> None:
    """Ask with the plan of a dry run, and make the change once that is confirmed."""
    if not visit.visitor.principal.is_root:
        raise FieldError("", visit.t("Only root can change disks."), status=HTTPStatus.FORBIDDEN)
    if visit.given.get("node") != visit.visitor.ports.node:
        text = visit.t("This form has reached another node. Open the console of the node that has the disk.")
        raise FieldError("", text, status=HTTPStatus.CONFLICT)
    with refusal_at(visit, field), _fault_at(visit, field):
        if not visit.is_confirmed():
            plan = await visit.visitor.ask(planned)
            loses_objects = any(note.is_a("disks.loses-only-copies") for note in plan.notes)
            is_dangerous = loses_objects or bool(plan.lowers) or isinstance(planned, RemoveDisk)
            visit.confirm(title, *effects_of(visit, effect, plan), button=button, is_dangerous=is_dangerous)
        await visit.visitor.ask(replace(planned, dry_run=False))


@contextmanager
def _fault_at(visit: Visit, field: str) -> Iterator[None]:
    """Show an error of the file system, such as a missing permission, next to the field."""
    try:
        yield
    except Unavailable as error:
        if not isinstance(cause := error.__cause__, OSError):
            raise
        text = visit.t("The node cannot use this path: {reason}.", reason=cause.strerror or cause)
        raise FieldError(field, text, status=HTTPStatus.CONFLICT) from error
