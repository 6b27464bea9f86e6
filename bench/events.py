"""What is done in each request beside its work: one event of a metric, and one decision about access.

python -m bench.events
"""

import timeit
from collections.abc import Callable, Mapping

from mys3d.model.buckets import Bucket, BucketConfiguration
from mys3d.model.names import AccessKey, BucketId, BucketName, Instant, UserId
from mys3d.policy.decide import Context, Principal, Resource, decide
from mys3d.runtime.meters import Counter, Gauge, Histogram

COUNTED = Counter("bench_events_total", "Events of this script.", "operation", "status")
HEIGHT = Gauge("bench_height", "A value of this script.")
TIMED = Histogram("bench_seconds", "Durations of this script.", "operation")


def events() -> Mapping[str, Callable[[], object]]:
    bucket = Bucket(1, BucketId(1), BucketName("photos"), UserId("ann"), Instant(0), BucketConfiguration())
    owner, other = (Principal(AccessKey("K"), UserId(name), is_root=False) for name in ("ann", "bob"))
    context = Context()
    return {
        "counter": lambda: COUNTED.add(1, "GetObject", "200"),
        "gauge": lambda: HEIGHT.set(3),
        "histogram": lambda: TIMED.observe(0.017, "GetObject"),
        "decision, owner": lambda: decide(owner, "s3:GetObject", Resource(bucket, "k"), context),
        "decision, other": lambda: decide(other, "s3:GetObject", Resource(bucket, "k"), context),
    }


def microseconds(event: Callable[[], object], count: int = 20_000) -> float:
    """The best of ten rounds: what else the machine does is not meant."""
    return min(timeit.repeat(event, number=count, repeat=10)) / count * 1e6


def main() -> None:
    for name, event in events().items():
        print(f"{name:16} {microseconds(event):5.2f} us")


if __name__ == "__main__":
    main()
