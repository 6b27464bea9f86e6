"""Scheduled work on the contents of buckets: lifecycle rules, trash, snapshots, backups, logs and inventories."""
