"""Tests an `ottla.streams` application in the simulator, where brokers and processes fail."""

import asyncio
import logging
from collections.abc import Callable, Coroutine, Iterator, Sequence
from contextlib import contextmanager
from typing import Any, Final, Self

from ottla.client.core.consumer.record import RawRecord
from ottla.client.topic import Key, Value
from ottla.extras import needs_extra

with needs_extra("streams"):
    from ottla.sim.streams.deployment import Deployment
    from ottla.sim.world import SimWorld
    from ottla.streams.app import App
    from ottla.streams.dsl import GlobalTable, Table
    from ottla.streams.processor_api.stores import Entries, ProcessorStore
    from ottla.streams.queries.replicas import Replica
    from ottla.streams.queries.store_names import store_name
    from ottla.streams.queries.views import StoreView
    from ottla.streams.tasks.task import StreamTask
    from ottla.streams.testing.topology_test_driver import Driver
    from ottla.streams.topology.results import Output

_MUTED_LOGGERS: Final = ("kafka", "org.apache.kafka", "ottla.server", "ottla.coordinators", "ottla.client")
"""The loggers to mute, because their errors about injected faults would drown out the application's log."""


class SimulatedTestDriver(Driver):
    """Like `TopologyTestDriver`, but the application runs in two processes on three brokers.

    The simulator injects faults into both the processes and the brokers.

    Everything is simulated in this thread, in virtual time. The same `seed` produces the same faults, which
    are logged to `ottla.simulation`. Use the driver as a context manager, or call `close`.

    `send` only queues records; they are processed when you next call another method. That call raises any
    error from a step, or TimeoutError if the application makes no progress. Either error ends the simulation.
    An outage error is retried, so a step that keeps raising one causes TimeoutError.

    Example:
        ```
        with SimulatedTestDriver(app, seed=7) as driver:
            driver.send(lines, "hello")
            assert driver.read(totals) == [("hello", 1)]
        ```
    """

    def __init__(self, app: App, *, seed: int = 1, start_ms: int | None = None) -> None:
        super().__init__(app, start_ms)
        _check_no_loop_runs()
        self._world = SimWorld(seed)
        self._deployment = Deployment(self._world, app.topology, app.settings, self._wall_s)
        self._unprocessed: list[Output] = []
        self._is_running = False
        """The application only starts when it is needed, because the first record may set its clock."""

    def _set_start(self, time_ms: int) -> None:
        self.now_ms = time_ms

    def _all_tasks(self) -> Sequence[StreamTask]:
        self._start()
        return self._deployment.tasks

    def _advance(self, duration_ms: int) -> None:
        """No faults occur while the timers run."""
        self._process()
        self._run(self._deployment.wait_until_stable)
        self.now_ms += duration_ms
        self._run(self._deployment.run_timers)

    def query(
        self,
        table: Table[Key, Value] | GlobalTable[Key, Value] | ProcessorStore[Entries[Key, Value]],
        *,
        as_of_ms: int | None = None,
    ) -> StoreView[Key, Value]:
        store = store_name(self._topology, table)

        def find_replicas() -> list[Replica]:
            self._process()
            self._run(self._deployment.wait_until_stable)
            return [self._deployment.replica(store)]

        return _SimulatedView(find_replicas, self._topology, store, as_of_ms)

    def close(self) -> None:
        """Process the remaining records, and end the simulation."""
        if self._unprocessed and not self._world.loop.is_closed():
            self._process()
        self._end()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, error_type: type[BaseException] | None, *error: object) -> None:
        if error_type is not None:
            self._unprocessed.clear()
        self.close()

    def _write(self, record: Output) -> None:
        self._check_is_open()
        self._unprocessed.append(record)

    def _records(self, topic: str) -> Sequence[RawRecord]:
        self._process()
        return self._deployment.observer.records[topic]

    def _start(self) -> None:
        if not self._is_running:
            self._is_running = self._has_start = True
            self._run(self._deployment.start)

    def _process(self) -> None:
        self._start()
        records = self._unprocessed
        self._unprocessed = []
        self._run(lambda: self._deployment.process(records))

    def _run(self, work: Callable[[], Coroutine[Any, Any, None]]) -> None:
        self._check_is_open()
        try:
            with _muted_logs():
                self._world.run_until_complete(work())
        except BaseException:
            self._end()
            raise

    def _end(self) -> None:
        with _muted_logs("ottla.streams"):
            self._world.close()

    def _check_is_open(self) -> None:
        if self._world.loop.is_closed():
            raise RuntimeError("The simulation was ended by an error or by `close`. Create another driver.")

    def _wall_s(self) -> float:
        return (self.now_ms + 0.5) / 1000  # use the middle of the millisecond, so that it survives rounding


class _SimulatedView(StoreView[Key, Value]):
    """A view that reads all of its entries up front, before a loop over them starts.

    The loop's body may send records. Sending triggers faults that move tasks, which would otherwise end the
    loop early.
    """

    def __iter__(self) -> Iterator[Key]:
        return (key for key in list(super().__iter__()) if key in self)

    def range(
        self, first: Key | None = None, last: Key | None = None, *, descending: bool = False
    ) -> Iterator[tuple[Key, Value]]:
        return iter(list(super().range(first, last, descending=descending)))


def _check_no_loop_runs() -> None:
    try:
        asyncio.get_running_loop()
    except RuntimeError:
        return
    raise RuntimeError("The simulator has its own event loop. Use the driver in a function without `async`.")


@contextmanager
def _muted_logs(*others: str) -> Iterator[None]:
    levels = {logger: logger.level for logger in map(logging.getLogger, (*_MUTED_LOGGERS, *others))}
    for logger in levels:
        logger.setLevel(logging.CRITICAL + 1)
    try:
        yield
    finally:
        for logger, level in levels.items():
            logger.setLevel(level)
