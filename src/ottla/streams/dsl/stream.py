"""The `Stream` class, which represents a stream of events."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from datetime import timedelta
from typing import Any

from ottla.streams import dsl
from ottla.streams.dsl import table_steps
from ottla.streams.dsl.late_records import Late, add_late_step, check_late_is_supported
from ottla.streams.dsl.steps import Step
from ottla.streams.dsl.stream_joins import StreamJoins
from ottla.streams.dsl.stream_mappers import StreamMappers
from ottla.streams.dsl.type_variables import K, Key, NewKey, NewValue, V
from ottla.streams.processor_api.context import (
    Context,
    RecordProcessor,
    ValuesContext,
    process_values_with,
    process_with,
)
from ottla.streams.processor_api.stores import ProcessorStore
from ottla.streams.processors import stateless
from ottla.streams.topology.graph import Processor, TopologyError
from ottla.streams.topology.types import (
    Type,
    WritableTopic,
    call_site,
    check_is_function,
    check_is_function_or_none,
    check_is_topic,
    format_of,
)


class Stream(StreamJoins[K, V, *Key], StreamMappers[K, V, *Key]):
    """A stream of records, each of which is an event. `App.stream` returns one.

    Each method adds a step to the application, and leaves the stream unchanged. Several steps can follow the
    same stream. Your functions receive each record's value, and also its key if you call `with_key()` first.

    Java: `KStream`.

    Example:
        ```
        pulses: Stream[str, int] = app.stream(Topic("pulses", key=str, value=int))
        pulses.filter(lambda pulse: pulse > 120).to(alerts)
        ```
    """

    def __init__(self, step: Step) -> None:
        self.step = step

    def with_key(self) -> Stream[K, V, K]:
        """Pass each record's key as the first argument to the next step's functions.

        The functions passed to `map`, `flat_map`, `peek`, `foreach` and `to` always receive the key.

        Example:
            ```
            texts = pulses.with_key().map_values(lambda patient, pulse: f"{patient}: {pulse}")
            ```
        """
        keyed: Stream[K, V, K] = self._with_key()
        return keyed

    def merge(self, other: Stream[K, V]) -> Stream[K, V]:
        """Return a stream containing the records from both streams. Java: `KStream.merge`."""
        if not isinstance(other, Stream):
            raise TypeError(f"merge needs a stream, not {other!r}. Create one with app.stream or to_stream.")
        self.step.check_same_app(other.step)

        topology = self.step.topology
        mine = self.step
        others = other.step
        name = topology.new_name("KSTREAM-MERGE-")
        topology.add(Processor(name, (mine.name, others.name), stateless.pass_through))
        return Stream(replace(mine, name=name, has_new_key=mine.has_new_key or others.has_new_key))

    def repartition(
        self, name: str, *, partitions: int | None = None, partitioner: Callable[[K, V], int] | None = None
    ) -> Stream[K, V]:
        """Write the records to the topic `APPLICATION_ID-NAME-repartition`, and read them back.

        Java: `KStream.repartition`.

        Args:
            partitions: The topic's partition count. Default: the same as the input.
            partitioner: As in `to`. Later stateful steps need all records with the same key in the same
                partition.
        """
        check_is_function_or_none(partitioner)
        return Stream(self.step.repartitioned(name, partitions, partitioner))

    def group_by(
        self, function: Callable[[*Key, V], NewKey], *, key: Type[NewKey] | None = None
    ) -> dsl.GroupedStream[NewKey, V]:
        """Group the records by the result of `function`, which becomes the key.

        Java: `KStream.groupBy`.

        Args:
            key: The type or serde of the new keys. Default: the annotated return type of `function`.

        Example:
            ```
            counts = words.group_by(str.lower, key=str).count("word-counts")
            ```
        """
        return self.select_key(function, key=key).group_by_key()

    def group_by_key(self) -> dsl.GroupedStream[K, V]:
        """Group the records by their keys, to aggregate them. Java: `KStream.groupByKey`."""
        return dsl.GroupedStream(self.step)

    def to_table(
        self: Stream[K, NewValue | None],
        name: str,
        *,
        ttl: timedelta | None = None,
        history: timedelta | None = None,
        late: Late[K, NewValue] = None,
    ) -> dsl.Table[K, NewValue]:
        """Keep the latest value of each key in the store `name`. Other arguments are as in `App.table`.

        Java: `KStream.toTable`.
        """
        check_late_is_supported(late, can_be_late=history is not None, needs="a history")
        step, values = table_steps.stream_to_table(self.step, name, ttl, history)
        if history is not None:
            add_late_step(late, step, step.name, name, "to_table")
        return dsl.Table(step, values)

    def process(
        self,
        create: Callable[[Context[NewKey, NewValue]], RecordProcessor[K, V]],
        *stores: ProcessorStore[Any] | dsl.Table[Any, Any] | dsl.GlobalTable[Any, Any],
        key: Type[NewKey] | None = None,
        value: Type[NewValue] | None = None,
    ) -> Stream[NewKey, NewValue]:
        """Process the records with a custom class, which can use state stores and timers.

        Java: `KStream.process`.

        Args:
            create: The processor class. It takes a `Context`, and has a `process(key, value)` method.
            stores: The stores that the processor uses, and the tables that it reads. If a later step shares a
                store, a scan that forwards each value takes quadratic time, so forward only the keys.
            key: The type or serde of the keys that the processor forwards.
            value: The type or serde of the values that the processor forwards.

        Raises:
            TopologyError: The processor reads a `Table`, but the stream was re-keyed. Call `repartition`.

        Example:
            ```
            alerts = pulses.process(Silence, silent_checks, key=str, value=str)
            ```
        """
        check_is_function(create)
        step = self.step.then("KSTREAM-PROCESSOR-", process_with(create), self._connect(stores))
        step.topology.timed_steps.add(step.name)
        new_key = format_of(None, key, step.name, "key")
        new_value = format_of(None, value, step.name, "value")
        return Stream(replace(step, key=new_key, value=new_value, has_new_key=True))

    def process_values(
        self,
        create: Callable[[ValuesContext[NewValue]], RecordProcessor[K, V]],
        *stores: ProcessorStore[Any] | dsl.Table[Any, Any] | dsl.GlobalTable[Any, Any],
        value: Type[NewValue] | None = None,
    ) -> Stream[K, NewValue]:
        """Like `process`, for processors that keep the key of each record.

        The processor's `ValuesContext` forwards values only, so the next step doesn't need to repartition.

        Java: `KStream.processValues`.
        """
        check_is_function(create)
        step = self.step.then("KSTREAM-PROCESSVALUES-", process_values_with(create), self._connect(stores))
        step.topology.timed_steps.add(step.name)
        return Stream(replace(step, value=format_of(None, value, step.name, "value")))

    def _connect(self, stores: tuple[Any, ...]) -> tuple[str, ...]:
        """Connect a processor's stores and tables to its task, and return the store names."""
        own_stores: list[str] = []
        table_stores: list[str] = []
        for store in stores:
            if isinstance(store, ProcessorStore):
                self.step.topology.share_store(store.definition)
                own_stores.append(store.name)
                continue
            dsl.check_is_table(store)
            self.step.check_same_app(store.step)
            if isinstance(store, dsl.Table):
                self._require_copartitioning(store.step)
                table_stores += store.values.require_stores()

        return (*own_stores, *table_stores)

    def _require_copartitioning(self, table: Step) -> None:
        if self.step.has_new_key:
            raise TopologyError(
                f"The records of {self.step.name} were re-keyed, so a processor ({call_site()}) would look "
                "for them in the wrong partitions of a table. Call `repartition(name)` before it."
            )
        self.step.topology.copartitioned.append((self.step.name, table.name))
        self.step.topology.processor_lookups.add((self.step.name, table.name))

    def to(
        self,
        topic: WritableTopic[K, V] | Callable[[K, V], WritableTopic[K, V]],
        *,
        partitioner: Callable[[K, V], int] | None = None,
    ) -> None:
        """Write the records to a topic.

        Java: `KStream.to`.

        Args:
            topic: A `Topic`, or a function that takes a record's key and value and returns its `Topic`. If
                the function chooses a topic that is invalid, forbidden or still missing after `max_block_ms`,
                the record fails, and can be skipped. A chosen topic's schemas are registered with its first
                record, instead of at startup.
            partitioner: Takes the key and value, and returns a number. The record's partition is this number
                modulo the number of partitions. By default, the number is the hash of the key.

        Example:
            ```
            pulses.to(lambda patient, pulse: urgent if pulse > 120 else normal)
            ```
        """
        check_is_function_or_none(partitioner)
        check_is_topic(topic)
        if callable(topic):
            self.step.write_to_dynamic_topic("KSTREAM-SINK-", topic, partitioner)
        else:
            self.step.write("KSTREAM-SINK-", topic.name, topic.key, topic.value, partitioner)
