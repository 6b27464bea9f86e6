"""Calls about users, groups, keys and policies."""
