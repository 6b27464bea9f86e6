from collections.abc import Iterator

import pytest

from mys3d.messages.catalogue import Entry
from tests.messages.nonsense import with_entries


@pytest.fixture
def examples() -> Iterator[None]:
    entries = {
        "general.crates": Entry(
            "{path:repr} has {count:count} {count:plural:crate/crates} of {size:size}",
            "run `unload {path:shell}`",
            fr="{path} a {count:count} {count:plural:caisse/caisses}",
            field="path",
            legacy=("{count:d} boxes of {size} lie in {path}",),
        ),
        "general.ship": Entry("the ship {name} cannot sail, as {causes:messages:; }", fr="{name} : {causes}"),
    }
    with with_entries(entries):
        yield
