"""Pages about backups, imports, replication and events."""
