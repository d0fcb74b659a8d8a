"""The `Serde` protocol, the built-in serdes, and the rules for choosing a serde for a type."""

import re
from collections.abc import Callable
from copy import copy
from dataclasses import is_dataclass
from functools import partial
from struct import Struct, error
from typing import Any, Generic, Protocol, TypeVar, cast, get_origin, runtime_checkable
from uuid import UUID

from ottla.client.serdes.invalid_data import InvalidData
from ottla.client.serdes.json_serdes import (
    DataclassUnionJson,
    Json,
    PydanticJson,
    has_pydantic_model,
    has_set,
)
from ottla.client.serdes.round_trip import Tolerance, check_round_trip
from ottla.client.serdes.scalars import Converter, plain_class, plain_value, union_converter
from ottla.client.serdes.type_hints import allows_none, union_members, unwrap, without_none
from ottla.protocol.errors import KafkaError

T = TypeVar("T")
_INT32 = Struct(">i")
_INT64 = Struct(">q")
_FLOAT64 = Struct(">d")
_EXACT_INTEGER_MAX = 2**53
_TEXT_MIN = int.from_bytes(b" " * 8)
_ID_AS_TEXT = re.compile(
    rb"""\ *(?: -?[0-9]+ (?:\.[0-9]+)? (?:[eE][+-]?[0-9]+)?
              | "[\w .:/@-]*"
              | \{\ *"\w+"\ *:.+\}
              | \[[0-9",.\ -]+\] )\s*""",
    re.VERBOSE,
)
"""JSON that holds a number or an id. Accepting any JSON string would reject too many random 64-bit ids."""
_PRINTABLE = re.compile(rb"[ -~]+\s*")
_NOT_BINARY = (
    "it looks like text or JSON, not like a binary integer. Declare it as `str`, or as a dataclass if it is "
    "a JSON object"
)


class Serde(Protocol[T]):
    """Converts keys or values to and from bytes. Implement these two methods to add a format.

    None stands for a null key or value. Raise ValueError or TypeError for invalid data.

    Java: `Serde`.

    Example:
        ```python
        class Latin1:
            def serialize(self, data):
                return None if data is None else data.encode("latin-1")

            def deserialize(self, data):
                return None if data is None else data.decode("latin-1")


        notes = Topic("notes", value=Latin1())
        ```
    """

    def serialize(self, data: T) -> bytes | None:
        """Return the bytes to write."""

    def deserialize(self, data: bytes | None) -> T:
        """Return the object decoded from `data`."""


class RegistryError(KafkaError):
    """The schema registry rejected a request or can't be reached. Java: Confluent's `RestClientException`."""

    def __init__(self, message: str, *, error_code: int | None = None, is_temporary: bool = False) -> None:
        super().__init__(message)
        self.error_code = error_code
        """The error code in the response, such as 409 for an incompatible schema."""
        self.is_temporary = is_temporary
        """Whether the same request can succeed later."""


class RegistryAccessError(RegistryError):
    """An authentication or TLS failure. `advice` names the settings to check."""

    def __init__(
        self, message: str, advice: str = "", *, error_code: int | None = None, is_temporary: bool = False
    ) -> None:
        super().__init__(f"{message}\n{advice}".rstrip(), error_code=error_code, is_temporary=is_temporary)
        self.advice = advice


@runtime_checkable
class UsesSchemas(Protocol):
    """A serde that needs a schema registry before it can convert anything."""

    id_in_header: bool

    async def register(self, subject: str) -> None:
        """Make sure that the schema used for writing is registered."""

    def register_blocking(self, subject: str) -> None:
        """Like `register`, but block the thread until the registry responds."""

    def needs_look_up(self, data: bytes) -> bool:
        """Return whether `deserialize` would block to load a schema from the registry."""

    async def look_up(self, data: bytes) -> None:
        """Load the schema that `data` was written with. Raises ValueError if it isn't in the registry."""

    def header_size(self, data: bytes) -> int:
        """Return how many leading bytes of the serialized data should be moved to a header."""


