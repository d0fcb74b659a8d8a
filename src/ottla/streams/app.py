"""The `App` class, which defines a topology, runs it and queries its state."""

import asyncio
import logging
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from datetime import datetime, timedelta
from functools import partial
from threading import get_ident
from typing import Final, Self, Unpack

from ottla.client.configuring.configured_by import reading_configured_by
from ottla.client.consuming.processing.stop_signals import handle_stop_signals
from ottla.client.core.consumer.record import ConsumerRecord
from ottla.client.core.health import Health
from ottla.client.runtime.error_details import log_failure
from ottla.client.topic import Key, Topic, Value
from ottla.host.signals import on_parent_exit
from ottla.host.system_calls import raise_open_files_limit
from ottla.host.windows import IS_WINDOWS
from ottla.metrics.sensors import MetricName
from ottla.streams.dsl import GlobalTable, Stream, Table
from ottla.streams.dsl.late_records import Late, add_late_step, check_late_is_supported
from ottla.streams.dsl.steps import read_stream
from ottla.streams.dsl.table_steps import read_table
from ottla.streams.processor_api.stores import Entries, ProcessorStore
from ottla.streams.program.error_messages import exit_on_expected_errors
from ottla.streams.program.pool import Pool
from ottla.streams.queries.client import query_application
from ottla.streams.queries.errors import QueryFailed, Unavailable
from ottla.streams.queries.key_query import KeyQuery, Result
from ottla.streams.queries.options import QueryOptions, key_query
from ottla.streams.queries.positions import Bound, Position, bound_records
from ottla.streams.queries.retries import retry
from ottla.streams.queries.store_names import store_name
from ottla.streams.queries.views import StoreView
from ottla.streams.runtime.async_calls import has_running_loop
from ottla.streams.runtime.runner import Runner
from ottla.streams.runtime.state_directory import StateDirectory, locked_state_directory
from ottla.streams.settings import StreamsSettings, UnusableSetting
from ottla.streams.state.stores.segments import TIME_MAX
from ottla.streams.state.stores.versions import Version
from ottla.streams.state.window_keys import Windowed
from ottla.streams.topology.failures import loggable_traceback
from ottla.streams.topology.graph import Topology

_CANCELLED_STOP_S: Final = 5
_log = logging.getLogger("ottla.streams")


