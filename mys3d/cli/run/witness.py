"""What `join --witness` says and asks before it joins.

Invariant: writes on a single machine are switched on only by the flag or by a yes on a terminal, after their risk was
shown.
"""

import sys
from typing import Final

from mys3d.cli.output import ask_yes, echo

PLAN: Final = (
    "This machine joins as a witness: it votes, and stores no objects.",
    "It holds all metadata and the keys of the cluster, so protect it as you do the storage machines.",
    "With two storage machines, reads then continue while either of them is down, and all requests while the witness "
    "is. With three or more, it has no vote and waits until there are two.",
)
OFFER: Final = (
    "Writes need both storage machines, unless single_machine_writes is on. Then the remaining machine acknowledges "
    "them alone, on two of its disks if it has two.",
    "The risk: until the other machine has returned and fetched them, these objects are on one machine. They cannot be "
    "read while it is down, and are lost if it is. The setting never applies with write_quorum=all.",
)


def offer_single_machine_writes(given: bool | None) -> bool:
    """Print the plan, and return whether to switch the setting on. `given`: by a flag; None: there was none."""
    echo(*PLAN, *OFFER, err=True)
    if given is not None:
        return given
    return _is_terminal() and ask_yes("Switch single_machine_writes on?")


def _is_terminal() -> bool:
    return sys.stdin is not None and sys.stdin.isatty()
