"""Processes the records of one partition, without I/O."""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from functools import partial
from typing import Any, Literal, NamedTuple

from ottla.client.serde import RegistryError
from ottla.client.topic import UndecodableRecord
from ottla.link.consumer.record import RawRecord
from ottla.link.producer.murmur2 import key_hash
from ottla.model.ids import TopicPartition
from ottla.records.records import Header
from ottla.streams.failures import WrongResult
from ottla.streams.offset_metadata import OffsetMetadata
from ottla.streams.record_sizes import RECORD_BYTES_MAX, is_too_large
from ottla.streams.sources import decoded_timestamp, extract_timestamp, restore_if_decodable
from ottla.streams.state.expiring import ExpiringStore
from ottla.streams.state.key_value import log_nothing
from ottla.streams.state.subscriptions import Response
from ottla.streams.state.task_state import TaskState
from ottla.streams.state.window_keys import SessionSerde, WindowSerde
from ottla.streams.timers import TimerCallback, Timers
from ottla.streams.topology import (
    ChoosingSink,
    Node,
    Partitioner,
    Process,
    Processor,
    SavedTime,
    Sink,
    Source,
    Subtopology,
    Topology,
)
from ottla.streams.types import check_is_topic


class Output(NamedTuple):
    """A record to write. If `partition` is None, the key determines it."""

    topic: str
    partition: int | None
    key: bytes | None
    value: bytes | None
    timestamp: int
    headers: Sequence[Header] = ()
    partition_hash: int | None = None
    """Replaces the hash of the key: the partition is this number modulo the number of partitions."""


Change = tuple[TopicPartition, bytes, bytes | None, int]
"""A change of a store: its changelog, and key, value and timestamp of the record to write there."""


class Call(NamedTuple):
    """A call of an asynchronous step."""

    key: Any
    function: Callable[[], Awaitable[Any]]
    finish: Callable[[Any], None]
    """Continues with the result."""
    record: RawRecord | None
    """The record that caused the call. None if a timer has caused it."""


