"""Captured tables: their topics and schemas, and how their rows are decoded."""

import re
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import replace
from decimal import ROUND_HALF_UP, Decimal
from functools import cached_property
from typing import Any, Final, NamedTuple

from msgspec import Struct

from ottla.connect.api.errors import DataError
from ottla.connect.api.schema import Schema, Type
from ottla.connect.connectors.postgres.values.pgoutput import (
    UNCHANGED,
    Relation,
    Row,
    TableChange,
    escape_invalid_utf8,
)
from ottla.connect.connectors.postgres.values.types import Codec, PgType, UnsupportedValue, named
from ottla.connect.values.debezium import UnavailableArray

_STRING = Schema(Type.STRING)
_LONG = Schema(Type.INT64)
_SOME_STRING = _STRING.as_optional()
_SOME_LONG = _LONG.as_optional()
_SNAPSHOTS: Final = "true,first,first_in_data_collection,last_in_data_collection,last,false,incremental"
_SOURCE: Final = named(
    Type.STRUCT,
    "connector.postgresql.Source",
    fields={
        **dict.fromkeys(("version", "connector", "name"), _STRING),
        "ts_ms": _LONG,
        "snapshot": named(
            Type.STRING, "data.Enum", optional=True, default="false", parameters={"allowed": _SNAPSHOTS}
        ),
        "db": _STRING,
        "sequence": _SOME_STRING,
        **dict.fromkeys(("ts_us", "ts_ns"), _SOME_LONG),
        **dict.fromkeys(("schema", "table"), _STRING),
        **dict.fromkeys(("txId", "lsn", "xmin"), _SOME_LONG),
        "origin": _SOME_STRING,
        "origin_lsn": _SOME_LONG,
    },
)
_TRANSACTION: Final = Schema(
    Type.STRUCT,
    optional=True,
    name="event.block",
    version=1,
    fields={"id": _STRING, "total_order": _LONG, "data_collection_order": _LONG},
)
_LITERAL: Final = re.compile(r"""'((?:[^']|'')*)'::[\w ."\[\]]+|([\d.]+|true|false)""")
_NUMBERS: Final = (Type.INT16, Type.INT32, Type.INT64, Type.FLOAT32, Type.FLOAT64)


class Column(NamedTuple):
    """A column of a relation, with its current attributes from the catalog."""

    name: str
    type: PgType
    is_required: bool = False
    default: str | None = None
    """The column's default, as an SQL expression."""


class EventField(Struct, frozen=True):
    """A column that appears in events."""

    at: int
    name: str
    schema: Schema
    decode: Any
    missing: Any
    """The value to use for this field if PostgreSQL sends only the key columns of an old row."""
    mask: Callable[[str | None], str | None] | None = None
    """Transforms the column's text before it is decoded."""

    def text_in(self, row: Row) -> Any:
        text = escape_invalid_utf8(row[self.at])
        return text if self.mask is None or text is UNCHANGED else self.mask(text)


def field_of(at: int, column: Column, codec: Codec) -> EventField:
    """Return the field for a column.

    Optional fields never get a default, because converters would write the default in place of null.
    """
    if not column.is_required:
        return EventField(at, column.name, codec.schema.as_optional(), codec.decode, None)

    value = codec.decode(codec.zero)
    if literal := _LITERAL.fullmatch(column.default or ""):
        with suppress(ValueError, ArithmeticError, IndexError):
            value = _rounded(codec.decode(literal[2] or literal[1].replace("''", "'")), codec.schema)

    has_default = column.default is not None and not isinstance(value, list | dict)
    return EventField(
        at, column.name, replace(codec.schema, default=value if has_default else None), codec.decode, value
    )


def _rounded(value: Any, schema: Schema) -> Any:
    """Round a default value to the scale of its column."""
    if not isinstance(value, Decimal) or schema.parameters is None:
        return value
    return value.quantize(Decimal(1).scaleb(-int(schema.parameters["scale"])), ROUND_HALF_UP)