class App:
    """An application that reads, transforms and writes topics.

    `application_id` names the application's consumer group and prefixes its internal topics. Call `run`, or
    use `async with` to run the application alongside other code.

    Java: `StreamsBuilder` and `KafkaStreams`.

    Example:
        ```
        app = App("word-count", bootstrap_servers="localhost:9092")
        app.stream(lines).flat_map_values(str.split, value=str).to(words)
        app.main()
        ```
    """

    @reading_configured_by(StreamsSettings)
    def __init__(self, application_id: str, settings: StreamsSettings) -> None:
        self.topology = Topology(
            application_id,
            can_skip_records=settings.can_skip_records,
            has_dead_letter_topic=settings.dead_letter_topic is not None,
            reuses_source_topics=settings.topology_optimization != "none",
            is_optimized=settings.topology_optimization == "all",
            waits_for_inputs=settings.max_task_idle_ms >= 0,
            has_record_cache=settings.statestore_cache_max_bytes > 0,
        )
        self.settings = settings
        self._runner: Runner | None = None
        self._running: asyncio.Task[None] | None = None
        self.is_paused = False
        self._exit = ExitStack()

    def stream(
        self,
        *topics: Topic[Key, Value],
        timestamp: Callable[[ConsumerRecord[Key, Value]], int | datetime] | None = None,
    ) -> Stream[Key, Value]:
        """Read topics as a stream. The topics must have the same types.

        Java: `StreamsBuilder.stream`.

        Args:
            timestamp: Returns a record's event time, as a timezone-aware datetime or in milliseconds since
                1970. Windows, joins and results then use this time instead of the record's timestamp.

        Example:
            ```
            topic = Topic("vitals", key=str, value=Vital)
            vitals = app.stream(topic, timestamp=lambda record: record.value.at)
            ```
        """
        return Stream(read_stream(self.topology, topics, timestamp))

    def table(
        self,
        topic: Topic[Key, Value],
        *,
        name: str | None = None,
        ttl: timedelta | None = None,
        history: timedelta | None = None,
        timestamp: Callable[[ConsumerRecord[Key, Value | None]], int | datetime] | None = None,
        late: "Late[Key, Value | None]" = None,
    ) -> Table[Key, Value]:
        """Read a topic as a table that holds each key's latest value. A null value deletes the key.

        Java: `StreamsBuilder.table`.

        Args:
            name: The name of the state store, which you can query. Required with `ttl` or `history`.
            ttl: Deletes a key from the table (but not from the topic) once it has gone this long without an
                update.
            history: Keeps earlier values for this long. A join then combines each stream record with the
                value that the table held at the record's timestamp, even if records arrive out of order
                (KIP-914).
            timestamp: As in `stream`. It is also called for tombstones, whose value is None.
            late: What happens to records that are older than the history, as in `GroupedStream.windowed_by`.

        Raises:
            TopologyError: If both `ttl` and `history` are set, or a stream also reads the topic.

        Example:
            ```
            beds = app.table(Topic("beds", key=str, value=int), name="beds")
            ```
        """
        check_late_is_supported(late, can_be_late=history is not None, needs="a history")
        step, values = read_table(self.topology, topic, name, ttl=ttl, history=history, timestamp=timestamp)
        if history is not None:
            add_late_step(late, step, step.name, name or topic.name, "app.table")
        return Table(step, values)

    def global_table(self, topic: Topic[Key, Value], *, name: str | None = None) -> GlobalTable[Key, Value]:
        """Read a topic as a global table, for joins with `on`.

        Each process holds a full copy of the table.

        Java: `StreamsBuilder.globalTable`.
        """
        step, values = read_table(self.topology, topic, name, is_global=True)
        (store,) = values.require_stores()
        return GlobalTable(step, store)

    def main(self, arguments: Sequence[str] | None = None) -> None:
        """Run the command given on the command line: `run`, `describe`, `query` or `reset`."""
        from ottla.streams.program.command_line import run_command  # only needed here

        run_command(self, arguments)

    def run(self, *, processes: int = 1) -> None:
        """Process records until the program receives SIGINT or SIGTERM.

        Set `processes` to spread the work over several processes. If a process is killed, it is restarted
        with an increasing backoff. Windows supports only one process per program. This method raises errors
        to the caller, whereas `main` prints them as messages.

        Java: `KafkaStreams.start`.

        Example:
            ```
            if __name__ == "__main__":
                app.run(processes=4)
            ```
        """
        if processes < 1:
            raise ValueError(f"processes is {processes}, but must be at least 1.")
        if processes > 1 and IS_WINDOWS:
            raise UnusableSetting("Windows can't fork processes, so start the program several times instead.")
        if has_running_loop():
            raise RuntimeError(
                "An event loop is already running in this thread, as in Jupyter. Use `async with app`."
            )

        raise_open_files_limit()
        with self._lock_for_running() as directory:
            if processes == 1:
                asyncio.run(self._run_until_signal(directory))
            else:
                Pool(partial(self._run_worker, directory), processes).run()

    @contextmanager
    def _lock_for_running(self) -> Iterator[StateDirectory]:
        """Lock the state directory and the topology while the application runs."""
        topology = self.topology
        if topology.is_running:
            raise RuntimeError(
                f"{topology.application_id} is already running. Create another App for a second member."
            )

        topology.is_running = True
        try:
            with locked_state_directory(self.settings, topology.application_id) as directory:
                yield directory
        finally:
            topology.is_running = False

    def _run_worker(self, directory: StateDirectory, worker: int) -> None:
        if directory.path is None:  # processes share an id only if they share a directory
            directory = StateDirectory(None, f"{directory.process_id}-{worker}")
        with exit_on_expected_errors():
            asyncio.run(self._run_until_signal(directory, worker))

    async def _run_until_signal(self, directory: StateDirectory, worker: int = 1) -> None:
        runner = self._create_runner(directory, worker)
        on_parent_exit(runner.stopped.set)
        with handle_stop_signals(runner.stopped.set, asyncio.get_running_loop()):
            await runner.run()

    def _create_runner(self, directory: StateDirectory, worker: int = 1) -> Runner:
        self._runner = Runner(self.topology, self.settings, directory, worker)
        self._runner.is_paused = lambda: self.is_paused
        return self._runner

    async def __aenter__(self) -> Self:
        """Start the application, and return when its tasks have restored their state and are running.

        If processes running another version still own the tasks, return without waiting for them.
        """
        directory = self._exit.enter_context(self._lock_for_running())
        runner = self._create_runner(directory)
        self._running = asyncio.create_task(runner.run())

        started = asyncio.create_task(runner.running.wait())
        try:
            await asyncio.wait((self._running, started), return_when=asyncio.FIRST_COMPLETED)
        finally:
            if not started.done():
                started.cancel()
                await self.__aexit__()

        self._running.add_done_callback(self._log_error)
        return self

    def _log_error(self, running: "asyncio.Task[None]") -> None:
        """Log the application's error as soon as it occurs.

        The `async with` block raises the error only on exit, and the block may run forever.
        """
        if not running.cancelled() and (error := running.exception()) is not None:
            log_failure(
                _log,
                error,
                "%s failed and stopped processing records: %s",
                self.topology.application_id,
                loggable_traceback(error),
                level=logging.ERROR,
            )

    async def __aexit__(self, *error: object) -> None:
        """Finish the current transaction and stop.

        If the application failed, its error is raised here.

        If the caller was cancelled, a transaction that needs more than 5 seconds to finish is aborted.
        """
        assert self._runner is not None
        assert self._running is not None

        self._runner.stopped.set()
        is_cancelled = bool(error) and error[0] is asyncio.CancelledError
        with self._exit:
            if is_cancelled:
                timer = asyncio.get_running_loop().call_later(_CANCELLED_STOP_S, self._running.cancel)
                self._exit.callback(timer.cancel)
            await self._running

    def stop(self, *, leave_group: bool | None = None) -> None:
        """Ask this process to finish its transaction and stop. Returns without waiting for the shutdown.

        If the process does not leave the group, its tasks stay reserved for it until its session times out
        (KIP-1153). By default, the process leaves unless it has a `group_instance_id`. Raises RuntimeError if
        called outside the application's thread.

        Java: `KafkaStreams.close`.
        """
        if self._runner is None:
            return
        if self._runner.thread_id != get_ident():
            raise RuntimeError(
                "The application is running in another thread. Use `loop.call_soon_threadsafe`."
            )
        self._runner.stop(leave_group=leave_group)

    def pause(self) -> None:
        """Pause processing in this process until `resume` (KIP-834). Safe to call from any thread.

        The process keeps its tasks, updates standby replicas and global tables, and serves queries.

        Java: `KafkaStreams.pause`.
        """
        self.is_paused = True

    def resume(self) -> None:
        """Resume processing after `pause`. Java: `KafkaStreams.resume`."""
        self.is_paused = False

    @property
    def health(self) -> Health:
        """This process's status, for health checks. Safe to read from any thread."""
        return Health("starting") if self._runner is None else self._runner.health

    def metrics(self) -> dict[MetricName, float]:
        """Return the metrics of this process.

        The result is empty before the process has started. Safe to call from any thread.

        A latency is NaN if nothing happened recently. The `process` latency is a batch's time divided by its
        number of records, and `record-e2e-latency` is sampled once per batch.
        `restore-remaining-records-total` counts offsets, so it overestimates a compacted changelog.
        `dropped-records-total` counts a late record once for each closed window. Unlike in Java,
        `active-paused-tasks` counts all tasks that are waiting for `resume`.

        Java: `KafkaStreams.metrics`.
        """
        return {} if self._runner is None else self._runner.metrics.values()

    def query(
        self,
        table: Table[Key, Value] | GlobalTable[Key, Value] | ProcessorStore[Entries[Key, Value]],
        *,
        as_of_ms: int | None = None,
        allow_stale: bool = False,
    ) -> StoreView[Key, Value]:
        """Return the current state of a table or a processor's store, for this process's partitions.

        With `as_of_ms`, return the state as of that time, which requires a table with a `history` (KIP-960).
        The state includes uncommitted changes from the current transaction. With `allow_stale`, it also
        includes this process's standby replicas, which lag behind the active tasks (KIP-535).

        The view stays up to date. It raises QueryFailed outside the application's thread, and after the
        application has stopped. If an error stopped the application, the view raises that error.

        Java: `KafkaStreams.store`.

        Example:
            ```
            async with app:
                print(app.query(counts).get("hello"))
            ```
        """
        store = store_name(self.topology, table)
        return StoreView(
            lambda: self._readable_runner().replicas(store, allow_stale), self.topology, store, as_of_ms
        )

    async def query_after(
        self,
        table: Table[Key, Value] | GlobalTable[Key, Value] | ProcessorStore[Entries[Key, Value]],
        record: Bound,
    ) -> StoreView[Key, Value]:
        """Wait until this process has applied a record to the table, and then call `query` (KIP-796).

        `record` is the result of `producer.send`, a list of such results, or a position. Raises QueryFailed
        if the record hasn't been applied within `default_api_timeout_ms`.

        Example:
            ```
            written = await producer.send(lines, "hello")
            view = await app.query_after(counts, written)
            ```
        """
        view = self.query(table)
        store = store_name(self.topology, table)
        records = bound_records(self.topology, store, record)

        async def check() -> None:
            replicas = self._readable_runner().replicas(store)
            for awaited in records:
                if not any(replica.has_processed(awaited) for replica in replicas):
                    raise Unavailable(
                        f"This process has not processed {awaited}. If another process owns the partition, "
                        "use `app.get(table, key, after=record)`."
                    )

        await retry(check, self.settings.default_api_timeout_ms)
        return view

    async def get(
        self,
        table: Table[Key, Value],
        key: Key,
        *,
        as_of_ms: int | None = None,
        **options: Unpack[QueryOptions],
    ) -> Value | None:
        """Return a key's value by querying the process that owns the key, whether local or remote.

        With `as_of_ms`, return the value at that time, which requires a table with a `history` (KIP-960). The
        options are `after`, `partition` and `allow_stale`; see `QueryOptions`.

        Raises QueryFailed if there is no response within `default_api_timeout_ms`.

        Example:
            ```
            count = await app.get(counts, "hello")
            ```
        """
        value, _ = await self.get_with_position(table, key, as_of_ms=as_of_ms, **options)
        return value

    async def get_with_position(
        self,
        table: Table[Key, Value],
        key: Key,
        *,
        as_of_ms: int | None = None,
        **options: Unpack[QueryOptions],
    ) -> tuple[Value | None, Position]:
        """Like `get`, but also return the position reached in each queried partition (KIP-796).

        The position identifies the last processed record. Pass it to a later query as `after=position` to
        make sure that you never read an older value.

        A standby replica knows its position only if the table is restored from its input topic. Other
        standby replicas return an empty position, and queries with `after` skip them.
        """
        return await self._look_up(key_query(table, key, **options)._replace(as_of_ms=as_of_ms))

    async def get_windows(
        self,
        table: Table[Windowed[Key], Value],
        key: Key,
        *,
        from_ms: int = 0,
        to_ms: int = TIME_MAX,
        **options: Unpack[QueryOptions],
    ) -> list[tuple[Windowed[Key], Value]]:
        """Like `get`, but return a key's windows that start within a time range.

        For a session table, return the sessions that overlap the range.
        """
        query = key_query(table, key, **options)._replace(kind="windows", from_ms=from_ms, to_ms=to_ms)
        return list((await self._look_up(query)).value)

    async def get_versions(
        self,
        table: Table[Key, Value],
        key: Key,
        *,
        from_ms: int = 0,
        to_ms: int = TIME_MAX,
        **options: Unpack[QueryOptions],
    ) -> list[Version[Value]]:
        """Like `get`, but return all values that the key had in a time range, oldest first (KIP-968).

        A deletion ends a version, but is not a version itself. Versions that ended more than `history` ago
        are omitted.
        """
        query = key_query(table, key, **options)._replace(kind="versions", from_ms=from_ms, to_ms=to_ms)
        return list((await self._look_up(query)).value)

    async def _look_up(self, query: KeyQuery) -> Result:
        """Run a query through the router if the application runs in this thread, otherwise over HTTP."""
        runner = self._runner
        if runner is None or runner.router is None or runner.thread_id != get_ident() or runner.has_ended:
            return await query_application(self.topology, self.settings, query)
        return await retry(partial(runner.router.answer, query), self.settings.default_api_timeout_ms)

    def _readable_runner(self) -> Runner:
        """Return the runner, or raise an error explaining why this thread can't read its stores."""
        if self._runner is None:
            raise QueryFailed(
                "The application is not running here. Use `async with app`, or `await app.get(…)`."
            )
        if self._runner.failure is not None:
            raise self._runner.failure
        if self._runner.has_ended:
            raise QueryFailed(
                "The application has stopped. To keep its state, copy it before it stops: dict(view)."
            )
        if self._runner.thread_id != get_ident():
            raise QueryFailed(
                "Only the application's thread can read its state. Use an `async def` handler, or "
                "`asyncio.run_coroutine_threadsafe(app.get(table, key), loop).result()`."
            )
        return self._runner
