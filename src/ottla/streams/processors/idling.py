"""Advances time with the wall clock for a step that gets no records."""

from collections.abc import Callable

from ottla.streams.topology import ProcessorContext


class IdleTimer:
    """A timer that calls `on_idle` every `idle_ms` while no record arrives. None disables it.

    `on_idle` gets the milliseconds since the last record, rounded down to whole intervals.
    """

    def __init__(
        self, context: ProcessorContext, idle_ms: int | None, on_idle: Callable[[int], None]
    ) -> None:
        self._intervals = -1
        """The number of whole intervals without records. -1 during the interval of the last record."""

        def on_interval(_now_ms: int) -> None:
            self._intervals += 1
            if idle_ms and self._intervals:
                on_idle(self._intervals * idle_ms)

        if idle_ms is not None:
            context.call_every(idle_ms, on_interval, "wall")

    def reset(self) -> None:
        """Start counting the intervals again. Called for each record."""
        self._intervals = -1
