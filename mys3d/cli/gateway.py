"""The program of a gateway, which only a node starts.

Invariant: Ctrl-C and systemd signal all processes of a node at once. A gateway ignores that: its node ends it, after
the requests in flight.
"""

import signal
import sys

from mys3d.cli.loading import prepare_imports, uncollected


def main() -> None:
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, signal.SIG_IGN)  # before the imports, which take most of a second

    prepare_imports()
    with uncollected():
        from mys3d.cli.run.serving import run_child
        from mys3d.engine.hashing import crt
        from mys3d.errors import Unavailable
        from mys3d.node.gateways.process import run_gateway

        crt()  # now, so that no request waits for it

    setup, refusal = sys.stdin.buffer.read(), None
    try:
        if setup:  # else the node has gone already
            run_child(lambda: run_gateway(setup))
    except* Unavailable as refused:
        refusal = refused.exceptions[0]
    if refusal is not None:  # within `except*`, Python before 3.11.4 would wrap the exit in a group
        sys.exit(f"a gateway cannot start: {refusal}")


if __name__ == "__main__":
    main()
