"""The model of a parsed Avro schema, in which named types can form cycles."""

from dataclasses import dataclass, field
from typing import Any, Final

PRIMITIVES: Final = ("null", "boolean", "int", "long", "float", "double", "bytes", "string")
NAMED: Final = ("record", "enum", "fixed")


@dataclass(eq=False, repr=False)
class Type:
    """An Avro type. Each attribute after `kind` only applies to some kinds."""

    kind: str
    """A primitive, `record`, `enum`, `fixed`, `array`, `map` or `union`."""
    attributes: dict[str, Any] = field(default_factory=dict)
    """The attributes that don't have their own field below, such as `symbols`, `size` and `logicalType`."""
    name: str = ""
    """The full name of a named type, including its namespace."""
    aliases: frozenset[str] = frozenset()
    fields: "dict[str, Field]" = field(default_factory=dict)
    inner: "list[Type]" = field(default_factory=list)
    """A union's branches, or a single-item list with an array's item type or a map's value type."""

    @property
    def simple_name(self) -> str:
        return self.name.rpartition(".")[2]

    @property
    def namespace(self) -> str:
        return self.name.rpartition(".")[0]

    def __str__(self) -> str:
        if self.kind == "union":
            return " | ".join(map(str, self.inner))
        return self.name or str(self.attributes.get("logicalType", self.kind))


@dataclass(eq=False, repr=False)
class Field:
    """A field in an Avro record."""

    name: str
    type: Type
    attributes: dict[str, Any]
    """The other attributes, such as `default` and `aliases`."""
