"""Passes single records through the pipelines of a worker with the plain converter."""

from ottla.client import ConsumerRecord
from ottla.connect import SourceRecord
from ottla.connect.config.worker_config import PLAIN_CONVERTERS
from ottla.connect.tasks.pipeline import Pipeline
from tests.connect.tasks.running import Collector, Lines, configured, worker_config

WORKER = worker_config(keys=PLAIN_CONVERTERS | {"header.converter": "SimpleHeaderConverter"})
JSON = {
    f"{part}.{name}": text
    for part in ("key", "value")
    for name, text in {"converter": "JsonConverter", "converter.schemas.enable": "false"}.items()
}


def written(settings=None, **fields):
    pipeline = Pipeline(configured(Lines(), settings), WORKER)
    encoded = pipeline.encode(SourceRecord(topic="t", **{"value": None, **fields}))
    topic, key, value, headers, _, _ = encoded
    return ConsumerRecord(topic, 0, 0, 0, key, value, tuple(headers))


def received(raw, settings=None, sink=Collector):
    return Pipeline(configured(sink(), settings), WORKER).decode(raw)
