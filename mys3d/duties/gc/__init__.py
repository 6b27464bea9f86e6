"""Garbage collection: release references, and delete the copies and shards that nothing needs."""
