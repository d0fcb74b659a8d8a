"""A schema together with the schemas that it refers to."""

from dataclasses import dataclass, field
from functools import lru_cache
from typing import NamedTuple

from ottla.client.invalid_data import InvalidData
from ottla.client.serde import RegistryError
from ottla.schemas.errors import InvalidSchema, Refusal
from ottla.schemas.formats import parse
from ottla.schemas.parsed import Kind, Parsed


@dataclass(frozen=True)
class Schema:
    """A schema as serdes use it."""

    kind: Kind
    text: str
    references: "tuple[tuple[str, Schema], ...]" = field(default=(), hash=False)
    """Each with its name, which is also the subject under which it is registered."""

    def dependencies(self) -> list[tuple[str, str]]:
        """Return name and text of all references, direct or not. Each follows those that it needs."""
        texts: dict[str, str] = {}

        def add(schema: Schema) -> None:
            for name, each in schema.references:
                if name not in texts:
                    add(each)
                    texts[name] = each.text

        add(self)
        return list(texts.items())


@lru_cache(1_000)
def parsed(schema: Schema) -> Parsed:
    """Raises ValueError if the schema is invalid, and RegistryError if the compiler of Protobuf can't run."""
    try:
        return parse(schema.kind, schema.text, schema.dependencies())
    except InvalidSchema as error:
        raise InvalidData(str(error)) from None
    except Refusal as error:
        raise RegistryError(str(error), is_temporary=True) from None


class SchemaId(NamedTuple):
    """What a record names its schema by."""

    number: int
    guid: str | None
    """Older registries have none."""
