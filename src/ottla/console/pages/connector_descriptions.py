"""One-line descriptions of Ottla's connectors, because Connect's REST API doesn't provide any."""

from collections.abc import Mapping
from typing import Final

from ottla.overview.text import Text

DESCRIPTIONS: Final[Mapping[str, Text]] = {
    "io.confluent.connect.http.HttpSinkConnector": Text("Sends each record to an HTTP endpoint."),
    "io.confluent.connect.jdbc.JdbcSinkConnector": Text("Inserts, updates and deletes rows in SQL tables."),
    "io.confluent.connect.jdbc.JdbcSourceConnector": Text("Polls SQL tables for new and changed rows."),
    "io.confluent.connect.mqtt.MqttSinkConnector": Text("Publishes records to an MQTT server."),
    "io.confluent.connect.mqtt.MqttSourceConnector": Text("Subscribes to topics on an MQTT server."),
    "io.confluent.connect.s3.S3SinkConnector": Text("Archives records in object storage, such as S3."),
    "io.debezium.connector.postgresql.PostgresConnector": Text("Captures changes from PostgreSQL (CDC)."),
    "org.apache.kafka.connect.file.FileStreamSinkConnector": Text("Appends each record to a text file."),
    "org.apache.kafka.connect.file.FileStreamSourceConnector": Text("Follows the lines of one text file."),
    "ottla.connect.FhirSource": Text("Polls a FHIR server for new and changed resources."),
    "ottla.connect.FhirWebhookSource": Text("Receives FHIR resources over HTTP."),
    "ottla.connect.FolderSource": Text("Reads CSV, JSON, HL7 or text files from a directory."),
    "ottla.connect.GeneratorSource": Text("Generates test records."),
    "ottla.connect.MllpSink": Text("Sends HL7 v2 messages over MLLP."),
    "ottla.connect.MllpSource": Text("Receives HL7 v2 messages over MLLP."),
    "ottla.connect.WebhookSource": Text("Turns each incoming HTTP request into a record."),
}
"""The descriptions, keyed by connector class."""
