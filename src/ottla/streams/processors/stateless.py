"""Stateless steps, such as filters and mappers."""

from collections.abc import Callable, Iterable, Sequence
from functools import partial
from types import CoroutineType
from typing import Any

from ottla.streams.processors.deep_copy import copy_value, with_copies
from ottla.streams.topology.graph import ProcessorContext, ProcessorFactory, RecordHandler
from ottla.streams.topology.user_function import UserFunction, check_is_plain_result, holds


def filter_records(predicate: UserFunction) -> ProcessorFactory:
    call, takes_key = predicate

    def start(context: ProcessorContext) -> RecordHandler:
        forward = context.forward

        def process(key: Any, value: Any, timestamp: int) -> None:
            if holds(call(key, value) if takes_key else call(value)):
                forward(key, value, timestamp)

        return process

    return start


def map_records(function: Callable[[Any, Any], tuple[Any, Any]]) -> ProcessorFactory:
    def start(context: ProcessorContext) -> RecordHandler:
        forward = context.forward

        def process(key: Any, value: Any, timestamp: int) -> None:
            new_key, new_value = function(key, value)
            forward(new_key, new_value, timestamp)

        return process

    return start


def map_values(function: UserFunction) -> ProcessorFactory:
    call, takes_key = function

    def start(context: ProcessorContext) -> RecordHandler:
        forward = context.forward

        def process(key: Any, value: Any, timestamp: int) -> None:
            result = call(key, value) if takes_key else call(value)
            if result.__class__ is CoroutineType:
                check_is_plain_result(result)
            forward(key, result, timestamp)

        return process

    return start


def map_values_async(function: UserFunction) -> ProcessorFactory:
    call, takes_key = function

    def attempt(*arguments: Any) -> Any:
        """Call the function with copies of the arguments.

        A call may mutate its arguments, fail, and then be retried in place.
        """
        return call(*map(copy_value, arguments))

    def start(context: ProcessorContext) -> RecordHandler:
        forward = context.forward
        schedule = context.call

        def process(key: Any, value: Any, timestamp: int) -> None:
            bound = partial(attempt, key, value) if takes_key else partial(attempt, value)
            schedule(key, bound, lambda result: forward(key, result, timestamp))

        return process

    return start


def flat_map(function: Callable[[Any, Any], Iterable[tuple[Any, Any]]]) -> ProcessorFactory:
    def start(context: ProcessorContext) -> RecordHandler:
        forward = _forward_yielded(context)

        def process(key: Any, value: Any, timestamp: int) -> None:
            for new_key, new_value in function(key, value):
                forward(new_key, new_value, timestamp)

        return process

    return start


def flat_map_values(function: UserFunction) -> ProcessorFactory:
    call, takes_key = function

    def start(context: ProcessorContext) -> RecordHandler:
        forward = _forward_yielded(context)

        def process(key: Any, value: Any, timestamp: int) -> None:
            for new_value in call(key, value) if takes_key else call(value):
                forward(key, new_value, timestamp)

        return process

    return start


def _forward_yielded(context: ProcessorContext) -> RecordHandler:
    """Return a `forward` function that is safe for results that share mutable objects."""
    return context.forward if context.only_writes else with_copies(context.forward)


def select_key(function: UserFunction) -> ProcessorFactory:
    call, takes_key = function

    def start(context: ProcessorContext) -> RecordHandler:
        forward = context.forward

        def process(key: Any, value: Any, timestamp: int) -> None:
            forward(call(key, value) if takes_key else call(value), value, timestamp)

        return process

    return start


def peek(function: Callable[[Any, Any], object]) -> ProcessorFactory:
    """Call `function` for each record. `foreach` uses the same processor, without child steps."""

    def start(context: ProcessorContext) -> RecordHandler:
        forward = context.forward

        def process(key: Any, value: Any, timestamp: int) -> None:
            if (result := function(key, value)) is not None:
                check_is_plain_result(result)
            forward(key, value, timestamp)

        return process

    return start


def pass_through(context: ProcessorContext) -> RecordHandler:
    return context.forward


def skip_null_keys(are_used: Callable[[], bool]) -> ProcessorFactory:
    """Skip records with a null key, unless a later step uses such records."""

    def start(context: ProcessorContext) -> RecordHandler:
        forward = context.forward
        if are_used():
            return forward

        def process(key: Any, value: Any, timestamp: int) -> None:
            if key is not None:
                forward(key, value, timestamp)

        return process

    return start


def split(predicates: Sequence[UserFunction], children: Sequence[str]) -> ProcessorFactory:
    """Pass each record to the first child whose predicate is true.

    The last child receives the records that don't match any predicate.
    """

    def start(context: ProcessorContext) -> RecordHandler:
        *matching, others = map(context.child, children)
        branches = list(zip(predicates, matching, strict=True))

        def process(key: Any, value: Any, timestamp: int) -> None:
            for (call, takes_key), forward in branches:
                if holds(call(key, value) if takes_key else call(value)):
                    forward(key, value, timestamp)
                    return
            others(key, value, timestamp)

        return process

    return start
