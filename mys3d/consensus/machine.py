"""The functions of the registry that the applier calls.        Floor: driver. Called by: node, simulation.

Law: the consensus uses the registry's rules only through these functions; its own tests use simpler ones.
"""

from typing import Final

from mys3d.consensus.applier import Machine
from mys3d.registry import apply, commands, levels, queries
from mys3d.registry.transaction import Overlay

MACHINE: Final = Machine(
    overlay=Overlay,
    apply_command=apply.apply_command,
    apply_noop=apply.apply_noop,
    apply_membership=apply.apply_membership,
    applied=queries.applied,
    voters=queries.voters,
    incarnations=queries.incarnations,
    encode=commands.encode_proposal,
    outcome=queries.outcome,
    obstacle=levels.obstacle,
    prepare=apply.prepare,
)
