"""Deliver the event notifications of buckets to their targets."""
