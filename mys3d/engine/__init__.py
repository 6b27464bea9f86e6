"""Moves blobs: receive, push, fetch.        Floor: engine. Called by: objects, duties, admin, node.

Law: a flow sees only ports; blobs are durable before the commit that names them.
"""