class RawBytes:
    """Passes bytes and null through unchanged, and encodes strings as UTF-8."""

    def serialize(self, data: bytes | str | None) -> bytes | None:
        if data is None or isinstance(data, bytes):
            return data
        if isinstance(data, str):
            return data.encode()
        raise InvalidData(
            f"A key or value must be bytes, a string or None, not {type(data).__name__}. Use a Topic for "
            "other types."
        )

    def deserialize(self, data: bytes | None) -> bytes | None:
        return data


class Bytes:
    """Passes bytes through unchanged, and rejects null."""

    def serialize(self, data: bytes) -> bytes:
        return _checked(data, bytes)

    def deserialize(self, data: bytes | None) -> bytes:
        return _not_null(data)


class Text:
    """Encodes strings as UTF-8, like Kafka's `StringSerializer`."""

    def serialize(self, data: str) -> bytes:
        return data.encode() if data.__class__ is str else _checked(data, str).encode()

    def deserialize(self, data: bytes | None) -> str:
        try:
            return data.decode() if data is not None else _not_null(data)
        except UnicodeDecodeError:
            raise InvalidData("it is not UTF-8") from None


class UuidText:
    """Encodes UUIDs as 36 lowercase characters, like Kafka's `UUIDSerializer`."""

    def serialize(self, data: UUID) -> bytes:
        return str(_checked(data, UUID)).encode()

    def deserialize(self, data: bytes | None) -> UUID:
        data = _not_null(data)
        try:
            return UUID(data.decode())
        except ValueError:
            raise InvalidData("it is not a UUID") from None


class Long:
    """A serde for 64-bit integers, which accepts any eight bytes.

    A plain `int` has the same format. However, it rejects eight bytes of digits or JSON, such as
    `10234567` or `{"id":7}`, because they would be read as an unrelated number.

    Java: `Serdes.Long`.

    Example:
        ```
        visits = Topic("visits", key=Long(), value=str)
        ```
    """

    def serialize(self, data: int) -> bytes:
        """Encode an integer as eight big-endian bytes."""
        try:
            return _INT64.pack(data)
        except error:
            raise InvalidData(f"this {type(_not_null(data)).__name__} is not a 64-bit integer") from None

    def deserialize(self, data: bytes | None) -> int:
        """Decode an integer from eight big-endian bytes."""
        try:
            number: int = _INT64.unpack(data)[0]  # type: ignore[arg-type]  # None raises TypeError
        except (error, TypeError):
            size = len(_not_null(data))
            raise InvalidData(f"got {size} bytes, but an integer takes {_INT64.size}") from None
        return number


class _InputLong(Long):
    """Reads an `int` that another program has written, possibly as text."""

    def deserialize(self, data: bytes | None) -> int:
        try:
            number = Long.deserialize(self, data)
        except InvalidData as error:
            if data and _PRINTABLE.fullmatch(data):
                raise InvalidData(f"{error}, and {_NOT_BINARY}") from None
            raise

        if number >= _TEXT_MIN and data and _ID_AS_TEXT.fullmatch(data):
            raise InvalidData(f"{_NOT_BINARY}. `Long()` reads the bytes as a 64-bit integer anyway")
        return number


class Integer:
    """A serde for 32-bit integers. A plain `int` is encoded with 64 bits.

    Java: `Serdes.Integer`.

    Example:
        ```
        beds = Topic("beds", key=Integer(), value=str)
        ```
    """

    def serialize(self, data: int) -> bytes:
        """Encode an integer as four big-endian bytes."""
        try:
            return _INT32.pack(data)
        except error:
            raise InvalidData(f"this {type(_not_null(data)).__name__} is not a 32-bit integer") from None

    def deserialize(self, data: bytes | None) -> int:
        """Decode an integer from four big-endian bytes."""
        return int(_unpack_number(_INT32, data, "an Integer"))


