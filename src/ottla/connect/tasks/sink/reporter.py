"""Writes the responses that a `ReportingSink` receives to its result and error topics."""

import asyncio
import re
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Any

import msgspec

from ottla.client.core.consumer.record import RawRecord
from ottla.client.producer import Producer
from ottla.config.config_exception import ConfigException
from ottla.config.settings import with_prefix
from ottla.connect.api.errors import ConnectError, RejectedByReceiver, explain
from ottla.connect.api.reporting_sink import ReportingSink, ReportTopic
from ottla.connect.config.connector_config import Configured
from ottla.connect.config.worker_config import WorkerConfig
from ottla.connect.core.task_spec import TaskSpec
from ottla.connect.tasks.clients import check_settings, is_connection_key, producer_settings
from ottla.connect.tasks.failed_records import location_in_kafka
from ottla.connect.tasks.pipeline import RawHeaders
from ottla.connect.tasks.secrets import scrubber
from ottla.connect.tasks.steps import PendingOperations
from ottla.connect.tasks.topic_creation import TopicCreation
from ottla.protocol.errors import ApiError, RecordTooLarge
from ottla.protocol.topics import topic_name_error


class Reporter:
    """Writes a task's reports. Each report is durable before the record's offset is committed."""

    def __init__(
        self, spec: TaskSpec, configured: Configured, worker: WorkerConfig, steps: PendingOperations
    ) -> None:
        """Read the `reporter.*` settings. Raises ConfigException."""
        assert isinstance(configured.connector, ReportingSink), "only a ReportingSink has a reporter"
        self._sink = configured.connector
        self._steps = steps
        self._scrub = scrubber(spec.properties, worker)
        self._results = self._sink.report_topic("result", spec.id.connector)
        self._errors = self._sink.report_topic("error", spec.id.connector)
        self._topics = [topic for topic in (self._results, self._errors) if topic.name]
        self._reserved = (*worker.internal_topics, configured.config.errors_deadletterqueue_topic_name)
        clients = configured._replace(properties=_as_overrides(configured.properties, worker))
        self._settings = producer_settings(clients, worker, f"connector-reporter-{spec.id}")
        self._creation = TopicCreation(clients, worker, steps)

    def check(self, consumed: list[str] | re.Pattern[str]) -> None:
        """Raise ConfigException if the reports can't be written, or if the sink would consume them."""
        for name, *_ in self._topics:
            is_consumed = name in consumed if isinstance(consumed, list) else consumed.fullmatch(name)
            if is_consumed or name in self._reserved or topic_name_error(name):
                key = f"reporter.{'result' if name == self._results.name else 'error'}.topic.name"
                raise ConfigException(
                    f"{key} must be a valid topic that is not used for anything else, not {name}.", key=key
                )

        if self._topics:
            check_settings("producer", Producer, self._settings)

    async def start(
        self, start_producer: Callable[[Mapping[str, Any], TopicCreation], Awaitable[Producer]]
    ) -> None:
        for topic in self._topics:
            self._creation.add(topic.name, topic.partitions, topic.replication_factor)
            await self._creation.ensure_topic(topic.name)
        if self._topics:
            self._producer = await start_producer(self._settings, self._creation)

    async def report_result(self, records: Sequence[RawRecord]) -> None:
        """Report the response to the last `write`, once for each of its records. Raises ConnectError."""
        if self._results.name:
            await self._report(self._results, records, self._text(self._sink.last_response), [])

    async def report_error(self, record: RawRecord, error: RejectedByReceiver) -> None:
        """Report a record that the receiver rejected. Raises ConnectError."""
        if self._errors.name:
            response = self._text(error.response)
            headers = [("status_code", error.code.encode()), ("response_content", response.encode())]
            await self._report(self._errors, [record], f"{self._scrub(str(error))} {response}", headers)

    def _text(self, response: bytes) -> str:
        """Decode a response and mask the connector's secrets, which a receiver may echo back."""
        return self._scrub(response.decode(errors="replace"))

    async def _report(
        self, topic: ReportTopic, records: Sequence[RawRecord], text: str, headers: RawHeaders
    ) -> None:
        value = msgspec.json.encode(text) if topic.value_format == "json" else text.encode()
        try:
            with self._steps.step("Kafka's acknowledgement of reports"):
                await asyncio.gather(*(self._send(topic.name, record, value, headers) for record in records))
        except ApiError as error:
            raise ConnectError(
                f"The topic {topic.name} rejected an error report: {explain(error)}"
            ) from error

    async def _send(self, topic: str, record: RawRecord, value: bytes, headers: RawHeaders) -> None:
        parts = ("offset", "timestamp", "partition", "topic")
        origin = [(f"input_record_{part}", str(getattr(record, part)).encode()) for part in parts]
        try:
            await self._producer.send(topic, value, key=record.key, headers=[*origin, *headers])
        except RecordTooLarge:
            self._steps.report_nonfatal_error(
                f"{location_in_kafka(record)} has a response that is too large for {topic}."
            )
            await self._producer.send(topic, None, headers=origin)


def _as_overrides(properties: Mapping[str, str], worker: WorkerConfig) -> dict[str, str]:
    """Express the reporter's client settings as overrides, so that the worker's restrictions apply."""
    servers = properties.get("reporter.bootstrap.servers", "").replace(" ", "")
    is_elsewhere = servers and not set(servers.split(",")) <= set(worker.bootstrap_servers)

    overrides = dict(properties)
    for client in ("producer", "admin"):
        settings = {"bootstrap.servers": servers} if is_elsewhere else {}
        settings |= with_prefix(properties, f"reporter.{client}.")
        if any(map(is_connection_key, settings)):  # the connector's credentials must not reach other brokers
            overrides = {key: text for key, text in overrides.items() if not key.startswith(f"{client}.")}
        overrides |= {f"{client}.override.{key}": text for key, text in settings.items()}
    return overrides
