"""The result of parsing a schema, in any format."""

from collections.abc import Sequence
from typing import Any, Literal, NamedTuple

Kind = Literal["AVRO", "JSON", "PROTOBUF"]
Dependencies = Sequence[tuple[str, str]]
"""The name and text of each of a schema's direct and indirect references, in dependency order."""


class Parsed(NamedTuple):
    """A schema that has been parsed and found valid."""

    kind: Kind
    text: str
    """The text that the registry stores."""
    normalized_text: str
    """The text that the registry stores if `normalize` is set."""
    identity: str
    """A canonical form, which is identical for all spellings of the same schema."""
    normalized_identity: str
    """Like `identity`, but also ignoring order wherever it doesn't matter."""
    name: str | None
    """The full name of the Avro record or of the first Protobuf message, or the title of the JSON Schema."""
    model: Any
    """The format-specific representation, which this format's `compare` function takes."""
    refusal: str | None = None
    """Why the schema can't be registered as a new version. Stored and imported versions remain usable."""
