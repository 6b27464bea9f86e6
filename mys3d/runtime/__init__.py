"""What the tasks of one process share: buffers, threads, locks, connection slots, metrics and backoff."""
