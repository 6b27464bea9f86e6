"""Limits of searches for objects, and of measuring folders."""

from typing import Final

from mys3d.limits.units import KIB, MIB

search_pattern_chars_max: Final = 255  # The length of a pattern for names or content types.
search_wildcards_max: Final = 16  # Wildcards in such a pattern. A match takes at most this many passes over a name.
search_pairs_max: Final = 10  # Tags that one search asks for, and pieces of metadata.
search_results_max: Final = 1_000  # Objects or folders in one response.
search_sorted_max: Final = 100_000  # Objects that `mys3d find` sorts, and folders that `mys3d du` shows.
search_depth_max: Final = 16  # Levels of folders that are measured together.
search_call_seconds: Final = 0.5  # How long one call searches, so that its client can show progress, and stop.
searches_max: Final = 4  # Calls that search concurrently on a node. Others wait for `work_wait_seconds`.
search_step_rows_max: Final = 4_096  # Rows that a search reads from one state of the registry.
search_step_bytes_max: Final = 2 * MIB  # The size of those rows together.
search_step_seconds: Final = 0.05  # The time after which such a step ends early.
search_slice_rows: Final = 32  # Results and folders that a search handles on the event loop without a pause.
background_batch_rows_max: Final = 128  # Rows that a thread in the background handles without releasing the GIL.
background_batch_seconds: Final = 0.0003  # It takes fewer rows if they take longer than this.
background_wait_seconds: Final = 0.0005  # How long it waits for a busy event loop before it handles the next rows.
# How long after the last work of the event loop it keeps pausing, because a request may wait for a disk thread.
background_careful_seconds: Final = 0.002
console_carried_bytes_max: Final = 96 * KIB  # The results that a page carries from one call of a search to the next.
