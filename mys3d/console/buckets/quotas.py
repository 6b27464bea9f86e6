"""The form for the quota of a bucket or a user."""

from quart import Response

from mys3d.admin.buckets.usage import used_by
from mys3d.admin.calls import SetQuota, UserUsage
from mys3d.admin.calls.space import Used
from mys3d.console.frame import drawing
from mys3d.console.frame.visit import Visit, page


@page("/set-quota", "POST")
async def set_quota(visit: Visit) -> Response:
    """An empty field: no such limit."""
    bucket, user = (visit.given.get(name, "").strip() for name in ("bucket", "user"))
    wanted = SetQuota(bucket, user, visit.size_in("size"), visit.whole_in("objects", 1, 10**15))
    with visit.field("size"):
        if not visit.is_confirmed() and (present := await _present(visit, wanted)) is not None:
            _confirm(visit, wanted, present)
        used = await visit.visitor.ask(wanted)
    return visit.go("bucket" if bucket else "user", visit.t("Saved."), name=used.name)


async def _present(visit: Visit, wanted: SetQuota) -> Used | None:
    """None: the visitor may not know it, or may not set the quota."""
    visitor = visit.visitor
    if visitor.lacks(SetQuota):
        return None
    if wanted.user:
        return None if visitor.lacks(UserUsage) else (await visitor.ask(UserUsage(wanted.user)))[0]
    bucket = visitor.bucket(wanted.bucket)
    if bucket is None or visitor.lacks("s3:ListBucket", bucket.name):
        return None
    return used_by(visitor.ports.registry.view(), bucket)


def _confirm(visit: Visit, wanted: SetQuota, present: Used) -> None:
    """Ask if a new limit leaves no room. Raises Question."""
    figures = []
    if wanted.bytes_max and present.bytes_max != wanted.bytes_max <= present.total_bytes:
        figures.append([drawing.size(each, visit.language) for each in (present.total_bytes, wanted.bytes_max)])
    if wanted.objects_max and present.objects_max != wanted.objects_max <= present.total_count:
        counts = (present.total_count, wanted.objects_max)
        figures.append([visit.tn(each, "{count} object", "{count} objects") for each in counts])
    if figures:
        visit.confirm(
            visit.t("Set a quota that is already used up?"),
            *(
                visit.t("{name} holds {used}, and the new limit is {limit}.", name=present.name, used=used, limit=limit)
                for used, limit in figures
            ),
            visit.t("Nothing is deleted, but uploads are refused until there is room again."),
            visit.t("Old versions, unfinished uploads, the trash and snapshots count too."),
            button=visit.t("Save"),
        )
