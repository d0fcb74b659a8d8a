"""Connect's type system, which is independent of serialization formats such as JSON or Avro.

Values are plain Python objects: structs and maps are dicts, and arrays are lists. A struct's dict contains
all of its fields. The logical types are `Decimal`, `date`, `time`, and `datetime` in UTC.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from enum import StrEnum
from typing import Final


class Type(StrEnum):
    """The primitive and container types that a schema can have.

    Java: `Schema.Type`.

    Example:
        ```python
        SAMPLES = Schema(Type.ARRAY, value_schema=Schema(Type.FLOAT64))
        ```
    """

    INT8 = "INT8"
    INT16 = "INT16"
    INT32 = "INT32"
    INT64 = "INT64"
    FLOAT32 = "FLOAT32"
    FLOAT64 = "FLOAT64"
    BOOLEAN = "BOOLEAN"
    STRING = "STRING"
    BYTES = "BYTES"
    ARRAY = "ARRAY"
    MAP = "MAP"
    STRUCT = "STRUCT"


@dataclass(frozen=True, slots=True)
class Schema:
    """Describes the type of a key, value or field. Create a schema once and reuse it across records.

    Java: `Schema`.

    Example:
        ```python
        PULSE = Schema(Type.STRUCT, fields={"bed": Schema(Type.STRING), "bpm": Schema(Type.INT32)})
        ```
    """

    type: Type
    optional: bool = False
    """Whether the value may be None."""
    default: object = None
    name: str | None = None
    version: int | None = None
    doc: str | None = None
    parameters: Mapping[str, str] | None = None
    fields: Mapping[str, "Schema"] = field(default_factory=dict)
    """A struct's fields, in order."""
    key_schema: "Schema | None" = None
    """The schema for map keys."""
    value_schema: "Schema | None" = None
    """The schema for array elements or map values."""

    def __hash__(self) -> int:
        """Hash the schema without its unhashable mappings, so that `Annotated[T, schema] | None` works."""
        return hash((self.type, self.name))

    def as_optional(self) -> "Schema":
        """Return a copy that allows None."""
        return replace(self, optional=True)


DECIMAL_NAME: Final = "org.apache.kafka.connect.data.Decimal"
DATE_SCHEMA: Final = Schema(Type.INT32, name="org.apache.kafka.connect.data.Date", version=1)
"""The schema of a `datetime.date`."""
TIME_SCHEMA: Final = Schema(Type.INT32, name="org.apache.kafka.connect.data.Time", version=1)
"""The schema of a `datetime.time`, in milliseconds."""
TIMESTAMP_SCHEMA: Final = Schema(Type.INT64, name="org.apache.kafka.connect.data.Timestamp", version=1)
"""The schema of a `datetime.datetime`, in milliseconds. Naive values are assumed to be in UTC."""


def decimal_schema(scale: int) -> Schema:
    """Return the schema of a `decimal.Decimal` with `scale` digits after the decimal point.

    Java: `Decimal.schema`.

    Example:
        ```python
        DOSE = Schema(Type.STRUCT, fields={"mg": decimal_schema(2), "given": TIMESTAMP_SCHEMA.as_optional()})
        ```
    """
    return Schema(Type.BYTES, name=DECIMAL_NAME, version=1, parameters={"scale": str(scale)})
