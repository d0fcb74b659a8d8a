"""Rejects Avro data that fastavro can't read safely.

fastavro will follow a recursive type until the process crashes, and will try to read an array of 10**18 nulls
from just 10 bytes.
"""

from collections.abc import Iterator
from io import BytesIO
from typing import Final

from ottla.client.serdes.invalid_data import InvalidData
from ottla.schemas.avro.types import Type

_DEPTH_MAX: Final = 1_000
_VALUES_MAX: Final = 100_000
_MORE_VALUES_PER_BYTE: Final = 8
_SIZES: Final = {"null": 0, "boolean": 1, "float": 4, "double": 8}


def needs_check(root: Type) -> bool:
    """Return whether a type is recursive, or contains an array or record of only zero-size values."""
    entered = set[int]()
    safe = set[int]()

    def visit(type_: Type) -> bool:
        if id(type_) in entered:
            return id(type_) not in safe
        entered.add(id(type_))
        parts = [*type_.inner, *(field.type for field in type_.fields.values())]

        is_empty = type_.kind in ("array", "record") and all(_size(part) == 0 for part in parts)
        if is_empty or any(map(visit, parts)):
            return True
        safe.add(id(type_))
        return False

    return visit(root)


def check_bounds(root: Type, content: bytes) -> None:
    """Raise InvalidData if the data is nested too deeply, or has too many values for its size."""
    stream = BytesIO(content)
    stack = [iter([root])]
    allowance = _VALUES_MAX + _MORE_VALUES_PER_BYTE * len(content)

    while stack:
        try:
            type_ = next(stack[-1], None)
        except (IndexError, OverflowError):
            raise InvalidData("it is not valid Avro for its schema") from None
        if type_ is None:
            stack.pop()
            continue

        stack.append(_parts(type_, stream))
        if len(stack) > _DEPTH_MAX:
            raise InvalidData(f"it is nested more than {_DEPTH_MAX} levels deep")
        if (allowance := allowance - 1) < 0:
            raise InvalidData("it has too many values for its size")


def _parts(type_: Type, stream: BytesIO) -> Iterator[Type]:
    """Skip over one value in `stream`, yielding the types of nested values for the caller to skip."""
    match type_.kind:
        case "record":
            yield from (field.type for field in type_.fields.values())
        case "union":
            yield type_.inner[_read_long(stream)]
        case "array" | "map":
            while count := _read_long(stream):
                if count < 0:  # a negative count is followed by the block size
                    _read_long(stream)
                for _ in range(abs(count)):
                    if type_.kind == "map":
                        stream.read(_read_long(stream))
                    yield type_.inner[0]
        case "string" | "bytes":
            stream.read(_read_long(stream))
        case "int" | "long" | "enum":
            _read_long(stream)
        case _:
            stream.read(_size(type_))


def _size(type_: Type) -> int | None:
    return int(type_.attributes["size"]) if type_.kind == "fixed" else _SIZES.get(type_.kind)


def _read_long(stream: BytesIO) -> int:
    number = 0
    for shift in range(0, 70, 7):
        byte = stream.read(1)[0]
        number |= (byte & 0x7F) << shift
        if byte < 0x80 and number < 2**64:
            return (number >> 1) ^ -(number & 1)
    raise OverflowError
