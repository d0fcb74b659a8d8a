"""Bundled plugins that are imported lazily, because their dependencies are large or optional."""

from importlib import import_module
from typing import Final, NamedTuple

from ottla.connect.api.plugin import Plugin


class Extra(NamedTuple):
    """The location of a plugin, and the package extra that installs its libraries."""

    class_name: str
    location: str
    """The class's dotted path relative to `ottla.connect`, such as `connectors.hl7.sink.MllpSink`."""
    extra: str | None = None
    """The name of the package extra, such as `mqtt` in `ottla[mqtt]`."""

    @property
    def python_name(self) -> str:
        return f"ottla.connect.{self.location}"

    def load(self) -> type[Plugin]:
        """Import the plugin's class. Raises ImportError."""
        module, _, name = self.python_name.rpartition(".")
        plugin: type[Plugin] = getattr(import_module(module), name)
        assert plugin.class_name == self.class_name, "EXTRAS must match the plugin's class_name"
        return plugin


EXTRAS: Final[list[Extra]] = [
    # MQTT
    Extra(
        "io.confluent.connect.mqtt.MqttSourceConnector", "connectors.mqtt.source.MqttSourceConnector", "mqtt"
    ),
    Extra("io.confluent.connect.mqtt.MqttSinkConnector", "connectors.mqtt.sink.MqttSinkConnector", "mqtt"),
    # HL7 v2
    Extra("ottla.connect.MllpSource", "connectors.hl7.source.MllpSource"),
    Extra("ottla.connect.MllpSink", "connectors.hl7.sink.MllpSink"),
    Extra("ottla.connect.Hl7Converter", "connectors.hl7.converter.Hl7Converter"),
    Extra("ottla.connect.ExtractHl7Fields", "connectors.hl7.extract_fields.ExtractHl7Fields"),
    Extra("ottla.connect.SetHl7Field", "connectors.hl7.set_field.SetHl7Field"),
    Extra("ottla.connect.Hl7FieldMatches", "connectors.hl7.field_matches.Hl7FieldMatches"),
    # SQL
    Extra("io.confluent.connect.jdbc.JdbcSourceConnector", "connectors.sql.source.source.SqlSource", "sql"),
    Extra("io.confluent.connect.jdbc.JdbcSinkConnector", "connectors.sql.sink.sink.SqlSink", "sql"),
    # Change data capture
    Extra(
        "io.debezium.connector.postgresql.PostgresConnector",
        "connectors.postgres.source.PostgresSource",
        "postgres",
    ),
    Extra(
        "io.debezium.transforms.ExtractNewRecordState",
        "connectors.postgres.transforms.new_record_state.ExtractNewRecordState",
        "sql",
    ),
    Extra(
        "io.debezium.transforms.outbox.EventRouter",
        "connectors.postgres.transforms.event_router.EventRouter",
        "sql",
    ),
    # HTTP and FHIR
    Extra("ottla.connect.WebhookSource", "connectors.http.webhook.WebhookSource"),
    Extra("io.confluent.connect.http.HttpSinkConnector", "connectors.http.sink.HttpSink"),
    Extra("ottla.connect.FhirSource", "connectors.fhir.source.FhirSource"),
    Extra("ottla.connect.FhirWebhookSource", "connectors.fhir.webhook.FhirWebhookSource"),
    # Object storage
    Extra("io.confluent.connect.s3.S3SinkConnector", "connectors.object_storage.sink.S3SinkConnector", "s3"),
    # Schema registry
    Extra("io.confluent.connect.avro.AvroConverter", "converters.registered.avro.AvroConverter", "schemas"),
    Extra(
        "io.confluent.connect.json.JsonSchemaConverter",
        "converters.registered.json_schema.JsonSchemaConverter",
        "schemas",
    ),
    Extra(
        "io.confluent.connect.protobuf.ProtobufConverter",
        "converters.registered.protobuf.ProtobufConverter",
        "schemas",
    ),
]
