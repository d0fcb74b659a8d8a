"""Steps without state."""

from collections.abc import Awaitable, Callable, Iterable, Sequence
from functools import partial
from typing import Any

from ottla.streams.topology import ProcessorContext, ProcessorFactory, RecordHandler


def filter_records(predicate: Callable[[Any], object]) -> ProcessorFactory:
    def start(context: ProcessorContext) -> RecordHandler:
        forward = context.forward

        def process(key: Any, value: Any, timestamp: int) -> None:
            if predicate(value):
                forward(key, value, timestamp)

        return process

    return start


def negate(predicate: Callable[[Any], object]) -> Callable[[Any], bool]:
    """Return the opposite predicate."""
    return lambda value: not predicate(value)


def map_records(function: Callable[[Any, Any], tuple[Any, Any]]) -> ProcessorFactory:
    def start(context: ProcessorContext) -> RecordHandler:
        forward = context.forward

        def process(key: Any, value: Any, timestamp: int) -> None:
            new_key, new_value = function(key, value)
            forward(new_key, new_value, timestamp)

        return process

    return start


def map_values(function: Callable[[Any], Any]) -> ProcessorFactory:
    def start(context: ProcessorContext) -> RecordHandler:
        forward = context.forward

        def process(key: Any, value: Any, timestamp: int) -> None:
            forward(key, function(value), timestamp)

        return process

    return start


def map_values_async(function: Callable[[Any], Awaitable[Any]]) -> ProcessorFactory:
    def start(context: ProcessorContext) -> RecordHandler:
        forward, call = context.forward, context.call

        def process(key: Any, value: Any, timestamp: int) -> None:
            call(key, partial(function, value), lambda result: forward(key, result, timestamp))

        return process

    return start


def flat_map(function: Callable[[Any, Any], Iterable[tuple[Any, Any]]]) -> ProcessorFactory:
    def start(context: ProcessorContext) -> RecordHandler:
        forward = context.forward

        def process(key: Any, value: Any, timestamp: int) -> None:
            for new_key, new_value in function(key, value):
                forward(new_key, new_value, timestamp)

        return process

    return start


def flat_map_values(function: Callable[[Any], Iterable[Any]]) -> ProcessorFactory:
    def start(context: ProcessorContext) -> RecordHandler:
        forward = context.forward

        def process(key: Any, value: Any, timestamp: int) -> None:
            for new_value in function(value):
                forward(key, new_value, timestamp)

        return process

    return start


def select_key(function: Callable[[Any], Any]) -> ProcessorFactory:
    def start(context: ProcessorContext) -> RecordHandler:
        forward = context.forward

        def process(key: Any, value: Any, timestamp: int) -> None:
            forward(function(value), value, timestamp)

        return process

    return start


def peek(function: Callable[[Any, Any], object]) -> ProcessorFactory:
    """Call `function` for each record. This is also `foreach`, whose step has no children."""

    def start(context: ProcessorContext) -> RecordHandler:
        forward = context.forward

        def process(key: Any, value: Any, timestamp: int) -> None:
            function(key, value)
            forward(key, value, timestamp)

        return process

    return start


def pass_through(context: ProcessorContext) -> RecordHandler:
    return context.forward


def skip_null_keys(are_used: Callable[[], bool]) -> ProcessorFactory:
    """Skip records without a key if no later step uses them."""

    def start(context: ProcessorContext) -> RecordHandler:
        forward = context.forward
        if are_used():
            return forward

        def process(key: Any, value: Any, timestamp: int) -> None:
            if key is not None:
                forward(key, value, timestamp)

        return process

    return start


def split(predicates: Sequence[Callable[[Any], object]], children: Sequence[str]) -> ProcessorFactory:
    """Pass each record to the first child whose predicate is true. The last child gets the others."""

    def start(context: ProcessorContext) -> RecordHandler:
        *matching, others = map(context.child, children)
        branches = list(zip(predicates, matching, strict=True))

        def process(key: Any, value: Any, timestamp: int) -> None:
            for predicate, forward in branches:
                if predicate(value):
                    forward(key, value, timestamp)
                    return
            others(key, value, timestamp)

        return process

    return start
