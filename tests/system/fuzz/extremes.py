"""Requests in which one field has an extreme value: the longest string, the largest array, and so on."""

import struct
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from copy import copy, deepcopy
from functools import cache, partial
from random import Random
from typing import Any, NamedTuple

from ottla.protocol.records.compression import Codec
from ottla.protocol.wire.catalogue import request_class
from ottla.protocol.wire.headers import put_request_header
from ottla.protocol.wire.index import REQUESTS
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.primitives import STRING_MAX, Reader
from tests.protocol.wire.carried import carried
from tests.protocol.wire.inventing_reader import invented
from tests.server.requests.test_long_work import with_headers
from tests.system.differential.batches import batch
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
_BATCHES: dict[str, Callable[[], bytes]] = {
    "most headers": cache(lambda: with_headers(5_000_000)),
    "most records": cache(lambda: batch(*[None] * 90_000, key="", compression=Codec.ZSTD)),
    "most compressed": cache(lambda: batch("a" * 50_000_000, key="k", compression=Codec.ZSTD)),
    "largest batch": cache(lambda: batch("a" * 1_000_000, key="k")),
}
_NUMBERS = {
    "largest": [2**bits - 1 for bits in (63, 31, 16, 15, 7)],
    "smallest": [*(-(2**bits) for bits in (63, 31, 15, 7)), 0],
}
"""The limits of all types of numbers, the widest first."""
_VALID: dict[str, Sequence[Any]] = {
    "timeout_ms": [1_000],
    "max_bytes": [1_000_000],
    "partition_max_bytes": [1_000_000],
    "validate_only": [False],
    "CreatableTopic.name": ["new"],
}
"""Values for fields whose first known value would end the request early."""
_MANY_BYTES: dict[str, Callable[[Any], Any]] = {"8 MB": lambda value: bytes(8_000_000)}
_LONG_TEXTS = 90
_PIPELINED = 2_000
_Change = Callable[[Any], Any]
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
    resources: Resources, api: str, version: int, elements: tuple[int, ...], seed: int = 0
) -> Iterator[tuple[str, Callable[[], Extreme | None]]]:
    """Yield the name of each extreme request, and a function that builds it.

    `elements` are the sizes of large requests. `seed` chooses the values of the other fields. The function
    returns None for requests that are excluded.
    """
    usual = _usual_request(resources, api, version, seed)

    def build(name: str, path: _Path, *changes: _Change) -> Extreme | None:
        """Apply the first of `changes` whose result fits the type of the field."""
        for change in changes:
            request = _changed(usual, path, change)
            with suppress(struct.error):
                return None if is_excluded(request) else Extreme(name, frame_of(api, version, request))
        return None

    def build_usual(name: str, client_id: str, times: int) -> Extreme | None:
        frames = frame_of(api, version, usual, client_id) * times
        return None if is_excluded(usual) else Extreme(name, frames, times)

    yield "pipelined", partial(build_usual, "pipelined", "extremes", _PIPELINED)
    yield "longest client id", partial(build_usual, "longest client id", _LONGEST, 1)
    for path, value in _fields(usual, carried(api, version)):
        field = ".".join(path)
        for kind, change in _changes(path[-1], value, version, elements).items():
            yield f"{field}: {kind}", partial(build, f"{field}: {kind}", path, change)
        if isinstance(value, int) and not isinstance(value, bool):
            for kind, numbers in _NUMBERS.items():
                changes = [partial(_constant, number) for number in numbers]
                yield f"{field}: {kind}", partial(build, f"{field}: {kind}", path, *changes)


def _usual_request(resources: Resources, api: str, version: int, seed: int) -> Message:
    """Return a request with known values. With seed 0 they are valid, so that the handler does its work."""
    random, present = Random(f"{seed} {api} {version}"), carried(api, version)
    request = invented(request_class(REQUESTS[api].key), version, 0)
    values = known_values(resources, api, random)
    if not seed:
        values = {name: known[:1] for name, known in values.items()} | _VALID
        for _, value in _fields(request, present):
            if isinstance(value, list):
                del value[1:]
    fill(request, present, values, random, share=1)
    return request


def _changed(request: Message, path: _Path, change: _Change) -> Message:
    """Return a copy with one changed field. The arrays on its path keep only their first element."""
    request = owner = deepcopy(request)
    for field in path[:-1]:
        inner = getattr(owner, field)
        if isinstance(inner, list):
            del inner[1:]
        owner = inner[0] if isinstance(inner, list) else inner
    setattr(owner, path[-1], change(getattr(owner, path[-1])))
    return request


def _fields(message: Message, present: Mapping[type, Mapping[str, object]]) -> Iterator[tuple[_Path, Any]]:
    for name in present.get(type(message), {}):
        value = getattr(message, name)
        yield (name,), value
        inner = value[0] if isinstance(value, list) and value else value
        if isinstance(inner, Message):
            yield from (((name, *path), each) for path, each in _fields(inner, present))


def _changes(field: str, value: Any, version: int, elements: tuple[int, ...]) -> Mapping[str, _Change]:
    """Return functions that make a text, bytes or an array extreme."""
    match value:
        case str():
            return {kind: partial(_constant, text) for kind, text in _TEXTS.items()}
        case _ if field == "records":
            return {kind: partial(_built, build) for kind, build in _BATCHES.items()} | _MANY_BYTES
        case bytes() | bytearray() | memoryview() if len(value) != 16:
            return _MANY_BYTES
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


def _built(build: Callable[[], object], value: object) -> object:
    return build()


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
            varied, names = copy(value), value.FIELDS
            keys = [name for name in names if isinstance(getattr(value, name), str) and getattr(value, name)]
            keys += [name for name in names if name in ("index", "partition", "partition_index")]
            if keys:
                setattr(varied, keys[0], _variant(getattr(value, keys[0]), prefix, number))
            return varied
    return value
