"""The tab Settings of a bucket: figures, trend, traffic, compression and tags."""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial

from quart import Response

from mys3d.admin import calls
from mys3d.admin.buckets.exposure import exposure_of
from mys3d.console.buckets.bucket_documents import named_bucket, read_to_edit, read_to_show, saved, tags_in, write
from mys3d.console.buckets.documents import TAGS
from mys3d.console.buckets.overview import features_of
from mys3d.console.frame import drawing
from mys3d.console.frame.visit import Visit, page
from mys3d.model.usage import Point, Trend


@dataclass(frozen=True, slots=True)
class Drawing:
    """How the size of a bucket went: a sentence, and a line in a picture of 100 by 100. Empty: too early to say."""

    sentence: str = ""
    described: str = ""  # the picture, for those who do not see it
    line: str = ""
    points: Sequence[Point] = ()
    bytes_max: int = 0


@page("/bucket")
async def show(visit: Visit) -> Response:
    bucket, visitor = await named_bucket(visit), visit.visitor
    usage = visit.parts.calls.usage
    await usage.note_trends()
    may_count = not visitor.lacks("s3:ListBucket", bucket.name)
    may_watch = not visitor.lacks(calls.BucketTraffic)
    return visit.show(
        "bucket.html",
        bucket=bucket,
        held=visitor.usage(bucket),
        trend=_drawn(visit, usage.trends.of(bucket.name, bucket.created_at)) if may_count else None,
        traffic=await visitor.ask(calls.BucketTraffic(bucket.name)) if may_watch else None,
        features=features_of(visitor, bucket),
        tags=await read_to_show(visitor, bucket.name, TAGS),
        exposure=exposure_of(visitor.ports, bucket, visitor.page_budget(bucket)),
    )


def _drawn(visit: Visit, trend: Trend) -> Drawing:
    points = trend.points
    if trend.grown_bytes is None or trend.since is None:
        return Drawing()
    first, last, most = points[0], points[-1], max(each.bytes_count for each in points)
    span, size = _span(visit, last.at - trend.since), partial(drawing.size, language=visit.language)
    if trend.grown_bytes > 0:
        sentence = visit.t("Up {size} in {span}", size=size(trend.grown_bytes), span=span)
    elif trend.grown_bytes < 0:
        sentence = visit.t("Down {size} in {span}", size=size(-trend.grown_bytes), span=span)
    else:
        sentence = visit.t("No change in {span}", span=span)
    described = visit.t(
        "Size over {span}: from {first} to {last}, at most {most}",
        span=_span(visit, last.at - first.at),
        first=size(first.bytes_count),
        last=size(last.bytes_count),
        most=size(most),
    )
    places = (
        (100 * (each.at - first.at) / (last.at - first.at), 100 - 100 * each.bytes_count / max(most, 1))
        for each in points
    )
    return Drawing(sentence, described, " ".join(f"{x:.1f},{y:.1f}" for x, y in places), points, most)


def _span(visit: Visit, milliseconds: int) -> str:
    """A length of time in words."""
    minutes = max(1, round(milliseconds / 60_000))
    if minutes == 1:
        return visit.t("a minute")
    if minutes < 2 * 60:
        return visit.t("{count} minutes", count=minutes)
    if minutes < 2 * 24 * 60:
        return visit.t("{count} hours", count=round(minutes / 60))
    return visit.t("{count} days", count=round(minutes / 60 / 24))


@page("/set-compression", "POST")
async def set_compression(visit: Visit) -> Response:
    await visit.visitor.ask(calls.SetCompression(visit.given["name"], visit.given.get("state") == "on"))
    return saved(visit, "bucket")


@page("/set-bucket-tags", "POST")
async def set_tags(visit: Visit) -> Response:
    await read_to_edit(visit, TAGS)
    tags = [{"Key": key, "Value": value} for key, value in tags_in(visit)]
    await write(visit.visitor, visit.given["name"], TAGS, {"TagSet": {"Tag": tags}} if tags else {})
    return saved(visit, "bucket")
