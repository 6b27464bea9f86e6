"""Moves blobs: receive, push, fetch.        Floor: engine. Called by: objects, duties, node.

Law: a flow sees only `Ports`; blobs are durable before the commit that names them.
"""
