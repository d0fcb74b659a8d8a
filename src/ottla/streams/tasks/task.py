"""The `StreamTask` class, which processes one partition's records without doing any I/O."""

from collections.abc import Callable, Iterable, Mapping
from functools import partial
from typing import Any

from ottla.client.core.consumer.record import RawRecord
from ottla.client.serdes.invalid_data import describe_error
from ottla.client.serdes.schema_ids import move_ids_from_headers
from ottla.client.serdes.serde import RegistryError
from ottla.client.topic import UndecodableRecord
from ottla.protocol.ids import TopicPartition
from ottla.streams.processors.idling import CaughtUp
from ottla.streams.state.backends.journal import Journal
from ottla.streams.state.backends.task_state import TaskState
from ottla.streams.state.stores.expiring import ExpiringStore
from ottla.streams.tasks.backfills import Backfills
from ottla.streams.tasks.call_memo import CallMemo, CompletedCalls
from ottla.streams.tasks.clock import TaskClock
from ottla.streams.tasks.effects import Effects
from ottla.streams.tasks.lanes import Lanes
from ottla.streams.tasks.pipeline import Pipeline
from ottla.streams.tasks.record_cache import RecordCache
from ottla.streams.tasks.sources import (
    NO_TIMESTAMP,
    decoded_timestamp,
    extract_timestamp,
    restore_if_decodable,
)
from ottla.streams.tasks.task_context import Steps, TaskContext
from ottla.streams.tasks.work_runner import WorkRunner
from ottla.streams.topology.failures import SkipPolicy
from ottla.streams.topology.graph import RecordHandler, Source, Subtopology, TimestampExtractor, Topology
from ottla.streams.topology.offset_metadata import OffsetMetadata
from ottla.streams.topology.ordering import tables_first
from ottla.streams.topology.stored_formats import empty_state_advice
from ottla.streams.topology.work import CacheFlush, Position, TaskActivity

