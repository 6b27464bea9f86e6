"""Play one history, and print it as commands. The exit code is 1 if a promise was broken.

`tests.operator.running` starts this in mount and network namespaces of its own.
"""

import argparse
import sys
from pathlib import Path
from random import Random

from tests.harness.software import RELEASES, TODAY, Release, Software
from tests.operator.history import plan_of, play
from tests.operator.outside import Outside
from tests.operator.running import earlier_than, set_up_namespaces
from tests.operator.site import Site
from tests.operator.world import World


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("seed", type=int)
    parser.add_argument("top", type=Path, help="an empty directory, over which the site is mounted")
    parser.add_argument("releases", type=Path, help="a directory with the software of each release, by its name")
    parser.add_argument("--release", choices=[release.name for release in RELEASES], help="judge this one")
    parser.add_argument("--minio", type=Path)
    options = parser.parse_args()
    set_up_namespaces(options.top, "make operator-model")

    def fetch(release: Release) -> Software:
        return Software(options.releases / release.name, release)

    judged = next((release for release in RELEASES if release.name == options.release), None)
    plan, site = plan_of(options.seed), Site(options.top)
    site.note(f"# {plan}")
    outside = Outside(site, options.minio) if plan.needs_minio else None
    world = World(site, fetch(judged) if judged else TODAY, plan.topics, outside, Random(f"{plan.seed}/site"))
    try:
        play(plan, world, earlier_than(judged), fetch)
    finally:
        site.close()
    print("".join(f"broken in {breach}\n" for breach in world.breaches), end="")
    return int(bool(world.breaches))


if __name__ == "__main__":
    sys.exit(main())