class Double:
    """A serde for floats, including NaN and infinity.

    Without this serde, the type `float` is encoded as JSON.

    Java: `Serdes.Double`.

    Example:
        ```
        temperatures = Topic("temperatures", key=str, value=Double())
        ```
    """

    def serialize(self, data: float) -> bytes:
        """Encode a number as an eight-byte, big-endian IEEE 754 double."""
        if not (isinstance(data, int) and abs(data) <= _EXACT_INTEGER_MAX):
            _checked(data, float)
        return _FLOAT64.pack(data)

    def deserialize(self, data: bytes | None) -> float:
        """Decode a number from an eight-byte, big-endian IEEE 754 double."""
        return _unpack_number(_FLOAT64, data, "a Double")


def _unpack_number(format_: Struct, data: bytes | None, name: str) -> float:
    data = _not_null(data)
    if len(data) != format_.size:
        raise InvalidData(f"got {len(data)} bytes, but {name} takes {format_.size}")
    number: float = format_.unpack(data)[0]
    return number


class _Validated:
    """A serde for an enum, literal or constrained type, which uses the format of its plain values."""

    def __init__(self, serde: "Serde[Any]", convert: Converter) -> None:
        self.serde = serde
        self._convert = convert

    def serialize(self, data: Any) -> bytes | None:
        encoded = self.serde.serialize(plain_value(data))
        self.deserialize(encoded)  # reject anything that a consumer would reject
        return encoded

    def deserialize(self, data: bytes | None) -> Any:
        return self._convert(self.serde.deserialize(data))

    def check_exact(self, data: Any, encoded: bytes | None, tolerates: Tolerance | None = None) -> None:
        check_round_trip(data, self.deserialize(encoded), tolerates)


class _Nullable(Generic[T]):
    def __init__(self, serde: "Serde[T]") -> None:
        self.serde = serde

    def serialize(self, data: T | None) -> bytes | None:
        return None if data is None else self.serde.serialize(data)

    def deserialize(self, data: bytes | None) -> T | None:
        return None if data is None else self.serde.deserialize(data)


def nullable(given: "type[T] | Serde[T]") -> "Serde[T | None]":
    """Return a serde for data that can be null. A null value deletes its key in a compacted topic."""
    return _Nullable(serde_for(given))


_PLAIN_FORMATS: dict[type, Serde[Any]] = {str: Text(), UUID: UuidText(), int: Long(), bytes: Bytes()}
"""The serdes for keys, values and state, chosen by the class of their plain values. Everything else uses
JSON."""
_INPUT_LONG = _InputLong()


def serde_for(given: "type[T] | Serde[T]") -> "Serde[T]":
    """Return the serde for a type, or `given` itself if it is already a serde. Raises TypeError.

    `NewType`, `Annotated` and aliases don't affect the format. `Vital | None` means `nullable(Vital)`.
    """
    is_type = isinstance(given, type) or get_origin(given) is not None
    if not is_type and hasattr(given, "serialize"):
        return cast("Serde[T]", given)

    serde = _non_null_serde(without_none(given))
    return cast("Serde[T]", _Nullable(serde)) if allows_none(given) else serde


def for_input(serde: "Serde[T]") -> "Serde[T]":
    """Return the serde that reads an input topic. State and internal topics use `serde` itself."""
    if base_serde(serde) is not _PLAIN_FORMATS[int]:
        return serde
    if isinstance(serde, _Nullable | _Validated):
        wrapper = copy(serde)
        wrapper.serde = for_input(serde.serde)
        return cast("Serde[T]", wrapper)
    return cast("Serde[T]", _INPUT_LONG)


def _non_null_serde(type_: Any) -> Serde[Any]:
    members = union_members(type_)
    class_ = plain_class(members)

    if class_ in _PLAIN_FORMATS:
        serde = _PLAIN_FORMATS[class_]
        return serde if type_ is class_ else _Validated(serde, union_converter(members))

    if len(members) > 1 and all(is_dataclass(member.type_) for member in members):
        classes = tuple(dict.fromkeys(member.type_ for member in members))
        return DataclassUnionJson(classes) if len(classes) > 1 else Json(classes[0])
    return PydanticJson(type_) if has_pydantic_model(type_) else Json(type_)


