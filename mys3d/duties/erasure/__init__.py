"""Plan where shards belong, and convert blobs between copies and shards."""
