"""Serdes that keep their schemas in a schema registry, and use Confluent's wire format.

Create a `SchemaRegistry`, pass it to an `Avro`, `Protobuf` or `JsonSchema` serde, and use that serde as a
`Topic`'s key or value type. `OneOf` combines several serdes, for a topic that carries more than one record
type. These classes need the `ottla[schemas]` extra.

To read the code, start with `registered.RegisteredSerde`, the base class that the three formats share.
"""

from ottla.client.schemas.json_schema import JsonSchema
from ottla.client.schemas.one_of import OneOf
from ottla.client.schemas.registry import SchemaRegistry
from ottla.client.serdes.serde import RegistryError
from ottla.extras import needs_extra

with needs_extra("schemas"):
    from ottla.client.schemas.avro import Avro
    from ottla.client.schemas.protobuf import Protobuf

__all__ = ["Avro", "JsonSchema", "OneOf", "Protobuf", "RegistryError", "SchemaRegistry"]
