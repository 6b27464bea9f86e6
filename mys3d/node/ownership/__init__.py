"""Decides which directories make up a node, and whether it may write to them.

`stamps` has the files that say whose a directory is, `probing` reads what lies at a path, `survey` chooses among the
directories, and `objections` explains why they must not be started together. Nothing here writes, and every command
loads it, so it does not import Trio. A running node keeps the stamps up to date in `node/mirrors/stamping`.
"""
