"""A stream of events, and the steps that can follow it."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable
from dataclasses import replace
from datetime import timedelta
from typing import Any

from ottla.streams import dsl, table_steps
from ottla.streams.context import (
    Context,
    RecordProcessor,
    ValuesContext,
    process_values_with,
    process_with,
)
from ottla.streams.dsl.stream_joins import StreamJoins
from ottla.streams.dsl.type_variables import K, NewKey, NewValue, V
from ottla.streams.processor_stores import ProcessorStore
from ottla.streams.processors import stateless
from ottla.streams.topology import Processor
from ottla.streams.types import (
    Type,
    WritableTopic,
    check_is_function,
    check_is_function_or_none,
    check_is_topic,
    check_takes,
    format_of,
)


class Stream(StreamJoins[K, V]):
    """A stream of records. Each record is an event.

    Functions get the value of a record. Only the functions of `map`, `flat_map`, `peek` and `foreach` get its
    key too.
    """

    # --- one record after the other --------------------------------------------------------------

    def filter(self, predicate: Callable[[V], object]) -> Stream[K, V]:
        """Keep the records for which `predicate` is true."""
        check_takes(predicate, "value")
        return Stream(self.step.then("KSTREAM-FILTER-", stateless.filter_records(predicate)))

    def filter_not(self, predicate: Callable[[V], object]) -> Stream[K, V]:
        """Leave out the records for which `predicate` is true."""
        check_takes(predicate, "value")
        return self.filter(stateless.negate(predicate))

    def map_values(
        self, function: Callable[[V], NewValue], *, value: Type[NewValue] | None = None
    ) -> Stream[K, NewValue]:
        """Replace each value by the result of `function`."""
        check_takes(function, "value")
        step = self.step.then("KSTREAM-MAPVALUES-", stateless.map_values(function))
        return Stream(replace(step, value=format_of(function, value, step.name, "value")))

    def map_values_async(
        self, function: Callable[[V], Awaitable[NewValue]], *, value: Type[NewValue] | None = None
    ) -> Stream[K, NewValue]:
        """Replace each value by the result of a coroutine function, such as a request to a service.

        Calls for different keys run at the same time, and those for the same key one after the other. Records
        keep their order. The transaction waits for all calls, so they must end within
        `transaction_timeout_ms`.
        """
        check_takes(function, "value")
        step = self.step.then("KSTREAM-MAPVALUES-", stateless.map_values_async(function))
        step.topology.has_async_steps = True
        return Stream(replace(step, value=format_of(function, value, step.name, "value")))

    def flat_map_values(
        self, function: Callable[[V], Iterable[NewValue]], *, value: Type[NewValue] | None = None
    ) -> Stream[K, NewValue]:
        """Replace each value by all values that `function` returns for it."""
        check_takes(function, "value")
        step = self.step.then("KSTREAM-FLATMAPVALUES-", stateless.flat_map_values(function))
        return Stream(replace(step, value=format_of(function, value, step.name, "value", 0)))

    def map(
        self,
        function: Callable[[K, V], tuple[NewKey, NewValue]],
        *,
        key: Type[NewKey] | None = None,
        value: Type[NewValue] | None = None,
    ) -> Stream[NewKey, NewValue]:
        """Replace each key and value by the result of `function`."""
        check_takes(function, "key", "value")
        step = self.step.then("KSTREAM-MAP-", stateless.map_records(function))
        new_key = format_of(function, key, step.name, "key", 0)
        new_value = format_of(function, value, step.name, "value", 1)
        return Stream(replace(step, key=new_key, value=new_value, has_new_key=True))

    def flat_map(
        self,
        function: Callable[[K, V], Iterable[tuple[NewKey, NewValue]]],
        *,
        key: Type[NewKey] | None = None,
        value: Type[NewValue] | None = None,
    ) -> Stream[NewKey, NewValue]:
        """Replace each record by all pairs of key and value that `function` returns for it."""
        check_takes(function, "key", "value")
        step = self.step.then("KSTREAM-FLATMAP-", stateless.flat_map(function))
        new_key = format_of(function, key, step.name, "key", 0, 0)
        new_value = format_of(function, value, step.name, "value", 0, 1)
        return Stream(replace(step, key=new_key, value=new_value, has_new_key=True))

    def select_key(
        self, function: Callable[[V], NewKey], *, key: Type[NewKey] | None = None
    ) -> Stream[NewKey, V]:
        """Replace each key by the result of `function`."""
        check_takes(function, "value")
        step = self.step.then("KSTREAM-KEY-SELECT-", stateless.select_key(function))
        return Stream(replace(step, key=format_of(function, key, step.name, "key"), has_new_key=True))

    def peek(self, function: Callable[[K, V], object]) -> Stream[K, V]:
        """Call `function` for each record, and pass on the record unchanged."""
        check_takes(function, "key", "value")
        return Stream(self.step.then("KSTREAM-PEEK-", stateless.peek(function)))

    def foreach(self, function: Callable[[K, V], object]) -> None:
        """Call `function` for each record."""
        check_takes(function, "key", "value")
        self.step.then("KSTREAM-FOREACH-", stateless.peek(function))

    # --- several streams -------------------------------------------------------------------------

    def split(self, *predicates: Callable[[V], object]) -> list[Stream[K, V]]:
        """Return a stream for each predicate, and one for the other records.

        Each record goes to the first stream whose predicate is true.
        """
        for predicate in predicates:
            check_takes(predicate, "value")
        topology = self.step.topology
        name = topology.new_name("KSTREAM-BRANCH-")
        children = [f"{name}{at}" for at in (*range(1, len(predicates) + 1), 0)]
        branching = self.step.then_named(name, stateless.split(predicates, children))
        for child in children:
            topology.new_name(child)  # Kafka Streams uses a number for each branch
        return [Stream(branching.then_named(child, stateless.pass_through)) for child in children]

    def merge(self, other: Stream[K, V]) -> Stream[K, V]:
        """Return the records of both streams."""
        if not isinstance(other, Stream):
            raise TypeError(f"merge needs a stream, not {other!r}. Create one with app.stream or to_stream.")
        self.step.check_same_app(other.step)
        topology, mine, others = self.step.topology, self.step, other.step
        name = topology.new_name("KSTREAM-MERGE-")
        topology.add(Processor(name, (mine.name, others.name), stateless.pass_through))
        return Stream(replace(mine, name=name, has_new_key=mine.has_new_key or others.has_new_key))

    def repartition(
        self, name: str, *, partitions: int | None = None, partitioner: Callable[[K, V], int] | None = None
    ) -> Stream[K, V]:
        """Write the records to the topic `APPLICATION_ID-NAME-repartition`, and read them again.

        `partitioner` is as in `to`. Later steps with state need all records of a key in the same partition.
        """
        check_is_function_or_none(partitioner)
        return Stream(self.step.repartitioned(name, partitions, partitioner))

    # --- state -----------------------------------------------------------------------------------

    def group_by(
        self, function: Callable[[V], NewKey], *, key: Type[NewKey] | None = None
    ) -> dsl.GroupedStream[NewKey, V]:
        """Group by the result of `function`, which becomes the key."""
        return self.select_key(function, key=key).group_by_key()

    def group_by_key(self) -> dsl.GroupedStream[K, V]:
        """Group the records, to aggregate them."""
        return dsl.GroupedStream(self.step)

    def to_table(
        self, name: str, *, ttl: timedelta | None = None, history: timedelta | None = None
    ) -> dsl.Table[K, V]:
        """Keep the latest value of each key in the store `name`.

        With a `ttl`, a key is deleted when it has had no record for this duration. With a `history`, the
        table also keeps earlier values for this duration. See `App.table`.
        """
        return dsl.Table(*table_steps.stream_to_table(self.step, name, ttl, history))

    def process(
        self,
        create: Callable[[Context[NewKey, NewValue]], RecordProcessor[K, V]],
        *stores: ProcessorStore[Any],
        key: Type[NewKey] | None = None,
        value: Type[NewValue] | None = None,
    ) -> Stream[NewKey, NewValue]:
        """Process the records with a class of your own, which can have state and timers.

        `create` is the class. It gets a `Context`, and has a method `process(key, value)`.
        """
        check_is_function(create)
        for store in stores:
            self.step.topology.share_store(store.definition)
        names = tuple(store.name for store in stores)
        step = self.step.then("KSTREAM-PROCESSOR-", process_with(create), names)
        new_key = format_of(None, key, step.name, "key")
        new_value = format_of(None, value, step.name, "value")
        return Stream(replace(step, key=new_key, value=new_value, has_new_key=True))

    def process_values(
        self,
        create: Callable[[ValuesContext[NewValue]], RecordProcessor[K, V]],
        *stores: ProcessorStore[Any],
        value: Type[NewValue] | None = None,
    ) -> Stream[K, NewValue]:
        """Like `process`, for processors that keep the key of each record.

        Their context passes on values only, so that the next step needs no repartitioning.
        """
        check_is_function(create)
        for store in stores:
            self.step.topology.share_store(store.definition)
        names = tuple(store.name for store in stores)
        step = self.step.then("KSTREAM-PROCESSVALUES-", process_values_with(create), names)
        return Stream(replace(step, value=format_of(None, value, step.name, "value")))

    def to(
        self,
        topic: WritableTopic[K, V] | Callable[[K, V], WritableTopic[K, V]],
        *,
        partitioner: Callable[[K, V], int] | None = None,
    ) -> None:
        """Write the records to a topic.

        `topic` can also be a function, which gets the key and value of a record and returns its topic.

        `partitioner` gets the key and value, and returns a number. The partition of the record is this number
        modulo the number of partitions. By default, the number is the hash of the key.
        """
        check_is_function_or_none(partitioner)
        check_is_topic(topic)
        if callable(topic):
            self.step.write_to_chosen("KSTREAM-SINK-", topic, partitioner)
        else:
            self.step.write("KSTREAM-SINK-", topic.name, topic.key, topic.value, partitioner)
