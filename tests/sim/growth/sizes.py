"""Measures the containers that are reachable from an object, such as a simulated node."""

import gc
from array import array
from collections import Counter, deque
from collections.abc import Iterator, Mapping
from contextlib import suppress
from contextvars import Context
from functools import cache
from logging import Logger
from types import CodeType, FrameType, FunctionType, MemberDescriptorType, ModuleType
from typing import Any

from msgspec import Struct

_CONTAINERS = (Mapping, list, tuple, set, frozenset, deque, bytearray, array)
_IGNORED = (int, float, str, bytes, type(None), type, ModuleType, CodeType, FrameType, Context, Logger)
_SIMULATOR = ("ottla.sim.", "tests.sim.scenarios.")
"""These objects stand for the disks and the network, and they lead to all the other nodes."""
_NOT_FOLLOWED = "RequestedPartition.watched"
"""An abandoned fetch session keeps a deleted log alive until it is suspended, after at least two minutes."""


def container_sizes(roots: Mapping[str, object]) -> Counter[str]:
    """Return the total number of entries under each `Class.attribute`, including nested containers.

    An object counts as an entry too, so that a chain of objects can't grow unnoticed.
    """
    sizes: Counter[str] = Counter()
    seen: dict[int, object] = {}
    queue = deque(roots.items())

    while queue:
        name, value = queue.popleft()
        kind: type = type(value)
        if id(value) in seen or name == _NOT_FOLLOWED or _is_ignored(kind):
            continue
        seen[id(value)] = value

        sizes[name] += 1 + (len(value) if isinstance(value, _CONTAINERS) else 0)
        queue.extend(_children(name, value))
    return sizes


def steady_growth(first: Counter[str], second: Counter[str], third: Counter[str]) -> dict[str, list[int]]:
    """Return the sizes that grew both times. A single increase may be a request that is in flight."""
    history = {name: [first[name], second[name], third[name]] for name in third}
    return {name: sizes for name, sizes in history.items() if sizes[0] < sizes[1] < sizes[2]}


def _children(name: str, value: Any) -> Iterator[tuple[str, object]]:
    """Yield what `value` refers to. Only Ottla's mutable objects start a new name."""
    kind: type = type(value)
    if isinstance(value, FunctionType):  # its globals would lead to the whole program
        yield from ((name, cell) for cell in value.__closure__ or ())
    elif _owns_state(kind):
        for attribute in (*_slots(kind), *getattr(value, "__dict__", ())):
            with suppress(AttributeError):  # the slot is empty
                yield f"{kind.__name__}.{attribute}", getattr(value, attribute)
    elif isinstance(value, Mapping):  # persistent maps may hide their entries from the garbage collector
        yield from ((name, part) for item in value.items() for part in item)
    else:
        yield from ((name, child) for child in gc.get_referents(value))


@cache
def _is_ignored(kind: type) -> bool:
    return issubclass(kind, _IGNORED) or kind.__module__.startswith(_SIMULATOR)


@cache
def _owns_state(kind: type) -> bool:
    """Values and generic collections count towards the attribute that holds them."""
    is_frozen = getattr(getattr(kind, "__dataclass_params__", None), "frozen", False)
    is_value = is_frozen or issubclass(kind, Struct)
    is_collection = issubclass(kind, _CONTAINERS) or bool(getattr(kind, "__parameters__", ()))
    return kind.__module__.startswith(("ottla.server.", "ottla.net.")) and not is_value and not is_collection


@cache
def _slots(kind: type) -> list[str]:
    """Return the attributes in `__slots__`, or those of a compiled class."""
    if compiled := getattr(kind, "__mypyc_attrs__", None):
        return [name for name in compiled if name != "__dict__"]
    members = (item for base in kind.__mro__ for item in vars(base).items())
    return [name for name, member in members if isinstance(member, MemberDescriptorType)]
