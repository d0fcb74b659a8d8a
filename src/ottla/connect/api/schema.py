"""Connect's types, which are independent of a format such as JSON or Avro.

Values are plain Python: a struct is a `dict` with all its fields, an array a `list`, and a map a `dict`.
The logical types are `Decimal`, `date`, `time`, and `datetime` in UTC.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import StrEnum


class Type(StrEnum):
    """The kind of a value."""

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
    """The type of a key, a value or a field. Create it once, and use it for many records.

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
    """The fields of a struct, in their order."""
    key_schema: "Schema | None" = None
    """The type of the keys of a map."""
    value_schema: "Schema | None" = None
    """The type of the elements of an array, or of the values of a map."""
