"""Stateless stream operations, which handle each record independently."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable
from dataclasses import replace
from typing import Generic

from ottla.streams import dsl
from ottla.streams.dsl.key_access import KeyAccess
from ottla.streams.dsl.steps import Step
from ottla.streams.dsl.type_variables import K, Key, NewKey, NewValue, V
from ottla.streams.processors import stateless
from ottla.streams.topology.types import Type, check_signature, format_of


class StreamMappers(KeyAccess, Generic[K, V, *Key]):
    """The methods of `Stream` that filter and transform records."""

    step: Step

    def filter(self, predicate: Callable[[*Key, V], object]) -> dsl.Stream[K, V]:
        """Keep the records for which `predicate` is true.

        Java: `KStream.filter`.

        Example:
            ```
            fast = pulses.filter(lambda pulse: pulse > 120)
            ```
        """
        start = stateless.filter_records(self._function(predicate, "value"))
        return dsl.Stream(self.step.then("KSTREAM-FILTER-", start))

    def filter_not(self, predicate: Callable[[*Key, V], object]) -> dsl.Stream[K, V]:
        """Drop the records for which `predicate` is true. Java: `KStream.filterNot`."""
        start = stateless.filter_records(self._function(predicate, "value").negated())
        return dsl.Stream(self.step.then("KSTREAM-FILTER-", start))

    def map_values(
        self, function: Callable[[*Key, V], NewValue], *, value: Type[NewValue] | None = None
    ) -> dsl.Stream[K, NewValue]:
        """Replace each value with the result of `function`.

        Java: `KStream.mapValues`.

        Args:
            value: The type or serde of the new values. Later steps need it in order to store or repartition
                the values. Default: the annotated return type of `function`.

        Example:
            ```
            pulses = vitals.map_values(lambda vital: vital.pulse, value=int)
            ```
        """
        step = self.step.then("KSTREAM-MAPVALUES-", stateless.map_values(self._function(function, "value")))
        return dsl.Stream(replace(step, value=format_of(function, value, step.name, "value")))

    def map_values_async(
        self,
        function: Callable[[*Key, V], Awaitable[NewValue]],
        *,
        value: Type[NewValue] | None = None,
        concurrency: int = 64,
    ) -> dsl.Stream[K, NewValue]:
        """Replace each value with the result of a coroutine function, such as a request to a service.

        Later steps see the same records in the same order as with `map_values`. Calls for the same key run
        sequentially. Calls for different keys, or without a key, run concurrently.

        Records are not processed concurrently if steps before and after the call use the same store or table,
        or if both are custom processors. If a record is skipped during or after the call, its effects on the
        stream time and on the stores before the call remain.

        Args:
            function: Returns the new value.
            value: The type or serde of the new values.
            concurrency: The maximum number of concurrent calls for this step, per process.

        Example:
            ```
            async def look_up(order: Order) -> Price:
                return await prices.get(order.drug)


            priced = orders.map_values_async(look_up)
            ```
        """
        if not isinstance(concurrency, int) or concurrency < 1:
            raise ValueError(f"concurrency is {concurrency!r}, but must be an int of at least 1.")

        start = stateless.map_values_async(self._function(function, "value", may_be_async=True))
        step = self.step.then("KSTREAM-MAPVALUES-", start)
        step.topology.async_steps[step.name] = concurrency
        return dsl.Stream(replace(step, value=format_of(function, value, step.name, "value")))

    def flat_map_values(
        self, function: Callable[[*Key, V], Iterable[NewValue]], *, value: Type[NewValue] | None = None
    ) -> dsl.Stream[K, NewValue]:
        """Replace each value with all the values that `function` returns for it.

        Java: `KStream.flatMapValues`.

        Example:
            ```
            words = lines.flat_map_values(str.split, value=str)
            ```
        """
        start = stateless.flat_map_values(self._function(function, "value"))
        step = self.step.then("KSTREAM-FLATMAPVALUES-", start)
        return dsl.Stream(replace(step, value=format_of(function, value, step.name, "value", 0)))

    def map(
        self,
        function: Callable[[K, V], tuple[NewKey, NewValue]],
        *,
        key: Type[NewKey] | None = None,
        value: Type[NewValue] | None = None,
    ) -> dsl.Stream[NewKey, NewValue]:
        """Replace each key and value with the result of `function`.

        The next stateful step repartitions the records. To keep the key, use `with_key().map_values`.

        Java: `KStream.map`.

        Args:
            key: The type or serde of the new keys. Default: from the annotated return type of `function`.
            value: Like `key`, for the new values.

        Example:
            ```
            by_bed = admissions.map(lambda patient, bed: (bed, patient), key=int, value=str)
            ```
        """
        check_signature(function, "key", "value")
        step = self.step.then("KSTREAM-MAP-", stateless.map_records(function))
        new_key = format_of(function, key, step.name, "key", 0)
        new_value = format_of(function, value, step.name, "value", 1)
        return dsl.Stream(replace(step, key=new_key, value=new_value, has_new_key=True))

    def flat_map(
        self,
        function: Callable[[K, V], Iterable[tuple[NewKey, NewValue]]],
        *,
        key: Type[NewKey] | None = None,
        value: Type[NewValue] | None = None,
    ) -> dsl.Stream[NewKey, NewValue]:
        """Replace each record with all the (key, value) pairs that `function` returns for it. See `map`.

        Java: `KStream.flatMap`.
        """
        check_signature(function, "key", "value")
        step = self.step.then("KSTREAM-FLATMAP-", stateless.flat_map(function))
        new_key = format_of(function, key, step.name, "key", 0, 0)
        new_value = format_of(function, value, step.name, "value", 0, 1)
        return dsl.Stream(replace(step, key=new_key, value=new_value, has_new_key=True))

    def select_key(
        self, function: Callable[[*Key, V], NewKey], *, key: Type[NewKey] | None = None
    ) -> dsl.Stream[NewKey, V]:
        """Replace each key with the result of `function`.

        Java: `KStream.selectKey`.

        Args:
            key: The type or serde of the new keys. Default: the annotated return type of `function`.

        Example:
            ```
            by_ward = vitals.select_key(lambda vital: vital.ward, key=str)
            ```
        """
        step = self.step.then("KSTREAM-KEY-SELECT-", stateless.select_key(self._function(function, "value")))
        return dsl.Stream(replace(step, key=format_of(function, key, step.name, "key"), has_new_key=True))

    def peek(self, function: Callable[[K, V], object]) -> dsl.Stream[K, V]:
        """Call `function` with each record's key and value, and forward the record unchanged.

        After a failure, `function` can be called again for the same record.

        Java: `KStream.peek`.

        Example:
            ```
            pulses.peek(print).to(copies)
            ```
        """
        check_signature(function, "key", "value")
        return dsl.Stream(self.step.then("KSTREAM-PEEK-", stateless.peek(function)))

    def foreach(self, function: Callable[[K, V], object]) -> None:
        """Call `function` with the key and value of each record. See `peek`. Java: `KStream.foreach`."""
        check_signature(function, "key", "value")
        self.step.then("KSTREAM-FOREACH-", stateless.peek(function))

    def split(self, *predicates: Callable[[*Key, V], object]) -> list[dsl.Stream[K, V]]:
        """Route each record to the stream for the first predicate that it matches.

        Java: `KStream.split`.

        Returns:
            A stream for each predicate, followed by a stream of the records that match no predicate.

        Example:
            ```
            high, low, normal = pulses.split(lambda pulse: pulse > 120, lambda pulse: pulse < 50)
            ```
        """
        functions = [self._function(predicate, "value") for predicate in predicates]
        topology = self.step.topology
        name = topology.new_name("KSTREAM-BRANCH-")
        children = [f"{name}{index}" for index in (*range(1, len(predicates) + 1), 0)]

        branching = self.step.add_named_step(name, stateless.split(functions, children))
        for child in children:
            topology.new_name(child)  # Kafka Streams uses up a number for each branch
        return [dsl.Stream(branching.add_named_step(child, stateless.pass_through)) for child in children]