FORMAT_NAMES: dict[type, str] = {
    Bytes: "bytes",
    Text: "text",
    UuidText: "UUID",
    Long: "integer",
    _InputLong: "integer",
    Integer: "Integer",
    Double: "Double",
    Json: "JSON",
    DataclassUnionJson: "JSON",
    PydanticJson: "JSON",
}
"""Streams stores these names, so they must never change. The serdes for the schema registry add theirs."""


def format_name(serde: Serde[Any]) -> str:
    """Return the name of a serde's format. For a user-defined serde, this is its class name."""
    class_ = type(base_serde(serde))
    return FORMAT_NAMES.get(class_, class_.__name__)


def base_serde(serde: Serde[Any]) -> Serde[Any]:
    """Return the serde that produces the bytes, without the wrappers that validate or allow null."""
    return base_serde(serde.serde) if isinstance(serde, _Nullable | _Validated) else serde


def without_constraints(serde: Serde[Any]) -> Serde[Any]:
    """Return a serde with the same format, but without the limits of an enum, `Literal` or `Annotated`."""
    if isinstance(serde, _Nullable):
        return _Nullable(without_constraints(serde.serde))
    if isinstance(serde, Json):
        return Json(unwrap(serde.types[0]).type_)
    return base_serde(serde)


def exact_serializer(
    serde: "Serde[Any]", tolerates: Tolerance | None = None
) -> Callable[[Any], bytes | None]:
    """Return a `serialize` function that rejects any value that would change in a round trip.

    State stores and internal topics use it. User-defined serdes are trusted, so they aren't checked.
    """
    if isinstance(serde, _Nullable):
        serialize = exact_serializer(serde.serde, tolerates)
        return lambda data: None if data is None else serialize(data)
    if isinstance(serde, Json | PydanticJson | DataclassUnionJson):
        return partial(serde.serialize, is_exact=True, tolerates=tolerates)

    check = getattr(serde, "check_exact", None)
    if check is None:
        return serde.serialize

    def checked(data: Any) -> bytes | None:
        encoded = serde.serialize(data)
        check(data, encoded, tolerates)
        return encoded

    return checked


def schema_serde(serde: "Serde[Any]") -> UsesSchemas | None:
    """Return `serde`, unwrapped from any `nullable`, if it needs a schema registry, or else None."""
    if isinstance(serde, _Nullable):
        return schema_serde(serde.serde)
    return serde if isinstance(serde, UsesSchemas) else None


def all_schema_serdes(serde: "Serde[Any]") -> list[UsesSchemas]:
    """Return every serde that uses schemas, searching `serde` and its attributes recursively."""
    serdes = _with_inner_serdes(serde)
    return [part for part in serdes if hasattr(part, "register_blocking") and isinstance(part, UsesSchemas)]


def writes_sets(serde: "Serde[Any]") -> bool:
    """Return whether a serde writes sets as JSON.

    The order of a set's elements varies between processes, so the encoded bytes vary too.
    """
    serdes = _with_inner_serdes(serde)
    return any(
        has_set(part.types) for part in serdes if isinstance(part, Json | PydanticJson | DataclassUnionJson)
    )


def _with_inner_serdes(serde: "Serde[Any]") -> list[object]:
    serdes: list[object] = [serde]
    for outer in serdes:  # the list grows as we iterate
        for inner in getattr(outer, "__dict__", {}).values():
            if hasattr(inner, "serialize") and not isinstance(inner, type) and inner not in serdes:
                serdes.append(inner)
    return serdes


def _checked(data: T, type_: type) -> T:
    if isinstance(_not_null(data), type_):
        return data
    raise InvalidData(f"Expected `{type_.__name__}`, got `{type(data).__name__}`")


def _not_null(data: T | None) -> T:
    if data is None:
        raise InvalidData("it is null")
    return data
