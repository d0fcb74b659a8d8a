"""The topology graph: sources, processors, sinks and stores, which refer to each other by name."""

import re
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime
from functools import cached_property, partial
from typing import Any, Final, Literal, Protocol

from ottla.client.core.consumer.record import RawRecord
from ottla.client.serdes.serde import Serde, all_schema_serdes, writes_sets
from ottla.client.serdes.topic_schemas import TopicSchemas
from ottla.protocol.records.records import Header
from ottla.streams.state.backends.storage import Storage
from ottla.streams.state.stores.key_value import ChangelogWriter
from ottla.streams.topology.timers import Timer, TimerCallback

RecordHandler = Callable[[Any, Any, int], None]
"""Processes one record, given its key, its value and its timestamp in milliseconds."""
ProcessorFactory = Callable[["ProcessorContext"], RecordHandler]
"""Starts a processor in one task, and returns the function that handles its records."""
ReleaseHandler = Callable[..., None]
"""Decodes and forwards a held-back result. The first two arguments are its key and value as bytes."""
TimestampExtractor = Callable[[Any], int | datetime]
"""Returns the timestamp of a decoded `ConsumerRecord`."""
Partitioner = Callable[[Any, Any], int]
"""Maps a key and value to a number. The record's partition is that number modulo the partition count."""


VALID_NAME: Final = re.compile(r"[a-zA-Z0-9._-]+")
_DOWNTIME_MS: Final = 7 * 24 * 60 * 60 * 1000
"""How long a changelog keeps windows after their store's retention, so that they survive a long downtime."""
_GLOBAL = " for global store (will not generate tasks)"


class TopologyError(ValueError):
    """The topology can't run, due to the step named in the message. Java: `TopologyException`."""


@dataclass(slots=True)
class SavedTime:
    """A time that a task commits with its offsets, such as the latest timestamp that a step has seen.

    The task restores the time after a restart. Otherwise, closed windows would start accepting records again.
    """

    ms: int


class ProcessorContext(Protocol):
    """The interface through which a processor reaches its children, stores, timers and headers."""

    forward: RecordHandler
    """Passes a record to all of the processor's children."""
    partition: int
    """The task's partition."""
    pass_late: RecordHandler
    """Handles a late record as specified by the step's `late` argument."""
    only_writes: bool
    """Whether `forward` encodes each record immediately, so that no other step sees the forwarded objects."""
    wants_late: bool
    """Whether `pass_late` has any effect."""
    shared_stores: list[str]
    """The processor's stores that a later step also uses."""
    task_stores: Mapping[str, Any]
    """All of the task's stores, for reading the table that the processor receives its changes from."""

    def backfill(self, steps: Iterator[None]) -> None:
        """Exhaust `steps` before the task processes anything. The task may commit after each step."""

    def child(self, name: str) -> RecordHandler:
        """Return the function that passes a record to one child."""

    def store(self, name: str) -> Any:
        """Return one of the processor's state stores."""

    def saved_time(self, name: str) -> SavedTime:
        """Return one of the task's saved times, initially -1. `name` must start with a store's name."""

    def call(self, key: Any, function: partial[Awaitable[Any]], finish: Callable[[Any], None]) -> None:
        """Call an asynchronous function, and later call `finish` with its result.

        Only the steps in `async_steps` may use this method.
        """

    def isolate(self, release: ReleaseHandler) -> ReleaseHandler:
        """Wrap `release` so that a failing held-back result is retried or skipped on its own.

        Otherwise, the input record that triggers the release would be skipped and its changes undone. The
        failing result would stay in its store, and would fail each later record in the same way.
        """

    def drop(self) -> None:
        """Count a record that the processor can't use, because it is late or lacks a key or value."""

    def record(self) -> RawRecord | None:
        """Return the current input record, or None while handling a timer or a held-back result."""

    def headers(self) -> Sequence[Header]:
        """Return the current record's headers."""

    def set_headers(self, headers: Sequence[Header]) -> None:
        """Set the headers for the records that are forwarded next."""

    def call_every(
        self, interval_ms: int, function: TimerCallback, clock: Literal["wall", "stream"]
    ) -> Timer:
        """Call `function` periodically. The `stream` clock measures time by record timestamps."""

    def timer_result_ms(self) -> int:
        """Return the earliest timestamp for a timer's results."""

    def call_when_caught_up(
        self, interval_ms: int, function: Callable[[int], None], held_ms: Callable[[], int]
    ) -> None:
        """Call `function` periodically, but only when no earlier record is still on its way to the task.

        The step may hold results back until such a call. `held_ms` returns the event time at which the oldest
        of these results is due, or TIME_MAX. Downstream of a repartition, records from that time onwards wait
        for the result. Idle time is limited in the same way, so `function` receives the highest event time
        that it may advance to.
        """


