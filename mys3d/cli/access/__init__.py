"""Commands about users, keys, policies and the audit log."""
