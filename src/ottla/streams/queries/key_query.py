"""A query for one key, which the task with this key answers."""

from typing import Any, NamedTuple

from ottla.client.producing.deliveries import RecordMetadata
from ottla.streams.queries.positions import has_processed
from ottla.streams.queries.views import StoreView
from ottla.streams.state.window_keys import Windowed
from ottla.streams.task import Task


class KeyQuery(NamedTuple):
    """A query for the value of a key, or for its windows."""

    store: str
    key: Any
    as_of_ms: int | None = None
    period_ms: tuple[int, int] | None = None
    """If set, the result is a list of the key's windows in this period."""
    after: RecordMetadata | None = None
    """A record that the table must have processed."""

    @property
    def plain_key(self) -> Any:
        """The key without its window. It determines the partition."""
        return self.key.key if isinstance(self.key, Windowed) else self.key

    def reason_to_wait(self, task: Task) -> str | None:
        """Return why the task can't answer yet, or None. It waits only for its own partition."""
        if self.after is None or self.after.partition != task.partition or has_processed(task, self.after):
            return None
        return f"Task {task.id} has not processed offset {self.after.offset} of {self.after.topic} yet."

    def answer(self, task: Task) -> Any:
        """Return the value, None, or the windows. Raises ValueError if the table is of another kind."""
        view = StoreView[Any, Any](lambda: [task.stores[self.store]], self.as_of_ms)
        if self.period_ms is None:
            return view.get(self.key)
        return view.windows(self.key, from_ms=self.period_ms[0], to_ms=self.period_ms[1])
