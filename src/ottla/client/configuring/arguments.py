"""Checks public API arguments against their annotations, so that mistakes raise clear errors."""

import re
from collections.abc import Callable, Collection, Iterable, Mapping
from functools import cache, partial, wraps
from inspect import Parameter, iscoroutinefunction, signature
from types import UnionType
from typing import Any, Literal, TypeVar, Union, cast, get_args, get_origin

from ottla.client.core.admin.committed_offsets import CommittedOffset
from ottla.client.core.settings import check_choice
from ottla.protocol.scram import ITERATIONS_MAX

Method = TypeVar("Method", bound=Callable[..., Any])
_INT32_MAX = 2**31 - 1
_INT64_MAX = 2**63 - 1
_RANGES = {
    **dict.fromkeys(("max_records", "concurrency", "batch_size"), (1, _INT32_MAX)),
    **dict.fromkeys(
        ("timeout_ms", "shutdown_timeout_ms", "batch_wait_ms", "retry_delays_ms"), (0, _INT64_MAX)
    ),
    "handler_timeout_ms": (1, _INT64_MAX),
    **dict.fromkeys(("offset", "timestamp_ms", "timestamps_ms"), (0, _INT64_MAX)),
    "iterations": (1, ITERATIONS_MAX),
}
"""Valid ranges of the numeric arguments that the client itself uses, by parameter name.

Other numbers are only passed on. The encoder checks that they fit, and the cluster validates them.
"""


def checked(method: Method) -> Method:
    """Decorate a method so that it checks the type and range of each argument."""
    public = cache(partial(signature, method))

    def check(*args: Any, **kwargs: Any) -> None:
        for name, value in public().bind(*args, **kwargs).arguments.items():
            if (annotation := public().parameters[name].annotation) is not Parameter.empty:
                check_argument(name, value, annotation)
            if name in _RANGES:
                check_ranges(**{name: value})

    def call(*args: Any, **kwargs: Any) -> Any:
        check(*args, **kwargs)
        return method(*args, **kwargs)

    async def call_and_await(*args: Any, **kwargs: Any) -> Any:
        return await call(*args, **kwargs)

    return cast(Method, wraps(method)(call_and_await if iscoroutinefunction(method) else call))


def check_argument(name: str, value: object, annotation: Any) -> None:
    """Raise TypeError or ValueError unless `value` has the annotated type.

    The TypeError does not quote the value, which may be a password.
    """
    if get_origin(annotation) is Literal:
        check_choice(name, value, get_args(annotation))
    elif (actual := _describe_mismatch(value, annotation)) is not None:
        expected = annotation.__name__ if isinstance(annotation, type) else repr(annotation)
        # Strip module prefixes and the ~ that marks a type variable.
        expected = re.sub(r"\b(\w+\.)+|~", "", expected)
        raise TypeError(f"{name} must be {expected}, not {actual}.")


def check_ranges(**arguments: float | Collection[int] | Mapping[Any, int] | None) -> None:
    """Raise ValueError if a numeric argument is outside the range that `_RANGES` lists for it."""
    for name, value in arguments.items():
        low, high = _RANGES[name]
        if isinstance(value, int | float):
            if not low <= value <= high:
                raise ValueError(
                    f"{name} must be at least {low}." if value < low else f"{name} is too large."
                )
        elif isinstance(value, Collection) and not isinstance(value, str):
            for number in value.values() if isinstance(value, Mapping) else value:
                check_ranges(**{name: number})
        elif value is not None:
            raise TypeError(f"{name} must be a number, not {type(value).__name__}.")


def check_offsets(offsets: Mapping[Any, int | CommittedOffset]) -> None:
    """Raise ValueError if any of these offsets is out of range for a commit."""
    check_ranges(offset=[offset if isinstance(offset, int) else offset.offset for offset in offsets.values()])


def _describe_mismatch(value: object, annotation: Any) -> str | None:
    """Return None if `value` matches `annotation`, or else describe the value's type.

    An example of a description is "a list with int".
    """
    if isinstance(annotation, TypeVar):
        annotation = annotation.__bound__ or Any

    class_ = get_origin(annotation) or annotation
    type_arguments = get_args(annotation)
    actual = "None" if value is None else type(value).__name__

    if class_ in (Union, UnionType):
        mismatches = [_describe_mismatch(value, part) for part in type_arguments]
        return None if None in mismatches else max(filter(None, mismatches), key=len)
    if class_ is Literal:
        return None if isinstance(value, type(type_arguments[0])) else actual
    if class_ is Any or not isinstance(class_, type):
        return None
    if class_ is float:
        return None if isinstance(value, int | float) else actual
    if type_arguments and issubclass(class_, Iterable) and not issubclass(class_, tuple):
        return _describe_container_mismatch(value, class_, type_arguments, actual)
    return None if isinstance(value, class_) else actual


def _describe_container_mismatch(
    value: object, class_: type, type_arguments: tuple[Any, ...], actual: str
) -> str | None:
    if issubclass(class_, Mapping):
        if not isinstance(value, Mapping):
            return actual
        items = [pair for item in value.items() for pair in zip(item, type_arguments, strict=True)]
    elif isinstance(value, Collection) and not isinstance(value, str | bytes):  # "ab" is not ["a", "b"]
        items = [(item, type_arguments[0]) for item in value]
    else:
        return None if class_ is Iterable and hasattr(value, "__next__") else actual

    inner = next(filter(None, (_describe_mismatch(*item) for item in items)), None)
    return inner and f"{actual} with {inner}"
