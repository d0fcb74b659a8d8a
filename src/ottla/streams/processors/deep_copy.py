"""Fast deep copies, since `deepcopy` can take longer than all the other work on a small record."""

from collections.abc import Callable
from contextlib import suppress
from copy import copy, deepcopy
from dataclasses import is_dataclass
from functools import cache
from typing import Any, Final, TypeVar

T = TypeVar("T")
IMMUTABLE: Final = frozenset({type(None), bool, int, float, str, bytes})
_COPY_HOOKS: Final = {
    "__deepcopy__",
    "__reduce__",
    "__reduce_ex__",
    "__getstate__",
    "__setstate__",
    "__slots__",
}


def copy_value(value: T) -> T:
    """Return a deep copy of a result that user code might still modify.

    Unlike with `deepcopy`, two references to one object can become two separate copies.
    Parts that can't be copied, such as a lock or a connection, are shared.
    """
    try:
        copied: T = _copy(value)
    except RecursionError:  # the value contains a reference cycle
        return deepcopy(value)
    return copied


def with_copies(forward: Callable[[Any, Any, int], None]) -> Callable[[Any, Any, int], None]:
    """Return a function that calls `forward` with copies of a record's key and value."""

    def forward_copies(key: Any, value: Any, timestamp: int) -> None:
        forward(
            key if type(key) in IMMUTABLE else copy_value(key),
            value if type(value) in IMMUTABLE else copy_value(value),
            timestamp,
        )

    return forward_copies


def _copy(value: Any) -> Any:
    class_: type = type(value)
    if class_ in IMMUTABLE or class_ is object:  # a sentinel must keep its identity
        return value
    if class_ is list:
        return [item if type(item) in IMMUTABLE else _copy(item) for item in value]
    if class_ is dict:
        return {key: item if type(item) in IMMUTABLE else _copy(item) for key, item in value.items()}
    if class_ is tuple:
        return tuple(map(_copy, value))

    if not _is_plain_dataclass(class_):
        return _copy_object(value)
    copied: object = object.__new__(class_)
    copied.__dict__.update(_copy(value.__dict__))
    return copied


def _copy_object(value: Any) -> Any:
    with suppress(TypeError):
        return deepcopy(value)
    with suppress(TypeError):  # the problem may be just one of the attributes
        copied = copy(value)
        vars(copied).update(_copy(vars(value)))
        return copied
    return value


@cache
def _is_plain_dataclass(class_: type) -> bool:
    """Return whether a class's instances keep all of their state in `__dict__`."""
    own = class_.__mro__[:-1]
    return bool(own) and all(is_dataclass(base) and _COPY_HOOKS.isdisjoint(vars(base)) for base in own)
