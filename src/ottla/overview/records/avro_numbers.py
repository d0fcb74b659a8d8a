"""Finds the numbers in Avro data, and skips all else. A search for digits is then faster than decoding."""

import struct
from collections.abc import Callable
from typing import Final

from ottla.schemas.avro.types import Type

_Numbers = list[int | float]
_Scan = Callable[[bytes, int, _Numbers], int]
"""Adds the numbers of the value at a position, and returns the position after it."""
_FLOATS: Final = {"float": struct.Struct("<f"), "double": struct.Struct("<d")}
_SIZES: Final = {"null": 0, "boolean": 1}


class AvroNumbers:
    """For a type that is neither recursive nor has parts without bytes (`needs_check`)."""

    def __init__(self, root: Type) -> None:
        self._scans: dict[Type, _Scan] = {}
        self._root = self._scan(root)

    def of(self, contents: list[bytes]) -> _Numbers:
        """Return each int, long, float and double. Raises ValueError."""
        numbers: _Numbers = []
        try:
            for content in contents:
                if self._root(content, 0, numbers) > len(content):
                    raise IndexError
        except (LookupError, OverflowError, struct.error):
            raise ValueError("it is not valid Avro for its schema") from None
        return numbers

    def _scan(self, type_: Type) -> _Scan:
        if type_ not in self._scans:
            self._scans[type_] = self._new_scan(type_)
        return self._scans[type_]

    def _new_scan(self, type_: Type) -> _Scan:
        inner = [self._scan(each) for each in type_.inner]
        match type_.kind:
            case "record":
                return _record([self._scan(each.type) for each in type_.fields.values()])
            case "union":
                branches = {2 * at: each for at, each in enumerate(inner[:64])}  # their index has one byte
                return lambda data, at, numbers: branches[data[at]](data, at + 1, numbers)
            case "array" | "map":
                return _blocks(inner[0] if type_.kind == "array" else _record([_text, inner[0]]))
            case "float" | "double":
                return _float(_FLOATS[type_.kind])
            case "null" | "boolean" | "fixed":
                size = _SIZES[type_.kind] if type_.kind in _SIZES else int(type_.attributes["size"])
                return lambda data, at, numbers: at + size
        return {"int": _long, "long": _long, "enum": _symbol}.get(type_.kind, _text)


def _long(data: bytes, at: int, numbers: _Numbers) -> int:
    number = shift = 0
    while (byte := data[at]) > 0x7F:
        if shift > 56:
            raise OverflowError
        number |= (byte & 0x7F) << shift
        shift += 7
        at += 1
    number |= byte << shift
    numbers.append((number >> 1) ^ -(number & 1))
    return at + 1


def _symbol(data: bytes, at: int, numbers: _Numbers) -> int:
    return _long(data, at, [])


def _text(data: bytes, at: int, numbers: _Numbers) -> int:
    if not (byte := data[at]) & 0x81:
        return at + 1 + (byte >> 1)
    at = _long(data, at, numbers)
    if (size := int(numbers.pop())) < 0:
        raise IndexError
    return at + size


def _float(layout: struct.Struct) -> _Scan:
    def scan(data: bytes, at: int, numbers: _Numbers) -> int:
        numbers += layout.unpack_from(data, at)
        return at + layout.size

    return scan


def _record(fields: list[_Scan]) -> _Scan:
    def scan(data: bytes, at: int, numbers: _Numbers) -> int:
        for field in fields:
            at = field(data, at, numbers)
        return at

    return scan


def _blocks(item: _Scan) -> _Scan:
    def scan(data: bytes, at: int, numbers: _Numbers) -> int:
        while data[at]:
            at = _long(data, at, numbers)
            if (count := int(numbers.pop())) < 0:  # the size of the block follows
                at = _long(data, at, [])
            if abs(count) > len(data) - at:
                raise IndexError
            for _ in range(abs(count)):
                at = item(data, at, numbers)
        return at + 1

    return scan
