"""Kafka Connect for Python: write connectors that move data between Kafka and other systems.

Subclass `Source` to import records into Kafka, or `Sink` to export them. A connector's annotated attributes
are its settings, and the exceptions that it raises (`Retry`, `DataError`, `ConnectError`) tell the task how
to recover. `Converter`, `Transformation` and `Predicate` are the other kinds of plugin.

The plugin API is defined in `api`. To see how plugins are run, start with `worker.run_worker`, then read
`herder`, which manages connectors, and `tasks`, which moves the records.
"""

from ottla.config.config_exception import ConfigException
from ottla.config.settings import Secret, setting
from ottla.connect.api.blocking import BlockingTask
from ottla.connect.api.connector import Sink, Source
from ottla.connect.api.converter import Converter
from ottla.connect.api.errors import (
    ConnectError,
    DataError,
    RejectedByReceiver,
    RetriableDataError,
    Retry,
    TaskStopped,
)
from ottla.connect.api.records import Header, Record, SinkRecord, SourceRecord
from ottla.connect.api.schema import DATE_SCHEMA, TIME_SCHEMA, TIMESTAMP_SCHEMA, Schema, Type, decimal_schema
from ottla.connect.api.task import SinkTask, SourceTask
from ottla.connect.api.transformation import Predicate, Transformation

__all__ = [
    "DATE_SCHEMA",
    "TIMESTAMP_SCHEMA",
    "TIME_SCHEMA",
    "BlockingTask",
    "ConfigException",
    "ConnectError",
    "Converter",
    "DataError",
    "Header",
    "Predicate",
    "Record",
    "RejectedByReceiver",
    "RetriableDataError",
    "Retry",
    "Schema",
    "Secret",
    "Sink",
    "SinkRecord",
    "SinkTask",
    "Source",
    "SourceRecord",
    "SourceTask",
    "TaskStopped",
    "Transformation",
    "Type",
    "decimal_schema",
    "setting",
]
