"""Commands about buckets, their snapshots and their replication."""
