"""Limits of chain replication.        Floor: ground. Called by: through `limits`."""

from typing import Final

from mys3d.limits.units import KIB, MIB

chain_bytes_min: Final = 256 * KIB  # a smaller blob is pushed to each home: a further hop would cost more than it saves
chain_segment_seconds: Final = 0.025  # on the wire for one segment, which is what each further hop adds to a write ...
chain_segment_bytes_min: Final = 64 * KIB
chain_segment_bytes_max: Final = 1 * MIB  # ... up to one encrypted record
chain_bytes_per_second: Final = 4 * MIB  # assumed until a blob has been measured
chain_speed_decay: Final = 0.75  # one slow blob lowers the expected speed by no more than this factor
chain_patience_factor: Final = 3  # a copy that takes this many times its expected time is pushed directly ...
chain_patience_seconds_min: Final = 0.5  # ... but not before this
chain_poll_seconds: Final = 0.25  # how late a write notices that a node before it in the chain is gone
chain_avoid_seconds: Final = 10.0  # a hop that failed or was too slow is not used for this long
chain_head_starts_max: Final = 8  # blobs sent while they are received; more uploads keep the port busy without that
chain_arriving_bytes_max: Final = 64 * MIB  # of incomplete blobs on one node; beyond it, the most idle one is dropped
chain_arriving_seconds: Final = 60.0  # an incomplete blob without a new segment is dropped
