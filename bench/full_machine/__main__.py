"""`python -m bench.full_machine`."""

import sys

from bench.full_machine.campaign import main

if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
