"""Serdes whose schemas are kept in a schema registry, in Confluent's wire format.

They need the extra `ottla[schemas]`.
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