class Task:
    """One partition of a sub-topology, with its state.

    Its id is that of Kafka Streams, as in `0_3` for partition 3 of sub-topology 0.
    """

    def __init__(
        self,
        topology: Topology,
        subtopology: Subtopology,
        partition: int,
        now_ms: int,
        global_stores: Mapping[str, Any],
        state: TaskState,
        metadata: OffsetMetadata | None = None,
    ) -> None:
        """`now_ms` is the time by the wall clock. `global_stores` are those of global tables, by name.

        `metadata` was committed with the offsets at which the task continues.
        """
        self.id, self.partition = f"{subtopology.id}_{partition}", partition
        self.timers: dict[Literal["wall", "stream"], Timers] = {"wall": Timers(), "stream": Timers()}
        self._run_stream_timers = self.timers["stream"].run
        self.now_ms, self.headers = now_ms, tuple[Header, ...]()
        self._topology, self._metadata = topology, metadata or OffsetMetadata()
        self.saved_times = {name: SavedTime(ms) for name, ms in self._metadata.times.items()}
        """By name. Those of removed steps stay, like their state."""
        self._stream_time = self.saved_time("")
        """The latest timestamp of all records."""
        self.initial_stream_time_ms = self._stream_time.ms
        self._outputs: list[Output] = []
        self._changes: list[Change] = []
        self._calls: list[Call] = []
        self._record: RawRecord | None = None
        """The record that is being processed."""
        self.dropped_records = 0
        """How many records were late, lacked a key or value, or were skipped after an error."""
        self.state = state
        self.offsets: dict[TopicPartition, int] = {}
        """The next offset to process, for the inputs that have one. The caller of `process` updates it."""
        self.stores = {name: self._create_store(name) for name in subtopology.stores}
        self._expiring = [store for store in self.stores.values() if isinstance(store, ExpiringStore)]
        self.global_stores = global_stores
        self._started: dict[str, Process] = {}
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
        return self._metadata._replace(
            times={name: time.ms for name, time in self.saved_times.items()}
        ).encode()

    def process(self, record: RawRecord) -> None:
        """Process a record. Raises UndecodableRecord or an error of a step, without results in both cases."""
        decode_key, decode_value, extract, forward = self._sources[record.topic]
        outputs, changes, timestamp = len(self._outputs), len(self._changes), record.timestamp
        try:
            key, value = decode_key(record.key), decode_value(record.value)
        except RegistryError:
            raise
        except Exception as error:
            raise UndecodableRecord(
                record, f"Its key or value does not have the type of the Topic: {error}"
            ) from error
        if extract is not None:
            timestamp = extract_timestamp(extract, record, key, value)
        try:
            if timestamp > self._stream_time.ms:
                self._stream_time.ms = timestamp
                for store in self._expiring:
                    store.expire(timestamp)
            self._record, self.headers = record, record.headers
            forward(key, value, timestamp)
            self._record, self.headers = None, ()
            self._run_stream_timers(self._stream_time.ms)
            if self._topology.can_skip_records:
                self._check_sizes(outputs, changes)
        except Exception as error:
            self._discard(record, outputs, changes, error)
            raise

    def finish(self, call: Call, result: Callable[[], Any]) -> None:
        """Continue after an asynchronous step. `result` returns its result, or raises its error."""
        outputs, changes = len(self._outputs), len(self._changes)
        self._record, self.headers = call.record, () if call.record is None else call.record.headers
        try:
            call.finish(result())
            self._check_sizes(outputs, changes)
        except Exception as error:
            self._discard(call.record, outputs, changes, error)
            raise
        self._record, self.headers = None, ()

    def keep_in_table(self, record: RawRecord) -> None:
        """Apply a skipped record to the table that is a copy of its topic, as a restoration would."""
        if record.topic in self._decoded_tables:
            store, source = self._decoded_tables[record.topic]
            restore_if_decodable(self.stores[store], source, record)

    def _check_sizes(self, outputs: int, changes: int) -> None:
        """Raise WrongResult if a new result is too large. The arguments count the earlier results."""
        for topic, _, key, value, _, headers, _ in self._outputs[outputs:]:
            if is_too_large(key, value, headers):
                raise WrongResult(f"A result for the topic {topic} has more than {RECORD_BYTES_MAX} bytes")
        for changelog, key, value, _ in self._changes[changes:]:
            if is_too_large(key, value):
                raise WrongResult(f"A value for {changelog.topic} has more than {RECORD_BYTES_MAX} bytes")

    def _discard(self, record: RawRecord | None, outputs: int, changes: int, error: Exception) -> None:
        """Remove the results of a failed record, and add its place to the error.

        `outputs` and `changes` are the numbers of results before this record.
        """
        del self._outputs[outputs:], self._changes[changes:]
        self._record, self.headers = None, ()
        if record is not None:
            self._calls = [call for call in self._calls if call.record is not record]
            place = f"{record.topic}-{record.partition}, offset {record.offset}"
            error.add_note(f"Task {self.id} failed at {place}.")

    def advance(self, now_ms: int) -> None:
        """Call the timers that are due by the wall clock."""
        self.now_ms = now_ms
        self.timers["wall"].run(now_ms)

    def write(self, output: Output) -> None:
        """Add a record to the results."""
        self._outputs.append(output)

    def call(self, key: Any, function: Callable[[], Awaitable[Any]], finish: Callable[[Any], None]) -> None:
        self._calls.append(Call(key, function, finish, self._record))

    @property
    def has_calls(self) -> bool:
        return bool(self._calls)

    def take_calls(self) -> list[Call]:
        """Return the asynchronous calls since the last call of this method."""
        calls, self._calls = self._calls, []
        return calls

    def take_results(self) -> tuple[list[Output], list[Change]]:
        """Return the records to write and the changes of stores since the last call of this method."""
        results = self._outputs, self._changes
        self._outputs, self._changes = [], []
        return results

    def start(self, node: Node) -> Process:
        """Return the function that processes the records of a node."""
        if node.name not in self._started:
            assert not isinstance(node, Source), "sources have no parents"
            match node:
                case Sink():
                    process = self._write(node)
                case ChoosingSink():
                    process = self._write_to_chosen(node)
                case Processor():
                    process = node.start(_TaskContext(self, node))
            self._started[node.name] = process
        return self._started[node.name]

    def children(self, node: Node) -> list[Process]:
        return [self.start(child) for child in self._topology.children(node.name)]

    def child(self, name: str) -> Process:
        return self.start(self._topology.nodes[name])

    def _write(self, sink: Sink) -> Process:
        serialize_key, serialize_value = sink.key.serialize, sink.value.serialize
        topic = self._topology.topic(sink.topic)
        partitioner, new = _partitioner(sink, is_output=topic == sink.topic), tuple.__new__

        def write(key: Any, value: Any, timestamp: int) -> None:
            try:
                key_bytes, value_bytes = serialize_key(key), None if value is None else serialize_value(value)
            except (TypeError, ValueError, AttributeError) as error:
                raise WrongResult(f"A result for the topic {topic} can't be encoded: {error}") from error
            partition_hash = None if partitioner is None else partitioner(key, value)
            partition = value.partition if isinstance(value, Response) else None
            output = topic, partition, key_bytes, value_bytes, timestamp, self.headers, partition_hash
            self._outputs.append(new(Output, output))  # takes half the time of `Output(…)`

        return write

    def _write_to_chosen(self, sink: ChoosingSink) -> Process:
        sinks: dict[str, Process] = {}

        def write(key: Any, value: Any, timestamp: int) -> None:
            topic = sink.choose(key, value)
            if topic.name not in sinks:
                check_is_topic(topic)
                topic.register_blocking()
                chosen = Sink(sink.name, (), topic.name, topic.key, topic.value, sink.partitioner)
                sinks[topic.name] = self._write(chosen)
            sinks[topic.name](key, value, timestamp)

        return write

    def _create_store(self, name: str) -> Any:
        store = self._topology.stores[name]
        changelog = TopicPartition(self._topology.changelog(name), self.partition)
        log = partial(self._log, changelog) if store.source_topic is None else log_nothing
        return store.create(self.state.storage(name), log)

    def _log(self, changelog: TopicPartition, key: bytes, value: bytes | None, timestamp: int) -> None:
        self._changes.append((changelog, key, value, timestamp))


