"""Requests in which one field has an extreme value: the longest text, the largest array, and so on."""

import struct
from collections.abc import Callable, Iterator, Mapping
from copy import copy, deepcopy
from functools import partial
from random import Random
from typing import Any, NamedTuple

from ottla.protocol.wire.catalogue import request_class
from ottla.protocol.wire.headers import put_request_header
from ottla.protocol.wire.index import REQUESTS
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.primitives import STRING_MAX, Reader
from tests.protocol.wire.carried import carried
from tests.protocol.wire.inventing_reader import invented
from tests.system.fuzz.excluded import is_excluded
from tests.system.fuzz.requests import fill, known_values
from tests.system.fuzz.resources import Resources

_LONGEST = "a" * STRING_MAX
_NOT_UTF_8 = "<not UTF-8>"
"""Replaced in the frame by as many bytes that are no text."""
_TEXTS = {
    "longest": _LONGEST,
    "longest with control characters": "\n\N{SNAKE}" * (STRING_MAX // 5),
    "not UTF-8": _NOT_UTF_8,
}
_LONG_TEXTS = 90
_PIPELINED = 2_000
_Path = tuple[str, ...]
"""Names of fields from the request down. An array is entered at its first element."""


class Extreme(NamedTuple):
    """Requests that a client sends with one write."""

    name: str
    frames: bytes
    requests: int = 1


def frame_of(api: str, version: int, request: Message, client_id: str = "extremes") -> bytes:
    """Return a request with its header and size."""
    frame = bytearray()
    put_request_header(frame, REQUESTS[api].key, version, 7, client_id)
    request.write(frame, version)
    data = frame.replace(_NOT_UTF_8.encode(), b"\xff" * len(_NOT_UTF_8))
    return len(data).to_bytes(4, "big") + data


def extremes(
    resources: Resources, api: str, version: int, elements: tuple[int, ...]
) -> Iterator[tuple[str, Callable[[], Extreme | None]]]:
    """Yield the name of each extreme request, and a function that builds it.

    `elements` are the sizes of large requests. The function returns None for requests that are excluded.
    """
    random, present = Random(f"{api} {version}"), carried(api, version)
    usual = invented(request_class(REQUESTS[api].key), version, 0)
    fill(usual, present, known_values(resources, api, random), random, share=1)

    def build(name: str, path: _Path, change: Callable[[Any], Any]) -> Extreme | None:
        request = deepcopy(usual)
        owner = request
        for field in path[:-1]:
            inner = getattr(owner, field)
            if isinstance(inner, list):
                del inner[1:]
            owner = inner[0] if isinstance(inner, list) else inner
        setattr(owner, path[-1], change(getattr(owner, path[-1])))
        try:
            return None if is_excluded(request) else Extreme(name, frame_of(api, version, request))
        except struct.error:
            return None  # the type of these numbers has fewer different values

    def build_usual(name: str, client_id: str, times: int) -> Extreme | None:
        frames = frame_of(api, version, usual, client_id) * times
        return None if is_excluded(usual) else Extreme(name, frames, times)

    yield "pipelined", partial(build_usual, "pipelined", "extremes", _PIPELINED)
    yield "longest client id", partial(build_usual, "longest client id", _LONGEST, 1)
    for path, value in _fields(usual, present):
        for kind, change in _changes(value, version, elements).items():
            name = f"{'.'.join(path)}: {kind}"
            yield name, partial(build, name, path, change)


def _fields(message: Message, present: Mapping[type, Mapping[str, object]]) -> Iterator[tuple[_Path, Any]]:
    for name in present.get(type(message), {}):
        value = getattr(message, name)
        yield (name,), value
        inner = value[0] if isinstance(value, list) and value else value
        if isinstance(inner, Message):
            yield from (((name, *path), each) for path, each in _fields(inner, present))


def _changes(value: Any, version: int, elements: tuple[int, ...]) -> Mapping[str, Callable[[Any], Any]]:
    """Return functions that make a value extreme. The other fuzzer sends the extremes of numbers."""
    match value:
        case str():
            return {kind: partial(_constant, text) for kind, text in _TEXTS.items()}
        case bytes() | bytearray() | memoryview() if len(value) != 16:
            return {"8 MB": partial(_constant, bytes(8_000_000))}
        case [first, *_]:
            changes: dict[str, Callable[[Any], Any]] = {
                "long texts": partial(_varied, _LONG_TEXTS, _LONGEST[9:])
            }
            for size in elements:
                count = size // _elements_in(first, version)
                changes[f"one element repeated, size {size}"] = partial(_repeated, count)
                changes[f"different elements, size {size}"] = partial(_varied, count, "")
            return changes
    return {}


def _elements_in(element: Any, version: int) -> int:
    """Return what one element counts against the limit of a request."""
    if not isinstance(element, Message):
        return 1 + (len(element) // 100 if isinstance(element, str) else 0)
    out = bytearray()
    element.write(out, version)
    source = Reader(out, elements_max=len(out))
    type(element).read(source, version)
    return 1 + len(out) - source.elements_left


def _constant(constant: object, value: object) -> object:
    return constant


def _repeated(count: int, values: list[Any]) -> list[Any]:
    return values[:1] * count


def _varied(count: int, prefix: str, values: list[Any]) -> list[Any]:
    return [_variant(values[0], prefix, number) for number in range(count)]


def _variant(value: Any, prefix: str, number: int) -> Any:
    """Return a value like `value` that differs for each number."""
    match value:
        case str():
            return f"{prefix}{number}"
        case int():
            return number
        case Message():
            varied, names = copy(value), value.__slots__
            keys = [name for name in names if isinstance(getattr(value, name), str) and getattr(value, name)]
            keys += [name for name in names if name in ("index", "partition", "partition_index")]
            if keys:
                setattr(varied, keys[0], _variant(getattr(value, keys[0]), prefix, number))
            return varied
    return value
