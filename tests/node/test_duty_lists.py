"""The lists of a node's background jobs."""


async def test_each_job_has_a_name_of_its_own(make_box) -> None:
    """The status and the metrics know a job by its name."""
    async with make_box(1).running() as node:
        names = [each.name for each in (*node.duties, *node.outward_duties)]
    assert len(names) == len(set(names))
