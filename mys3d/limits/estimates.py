"""What plans assume about the time that work takes, and how the progress of running work is measured."""

from typing import Final

from mys3d.limits.units import MIB

# Disks

# The copy rate that estimates assume for a hard disk that also serves clients.
copied_bytes_per_second_min: Final = 30_000_000
copied_bytes_per_second_max: Final = 400_000_000  # The copy rate that estimates assume for an idle SSD.
# The blobs that estimates assume such a hard disk copies, with a seek for each.
copied_blobs_per_second_min: Final = 50
copied_blobs_per_second_max: Final = 3_000  # The blobs that estimates assume an idle SSD copies.

# The CPU of erasure coding

# The CPU time of a blob that gets new shards, apart from its bytes. With the next figure, it is the line through the
# row "rebuild" of `python -m bench.blob_budget` at `--size 520K` and `--size 4M`, on a 2 GHz Xeon.
rebuilt_blob_seconds: Final = 0.007
rebuilt_bytes_per_second: Final = 210_000_000  # The bytes of such blobs that one core verifies, decodes and encodes.
# The CPU time of a blob that is converted to shards or back, apart from its bytes. The same method, with the row "PUT".
converted_blob_seconds: Final = 0.012
converted_bytes_per_second: Final = 110_000_000  # The bytes of such blobs that one core converts.

# Progress

progress_rate_seconds: Final = 300.0  # The remaining time of a repair or move follows from its rate in this period.
progress_rate_seconds_min: Final = 3.0  # A shorter measurement gives no remaining time.
progress_stalled_seconds: Final = 120.0  # After so long without progress, the status says that instead of a time.
rate_samples_max: Final = 300  # About so many samples are kept for one rate.
progress_noted_bytes_min: Final = 64 * MIB  # The percentage of a smaller repair begins again after a restart.
progress_note_seconds: Final = 2.0  # The shortest time between two writes of the sizes of running repairs.
