"""Pure decisions about where copies and shards belong, and the risk of losing them."""
