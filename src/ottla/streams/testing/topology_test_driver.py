"""Runs an application's real tasks in a test, in virtual time and without a broker."""

import asyncio
from abc import ABC, abstractmethod
from collections import defaultdict, deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from contextvars import copy_context
from datetime import timedelta
from functools import cached_property, partial
from typing import TYPE_CHECKING, Any
from weakref import finalize

from ottla.client.core.consumer.record import ConsumerRecord, RawRecord, check_is_raw
from ottla.client.topic import Key, Topic, Value
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.records import Header
from ottla.streams.dsl import GlobalTable, Table
from ottla.streams.processor_api.stores import Entries, ProcessorStore
from ottla.streams.processors.idling import CaughtUp
from ottla.streams.queries.replicas import Replica
from ottla.streams.queries.store_names import store_name
from ottla.streams.queries.views import StoreView
from ottla.streams.runtime.async_calls import finish_calls, has_running_loop
from ottla.streams.runtime.skipping import Skipper
from ottla.streams.state.backends.task_state import MemoryState
from ottla.streams.state.window_definitions import milliseconds
from ottla.streams.tasks.lanes import without_writer
from ottla.streams.tasks.sources import decoded_timestamp
from ottla.streams.tasks.task import StreamTask
from ottla.streams.topics.joined_keys import JoinedKeyCheck
from ottla.streams.topology.graph import ChoosingSink, Sink
from ottla.streams.topology.ordering import topics_before
from ottla.streams.topology.results import Output
from ottla.streams.topology.subjects import register_schemas
from ottla.streams.topology.types import check_is_topic, check_time

if TYPE_CHECKING:
    from ottla.streams.app import App


class Driver(ABC):
    """The interface that tests use to drive an application. Every topic has one partition.

    The first record sets the clock, unless you pass `start_ms`. After that, time only passes when a record
    has a later timestamp, or when you call `advance`. Timers that become due are called before such a record.

    Java: `TestInputTopic` and `TestOutputTopic`.

    Example:
        ```
        def test_counts(streams_driver: Callable[[App], Driver]) -> None:
            driver = streams_driver(app)
        ```
    """

    def __init__(self, app: "App", start_ms: int | None) -> None:
        if start_ms is not None:
            check_time(start_ms, "start_ms")
        register_schemas(app.topology)
        self._topology = app.topology
        self._topics = _possible_topics(app)
        self._read: defaultdict[str, int] = defaultdict(int)
        self._has_start = start_ms is not None
        self._extracting_sources = {
            topic: source
            for subtopology in app.topology.subtopologies()
            for topic, source in subtopology.sources.items()
            if source.timestamp is not None
        }
        self.now_ms = start_ms or 0
        """The test's wall-clock time, which is also the default record timestamp."""

    def send(
        self,
        topic: Topic[Key, Value],
        value: Value,
        *,
        key: Key | None = None,
        timestamp_ms: int | None = None,
        headers: Sequence[Header] = (),
    ) -> None:
        """Write a record to a topic. Raises TypeError if the key or the value is of the wrong type.

        Example:
            ```
            driver.send(pulses, 72, key="ana", timestamp_ms=60_000)
            ```
        """
        check_is_topic(topic)
        topic.register_blocking()
        value_bytes, key_bytes = topic.serialize(value, key)
        timestamp = self.now_ms if timestamp_ms is None else timestamp_ms
        check_time(timestamp, "timestamp_ms")
        self._send(ConsumerRecord(topic.name, 0, 0, timestamp, key_bytes, value_bytes, tuple(headers)))

    def send_records(self, records: Iterable[ConsumerRecord[Any, Any]]) -> None:
        """Write records as Kafka would hold them, with their bytes, headers and timestamps.

        Raises ValueError for a topic that the application doesn't have, and TypeError for a record that is
        already deserialized.

        Example:
            ```
            driver.send_records(source.read_records())  # from a SourceDriver
            ```
        """
        for record in records:
            check_is_raw(record)
            self._check_has_topic(record.topic)
            self._send(record)

    def _send(self, record: RawRecord) -> None:
        source = self._extracting_sources.get(record.topic)
        event_ms = None if source is None else decoded_timestamp(source, record)
        self._follow(max(record.timestamp, event_ms or 0))
        self._write(Output(record.topic, 0, record.key, record.value, record.timestamp, record.headers))

    def _check_has_topic(self, name: str) -> None:
        if self._topics is not None and name not in self._topics:
            raise ValueError(
                f"The application has no topic {name}. Its topics are: {', '.join(self._topics)}"
            )

    def _follow(self, time_ms: int) -> None:
        """Move the clock to a record's time, unless that is in the past."""
        if not self._has_start:
            self._has_start = True
            self._set_start(time_ms)
        elif time_ms > self.now_ms and any(task.clock.next_due_ms <= time_ms for task in self._all_tasks()):
            self.advance(timedelta(milliseconds=time_ms - self.now_ms))
        self.now_ms = max(self.now_ms, time_ms)

    def read(self, topic: Topic[Key, Value]) -> list[tuple[Key, Value]]:
        """Return the keys and values written to a topic since the last call."""
        return [(record.key, record.value) for record in self.read_records(topic)]

    def read_records(self, topic: Topic[Key, Value]) -> list[ConsumerRecord[Key, Value]]:
        """Like `read`, but return whole records, including their timestamps and headers."""
        check_is_topic(topic)
        self._check_has_topic(topic.name)

        written = self._records(topic.name)
        start = self._read[topic.name]
        self._read[topic.name] = len(written)
        return [topic.deserialize(record) for record in written[start:]]

    def advance(self, duration: timedelta) -> None:
        """Advance the wall clock. Each timer that becomes due is called only once."""
        self._has_start = True
        self._advance(milliseconds(duration))

    @abstractmethod
    def query(
        self,
        table: Table[Key, Value] | GlobalTable[Key, Value] | ProcessorStore[Entries[Key, Value]],
        *,
        as_of_ms: int | None = None,
    ) -> StoreView[Key, Value]:
        """Return the state of a table or a processor's store. `as_of_ms` requires a `history`."""

    @abstractmethod
    def _advance(self, duration_ms: int) -> None:
        """Add to `now_ms`, and call the timers that are due."""

    @abstractmethod
    def _set_start(self, time_ms: int) -> None:
        """Set `now_ms` as if the application had started at this time."""

    @abstractmethod
    def _all_tasks(self) -> Sequence[StreamTask]:
        """Return the application's running tasks."""

    @abstractmethod
    def _write(self, record: Output) -> None:
        """Pass a record to the application."""

    @abstractmethod
    def _records(self, topic: str) -> Sequence[RawRecord]:
        """Return all of a topic's records, once the application has processed its input."""


