"""Identities, permissions, sessions, issuers and keys.        Floor: auth. Called by: every layer above it."""
