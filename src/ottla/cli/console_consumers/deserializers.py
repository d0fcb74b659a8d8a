"""Equivalents of the Kafka deserializers that produce printable values."""

from collections.abc import Callable
from struct import Struct
from typing import Final
from uuid import UUID

from ottla.cli.java.exceptions import JavaException

Deserializer = Callable[[bytes], str]
_PACKAGE: Final = "org.apache.kafka.common.serialization."
_SERIALIZATION_EXCEPTION: Final = "org.apache.kafka.common.errors.SerializationException"
_SHORT, _INT, _LONG, _FLOAT, _DOUBLE = (Struct(code) for code in (">h", ">i", ">q", ">f", ">d"))


def deserializer(class_name: str) -> Deserializer | None:
    """Return the deserializer for a Java class name, or None if Ottla doesn't implement it."""
    return _BY_CLASS.get(class_name.removeprefix(_PACKAGE)) if class_name.startswith(_PACKAGE) else None


def _string(data: bytes) -> str:
    return data.decode("utf-8", "replace")


def _number(name: str, layout: Struct) -> Deserializer:
    def read(data: bytes) -> str:
        _check_size(name, data, layout.size)
        return str(layout.unpack(data)[0])

    return read


def _boolean(data: bytes) -> str:
    _check_size("BooleanDeserializer", data, 1)
    if data[0] > 1:
        raise JavaException(
            f"Unexpected byte received by BooleanDeserializer: {data[0]}", _SERIALIZATION_EXCEPTION
        )
    return "true" if data[0] else "false"


def _double(data: bytes) -> str:
    from ottla.java.double import format_double

    _check_size("DoubleDeserializer", data, 8)
    return format_double(_DOUBLE.unpack(data)[0])


def _float(data: bytes) -> str:
    """Return the shortest decimal string that round-trips to this 32-bit float."""
    from ottla.java.double import format_double

    _check_size("FloatDeserializer", data, 4)
    (value,) = _FLOAT.unpack(data)
    for digits in range(1, 10):
        short = float(f"{value:.{digits}g}")
        if _FLOAT.pack(short) == data:
            return format_double(short)
    return format_double(value)


def _uuid(data: bytes) -> str:
    text = _string(data)
    try:
        return str(UUID(text))
    except ValueError:
        raise JavaException(f"Error parsing data into UUID: {text}", _SERIALIZATION_EXCEPTION) from None


def _bytes(data: bytes) -> str:
    """Format bytes like `org.apache.kafka.common.utils.Bytes`."""
    return "".join(chr(byte) if 32 <= byte < 127 else f"\\x{byte:02X}" for byte in data)


def _check_size(name: str, data: bytes, size: int) -> None:
    if len(data) != size:
        raise JavaException(f"Size of data received by {name} is not {size}", _SERIALIZATION_EXCEPTION)


_BY_CLASS: Final[dict[str, Deserializer]] = {
    "StringDeserializer": _string,
    "ShortDeserializer": _number("ShortDeserializer", _SHORT),
    "IntegerDeserializer": _number("IntegerDeserializer", _INT),
    "LongDeserializer": _number("LongDeserializer", _LONG),
    "FloatDeserializer": _float,
    "DoubleDeserializer": _double,
    "BooleanDeserializer": _boolean,
    "UUIDDeserializer": _uuid,
    "BytesDeserializer": _bytes,
}
