"""Calls that verify stored data, and reclaim its space."""
