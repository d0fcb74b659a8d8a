"""Processes the records of one partition, without I/O."""

from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from functools import partial
from typing import Any, Literal

from ottla.client.core.consumer.record import ConsumerRecord, RawRecord
from ottla.client.core.producer.batch import EncodedRecord
from ottla.client.invalid_data import describe_error
from ottla.client.serde import RegistryError
from ottla.client.topic import UndecodableRecord
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.records import Header
from ottla.streams.failures import Failure, SkipPolicy, place_of
from ottla.streams.offset_metadata import STREAM_TIME, OffsetMetadata
from ottla.streams.results import Call, Change
from ottla.streams.sinks import start_sink
from ottla.streams.sources import decoded_timestamp, extract_timestamp, restore_if_decodable
from ottla.streams.state.expiring import ExpiringStore
from ottla.streams.state.journal import Journal, Reloadable
from ottla.streams.state.key_value import log_nothing
from ottla.streams.state.task_state import TaskState
from ottla.streams.timers import Timer, TimerCallback, Timers
from ottla.streams.topology import (
    ChoosingSink,
    Node,
    Processor,
    RecordHandler,
    ReleaseHandler,
    SavedTime,
    Sink,
    Source,
    Subtopology,
    Topology,
)


class Task:
    """One partition of a sub-topology, with its state.

    Its id is that of Kafka Streams, as in `0_3` for partition 3 of sub-topology 0.
    """

    def __init__(
        self,
        topology: Topology,
        subtopology: Subtopology,
        *,
        partition: int,
        now_ms: int,
        global_stores: Mapping[str, Any],
        state: TaskState,
        skipper: SkipPolicy | None,
        metadata: OffsetMetadata | None = None,
    ) -> None:
        """`now_ms` is the time by the wall clock. `global_stores` are those of global tables, by name.

        Without a `skipper`, the task raises each error. `metadata` was committed with the offsets at which
        the task continues.
        """
        self.id, self.partition = f"{subtopology.id}_{partition}", partition
        self.timers: dict[Literal["wall", "stream"], Timers] = {"wall": Timers(), "stream": Timers()}
        self._stream_timers = self.timers["stream"]
        self.now_ms, self.headers = now_ms, tuple[Header, ...]()
        self._topology, self._metadata = topology, metadata or OffsetMetadata()
        self.saved_times = {name: SavedTime(ms) for name, ms in self._metadata.times.items()}
        """By name. Those of removed steps stay, like their state."""
        self._stream_time = self.saved_time(STREAM_TIME)
        """The latest timestamp of all records."""
        self.initial_stream_time_ms = self._stream_time.ms
        self._outputs: list[EncodedRecord] = []
        self._changes: list[Change] = []
        self._calls: list[Call] = []
        self._record = self._placeholder("", None, None)
        """The record that is being processed."""
        self.dropped_records = 0
        """How many records were late, lacked a key or value, or were skipped after an error."""
        self._skipper, self.state = skipper, state if skipper is None else Journal(state)
        self.offsets: dict[TopicPartition, int] = {}
        """The next offset to process, for the inputs that have one. The caller of `process` updates it."""
        self.stores = {name: self._create_store(name) for name in subtopology.stores}
        self._expiring = [store for store in self.stores.values() if isinstance(store, ExpiringStore)]
        self.global_stores = global_stores
        self._started: dict[str, RecordHandler] = {}
        self._sources = {
            topology.topic(topic): (node.key.deserialize, node.value.deserialize, node.timestamp, forward)
            for node in subtopology.nodes
            if isinstance(node, Source)
            for forward in [_TaskContext(self, node).forward]
            for topic in node.topics
        }
        self.is_global, self._decoded_tables = subtopology.is_global, topology.decoded_tables(subtopology)
        extracting = {topic: each for topic, each in subtopology.sources.items() if each.timestamp}
        self.timestamp_of = partial(_timestamp_of, extracting) if extracting else None
        """Returns the timestamp by which an input record is ordered. None if no input has an extractor."""

    def inputs(self) -> list[TopicPartition]:
        """Return the partitions that the task reads."""
        return [TopicPartition(topic, self.partition) for topic in self._sources]

    def changelogs(self) -> list[TopicPartition]:
        """Return the partitions from which its stores are restored. Some can be inputs."""
        return [TopicPartition(self._topology.changelog(name), self.partition) for name in self.stores]

    def versioned_changelogs(self) -> list[TopicPartition]:
        """Return the changelogs that need all changes of a key, not only the last one."""
        return [
            changelog
            for name, changelog in zip(self.stores, self.changelogs(), strict=True)
            if self._topology.stores[name].history_ms is not None
        ]

    def saved_time(self, name: str) -> SavedTime:
        return self.saved_times.setdefault(name, SavedTime(-1))

    def offset_metadata(self) -> str:
        """Return the metadata to commit with the current `offsets`."""
        return self._metadata._replace(times=self._times_ms()).encode()

    def _times_ms(self) -> dict[str, int]:
        return {name: time.ms for name, time in self.saved_times.items()}

    def process(self, records: Iterable[RawRecord], now_ms: int) -> None:
        """Process records. Raises UndecodableRecord or the error of a step, unless the record is skipped."""
        self.now_ms, timers, stream_time = now_ms, self._stream_timers, self._stream_time
        process = self._process if self._skipper is None else self._process_or_skip
        for record in records:
            self._record, self.headers = record, record.headers
            try:
                process(record)
            except Exception as error:
                self._add_failure_note(error)
                raise
            if timers.next_ms <= stream_time.ms:
                self.headers = ()
                timers.run(stream_time.ms)

    def _process(self, record: RawRecord) -> None:
        topic, _, _, timestamp, key_bytes, value_bytes, _, _, _, _ = record
        decode_key, decode_value, extract, forward = self._sources[topic]
        try:
            key, value = decode_key(key_bytes), decode_value(value_bytes)
        except RegistryError:
            raise
        except Exception as error:
            raise UndecodableRecord(
                record, f"Its key or value does not have the type of the Topic: {describe_error(error)}"
            ) from error
        if extract is not None:
            timestamp = extract_timestamp(extract, record, key, value)
        if timestamp > self._stream_time.ms:
            self._stream_time.ms = timestamp
            for store in self._expiring:
                store.expire(timestamp)
        forward(key, value, timestamp)

    def _process_or_skip(self, record: RawRecord) -> None:
        if not self._run_or_skip(partial(self._process, record)) and record.topic in self._decoded_tables:
            # A table that is restored from its topic gets the skipped record, as it would in a restoration.
            store, source = self._decoded_tables[record.topic]
            restore_if_decodable(self.stores[store], source, record)

    def finish(self, call: Call, result: Callable[[], Any]) -> bool:
        """Continue after an asynchronous step. `result` returns its result, or raises its error.

        Returns False if the record of the call is skipped.
        """
        self.headers = call.record.headers
        if self._run_for(call.record, lambda: call.finish(result())):
            return True
        self._calls = [each for each in self._calls if each.record is not call.record]
        return False

    def advance(self, now_ms: int) -> bool:
        """Call the timers that are due by the wall clock. Returns whether they have changed a saved time."""
        self.now_ms, self.headers, before = now_ms, (), self._times_ms()
        self.timers["wall"].run(now_ms)
        return self._times_ms() != before

    def isolate(self, step: str, release: ReleaseHandler) -> ReleaseHandler:
        """See `ProcessorContext.isolate`."""

        def isolated(key: bytes, value: bytes | None, *others: Any) -> None:
            self._run_for(self._placeholder(step, key, value), partial(release, key, value, *others))

        return release if self._skipper is None else isolated

    def run_timer(self, step: str, function: TimerCallback, now_ms: int) -> None:
        """Call a timer of a step. If it fails, it can be skipped like a record."""
        self._run_for(self._placeholder(step, None, None), partial(function, now_ms))

    def _placeholder(self, step: str, key: bytes | None, value: bytes | None) -> RawRecord:
        """Return the record that a `Failure` has for a timer or a held-back result."""
        return ConsumerRecord(step, self.partition, -1, self.now_ms, key, value, self.headers)

    def _run_for(self, record: RawRecord, work: Callable[[], object]) -> bool:
        """Call `_run_or_skip` with `record` as the current record."""
        outer, self._record = self._record, record
        try:
            return self._run_or_skip(work)
        except Exception as error:
            self._add_failure_note(error)
            raise
        finally:
            self._record = outer

    def _run_or_skip(self, work: Callable[[], object]) -> bool:
        """Call `work`. If it fails and the current record is skipped, undo its effects and return False."""
        if self._skipper is None:
            work()
            return True
        assert isinstance(self.state, Journal), "a task that can skip records has a journal"
        outputs, changes, calls = len(self._outputs), len(self._changes), len(self._calls)
        savepoint, times = self.state.savepoint(), [(time, time.ms) for time in self.saved_times.values()]
        try:
            work()
            self._skipper.check_results(self._outputs[outputs:], self._changes[changes:], self.now_ms)
        except Exception as error:
            del self._outputs[outputs:], self._changes[changes:], self._calls[calls:]
            self.state.undo(savepoint)
            for time, before_ms in times:
                time.ms = before_ms
            for store in self.stores.values():
                if isinstance(store, Reloadable):
                    store.reload()
            failure = Failure(self._record, error)
            if not self._skipper.should_skip(failure):
                raise
            self._outputs += self._skipper.report(failure, self.now_ms, is_global=self.is_global)
            self.dropped_records += 1
            return False
        return True

    def current_record(self) -> RawRecord:
        return self._record

    def write_dead_letter(self, error: Exception) -> None:
        """See `ProcessorContext.write_dead_letter`."""
        assert self._skipper is not None, "an application with a dead-letter topic can skip records"
        self._outputs += self._skipper.report(Failure(self._record, error), self.now_ms, is_global=False)

    def _add_failure_note(self, error: Exception) -> None:
        if not isinstance(error, UndecodableRecord):  # its message already names partition and offset
            error.add_note(f"Task {self.id} failed at {place_of(self._record)}.")

    def call(self, key: Any, function: Callable[[], Awaitable[Any]], finish: Callable[[Any], None]) -> None:
        self._calls.append(Call(key, function, finish, self._record))

    @property
    def has_calls(self) -> bool:
        return bool(self._calls)

    def take_calls(self) -> list[Call]:
        """Return the asynchronous calls since the last call of this method."""
        calls, self._calls = self._calls, []
        return calls

    def take_results(self) -> tuple[list[EncodedRecord], list[Change]]:
        """Return the records to write and the changes of stores since the last call of this method."""
        results = self._outputs.copy(), self._changes.copy()
        del self._outputs[:], self._changes[:]  # in place: sinks and stores append to these lists
        return results

    def start(self, node: Node) -> RecordHandler:
        """Return the function that processes the records of a node."""
        if node.name not in self._started:
            assert not isinstance(node, Source), "sources have no parents"
            match node:
                case Sink() | ChoosingSink():
                    process = start_sink(node, self._topology, self, self._outputs.append)
                case Processor():
                    process = node.start(_TaskContext(self, node))
            self._started[node.name] = process
        return self._started[node.name]

    def children(self, node: Node, *, for_late_records: bool = False) -> list[RecordHandler]:
        """Return the functions that get the results of a node, or its late records."""
        return [
            self.start(child)
            for child in self._topology.children(node.name)
            if (isinstance(child, Processor) and child.gets_late_records) == for_late_records
        ]

    def child(self, name: str) -> RecordHandler:
        return self.start(self._topology.nodes[name])

    def _create_store(self, name: str) -> Any:
        store = self._topology.stores[name]
        changelog = TopicPartition(self._topology.changelog(name), self.partition)
        add = self._changes.append

        def log(key: bytes, value: bytes | None, timestamp: int) -> None:
            add((changelog, key, value, timestamp))

        return store.create(self.state.storage(name), log if store.source_topic is None else log_nothing)


