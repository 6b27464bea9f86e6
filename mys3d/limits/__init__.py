"""All limits, with their units and sources.        Floor: ground. Called by: every room.

Law: nothing in mys3d is unbounded. Every queue, page, retry, body and wait uses a limit from here.
"""

# ruff: noqa: F403, F405 # every limit is `limits.name`
from mys3d.limits.alerts import *
from mys3d.limits.chains import *
from mys3d.limits.cluster import *
from mys3d.limits.coding import *
from mys3d.limits.estimates import *
from mys3d.limits.extensions import *
from mys3d.limits.gateways import *
from mys3d.limits.identities import *
from mys3d.limits.idle import *
from mys3d.limits.imports import *
from mys3d.limits.kubernetes import *
from mys3d.limits.migration import *
from mys3d.limits.minio_volumes import *
from mys3d.limits.policies import *
from mys3d.limits.records import *
from mys3d.limits.requests import *
from mys3d.limits.schedules import *
from mys3d.limits.searches import *
from mys3d.limits.sources import *
from mys3d.limits.storage import *
from mys3d.limits.units import *

assert inline_blobs_max < extent_blobs_max
assert coded_bytes_min > data_shards_count * sub_digest_bytes  # so that every shard has digests of its pieces
assert form_blobs_max < command_rows_max
assert xml_memory_factor * max(xml_delete_bytes_max, xml_complete_bytes_max) <= buffer_budget_bytes
assert removal_rows_max + (3 + 2 * event_targets_max) * delete_keys_max_at_once + 3 * targets_max < command_rows_max
assert (
    removal_rows_max + (7 + inline_blobs_max + 2 * event_targets_max) * lifecycle_snapshot_steps_max + 3 * targets_max
    < saving_rows_max
)
assert 2 * snapshots_max < sweep_rows_max
assert 2 * extent_blobs_max < removal_rows_max
assert (1 + body_rows_max) * delete_keys_max_at_once + inline_blobs_max < removal_rows_max
assert (version_rows_max + body_rows_max) * delete_versions_max + inline_blobs_max < removal_rows_max
assert 2 * max(members_max, tokens_max) < command_rows_max
assert 4 * keys_per_user_max + 4 * policies_per_holder_max + account_documents_max < command_rows_max
assert metrics_configurations_max + 2 * passive_documents_max + 4 * named_documents_max < command_rows_max // 2
assert 3 * members_renamed_max + 4 * policies_per_holder_max < command_rows_max
assert members_max + tokens_max < command_rows_max
assert put_bytes_max <= 2**32 * blob_bytes_max  # sequences of extents are four bytes
assert archive_window_bytes_max + batch_descriptions_bytes_max + 2 * batch_carried_bytes_max <= batches_bytes_max
assert hash_batch_bytes <= blob_bytes_max
assert read_piece_bytes <= read_piece_bytes_max <= hash_batch_bytes  # more is not verified on the loop
assert 2 * connections_max * lent_bytes_min <= buffer_budget_bytes
assert 2 * gateway_connections_max * lent_bytes_min <= gateway_budget_bytes
assert connections_max * lent_bytes_min + 2 * gateway_yielded_bytes <= buffer_budget_bytes
assert buffer_look_seconds < buffer_wait_seconds
assert standstill_seconds < request_wait_seconds
assert blob_bytes_max % sub_digest_bytes == 0
assert bulk_frame_bytes_max > blob_bytes_max
assert commit_bytes_max >= blob_bytes_max
assert volume_bytes_min > blob_bytes_max
assert peer_pushed_bytes_max >= bulk_frame_bytes_max
assert peer_served_bytes_max >= bulk_frame_bytes_max
assert peer_queue_bytes_max >= bulk_frame_bytes_max + peer_pushed_bytes_max
assert peer_queue_bytes_max > peer_unsent_bytes_max + peer_served_bytes_max
assert peer_ping_seconds < peer_silence_seconds
assert log_keep_entries <= log_keep_entries_max
assert log_keep_entries_max * 3 // 2 <= log_entries_max * 15 // 16
assert snapshot_piece_bytes <= bulk_frame_bytes_max
assert 2 * audit_answer_bytes_max <= control_frame_bytes_max
assert 150 * bucket_counters_max < control_frame_bytes_max
assert 2 * recent_answer_bytes_max <= control_frame_bytes_max
assert snapshot_idle_seconds > snapshot_piece_seconds
assert snapshot_quiet_seconds > 2 * snapshot_rest_seconds
assert turned_away_max < descriptors_reserve
assert peer_connections_max < descriptors_reserve
assert join_deadline_seconds > propose_deadline_seconds
