"""Converters that keep their schemas in a schema registry: Avro, JSON Schema and Protobuf.

They are registered under the same class names as Confluent's. Start with `RegisteredConverter`, the shared
base class, which talks to the registry. Each format adds a converter, plus modules that translate its schemas
and data to and from Connect's.
"""