class _TaskContext:
    """The context of one node."""

    def __init__(self, task: Task, node: Node) -> None:
        self._task, self._node, self.partition = task, node, task.partition
        children = task.children(node)
        self.call, self.saved_time = task.call, task.saved_time
        self._name = next(iter(node.stores), node.name)
        """For failures. Users know the names of their stores, but not the generated names of steps."""
        self.isolate = partial(task.isolate, self._name)
        self.forward = children[0] if len(children) == 1 else partial(_forward_to_all, children)
        self.record = task.current_record
        late_steps = task.children(node, for_late_records=True)
        self.pass_late: RecordHandler = partial(_forward_to_all, late_steps)
        self.has_late_step, self.write_dead_letter = bool(late_steps), task.write_dead_letter

    def child(self, name: str) -> RecordHandler:
        return self._task.child(name)

    def store(self, name: str) -> Any:
        if name in self._task.global_stores:
            return self._task.global_stores[name]
        if name not in self._node.stores:
            raise ValueError(
                f"{self._node.name} has no store {name!r}. Pass the store or its table to this step."
            )
        return self._task.stores[name]

    def drop(self) -> None:
        self._task.dropped_records += 1

    def headers(self) -> Sequence[Header]:
        return self._task.headers

    def set_headers(self, headers: Sequence[Header]) -> None:
        self._task.headers = tuple(headers)

    def call_every(
        self, interval_ms: int, function: TimerCallback, clock: Literal["wall", "stream"]
    ) -> Timer:
        if clock == "wall":
            first_ms = self._task.now_ms + interval_ms
        else:  # the first multiple of the interval after the stream time at which the task started
            first_ms = (self._task.initial_stream_time_ms // interval_ms + 1) * interval_ms
        return self._task.timers[clock].add(
            first_ms, interval_ms, partial(self._task.run_timer, self._name, function)
        )


def _timestamp_of(extracting: Mapping[str, Source], record: RawRecord) -> int:
    source = extracting.get(record.topic)
    return record.timestamp if source is None else decoded_timestamp(source, record) or 0


def _forward_to_all(children: Sequence[Callable[..., None]], key: Any, value: Any, timestamp: int) -> None:
    for process in children:
        process(key, value, timestamp)
