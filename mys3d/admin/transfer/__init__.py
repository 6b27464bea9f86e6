"""Calls that move data in and out: backups, imports, replication and its targets."""