_Decoder = Callable[[bytes | None], Any]
_StartedSource = tuple[_Decoder, _Decoder, TimestampExtractor | None, RecordHandler, tuple[str, ...]]
"""A tuple of (key decoder, value decoder, timestamp extractor, record handler, `id_headers`)."""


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
        successes: Mapping[Position, CompletedCalls] | None = None,
    ) -> None:
        """Create the task and start its steps.

        Args:
            now_ms: The current wall-clock time.
            global_stores: The global tables' stores, by name.
            skipper: Decides which failed records to skip. Without one, the task raises every error.
            metadata: The metadata that was committed with the offsets that the task resumes from.
            successes: The calls that succeeded during earlier, failed attempts.
        """
        self.id = f"{subtopology.id}_{partition}"
        self.partition = partition
        self.topology = topology
        self.subtopology = subtopology
        self._metadata = metadata or OffsetMetadata()

        self.clock = TaskClock(now_ms, self._metadata)
        self.current = TaskActivity(partition, CacheFlush(partition))
        self.pipeline = Pipeline(topology, subtopology, self.current)
        self.cache = RecordCache(self.current)
        self.memo = CallMemo({} if successes is None else successes)
        self.effects = Effects(
            state if skipper is None else Journal(state), self.clock, self.pipeline, self.cache
        )
        self.runner = WorkRunner(
            topology,
            subtopology,
            current=self.current,
            effects=self.effects,
            pipeline=self.pipeline,
            clock=self.clock,
            skipper=skipper,
        )

        self.backfills = Backfills()
        self._open_stores()
        self._expirations = self._connect_expirations()
        self._sources = self._start_sources(Steps(self, global_stores))
        self.clock.wall_timers.select_saved_timers()
        self._decoded_tables = topology.decoded_tables(subtopology)

        self.lanes = {
            TopicPartition(topic, partition): Lanes() for topic in tables_first(topology, self._sources)
        }
        """The fetched records for each input partition that exists. On a timestamp tie, the earlier input
        goes first."""
        self.offsets: dict[TopicPartition, int] = {}
        """The first unprocessed offset, for each input whose offset is known.

        The caller of `process` is responsible for updating this.
        """
        self.must_commit = False
        """Whether the initial `offsets` must be committed even if no record arrives."""

    def _open_stores(self) -> None:
        for name, changelog in zip(self.subtopology.stores, self.changelogs(), strict=True):
            advice = empty_state_advice(self.topology, name)
            self.effects.open_store(self.topology.stores[name], changelog, advice)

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

    def _start_sources(self, steps: Steps) -> dict[str, _StartedSource]:
        """Start all steps, and return the sources by topic."""
        started: dict[str, _StartedSource] = {}
        for node in self.subtopology.nodes:
            if isinstance(node, Source):
                forward = TaskContext(steps, node).forward
                source = (
                    node.key.deserialize,
                    node.value.deserialize,
                    node.timestamp,
                    forward,
                    node.id_headers,
                )
                started |= dict.fromkeys(map(self.topology.topic, node.topics), source)
        return started

    @property
    def stores(self) -> Mapping[str, Any]:
        return self.effects.stores

    @property
    def state(self) -> TaskState:
        return self.effects.state

    def inputs(self) -> list[TopicPartition]:
        """Return the partitions that the task reads."""
        return list(self.lanes)

    def absent_inputs(self) -> list[TopicPartition]:
        """Return the partitions that the task would read if their topics had more partitions."""
        partitions = (TopicPartition(topic, self.partition) for topic in self._sources)
        return [partition for partition in partitions if partition not in self.lanes]

    def changelogs(self) -> list[TopicPartition]:
        """Return the partitions from which the stores are restored. These can include input partitions."""
        return [
            TopicPartition(self.topology.changelog(name), self.partition) for name in self.subtopology.stores
        ]

    def versioned_changelogs(self) -> list[TopicPartition]:
        """Return the changelogs that need every change to a key, not just the last one."""
        return [
            changelog
            for name, changelog in zip(self.stores, self.changelogs(), strict=True)
            if self.topology.stores[name].history_ms is not None
        ]

    def offset_metadata(self) -> OffsetMetadata:
        """Return the metadata to commit with the current `offsets`."""
        clock = self.clock
        return self._metadata._replace(
            times=clock.saved_ms(),
            held_ms=clock.idle_timers.held_ms(),
            due_ms=clock.wall_timers.due_ms(),
            timer_ms=clock.wall_timers.time_ms if clock.wall_timers else None,
        )

    def timestamp_function(self) -> Callable[[RawRecord], int] | None:
        """Return a function that gives the timestamp by which each record is merged.

        Return None if the task's sources don't have a timestamp extractor.
        """
        extracting = {topic: source for topic, source in self.subtopology.sources.items() if source.timestamp}

        def timestamp_of(record: RawRecord) -> int:
            if (source := extracting.get(record.topic)) is None:
                return record.timestamp
            try:
                if self.runner.given_up(record) is not None:
                    return 0
                return decoded_timestamp(source, record) or 0
            except RegistryError as error:
                self.runner.fail(record, error)

        return timestamp_of if extracting else None

    def process(self, records: Iterable[RawRecord], now_ms: int) -> None:
        """Process records, raising UndecodableRecord or a step's error unless the record is skipped.

        With asynchronous steps, this runs only the first stage, and `finish_calls` runs the rest.
        """
        self.clock.move_to(now_ms)
        current = self.current
        timers = self.clock.stream_timers
        stream_time = self.clock.stream_time
        can_skip = self.runner.skipper is not None
        timer_stage = self.pipeline.timer_stage
        run_timers = self.pipeline.connect(0, timer_stage, timers.run)

        for record in records:
            current.work = record
            current.headers = record.headers
            if can_skip:
                self._process_or_skip(record)
            else:
                try:  # inline `runner.run`: the call adds 10% to a simple record's cost
                    self._process(record)
                except Exception as error:
                    self.runner.record_failure(record, error)
                    raise

            if timer_stage or timers.next_ms <= stream_time.ms:  # a later stage may still reschedule timers
                current.headers = ()
                run_timers(stream_time.ms)

    def _process(self, record: RawRecord) -> None:
        decode_key, decode_value, extract, forward, id_headers = self._sources[record.topic]
        encoded = record
        if id_headers and record.headers:
            encoded = move_ids_from_headers(record, id_headers)
            self.current.headers = encoded.headers

        try:
            key = decode_key(encoded.key)
            value = decode_value(encoded.value)
        except RegistryError:
            raise
        except Exception as error:
            raise UndecodableRecord(
                record, f"Its key or value does not match the Topic's type: {describe_error(error)}"
            ) from error

        timestamp = record.timestamp
        if extract is not None:
            timestamp = extract_timestamp(extract, record, key, value)
        elif timestamp < 0 and not self.subtopology.is_global:
            raise UndecodableRecord(record, NO_TIMESTAMP)

        stream_time = self.clock.stream_time
        if timestamp > stream_time.ms:
            stream_time.ms = timestamp
            self.clock.moved_by = record
            for expire in self._expirations:
                expire(timestamp)

        forward(key, value, timestamp)

    def _process_or_skip(self, record: RawRecord) -> None:
        if (
            not self.runner.begin(record, partial(self._process, record))
            and record.topic in self._decoded_tables
        ):
            # A table that is restored from its topic must still apply the skipped record, just as a restore
            # would.
            store, source = self._decoded_tables[record.topic]
            restore_if_decodable(self.stores[store], source, record)

    def note_batch(self, first: RawRecord) -> None:
        """Keep the timers' time at or before a batch's first record, until the first check has finished."""
        timers = self.clock.wall_timers
        if timers and not timers.is_checked:
            timestamp_of = self.timestamp_function()
            if (timestamp := first.timestamp if timestamp_of is None else timestamp_of(first)) > 0:
                timers.time_ms = min(timers.time_ms, timestamp)

    def advance(self, now_ms: int, caught_up: CaughtUp | None = None, *, is_stalled: bool = False) -> bool:
        """Fire the timers whose wait is over, and return whether any saved time or due time has changed.

        `caught_up` is the result of a check that has just finished. `is_stalled` describes the running check.
        """
        before = self.clock.saved_ms(), self.clock.wall_timers.due_ms()
        self.clock.move_to(now_ms)
        self.current.headers = ()
        checked_ms = None if caught_up is None else caught_up.wall_ms
        self.clock.wall_timers.run_waiting(now_ms, checked_ms, is_stalled=is_stalled)
        if caught_up is not None:
            self.clock.idle_timers.run(now_ms, caught_up)
        return (self.clock.saved_ms(), self.clock.wall_timers.due_ms()) != before

    def evict(self, bytes_max: int) -> None:
        """Forward cached changes until at most `bytes_max` remain. Call `finish_calls` afterwards.

        If a change fails, the caller can reprocess the records that caused the change, without the cache.
        """
        self.runner.run(CacheFlush(self.partition), partial(self.cache.evict, bytes_max))
