"""An action on many objects, a part with each request.

The page holds the whole state and sends the next request by itself. So no request takes long, any node can continue,
and closing the page stops the action. It always ends by saying what was done and what was not.
"""

from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Final, TypeVar
from urllib.parse import quote, unquote

import trio
from quart import Response

from mys3d import limits
from mys3d.console.frame.slices import pause
from mys3d.console.frame.visit import Visit
from mys3d.console.objects.selection import Selection, Walk
from mys3d.errors import OutcomeUnknown, Rejected, S3Error, Unavailable

T = TypeVar("T")
_ERRORS: Final = (S3Error, Rejected, Unavailable, OutcomeUnknown)


@dataclass(slots=True)
class Batch:
    """How far an action is."""

    visit: Visit
    walk: Walk
    total_count: int = 0  # 0: it is not known
    done_count: int = 0
    failed_count: int = 0
    failures: list[str] = field(default_factory=list)  # the first ones, each a key with its reason
    error: str = ""  # why it ended early

    @classmethod
    def resume(cls, visit: Visit, selection: Selection) -> "Batch":
        """The state that a form carries, or the beginning. Raises ValueError."""
        index, *counts = (max(0, int(visit.given.get(name, 0))) for name in ("index", "total", "done", "failed"))
        walk = Walk(selection, index, unquote(visit.given.get("after", "")))
        return cls(visit, walk, counts[0], counts[1], counts[2], visit.listed("failure")[: limits.console_failures_max])

    @property
    def is_over(self) -> bool:
        return self.walk.is_over or bool(self.error)

    def fail(self, key: str, reason: str) -> None:
        self.failed_count += 1
        if len(self.failures) < limits.console_failures_max:
            self.failures.append(f"{key.removeprefix(self.walk.selection.prefix) or key}: {reason}")

    @contextmanager
    def step(self) -> Iterator[None]:
        """End the action at an error. Before anything was done, that is an error of the form."""
        try:
            yield
        except _ERRORS as error:
            if "index" not in self.visit.given and not self.done_count:
                raise
            self.error = self.visit.explain(error)[1]

    def show_progress(self, address: str, title: str, fields: Mapping[str, str]) -> Response:
        """A form that sends itself to `address`, with these further fields."""
        state = {"index": self.walk.index, "after": quote(self.walk.after), "total": self.total_count}
        state |= {"done": self.done_count, "failed": self.failed_count}
        hidden = [*self.walk.selection.fields, *state.items(), *fields.items()]
        hidden += [("failure", each) for each in self.failures]
        is_first = "index" not in self.visit.given
        return self.visit.show(
            "objects_progress.html", batch=self, address=address, title=title, hidden=hidden, is_first=is_first
        )

    def show_outcome(
        self, sentence: str, *, undo: Mapping[str, str] | None = None, link: tuple[str, str] | None = None
    ) -> Response:
        """`undo`: the further fields of the form that undoes a deletion. `link`: an address and its label."""
        response = self.visit.show("objects_outcome.html", batch=self, sentence=sentence, undo=undo, link=link)
        response.headers["hx-retarget"], response.headers["hx-reswap"] = "#work", "innerHTML"
        return response


async def for_each(items: Sequence[T], act: Callable[[T], Awaitable[None]]) -> None:
    """Act on a few at a time, so that they share syncs of the log. After an error no further one begins.

    Those that have begun finish, so that what is reported as done is all that was done. Raises the first error.
    """
    waiting, errors = iter(items), list[Exception]()

    async def work() -> None:
        for item in waiting:
            await pause()  # a request that is refused at once waits for nothing
            if errors:
                return
            try:
                await act(item)
            except _ERRORS as error:
                errors.append(error)

    async with trio.open_nursery() as nursery:
        for _ in range(limits.moves_together_max):
            nursery.start_soon(work)
    if errors:
        raise errors[0]