class Table:
    """One version of a captured table's definition.

    Args:
        identity: The positions of the columns that identify a row in PostgreSQL, in index order.
    """

    def __init__(
        self,
        relation: Relation,
        *,
        prefix: str,
        fields: Sequence[EventField],
        key: Sequence[EventField],
        identity: Sequence[int],
        placeholder: str,
    ) -> None:
        self.relation = relation
        self.fields = fields
        self.key = key
        self.identity = identity
        self.topic = re.sub(r"[^a-zA-Z0-9._-]", "_", f"{prefix}.{relation.schema}.{relation.name}")
        self._placeholder = placeholder

        sent = {index for index, column in enumerate(relation.columns) if column.is_identity}
        in_key = {field.at for field in key}
        self.has_old_keys = bool(key) and (in_key <= sent or sent <= in_key)
        """Whether old rows contain the whole key. If not, a key padded with placeholders could match the
        wrong row."""

        self._required = [field.name for field in fields if not field.schema.optional]
        key_fields = {field.name: field.schema for field in key}
        self.key_schema = Schema(Type.STRUCT, name=f"{self.topic}.Key", fields=key_fields) if key else None
        self._strict_envelope = self._envelope({field.name: field.schema for field in fields})

    def changes_key(self, change: TableChange) -> bool:
        """Return whether a change updates any of the columns that identify its row."""
        old, new = change.old, change.new
        return old is not None and new is not None and any(old[at] != new[at] for at in self.identity)

    def envelope_for(self, before: dict[str, Any] | None, after: dict[str, Any] | None) -> Schema:
        """Return the schema of an event with these rows."""
        for name in self._required:
            if (before and before[name] is None) or (after and after[name] is None):
                return self._lenient_envelope
        return self._strict_envelope

    @cached_property
    def _lenient_envelope(self) -> Schema:
        """The envelope with all fields optional, for events from before a column became NOT NULL."""
        return self._envelope(
            {field.name: replace(field.schema, optional=True, default=None) for field in self.fields}
        )

    def values(self, row: Row, fields: Sequence[EventField], *, is_partial: bool = False) -> dict[str, Any]:
        """Decode the given fields of a row, raising DataError if a value can't be represented."""
        values = {}
        for field in fields:
            name = field.name
            text = row[field.at] if field.mask is None else field.text_in(row)
            try:
                if text is None:
                    values[name] = field.missing if is_partial else None
                elif text is UNCHANGED:
                    values[name] = self._unavailable(name, field.schema)
                elif not text.isascii() and escape_invalid_utf8(text) != text:
                    raise DataError(
                        f"The column {name} of {self.topic} contains bytes that are not valid UTF-8. "
                        "Correct the value, and skip this record with errors.tolerance=all."
                    )
                else:
                    values[name] = field.decode(text)
            except UnsupportedValue as error:
                raise DataError(f"The column {name} of {self.topic} can't be captured. {error}") from None
            except (ValueError, ArithmeticError):
                raise DataError(
                    f"The column {name} of {self.topic} holds a value that its schema can't represent, such "
                    "as NaN or an array of arrays. Change the mode for its type, or use "
                    "column.exclude.list."
                ) from None
        return values

    def texts(self, row: Row | None) -> dict[str, Any] | None:
        """Return the captured columns as the text that PostgreSQL sent, with any masks applied."""
        return None if row is None else {field.name: field.text_in(row) for field in self.fields}

    def _unavailable(self, name: str, schema: Schema) -> Any:
        text = self._placeholder
        element = schema.value_schema if schema.type is Type.ARRAY else None
        inner = element or schema

        if inner.type is Type.STRING or (inner.type is Type.BYTES and "Decimal" not in (inner.name or "")):
            value = text if inner.type is Type.STRING else text.encode()
            return [value] if element else value
        if element and element.type in _NUMBERS and not (element.name or "").startswith("org."):
            return UnavailableArray(text.encode())
        if schema.type is Type.MAP:
            return {text: text}
        raise DataError(
            f"The large value in the column {name} of {self.topic} is unchanged, and its type has no "
            "placeholder. Give the table REPLICA IDENTITY FULL."
        )

    def _envelope(self, fields: dict[str, Schema]) -> Schema:
        row = Schema(Type.STRUCT, optional=True, name=f"{self.topic}.Value", fields=fields)
        parts = {"before": row, "after": row, "source": _SOURCE, "transaction": _TRANSACTION, "op": _STRING}
        times = dict.fromkeys(("ts_ms", "ts_us", "ts_ns"), _SOME_LONG)
        return Schema(Type.STRUCT, name=f"{self.topic}.Envelope", version=2, fields=parts | times)