def _possible_topics(app: "App") -> list[str] | None:
    """Return the topics that an application reads or writes, or None if a function chooses them."""
    topology = app.topology
    dead_letters = app.settings.dead_letter_topic
    if any(isinstance(node, ChoosingSink) for node in topology.nodes.values()):
        return None

    names = [topic for subtopology in topology.subtopologies() for topic in subtopology.topics]
    names += [node.topic for node in topology.nodes.values() if isinstance(node, Sink)]
    names += [] if dead_letters is None else [dead_letters]
    return sorted({*map(topology.topic, names), *map(topology.changelog, topology.stores)})


class TopologyTestDriver(Driver):
    """A driver that needs no broker. `send` processes each record immediately and raises any step errors.

    An outage error is raised instead of retried, even if the application has a dead-letter topic. The driver
    doesn't know the topics' size limits, so it checks a result only against `max_request_size`, and only if
    the application can skip records.

    Java: `TopologyTestDriver`.

    Example:
        ```
        driver = TopologyTestDriver(app)
        driver.send(lines, "hello")
        assert driver.read(totals) == [("hello", 1)]
        ```
    """

    def __init__(self, app: "App", *, start_ms: int | None = None) -> None:
        """`start_ms` is the wall-clock time at which the application starts. Default: the first record's."""
        super().__init__(app, start_ms)
        topology = app.topology
        subtopologies = app.topology.subtopologies()
        skipper = Skipper(topology, app.settings) if app.settings.can_skip_records else None

        self._tasks: list[StreamTask] = []
        stores: dict[str, Any] = {}
        for subtopology in sorted(subtopologies, key=lambda subtopology: not subtopology.is_global):
            task = StreamTask(
                topology,
                subtopology,
                partition=0,
                now_ms=self.now_ms,
                global_stores=stores,
                state=MemoryState(),
                skipper=skipper,
            )
            if skipper is None:  # skipping would reprocess the record without the cache
                task.cache.bytes_max = app.settings.statestore_cache_max_bytes
            self._tasks.append(task)
            if subtopology.is_global:
                stores |= task.stores

        self._readers = {topic: task for task in self._tasks for topic, _ in task.inputs()}
        self._joined_keys = JoinedKeyCheck(topology)
        self.written: defaultdict[str, list[RawRecord]] = defaultdict(list)

    def _set_start(self, time_ms: int) -> None:
        for task in self._tasks:
            task.clock.shift(time_ms - self.now_ms)
        self.now_ms = time_ms

    def _all_tasks(self) -> Sequence[StreamTask]:
        return self._tasks

    def _advance(self, duration_ms: int) -> None:
        self.now_ms += duration_ms
        for task in self._tasks:
            self._in_loop(partial(task.advance, self.now_ms, CaughtUp(self.now_ms, self._held_ms_for(task))))
            self._process(self._commit(task))

    def _held_ms_for(self, reader: StreamTask) -> int:
        topics = topics_before(reader.topology, reader.subtopology)
        return min(task.offset_metadata().held_ms_for(topics) for task in self._tasks)

    def _write(self, record: Output) -> None:
        self._process([record])

    def _records(self, topic: str) -> Sequence[RawRecord]:
        return self.written[topic]

    def _process(self, outputs: list[Output]) -> None:
        """Process records, followed by any results that other tasks read."""
        waiting = deque(outputs)
        while waiting:
            record = self._append(waiting.popleft())
            if record.topic in self._readers:
                self._joined_keys.check([record])
                task = self._readers[record.topic]
                with _discarding_results_on_error(task):
                    self._in_loop(partial(task.process, (record,), self.now_ms))
                waiting.extend(self._commit(task))
                task.offsets[TopicPartition(record.topic, 0)] = record.offset + 1

    def _commit(self, task: StreamTask) -> list[Output]:
        """Commit a task, and return the records that it writes: outputs first, then changelog records.

        As in Java's test driver, each record is followed by a commit, so the record cache never holds
        anything back.
        """
        with _discarding_results_on_error(task):
            self._finish_calls(task)
            if task.cache.bytes_max:
                self._in_loop(partial(task.evict, 0))  # forwards all cached changes
                self._finish_calls(task)  # these changes may have started further calls

        outputs, changes = task.effects.take()
        task.state.commit({})
        changelog = [Output(partition.topic, 0, key, value, time) for partition, key, value, time in changes]
        return [*map(Output._make, outputs), *changelog]

    @cached_property
    def _loop(self) -> asyncio.AbstractEventLoop:
        loop = asyncio.new_event_loop()
        finalize(self, loop.close)
        return loop

    def _in_loop(self, steps: Callable[[], object]) -> None:
        """Call steps inside a running event loop, as an application would.

        This matters because Django detects whether a loop is running.
        """

        async def call() -> None:
            steps()

        if has_running_loop():
            steps()
        else:
            self._loop.run_until_complete(call())

    def _finish_calls(self, task: StreamTask) -> None:
        """Run a task's asynchronous calls.

        The whole test uses a single event loop, so that the calls can share connections and locks.
        """
        if not task.pipeline.queue:
            return
        if not has_running_loop():
            self._loop.run_until_complete(finish_calls(task))
            return
        with ThreadPoolExecutor(1) as thread:  # a thread can only run one loop
            thread.submit(copy_context().run, self._loop.run_until_complete, finish_calls(task)).result()

    def query(
        self,
        table: Table[Key, Value] | GlobalTable[Key, Value] | ProcessorStore[Entries[Key, Value]],
        *,
        as_of_ms: int | None = None,
    ) -> StoreView[Key, Value]:
        store = store_name(self._topology, table)
        replicas = [Replica.of_task(task, store) for task in self._tasks if store in task.stores]
        return StoreView(lambda: replicas, self._topology, store, as_of_ms)

    def _append(self, output: Output) -> RawRecord:
        log = self.written[output.topic]
        record: RawRecord = ConsumerRecord(
            output.topic, 0, len(log), output.timestamp, output.key, output.value, tuple(output.headers)
        )
        log.append(without_writer(record))
        return log[-1]


@contextmanager
def _discarding_results_on_error(task: StreamTask) -> Iterator[None]:
    """Discard a failed record's results, so that the test can continue after the error."""
    try:
        yield
    except Exception:
        task.pipeline.queue.clear()
        task.pipeline.is_halted = False
        task.cache.clear()
        task.effects.take()
        raise
