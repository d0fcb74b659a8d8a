"""Serdes whose schemas are kept in a schema registry, in Confluent's wire format.

Install their packages with `pip install "path/to/ottla[schemas]"`.
"""

from ottla.client.schemas.avro import Avro
from ottla.client.schemas.json_schema import JsonSchema
from ottla.client.schemas.protobuf import Protobuf
from ottla.client.schemas.registry import SchemaRegistry
from ottla.client.serde import RegistryError

__all__ = ["Avro", "JsonSchema", "Protobuf", "RegistryError", "SchemaRegistry"]
