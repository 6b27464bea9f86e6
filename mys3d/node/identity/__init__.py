"""Create, replace and protect the identity of a data directory."""
