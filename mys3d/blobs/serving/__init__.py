"""One open blob directory as the event loop uses it: its threads, lookups, reads, writes and compaction."""
