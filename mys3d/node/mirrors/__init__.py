"""Mirrors: a node's identity, keys, journal and registry on several of its disks.        Floor: composition root.

`starting` chooses the mirrors of a start, `metadata` opens them, `keeper` changes their list and writes their small
`files`, and `placing` decides which disks get one. Journal and rows are mirrored by `consensus/mirrors`.
See docs/decisions/0056-a-node-mirrors-its-metadata.md.
"""