@dataclass(frozen=True)
class Source:
    """A node that reads from topics."""

    name: str
    topics: tuple[str, ...]
    key: Serde[Any]
    value: Serde[Any]
    timestamp: TimestampExtractor | None = None
    parents: tuple[str, ...] = ()
    stores: tuple[str, ...] = ()

    @cached_property
    def id_headers(self) -> tuple[str, ...]:
        """The headers in which a record may carry its schema ids."""
        return TopicSchemas(self.name, self.key, self.value).id_headers


@dataclass(slots=True)
class Processor:
    """A node that processes records, optionally using state stores."""

    name: str
    parents: tuple[str, ...]
    start: ProcessorFactory
    stores: tuple[str, ...] = ()
    uses_null_keys: bool = False
    """Whether records without a key have an effect, as in left joins."""
    gets_late_records: bool = False
    """Whether the processor receives its parent's late records instead of the parent's results."""


@dataclass(frozen=True, slots=True)
class Sink:
    """A node that writes to a topic."""

    name: str
    parents: tuple[str, ...]
    topic: str
    key: Serde[Any]
    value: Serde[Any]
    partitioner: Partitioner | None = None
    stores: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class ChoosingSink:
    """Writes each record to the topic that `choose` returns for its key and value."""

    name: str
    parents: tuple[str, ...]
    choose: Callable[[Any, Any], Any]
    partitioner: Partitioner | None = None
    stores: tuple[str, ...] = ()


Node = Source | Processor | Sink | ChoosingSink


@dataclass(frozen=True, slots=True)
class Store:
    """The definition of a state store. Each task holds its own partition of the store."""

    name: str
    create: Callable[[Storage, ChangelogWriter], Any]
    """Creates the store for one task."""
    source_topic: str | None = None
    """The input topic that the store is restored from, or None if the store writes a changelog."""
    retention_ms: int | None = None
    """How long the store keeps its data, or None if the data never expires."""
    is_global: bool = False
    """Whether every process holds all of the keys, instead of each task holding some."""
    history_ms: int | None = None
    """How long the store keeps each key's earlier values, or None if it keeps only the latest."""
    windows: str = ""
    """The window type, such as `TimeWindows`, if the store holds a windowed aggregation."""
    advance_ms: int | None = None
    """The interval between window starts, if the store holds hopping windows."""
    closing_delay_ms: int | None = None
    """How long after its end a window closes, if the store emits only final results."""
    joined: frozenset[str] = frozenset()
    """If the store's windows take part in a join, the names of all window stores in that join."""

    @property
    def kind(self) -> type:
        """The store's class."""
        assert isinstance(self.create, partial), "all steps create their stores in this way"
        assert isinstance(self.create.func, type)
        return self.create.func

    @property
    def serdes(self) -> tuple[Serde[Any], Serde[Any]]:
        """The key and value serdes, for a store that holds a table."""
        assert isinstance(self.create, partial), "all steps create their stores in this way"
        key, value = self.create.args
        return key, value

    @property
    def active_ms(self) -> int:
        """How long a window store's windows can change. The rest of its retention only serves queries."""
        assert isinstance(self.create, partial), "all steps create their stores in this way"
        return (self.retention_ms or 0) - int(self.create.keywords.get("extra_ms", 0))

    @property
    def changelog_retention_ms(self) -> int | None:
        """How long the changelog must keep records.

        None if records must never expire, as for joined windows.
        """
        return None if self.joined or self.retention_ms is None else self.retention_ms + _DOWNTIME_MS


@dataclass(frozen=True, slots=True)
class Subtopology:
    """Nodes that are connected directly or through a shared store, and run as one task per partition."""

    id: int
    nodes: tuple[Node, ...]
    is_global: bool
    """Whether this sub-topology reads a global table, which all of a process's tasks share."""

    @property
    def topics(self) -> list[str]:
        """The topics that this sub-topology reads."""
        return sorted(self.sources)

    @property
    def sources(self) -> dict[str, Source]:
        """The sources by topic."""
        return {topic: node for node in self.nodes if isinstance(node, Source) for topic in node.topics}

    @property
    def stores(self) -> list[str]:
        return sorted({store for node in self.nodes for store in node.stores})


