"""Whether a bucket compresses new objects.        Floor: registry (pure). Called by: admin.

Law: the setting only tells writers what to do. Each version and part says how it is stored, so a change of the setting
affects nothing that is stored already, and a write that has not seen the change yet is still correct.
"""

import msgspec

from mys3d.errors import Reason, Rejected
from mys3d.model.names import BucketId
from mys3d.registry import buckets, faults
from mys3d.registry.outcomes import Applied, Moment, Outcome
from mys3d.registry.transaction import Transaction


class SetCompression(msgspec.Struct, frozen=True, array_like=True, tag="compress"):
    """Turn compression of a bucket on or off. Refused: NO_SUCH_BUCKET."""

    bucket: BucketId
    is_on: bool

    def fault(self) -> str:
        return faults.number(self.bucket)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        bucket = buckets.bucket_by_id(tx, self.bucket)
        if bucket is None:
            return Rejected(Reason.NO_SUCH_BUCKET)
        buckets.put_bucket(tx, msgspec.structs.replace(bucket, compresses=self.is_on))
        return Applied(at.index)
