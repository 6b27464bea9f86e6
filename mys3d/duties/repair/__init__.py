"""Find missing or damaged copies and shards, and restore them."""