@dataclass(slots=True)
class Topology:
    """An application's nodes and stores. Generated names are numbered as in Kafka Streams."""

    application_id: str
    nodes: dict[str, Node] = field(default_factory=dict)
    stores: dict[str, Store] = field(default_factory=dict)
    repartition_topics: dict[str, int | None] = field(default_factory=dict)
    """The repartition topics that the application creates, each with its partition count if the user chose
    one."""
    copartitioned: list[tuple[str, str]] = field(default_factory=list)
    """Pairs of steps whose records are joined by key. Their topics need the same number of partitions."""
    processor_lookups: set[tuple[str, str]] = field(default_factory=set)
    """The `copartitioned` pairs in which a custom processor reads a table, by any key that it chooses."""
    table_joins: list[tuple[str, str]] = field(default_factory=list)
    """For each stream-table join, the stream's last step and the table's last step."""
    can_skip_records: bool = False
    """Whether failed records can be skipped, in which case a restore must expect undecodable input
    records."""
    has_dead_letter_topic: bool = False
    reuses_source_topics: bool = False
    """Whether tables are restored from their source topics instead of from changelogs."""
    table_topics: dict[str, str] = field(default_factory=dict)
    """The store name for each topic that is read as a table. The store exists only if a step needs it."""
    table_inputs: dict[str, set[str]] = field(default_factory=dict)
    """The input topics that supply the keys of each `app.table` and `to_table` store, by store name."""
    grouped_stores: dict[str, tuple[str, ...]] = field(default_factory=dict)
    """For each table aggregation, the stores that supply the old values to subtract."""
    pair_stores: set[str] = field(default_factory=set)
    """The stores in which table aggregations remember what they have added."""
    stream_aggregations: set[str] = field(default_factory=set)
    """The stores that belong to stream aggregations."""
    is_optimized: bool = False
    """Whether steps share repartition topics and stores where they can."""
    shared_repartitions: dict[str, str] = field(default_factory=dict)
    """For each step, the source that reads its shared repartition topic. Empty unless `is_optimized`."""
    hashed_values: dict[str, Serde[Any]] = field(default_factory=dict)
    """The serdes for values that are encoded only in order to hash them.

    Each key is the TOPIC part of the schema subject `TOPIC-value`.
    """
    async_steps: dict[str, int] = field(default_factory=dict)
    """The maximum number of concurrent calls for each asynchronous step."""
    timed_steps: set[str] = field(default_factory=set)
    """The custom processors, which are the only steps that can set timers with `call_every`."""
    has_record_cache: bool = False
    table_serdes: dict[str, tuple[Serde[Any], Serde[Any]]] = field(default_factory=dict)
    """The key and value serdes for each step that forwards a stored table's changes."""
    subscribing_steps: set[str] = field(default_factory=set)
    """The steps that send subscriptions for foreign-key joins."""
    reports_late: dict[str, str] = field(default_factory=dict)
    """The steps whose late records are dead-lettered, each mapped to its user-facing name."""
    waits_for_inputs: bool = True
    """Whether a task waits for inputs that may have older records. False with `max_task_idle_ms=-1`."""
    is_running: bool = False
    _index: int = 0

    @property
    def grouped_copies(self) -> dict[str, set[str]]:
        """For each table aggregation, the input topics from which the aggregated table is restored."""
        return {
            name: set(filter(None, (self.stores[store].source_topic for store in stores)))
            for name, stores in self.grouped_stores.items()
        }

    def new_name(self, prefix: str, given: str | None = None) -> str:
        """Return the `given` name, or else `prefix` with the next number.

        The counter advances in both cases.
        """
        if self.is_running:
            raise TopologyError(
                f"{self.application_id} is already running. Add all steps before you start it."
            )

        self._index += 1
        return given or f"{prefix}{self._index - 1:010}"

    def add(self, node: Node) -> None:
        if node.name in self.nodes:
            raise TopologyError(f"There are two steps with the name {node.name}. Rename one of them.")
        self.nodes[node.name] = node

    def add_source(self, source: Source) -> Source:
        """Add a source, or return the one that already reads the same topics."""
        for node in self.nodes.values():
            if isinstance(node, Source) and set(node.topics) & set(source.topics):
                if node == replace(source, name=node.name):
                    return node
                both = ", ".join(sorted(set(node.topics) & set(source.topics)))
                raise TopologyError(
                    f"The topic {both} is read twice, in ways that can't be combined. Call `app.stream` or "
                    "`app.table` only once for it, and use the result for all steps."
                )

        self.add(source)
        return source

    def add_store(self, store: Store) -> None:
        if store.name in self.stores:
            raise TopologyError(f"There are two stores with the name {store.name}. Rename one of them.")
        if not VALID_NAME.fullmatch(name := f"{self.application_id}-{store.name}"):
            raise TopologyError(
                f"{name!r} can't be part of a topic's name. Use only letters, digits, '.', '_' and '-' in "
                "application and step names."
            )

        _check_keys(store)
        self.stores[store.name] = store

    def share_store(self, store: Store) -> None:
        """Add a store that several steps can use."""
        _check_keys(store)
        if self.stores.setdefault(store.name, store) is not store:
            raise TopologyError(f"There are two stores with the name {store.name}. Rename one of them.")

    def topic(self, name: str) -> str:
        """Return the full name of a topic that a source or sink uses."""
        return f"{self.application_id}-{name}" if name in self.repartition_topics else name

    def changelog(self, store: str) -> str:
        """Return the topic to restore a store from."""
        source = self.stores[store].source_topic
        return f"{self.application_id}-{store}-changelog" if source is None else self.topic(source)

    def internal_topics(self) -> frozenset[str]:
        """Return the full names of the repartition topics and changelogs, which the coordinator creates."""
        changelogs = (self.changelog(name) for name, store in self.stores.items() if not store.source_topic)
        return frozenset((*map(self.topic, self.repartition_topics), *changelogs))

    def decoded_tables(self, subtopology: Subtopology) -> dict[str, tuple[str, Source]]:
        """Return the tables whose records must be decoded during a restore.

        The result has the form {topic: (store name, source)}.
        """
        stores = {self.stores[name].source_topic: name for name in subtopology.stores}
        return {
            topic: (stores[topic], source)
            for topic, source in subtopology.sources.items()
            if topic in stores
            and (
                self.can_skip_records
                or source.timestamp is not None
                or all_schema_serdes(source.key)
                or source.id_headers
            )
        }

    def children(self, name: str) -> list[Node]:
        return [node for node in self.nodes.values() if name in node.parents]

    def stores_after(self, step: str) -> set[str]:
        """Return the stores used by every step downstream of `step` in the same task."""
        reached = {step}
        for node in self.nodes.values():  # parents are added before their children
            if not reached.isdisjoint(node.parents):
                reached.add(node.name)
        return {store for name in reached - {step} for store in self.nodes[name].stores}

    def accumulating_stores(self, topic: str) -> set[str]:
        """Return the stores that would count a record twice if an input topic were read again.

        These belong to stream aggregations and custom processors. Other stores are safe: a table only
        replaces its rows, and a table aggregation subtracts the rows that were replaced.
        """
        nodes = self.nodes.values()
        reached = {node.name for node in nodes if isinstance(node, Source) and topic in node.topics}
        stores: set[str] = set()

        for node in nodes:  # parents are added before their children, and sinks before their sources
            if node.name in reached or not reached.isdisjoint(node.parents):
                reached.add(node.name)
                if isinstance(node, Sink):
                    reached.update(self._repartition_sources(node))
                is_processor = node.name in self.timed_steps
                stores.update(node.stores if is_processor else self.stream_aggregations & set(node.stores))
        return stores

    def cached_serdes(self, step: str) -> tuple[Serde[Any], Serde[Any]] | None:
        """Return the serdes for a step's changes, or None if they bypass the record cache."""
        is_cached = self.has_record_cache and self.children(step) and not self._needs_each_change(step)
        return self.table_serdes.get(step) if is_cached else None

    def _needs_each_change(self, step: str) -> bool:
        """Return whether a later step in the task has state, so that caching could change its results.

        For example, a table-table join would combine one table's old value with a value that the other table
        hasn't forwarded yet. Subscriptions count as state too, because their responses are compared with the
        table.
        """
        return any(
            not self.pair_stores.issuperset(node.stores)
            or node.name in self.timed_steps
            or node.name in self.subscribing_steps
            or self._needs_each_change(node.name)
            for node in self.children(step)
        )

    def uses_null_keys(self, step: str) -> bool:
        """Return whether a later step uses records without a key."""
        return any(
            (isinstance(node, Processor) and node.uses_null_keys)
            or self.uses_null_keys(node.name)
            or (isinstance(node, Sink) and any(map(self.uses_null_keys, self._repartition_sources(node))))
            for node in self.children(step)
        )

    def _repartition_sources(self, sink: Sink) -> Iterator[str]:
        """Yield the sources that read a sink's repartition topic."""
        if sink.topic in self.repartition_topics:
            for node in self.nodes.values():
                if isinstance(node, Source) and sink.topic in node.topics:
                    yield node.name

    def inputs(self, step: str) -> set[str]:
        """Return the topics read by every source upstream of a step."""
        node = self.nodes[step]
        if isinstance(node, Source):
            return {self.topic(topic) for topic in node.topics}
        return set().union(*map(self.inputs, node.parents))

    def store_inputs(self, store: str) -> set[str]:
        """Return the `inputs` of all steps that use a store."""
        return set().union(*(self.inputs(node.name) for node in self.nodes.values() if store in node.stores))

    def subtopologies(self) -> list[Subtopology]:
        """Return the topology's connected components, numbered as in Kafka Streams."""
        groups: list[set[str]] = []
        for node in self.nodes.values():
            linked = {node.name, *node.parents, *(f"store {store}" for store in node.stores)}
            touching = [group for group in groups if group & linked]
            groups = [group for group in groups if not group & linked]
            groups.append(linked.union(*touching))

        sources = (name for name in sorted(self.nodes) if isinstance(self.nodes[name], Source))
        indexes = (next(index for index, group in enumerate(groups) if name in group) for name in sources)
        ordered = list(dict.fromkeys(indexes))
        return [self._subtopology(number, groups[index]) for number, index in enumerate(ordered)]

    def _subtopology(self, number: int, names: set[str]) -> Subtopology:
        nodes = tuple(node for node in self.nodes.values() if node.name in names)
        is_global = any(self.stores[store].is_global for node in nodes for store in node.stores)
        return Subtopology(number, nodes, is_global)

    def describe(self) -> str:
        """Return the same text that Kafka Streams' `Topology.describe` produces for this topology."""
        return "Topologies:\n " + "".join(
            f"  Sub-topology: {part.id}{_GLOBAL if part.is_global else ''}\n{''.join(self._describe(part))}"
            + ("" if part.is_global else "\n")
            for part in self.subtopologies()
        )

    def _describe(self, subtopology: Subtopology) -> Iterator[str]:
        sizes: dict[str, int] = {}

        def size(name: str) -> int:
            if name not in sizes:
                sizes[name] = 1 + sum(size(child.name) for child in self.children(name))
            return sizes[name]

        def names(of: Iterable[str]) -> str:
            return ", ".join(sorted(of, key=lambda name: (-size(name), name))) or "none"

        for node in sorted(subtopology.nodes, key=lambda node: (-size(node.name), node.name)):
            children = names(child.name for child in self.children(node.name))
            match node:
                case Source():
                    topics = ", ".join(node.topics)
                    yield f"    Source: {node.name} (topics: [{topics}])\n      --> {children}\n"
                case Sink():
                    yield f"    Sink: {node.name} (topic: {node.topic})\n      <-- {names(node.parents)}\n"
                case ChoosingSink():
                    chosen = f"extractor class: {node.choose.__qualname__}"
                    yield f"    Sink: {node.name} ({chosen})\n      <-- {names(node.parents)}\n"
                case Processor():
                    stores = ", ".join(sorted(node.stores))
                    yield f"    Processor: {node.name} (stores: [{stores}])\n      --> {children}\n"
                    yield f"      <-- {names(node.parents)}\n"


def _check_keys(store: Store) -> None:
    """Raise TopologyError if equal keys can be encoded differently.

    Stores look up keys by their bytes.
    """
    if isinstance(store.create, partial) and writes_sets(store.create.args[0]):
        raise TopologyError(
            f"The keys of {store.name} contain a set, whose order differs between processes, so equal keys "
            "would not be found. Use a sorted tuple, as in `tuple(sorted(names))` with `key=tuple[str, "
            "...]`."
        )
