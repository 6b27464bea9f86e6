"""Pages about users, keys, policies and activity."""
