"""The `column.mask.*` and `column.truncate.*` settings, which alter values before they reach a record."""

import hashlib
import re
import struct
from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from typing import Final

from msgspec import structs

from ottla.config.config_exception import ConfigException
from ottla.connect.api.errors import ConnectError
from ottla.connect.api.schema import Schema, Type
from ottla.connect.connectors.postgres.values.tables import EventField
from ottla.connect.connectors.postgres.values.types import PgType
from ottla.connect.transforms.shared.checks import check_regex

MASK_PREFIXES: Final = ("column.mask.", "column.truncate.")
_ALGORITHMS: Final = {
    "MD5": "md5",
    **{f"SHA-{bits}": f"sha{bits}" for bits in (1, 224, 256, 384, 512)},
    **{f"SHA3-{bits}": f"sha3_{bits}" for bits in (224, 256, 384, 512)},
}
_KEY_DIGITS_MIN: Final = 16
"""The minimum length of a hash in a key. With a shorter hash, two rows would soon end up with the same
key."""
_MODIFIER_OFFSET: Final = 4
"""PostgreSQL adds this number to the length in the type modifier of `varchar` and `char`."""


@dataclass
class ColumnMask(ABC):
    """One masking setting, with the regular expressions that it matches against `SCHEMA.TABLE.COLUMN`."""

    columns: list[str]

    @abstractmethod
    def in_value(self, field: EventField, type_: PgType) -> EventField:
        """Return the field as it appears in an event's rows."""

    def mask_key_field(self, field: EventField, type_: PgType) -> EventField:
        """Return the field as it appears in keys. Raises ConnectError if keys would not be unique."""
        del type_
        raise ConnectError(
            f"The column {field.name} is in the key of its records, so its mask must be unique. Use "
            f"column.mask.hash.* with a column of at least {_KEY_DIGITS_MIN} characters, or choose another "
            "key with message.key.columns."
        )


@dataclass
class _Asterisks(ColumnMask):
    length: int

    def in_value(self, field: EventField, type_: PgType) -> EventField:
        del type_
        return _masked(field, lambda _: "*" * self.length)


@dataclass
class _Hash(ColumnMask):
    algorithm: str
    salt: bytes
    encode: Callable[[str], bytes]

    def in_value(self, field: EventField, type_: PgType) -> EventField:
        length = _length_max(type_)
        return _masked(field, lambda text: None if text is None else self._digest(text)[:length])

    def mask_key_field(self, field: EventField, type_: PgType) -> EventField:
        is_unique = (_length_max(type_) or _KEY_DIGITS_MIN) >= _KEY_DIGITS_MIN
        return self.in_value(field, type_) if is_unique else super().mask_key_field(field, type_)

    def _digest(self, text: str) -> str:
        return hashlib.new(self.algorithm, self.salt + self.encode(text)).hexdigest()


@dataclass
class _Truncation(ColumnMask):
    length: int

    def in_value(self, field: EventField, type_: PgType) -> EventField:
        if type_.name not in ("text", "varchar", "bpchar", "citext", "bytea"):
            return self._whole(field, f"has the type {type_.name}")
        if (_length_max(type_) or self.length + 1) <= self.length:
            return field
        end = len(r"\x") + 2 * self.length if type_.name == "bytea" else self.length
        schema = replace(field.schema, parameters={"truncateLength": str(self.length)})
        return structs.replace(field, schema=schema, mask=lambda text: text and text[:end])

    def mask_key_field(self, field: EventField, type_: PgType) -> EventField:
        del type_
        return self._whole(field, "is in the record key")

    def _whole(self, field: EventField, reason: str) -> EventField:
        """Return a field that can't be truncated, if only a wildcard has matched it."""
        for pattern in self.columns:
            if field.name.lower() in re.findall(r"\w+", pattern.rpartition(".")[2].lower()):
                raise ConnectError(
                    f"The column {field.name} {reason}, so it can't be truncated. Remove it from "
                    "column.truncate.*, and hide it with column.mask.* instead."
                )
        return field


def parse_column_masks(properties: Mapping[str, str]) -> list[ColumnMask]:
    """Parse a connector's masks, ordered from most to least concealing. May raise ConfigException."""
    masks = []
    for key, text in sorted(properties.items()):
        if key.startswith(MASK_PREFIXES):
            try:
                masks.append(_parse(key, [pattern.strip() for pattern in text.split(",")]))
            except ValueError as error:
                raise ConfigException(f"The mask is invalid: {error}.", key=key) from None
    return sorted(masks, key=lambda mask: (_Asterisks, _Hash, _Truncation).index(type(mask)))


def _parse(key: str, columns: list[str]) -> ColumnMask:
    for pattern in columns:
        check_regex(pattern)

    if match := re.fullmatch(r"column\.mask\.with\.([0-9]{1,5})\.chars", key):
        return _Asterisks(columns, int(match[1]))
    if match := re.fullmatch(r"column\.truncate\.to\.([0-9]{1,10})\.chars", key):
        return _Truncation(columns, int(match[1]))

    match = re.fullmatch(r"column\.mask\.hash\.(v2\.)?([^.]+)\.with\.salt\.(.+)", key)
    if match is None or match[2].upper() not in _ALGORITHMS:
        raise ValueError(
            "Use column.mask.with.N.chars, column.truncate.to.N.chars, or "
            f"column.mask.hash.v2.ALGORITHM.with.salt.SALT with one of {', '.join(_ALGORITHMS)}"
        )
    if "${" in match[3]:
        raise ValueError("Variables are not resolved in setting names, so specify the salt directly")
    encode = str.encode if match[1] else _java_serialized
    return _Hash(columns, algorithm=_ALGORITHMS[match[2].upper()], salt=match[3].encode(), encode=encode)


def _masked(field: EventField, mask: Callable[[str | None], str | None]) -> EventField:
    """Return a field that holds masked strings, regardless of the column's type."""
    # The real default would reveal the value in many rows.
    default = None if field.schema.default is None else ""
    schema = Schema(
        Type.STRING, optional=field.schema.optional, default=default, parameters={"masked": "true"}
    )
    return structs.replace(
        field, schema=schema, decode=str, missing=None if schema.optional else "", mask=mask
    )


def _length_max(type_: PgType) -> int | None:
    is_limited = type_.name in ("varchar", "bpchar") and type_.modifier > 0
    return type_.modifier - _MODIFIER_OFFSET if is_limited else None


def _java_serialized(text: str) -> bytes:
    """Serialize a string like Java's `ObjectOutputStream`. Without `v2`, Debezium hashes these bytes."""
    units = struct.iter_unpack(">H", text.encode("utf-16-be"))
    data = "".join(chr(unit) for (unit,) in units).encode(errors="surrogatepass")
    length = b"\x74" + len(data).to_bytes(2) if len(data) < 2**16 else b"\x7c" + len(data).to_bytes(8)
    return b"\xac\xed\x00\x05" + length + data
