"""Decide which members vote and hold data, and rotate the keys that they share."""