class _TaskContext:
    """The context of one node."""

    def __init__(self, task: Task, node: Node) -> None:
        self._task, self._node, self.partition = task, node, task.partition
        children = task.children(node)
        self.call, self.saved_time = task.call, task.saved_time
        self.forward = children[0] if len(children) == 1 else partial(_forward_to_all, children)

    def child(self, name: str) -> Process:
        return self._task.child(name)

    def store(self, name: str) -> Any:
        if name in self._task.global_stores:
            return self._task.global_stores[name]
        if name not in self._node.stores:
            raise ValueError(f"{self._node.name} has no store {name!r}. Pass the store to this step.")
        return self._task.stores[name]

    def drop(self) -> None:
        self._task.dropped_records += 1

    def headers(self) -> Sequence[Header]:
        return self._task.headers

    def set_headers(self, headers: Sequence[Header]) -> None:
        self._task.headers = tuple(headers)

    def call_every(self, interval_ms: int, function: TimerCallback, clock: Literal["wall", "stream"]) -> None:
        if clock == "wall":
            first_ms = self._task.now_ms + interval_ms
        else:  # the first multiple of the interval after the stream time at which the task started
            first_ms = (self._task.initial_stream_time_ms // interval_ms + 1) * interval_ms
        self._task.timers[clock].add(first_ms, interval_ms, function)


def _timestamp_of(extracting: Mapping[str, Source], record: RawRecord) -> int:
    source = extracting.get(record.topic)
    return record.timestamp if source is None else decoded_timestamp(source, record) or 0


def _partitioner(sink: Sink, *, is_output: bool) -> Partitioner | None:
    """Return the partitioner of a sink, or None if the producer uses the hash of the key."""
    if sink.partitioner is not None:
        return partial(_checked_partition, sink.topic, sink.partitioner)
    # In output topics, all windows of a key have the same partition. Repartition topics use the full key.
    if is_output and isinstance(sink.key, WindowSerde | SessionSerde):
        serialize = sink.key.key.serialize
        return lambda window, _: key_hash(serialize(window.key) or b"")
    return None


def _checked_partition(topic: str, partitioner: Callable[[Any, Any], object], key: Any, value: Any) -> int:
    number = partitioner(key, value)
    if not isinstance(number, int):
        raise WrongResult(f"The partitioner for the topic {topic} has returned {number!r} instead of an int")
    return number


def _forward_to_all(children: Sequence[Callable[..., None]], key: Any, value: Any, timestamp: int) -> None:
    for process in children:
        process(key, value, timestamp)
