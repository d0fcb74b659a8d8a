"""Processes the records of one partition, without I/O."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from itertools import groupby
from typing import Any, Literal, NoReturn

from ottla.client.core.consumer.record import ConsumerRecord, RawRecord
from ottla.client.core.dead_letter import ReplayObstacle
from ottla.client.core.producer.batch import EncodedRecord
from ottla.client.serdes.invalid_data import describe_error
from ottla.client.serdes.schema_ids import ids_from_headers
from ottla.client.serdes.serde import RegistryError
from ottla.client.topic import UndecodableRecord
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.records import Header
from ottla.streams.processors.idling import IdleTimers
from ottla.streams.state.expiring import ExpiringStore
from ottla.streams.state.journal import Journal, Reloadable
from ottla.streams.state.key_value import log_nothing
from ottla.streams.state.task_state import TaskState
from ottla.streams.tasks.lanes import Lanes
from ottla.streams.tasks.pipeline import Pipeline, QueuedWork
from ottla.streams.tasks.record_cache import RECORD_CACHE, RecordCache
from ottla.streams.tasks.repeats import Repeats, Successes
from ottla.streams.tasks.sinks import start_sink
from ottla.streams.tasks.sources import (
    NO_TIMESTAMP,
    decoded_timestamp,
    extract_timestamp,
    restore_if_decodable,
)
from ottla.streams.tasks.task_context import TaskContext
from ottla.streams.topology.failures import (
    IN_EVENT_LOOP,
    Failure,
    LateRecord,
    Position,
    SkipPolicy,
    place_of,
    position_of,
    refuses_event_loop,
    run_steps,
)
from ottla.streams.topology.graph import (
    ChoosingSink,
    Node,
    Processor,
    RecordHandler,
    ReleaseHandler,
    SavedTime,
    Sink,
    Source,
    Subtopology,
    TimestampExtractor,
    Topology,
)
from ottla.streams.topology.offset_metadata import STREAM_TIME, OffsetMetadata
from ottla.streams.topology.results import ChangelogEntry
from ottla.streams.topology.stored_types import open_checked
from ottla.streams.topology.timers import TimerCallback, Timers

_Decoder = Callable[[bytes | None], Any]
_StartedSource = tuple[_Decoder, _Decoder, TimestampExtractor | None, RecordHandler, tuple[str, ...]]
"""The decoders of key and value, the extractor of timestamps, the handler of records, and `id_headers`."""


class StreamTask:
    """One partition of a sub-topology, with its state.

    Task ids have the same form as in Kafka Streams, such as `0_3` for partition 3 of sub-topology 0.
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
        successes: Mapping[Position, Successes] | None = None,
    ) -> None:
        """`now_ms` is the time by the wall clock.

        `global_stores` are the stores of global tables, by name.

        Without a `skipper`, the task raises each error. `metadata` was committed with the offsets at which
        the task continues. `successes` are those of the attempts that have failed.
        """
        self.id = f"{subtopology.id}_{partition}"
        self.partition = partition
        self.timers: dict[Literal["wall", "stream"], Timers] = {"wall": Timers(), "stream": Timers()}
        self._stream_timers = self.timers["stream"]
        self.idle_timers = IdleTimers()
        self.subtopology = subtopology
        self.pipeline: Pipeline = Pipeline(topology, subtopology, self)
        self.now_ms = now_ms
        self.headers: tuple[Header, ...] = ()
        self.topology = topology
        self._metadata = metadata or OffsetMetadata()
        self.saved_times = {name: SavedTime(ms) for name, ms in self._metadata.times.items()}
        """The saved times by name. The times of removed steps are kept, like their state."""
        self._stream_time = self.saved_time(STREAM_TIME)
        """The latest timestamp of all records."""
        self._stream_timers.handled_ms = self._stream_time.ms
        self._outputs: list[EncodedRecord] = []
        self._changes: list[ChangelogEntry] = []
        self.cache = RecordCache(self)
        self.repeats = Repeats({} if successes is None else successes)
        self.record: RawRecord = self._placeholder("", None, None)
        """The record that is being processed."""
        self.failure: Failure | None = None
        """The last error that this task has raised, with its record."""
        self.dropped_records = 0
        """How many records were late, lacked a key or value, or were skipped after an error."""
        self.lost_records = 0
        """How many records were late for a step that neither keeps them nor says `late="drop"`."""
        self._skipper = skipper
        self.state = state if skipper is None else Journal(state)
        self.offsets: dict[TopicPartition, int] = {}
        """The next offset to process, for each input whose offset is known.

        The caller of `process` updates it.
        """
        self.must_commit = False
        """Whether the initial `offsets` must be committed even if no record arrives."""
        self.absent_inputs: frozenset[TopicPartition] = frozenset()
        """The partitions that the task would read if their topics had more partitions."""
        self.stores = {name: self._create_store(name) for name in subtopology.stores}
        self._connect_joined_windows()
        self._expirations = self._connect_expirations()
        self.global_stores = global_stores
        self._started: dict[str, RecordHandler] = {}
        self._sources = self._start_sources()
        self.lanes = {TopicPartition(topic, partition): Lanes() for topic in self._sources}
        self.is_global = subtopology.is_global
        self._decoded_tables = topology.decoded_tables(subtopology)
        extracting = {topic: source for topic, source in subtopology.sources.items() if source.timestamp}
        self.timestamp_of = partial(self._timestamp_of, extracting) if extracting else None
        """Returns the timestamp by which an input record is ordered. None if no input has an extractor."""

    def _connect_joined_windows(self) -> None:
        for name, store in self.stores.items():
            if joined := self.topology.stores[name].joined:
                store.segments.joined = [self.stores[other].segments for other in joined]

    def _connect_expirations(self) -> list[Callable[[int], None]]:
        """Return the functions that delete expired keys when the stream time advances."""
        return [
            self.pipeline.connect(0, self.pipeline.stage_of_store(name), store.expire)
            for name, store in self.stores.items()
            if isinstance(store, ExpiringStore)
        ]

    def _start_sources(self) -> dict[str, _StartedSource]:
        """Start all steps, and return the sources by topic."""
        started: dict[str, _StartedSource] = {}
        for node in self.subtopology.nodes:
            if isinstance(node, Source):
                forward = TaskContext(self, node).forward
                source = (
                    node.key.deserialize,
                    node.value.deserialize,
                    node.timestamp,
                    forward,
                    node.id_headers,
                )
                started |= dict.fromkeys(map(self.topology.topic, node.topics), source)
        return started

    def inputs(self) -> list[TopicPartition]:
        """Return the partitions that the task reads."""
        partitions = (TopicPartition(topic, self.partition) for topic in self._sources)
        return [partition for partition in partitions if partition not in self.absent_inputs]

    def give_up(self, failure: Failure) -> bool:
        """Return whether the task goes on after this failure, unless the error handler objects."""
        return self._skipper is not None and self._skipper.give_up(failure)

    def given_up(self, record: RawRecord) -> Exception | None:
        """Return the error with which a record must be skipped, without a call of its steps."""
        return None if self._skipper is None else self._skipper.given_up(record)

    def _timestamp_of(self, extracting: Mapping[str, Source], record: RawRecord) -> int:
        source = extracting.get(record.topic)
        if source is None:
            return record.timestamp
        try:
            return 0 if self.given_up(record) is not None else decoded_timestamp(source, record) or 0
        except RegistryError as error:
            self.fail(record, error)

    def changelogs(self) -> list[TopicPartition]:
        """Return the partitions from which the stores are restored. These can include input partitions."""
        return [TopicPartition(self.topology.changelog(name), self.partition) for name in self.stores]

    def versioned_changelogs(self) -> list[TopicPartition]:
        """Return the changelogs that need all changes of a key, not only the last one."""
        return [
            changelog
            for name, changelog in zip(self.stores, self.changelogs(), strict=True)
            if self.topology.stores[name].history_ms is not None
        ]

    def saved_time(self, name: str) -> SavedTime:
        return self.saved_times.setdefault(name, SavedTime(-1))

    def offset_metadata(self) -> OffsetMetadata:
        """Return the metadata to commit with the current `offsets`."""
        return self._metadata._replace(times=self._times_ms())

    def _times_ms(self) -> dict[str, int]:
        return {name: time.ms for name, time in self.saved_times.items()}

    def process(self, records: Iterable[RawRecord], now_ms: int) -> None:
        """Process records. Raises UndecodableRecord or the error of a step, unless the record is skipped.

        With asynchronous steps, this is only the first stage. `finish_calls` runs the later stages.
        """
        self.now_ms = now_ms
        timers = self._stream_timers
        stream_time = self._stream_time
        process = self._process if self._skipper is None else self._process_or_skip
        timer_stage = self.pipeline.timer_stage
        run_timers = self.pipeline.connect(0, timer_stage, timers.run)
        for record in records:
            self.record = record
            self.headers = record.headers
            try:
                process(record)
            except Exception as error:
                self._note_failure(error)
                raise
            if timer_stage or timers.next_ms <= stream_time.ms:  # a later stage can still add timers
                self.headers = ()
                run_timers(stream_time.ms)
            else:
                timers.handled_ms = stream_time.ms

    def _process(self, record: RawRecord) -> None:
        topic, _, _, timestamp, key_bytes, value_bytes, _, _, _, _, _, _ = record
        decode_key, decode_value, extract, forward, id_headers = self._sources[topic]
        if id_headers and record.headers:
            _, _, _, _, key_bytes, value_bytes, self.headers, *_ = ids_from_headers(record, id_headers)
        try:
            key = decode_key(key_bytes)
            value = decode_value(value_bytes)
        except RegistryError:
            raise
        except Exception as error:
            raise UndecodableRecord(
                record, f"Its key or value does not have the type of the Topic: {describe_error(error)}"
            ) from error
        if extract is not None:
            timestamp = extract_timestamp(extract, record, key, value)
        elif timestamp < 0 and not self.is_global:
            raise UndecodableRecord(record, NO_TIMESTAMP)
        if timestamp > self._stream_time.ms:
            self._stream_time.ms = timestamp
            for expire in self._expirations:
                expire(timestamp)
        forward(key, value, timestamp)

    def _process_or_skip(self, record: RawRecord) -> None:
        work = self._unless_given_up(record, partial(self._process, record))
        if not self._run_or_skip(work) and record.topic in self._decoded_tables:
            # A table that is restored from its topic gets the skipped record, as it would in a restoration.
            store, source = self._decoded_tables[record.topic]
            restore_if_decodable(self.stores[store], source, record)

    def _unless_given_up(self, record: RawRecord, work: Callable[[], object]) -> Callable[[], object]:
        error = self.given_up(record)
        return work if error is None else partial(_raise, error)

    def run_next_stage(self) -> None:
        """Run the queued work of the earliest stage, after its calls have ended. Raises like `process`."""
        pipeline = self.pipeline
        skipped = set[int]()
        stage = pipeline.next_stage()
        queue = pipeline.queue
        pipeline.queue = []
        if stage == pipeline.final_stage:  # only dead letters are left
            for work in queue:
                work.run()
            return
        for record_id, same_record in groupby(queue, lambda work: id(work.record)):
            works = list(same_record)
            if record_id not in skipped and not self._run_for(
                works[0].record, partial(self._run, works, stage)
            ):
                skipped.add(record_id)
        pipeline.queue = [work for work in pipeline.queue if id(work.record) not in skipped]

    def _run(self, works: Iterable[QueuedWork], stage: int) -> None:
        for work in works:
            if work.stage == stage:
                self.headers = work.headers
                work.run()
            else:
                self.pipeline.queue.append(work)

    def advance(self, now_ms: int, caught_up_ms: int | None = None) -> bool:
        """Call the timers that are due by the wall clock. Returns whether they have changed a saved time.

        Idle timers need `caught_up_ms`: the task has processed all records from before this time.
        """
        before = self._times_ms()
        self.now_ms = now_ms
        self.headers = ()
        self.timers["wall"].run(now_ms)
        if caught_up_ms is not None:
            self.idle_timers.run(now_ms, caught_up_ms)
        return self._times_ms() != before

    def evict(self, bytes_max: int) -> None:
        """Forward cached changes until the cache has at most `bytes_max`. `finish_calls` must follow.

        A change that fails is never skipped, because the records that have caused it can't be undone. The
        caller can process these records again without the cache.
        """
        self._run_for(self._placeholder(RECORD_CACHE, None, None), partial(self.cache.evict, bytes_max))

    def isolate(self, step: str, release: ReleaseHandler) -> ReleaseHandler:
        """See `ProcessorContext.isolate`."""

        def isolated(key: bytes, value: bytes | None, *others: Any) -> None:
            self._run_alone(self._placeholder(step, key, value), partial(release, key, value, *others))

        return isolated

    def run_timer(self, step: str, function: TimerCallback, now_ms: int) -> None:
        """Call a timer of a step. If it fails, it is retried and skipped like a record."""
        self._run_alone(self._placeholder(step, None, None), partial(function, now_ms))

    def run_idle_timer(self, step: str, function: TimerCallback, now_ms: int) -> None:
        """Like `run_timer`, but the step's position is only passed when the timer releases its results."""
        self._run_for(self._placeholder(step, None, None), partial(function, now_ms))

    def _run_alone(self, placeholder: RawRecord, work: Callable[[], object]) -> None:
        self.repeats.passed.add(position_of(placeholder))
        self._run_for(placeholder, self._unless_given_up(placeholder, work))

    def without_repeats(self, step: str, forward: Callable[..., None]) -> Callable[..., None]:
        """Wrap `forward`, so that a retry writes its earlier results instead of calling the later steps.

        This needs steps that have no other effect in the task. Asynchronous calls are remembered one by one.
        The steps can read tables, so their results only hold while the task's offsets are the same.
        """
        repeats = self.repeats

        def forward_once(*arguments: Any) -> None:
            slot = None
            if repeats.successes:
                offsets = repr(sorted(self.offsets.items()))
                slot = repeats.slot(self.record, step, offsets, self.headers, *arguments)
            if slot is None:
                forward(*arguments)
            elif slot.id in slot.results:
                self._outputs += slot.results[slot.id]
            else:
                outputs = len(self._outputs)
                effects = self._other_effects()
                forward(*arguments)
                if self._other_effects() == effects:
                    slot.results[slot.id] = self._outputs[outputs:]

        return forward_once

    def _other_effects(self) -> object:
        return len(self._changes), len(self.pipeline.queue), len(self.cache.added), self._times_ms()

    def _placeholder(self, step: str, key: bytes | None, value: bytes | None) -> RawRecord:
        """Return a placeholder record for the `Failure` of a timer or of a held-back result."""
        return ConsumerRecord(step, self.partition, -1, self.now_ms, key, value, self.headers)

    def _run_for(self, record: RawRecord, work: Callable[[], object]) -> bool:
        """Call `_run_or_skip` with `record` as the current record."""
        outer = self.record
        self.record = record
        try:
            return self._run_or_skip(work)
        except Exception as error:
            self._note_failure(error)
            raise
        finally:
            self.record = outer

    def _run_or_skip(self, work: Callable[[], object]) -> bool:
        """Call `work`. If it fails and the current record is skipped, undo its effects and return False."""
        if self._skipper is None:
            work()
            return True
        assert isinstance(self.state, Journal), "a task that can skip records has a journal"
        outputs = len(self._outputs)
        changes = len(self._changes)
        queued = len(self.pipeline.queue)
        cached = len(self.cache.added)
        savepoint = self.state.savepoint()
        times = [(time, time.ms) for time in self.saved_times.values()]
        try:
            run_steps(work)
            self._skipper.check_results(self._outputs[outputs:], self._changes[changes:], self.now_ms)
        except Exception as error:
            del self._outputs[outputs:], self._changes[changes:], self.pipeline.queue[queued:]
            del self.cache.added[cached:]
            self.state.undo(savepoint)
            for time, before_ms in times:
                time.ms = before_ms
            for store in self.stores.values():
                if isinstance(store, Reloadable):
                    store.reload()
            failure = Failure(self.record, error)
            is_own = self.record.topic != RECORD_CACHE and not self._is_noted(error)
            if not (is_own and self._skipper.should_skip(failure)):
                raise
            self._write_dead_letters(
                self._skipper.report(
                    failure, self.now_ms, is_global=self.is_global, obstacle=self._replay_obstacle(error)
                )
            )
            self.dropped_records += 1
            return False
        return True

    def _replay_obstacle(self, error: Exception) -> ReplayObstacle | None:
        """Return why the current record, which is skipped, must not be processed again later."""
        if self.record.offset < 0:
            return ReplayObstacle.NO_INPUT
        if self.record.topic in self._decoded_tables:
            return ReplayObstacle.TABLE
        has_begun = not (isinstance(error, UndecodableRecord) or self.given_up(self.record) is not None)
        if self.pipeline.keeps_early_effects and has_begun:
            return ReplayObstacle.PARTLY_PROCESSED
        return None

    def report_late(self, step: str) -> None:
        """Make a dead letter of the current record, or count it as lost. Its other results stand."""
        if self._skipper is None or not self.topology.has_dead_letter_topic:
            self.lost_records += 1
            return
        failure = Failure(self.record, LateRecord(f"The record is too late for {step}."))
        obstacle = ReplayObstacle.PARTLY_PROCESSED
        self._write_dead_letters(
            self._skipper.report(failure, self.now_ms, is_global=False, obstacle=obstacle)
        )

    def _write_dead_letters(self, letters: Sequence[EncodedRecord]) -> None:
        """Add dead letters to the results. They keep the order of their records, whichever stage fails."""
        write = partial(self._outputs.extend, letters)
        if stage := self.pipeline.final_stage:
            own_record = self._placeholder("", None, None)  # the work of the skipped record is discarded
            self.pipeline.queue.append(QueuedWork(stage, own_record, (), write, None))
        else:
            write()

    def fail(self, record: RawRecord, error: Exception) -> NoReturn:
        """Raise an error that `record` has caused outside of `process`, and make it the task's `failure`."""
        self.record = record
        self._note_failure(error)
        raise error

    def _is_noted(self, error: Exception) -> bool:
        """Return whether the error belongs to a timer or a result that the current record has released."""
        return self.failure is not None and self.failure.error is error and self.failure.record.offset < 0

    def _note_failure(self, error: Exception) -> None:
        if self._is_noted(error):
            return
        self.failure = Failure(self.record, error)
        if refuses_event_loop(error):
            error.add_note(IN_EVENT_LOOP)
        if not isinstance(error, UndecodableRecord):  # its message already names partition and offset
            error.add_note(f"Task {self.id} failed at {place_of(self.record)}.")

    def take_results(self) -> tuple[list[EncodedRecord], list[ChangelogEntry]]:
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
                    process = start_sink(node, self.topology, self, self._outputs.append)
                case Processor():
                    process = node.start(TaskContext(self, node))
            self._started[node.name] = process
        return self._started[node.name]

    def children(self, node: Node, *, for_late_records: bool = False) -> list[Node]:
        """Return the nodes that get the results of a node, or its late records."""
        return [
            child
            for child in self.topology.children(node.name)
            if (isinstance(child, Processor) and child.gets_late_records) == for_late_records
        ]

    def child(self, parent: Node, name: str) -> RecordHandler:
        stages = self.pipeline.stages
        return self.pipeline.connect(stages[parent.name], stages[name], self.start(self.topology.nodes[name]))

    def _create_store(self, name: str) -> Any:
        store = self.topology.stores[name]
        changelog = TopicPartition(self.topology.changelog(name), self.partition)
        add = self._changes.append

        def log(key: bytes, value: bytes | None, timestamp: int) -> None:
            add((changelog, key, value, timestamp))

        return open_checked(
            store, self.state.storage(name), log if store.source_topic is None else log_nothing
        )


def _raise(error: Exception) -> NoReturn:
    raise error
