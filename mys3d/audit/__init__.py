"""The audit log of a node: who changed, deleted or was refused what.        Floor: driver. Called by: node.

log.py decides which events are kept, lines.py turns them into lines, and search.py answers questions. On disk, a series
(series.py) has a trail of chained files for each caller (trail.py), and a ledger of those files (ledger.py).
"""
