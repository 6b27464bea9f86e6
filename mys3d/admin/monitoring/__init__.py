"""Calls that show the status, alerts and requests."""
