"""The lists that say which mirrors of a node's metadata are current.        Floor: composition root.

`lists` has the rules by which they change and prove something, and `finding` reads them from the disks. Every command
loads these to find its node. A running node keeps them by `node/mirrors`.
"""
