"""Calls about buckets: contents, usage, trash and snapshots."""
