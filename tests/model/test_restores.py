"""The values that rows of restores store."""

import msgspec

from mys3d.model.restores import Action, Blocker, Obstacle, Restore, RestoreScope, State


def test_a_stored_row_is_read():
    row = [1, 9, 2, 5, "monday", "undo", ["a/", False, True, False], False, None, None, 3, 10, 20, "paused", "a/b"]
    row += [{"recreate": [2, 7]}, [["a/a", "why"]], ["null-version", "a/b", "reason", ""]]
    job = msgspec.convert(row, Restore)
    assert (job.scope, job.state) == (RestoreScope("a/", keeps_new=True), State.PAUSED)
    assert (job.totals, job.obstacle) == ({Action.RECREATE: (2, 7)}, Obstacle(Blocker.NULL_VERSION, "a/b", "reason"))
