"""Identities, permissions, sessions, issuers and keys.        Floor: auth. Called by: objects, duties, api, node."""
