"""What all formats know about a valid schema."""

from collections.abc import Sequence
from typing import Any, Literal, NamedTuple

Kind = Literal["AVRO", "JSON", "PROTOBUF"]
Dependencies = Sequence[tuple[str, str]]
"""Name and text of all schemas that a schema refers to, directly or not. Each follows those that it needs."""


class Parsed(NamedTuple):
    """A valid schema."""

    kind: Kind
    text: str
    """What the registry stores."""
    normalized_text: str
    """What it stores with `normalize`."""
    identity: str
    """Equal for two texts that are the same schema."""
    normalized_identity: str
    """Also equal if the texts only have another order, where the order has no meaning."""
    name: str | None
    """The full name of the record, the title, or the full name of the first message."""
    model: Any
    """What the comparison of this format takes."""
