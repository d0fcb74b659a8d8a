"""Infers key and value formats, either from types that the user passes or from function annotations."""

import sys
from collections.abc import Callable
from inspect import isasyncgenfunction, iscoroutinefunction
from types import FunctionType
from typing import Any, NamedTuple, NewType, Protocol, TypeVar, get_args, get_type_hints

from ottla.client.serdes.pydantic_dataclasses import UnsupportedDataclass
from ottla.client.serdes.serde import Serde, serde_for
from ottla.client.serdes.type_hints import unwrap
from ottla.config.annotations import signature
from ottla.streams.state.stores.segments import TIME_MAX
from ottla.streams.topology.graph import TopologyError
from ottla.streams.topology.user_function import ONLY_AWAITED_BY

Result = TypeVar("Result")
WrittenKey = TypeVar("WrittenKey", contravariant=True)
WrittenValue = TypeVar("WrittenValue", contravariant=True)


class Unknown(NamedTuple):
    """The format of keys or values whose type was neither passed nor annotated."""

    step: str
    """The step that produces the keys or values of unknown type."""
    part: str
    """The part of the record whose type is unknown: `key` or `value`."""
    rejection: str | None = None
    """Why the annotated type can't be used, if it contains a pydantic dataclass."""


Format = Serde[Any] | Unknown
Type = type[Result] | Serde[Result]
"""A Python type, or a serde for that type."""


class WritableTopic(Protocol[WrittenKey, WrittenValue]):
    """A `Topic` that accepts these key and value types, or their supertypes."""

    name: str
    key: Serde[Any]
    value: Serde[Any]

    def serialize(self, value: WrittenValue, key: WrittenKey) -> tuple[bytes | None, bytes | None]: ...


def format_of(function: Callable[..., Any] | None, given: Any, step: str, part: str, *items: int) -> Format:
    """Return the format of what `function` returns.

    `given` is the type or serde that the user passed, or None. `items` is a path of type-argument positions
    within the annotation: for `list[tuple[int, str]]`, the items 0 and 1 lead to `str`.
    """
    if function is not None:
        check_is_function(function, may_be_async=True)
    if given is not None:
        return serde_for(given)

    returned = _return_type(function, items)
    rejection = None
    if returned is not None:
        try:
            return serde_for(returned)
        except TypeError as error:  # a type without a format is fine, as long as no step writes it
            rejection = str(error) if isinstance(error, UnsupportedDataclass) else None
    return Unknown(f"{step} ({call_site()})", part, rejection)


def require_serde(format_: Format, needed_by: str) -> Serde[Any]:
    """Return a format's serde.

    Raises TopologyError if the type is unknown, and TypeError if it contains a pydantic dataclass.
    """
    if isinstance(format_, Unknown):
        step, part, rejection = format_
        if rejection is not None:
            raise TypeError(f"{needed_by} ({call_site()}) writes the {part}s of {step}. {rejection}")
        raise TopologyError(
            f"{needed_by} ({call_site()}) writes the {part}s of {step}, but their type is not known. Pass "
            f"it to that step, for example {part}=str, or annotate its function's return type."
        )
    return format_


def check_is_function(function: object, *, may_be_async: bool = False) -> None:
    """Raise TypeError if `function` can't be called, or its result would have to be awaited."""
    if not callable(function):
        raise TypeError(
            f"{function!r} is not a function. Pass a function without calling it, as in peek(print)."
        )
    if not may_be_async and (iscoroutinefunction(function) or isasyncgenfunction(function)):
        raise TypeError(f"The function for this step ({call_site()}) is an `async def`. {ONLY_AWAITED_BY}")


def check_signature(function: Callable[..., Any], *arguments: str, may_be_async: bool = False) -> None:
    """Raise TypeError if `function` can't be called with these arguments, such as "key" and "value"."""
    check_is_function(function, may_be_async=may_be_async)
    if isinstance(function, FunctionType):  # other callables' signatures may be missing or wrong
        try:
            signature(function, follow_wrapped=False).bind(*arguments)
        except TypeError:
            hint = " To get the key too, call `with_key()` before the step."
            raise TypeError(
                f"{function.__name__} ({call_site()}) does not accept the arguments that this step passes. "
                f"Write it as `lambda {', '.join(arguments)}: "
                f"…`.{hint if arguments[0] in ('value', 'total') else ''}"
            ) from None


def check_is_function_or_none(function: object) -> None:
    """Like `check_is_function`, but allow None."""
    if function is not None:
        check_is_function(function)


def check_time(time_ms: int, name: str) -> None:
    """Raise TypeError or ValueError unless `time_ms` is a whole number of milliseconds since 1970."""
    if not isinstance(time_ms, int):
        raise TypeError(f"{name} is {time_ms!r}, but must be an int: milliseconds since 1970.")
    if not 0 <= time_ms <= TIME_MAX:
        raise ValueError(f"{name} is {time_ms}, which is not a time in milliseconds since 1970.")


def check_is_topic(topic: object) -> None:
    """Raise TypeError if `topic` is a topic name instead of a `Topic`."""
    if isinstance(topic, str):
        raise TypeError(
            f"{topic!r} has no types. Pass a topic, such as Topic({topic!r}, key=str, value=str)."
        )


def _return_type(function: Callable[..., Any] | None, items: tuple[int, ...]) -> Any:
    """Return a function's annotated return type (or the part at `items`), or None if it has none."""
    if isinstance(function, type | NewType):
        return None if items else function
    try:
        hint = get_type_hints(function, include_extras=True).get("return")
    except (TypeError, NameError):  # built-in functions have no annotations
        return None

    for item in items:
        arguments = get_args(unwrap(hint).type_)
        hint = arguments[item] if item < len(arguments) else None
    return hint


def call_site() -> str:
    """Return the file and line of the call in the user's code."""
    frame = sys._getframe()  # noqa: SLF001  # `inspect` would read source files
    while frame.f_back is not None and frame.f_globals.get("__name__", "").startswith("ottla.streams"):
        frame = frame.f_back
    return f"{frame.f_code.co_filename.rpartition('/')[2]}, line {frame.f_lineno}"
