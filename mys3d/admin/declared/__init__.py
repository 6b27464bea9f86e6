"""Apply a file that declares buckets, users, keys and policies."""
