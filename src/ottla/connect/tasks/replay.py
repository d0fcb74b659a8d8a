"""Sends the dead letters of a connector again, after their cause is corrected."""

from collections import Counter
from typing import Any, Final, Literal, NamedTuple

from ottla.client.consumer import Consumer
from ottla.client.core.consumer.record import RawRecord
from ottla.client.producer import Producer
from ottla.connect.api.errors import ConnectError
from ottla.connect.api.records import SourceRecord
from ottla.connect.config.connector_config import Configured, SinkConfig
from ottla.connect.config.worker_config import WorkerConfig
from ottla.connect.core.task_spec import Progress, TaskId
from ottla.connect.tasks.clients import check_settings, consumer_settings, producer_settings
from ottla.connect.tasks.dead_letters import DESCRIPTION, PREFIX, Formats
from ottla.connect.tasks.pipeline import Encoded, Pipeline, Stage, StageError
from ottla.connect.tasks.sink_runner import subscription
from ottla.connect.tasks.steps import Steps
from ottla.connect.tasks.topic_creation import TopicCreation
from ottla.protocol.errors import InvalidTopic, RecordRefused, RecordTooLarge, UnknownTopicOrPartition
from ottla.protocol.ids import TopicPartition

_Outcome = Literal["sent", "still_wrong", "skipped", "of_others"]
_STILL_WRONG: Final = (RecordTooLarge, RecordRefused, InvalidTopic, UnknownTopicOrPartition, ValueError)
_REASONS_NOT_TO_SEND: Final = ("connector.name", "content.omitted")
_POLL_MS: Final = 200
_TIMEOUTS: Final = dict.fromkeys(("max.block.ms", "delivery.timeout.ms", "default.api.timeout.ms"), "60000")
"""A replay gives up after a minute without brokers, because an operator waits for its result."""


class Replayed(NamedTuple):
    """What has happened to the dead letters of a connector."""

    sent: int
    still_wrong: int
    """They are at the end of the topic again, for the next replay."""
    skipped: int
    """They have no content or no topic of the connector, or only their source can read them."""


async def replay(configured: Configured, worker: WorkerConfig) -> Replayed:
    """Send the dead letters since the last replay to their topics, at least once.

    The group `connect-NAME-replay` remembers the place. This runs the connector's transformations, so call
    it where plugins may run. Raises ConnectError, ConfigException and KafkaError.
    """
    name, topic = configured.config.name, configured.config.errors_deadletterqueue_topic_name
    if not topic:
        raise ConnectError(f"The connector {name} has no errors.deadletterqueue.topic.name.")
    client_id = f"connector-replay-{name}"
    reading = consumer_settings(configured, worker, client_id) | {
        "group_id": f"connect-{name}-replay",
        "isolation_level": "read_committed",
        "auto_offset_reset": "earliest",
        "allow_auto_create_topics": False,
    }
    consumer: Consumer[Any, Any] = check_settings("consumer", lambda **given: Consumer((), **given), reading)
    producer = check_settings(
        "producer", Producer, producer_settings(configured, worker, client_id, _TIMEOUTS)
    )
    sender, outcomes = _Sender(configured, worker, producer), Counter[_Outcome]()
    async with consumer, producer:
        view = await consumer.cluster.refresh([topic])
        ends = await consumer.end_offsets([TopicPartition(topic, each) for each in view.partitions_of(topic)])
        for partition, end in ends.items():
            consumer.assign([partition])
            while (position := consumer.position(partition)) is None or position < end:
                letters = [each for each in await consumer.poll(timeout_ms=_POLL_MS) if each.offset < end]
                try:
                    for letter in letters:
                        outcomes[await sender.send(letter)] += 1
                        position = letter.offset + 1
                finally:
                    if letters and position is not None:
                        await consumer.commit({partition: position})
    return Replayed(outcomes["sent"], outcomes["still_wrong"], outcomes["skipped"])


class _Sender:
    """Turns dead letters back into records, and writes them one by one."""

    def __init__(self, configured: Configured, worker: WorkerConfig, producer: Producer) -> None:
        self._config, self._producer = configured.config, producer
        self._pipeline, self._formats = Pipeline(configured, worker), Formats(worker)
        steps = Steps(TaskId(self._config.name, 0), self._config, Progress())
        self._topics, self._known_topics = TopicCreation(configured, worker, steps), set[str]()
        self._internal_topics = worker.internal_topics

    async def send(self, letter: RawRecord) -> _Outcome:
        context = self._context_of(letter)
        if context.get("connector.name", self._config.name) != self._config.name:
            return "of_others"
        if isinstance(self._config, SinkConfig) and len(self._config.topics) == 1:
            context.setdefault("topic", self._config.topics[0])
        if "topic" not in context or "content.omitted" in context or context.get("stage") == Stage.TASK_POLL:
            return "skipped"
        if not self._is_own_topic(context["topic"]):
            return "skipped"
        if DESCRIPTION in (context.get("key.format"), context.get("value.format")):
            return "skipped"
        try:
            if (record := self._restore(letter, context)) is not None:
                await self._write(record)
        except (StageError, *_STILL_WRONG) as error:
            if isinstance(error, StageError) and not error.is_wrong_record:
                raise
            await self._producer.send(letter.topic, letter.value, key=letter.key, headers=letter.headers)
            return "still_wrong"
        return "sent"

    def _context_of(self, letter: RawRecord) -> dict[str, str]:
        """Return the headers that the task has added. Those of the record come first, and can be forged."""
        context: dict[str, str] = {}
        for name, data in letter.headers:
            if name == f"{PREFIX}topic":  # the task begins with it
                context.clear()
            if name.startswith(PREFIX):
                context[name.removeprefix(PREFIX)] = (data or b"").decode(errors="replace")
        if self._config.errors_deadletterqueue_context_headers_enable:
            return context
        return {name: text for name, text in context.items() if name in _REASONS_NOT_TO_SEND}

    def _is_own_topic(self, topic: str) -> bool:
        """A user who may write a dead letter must not get the permissions of the connector by a replay."""
        if topic in self._internal_topics:
            return False
        if not isinstance(self._config, SinkConfig):
            return True
        topics = subscription(self._config)
        return topic in topics if isinstance(topics, list) else topics.fullmatch(topic) is not None

    def _restore(self, letter: RawRecord, context: dict[str, str]) -> Encoded | None:
        topic, headers = context["topic"], [each for each in letter.headers if not each[0].startswith(PREFIX)]
        partition = int(context["partition"]) if "partition" in context else None
        timestamp_ms = int(context["timestamp"]) if "timestamp" in context else None
        if isinstance(self._config, SinkConfig) and letter.timestamp >= 0:
            timestamp_ms = letter.timestamp
        if "value.format" not in context:
            return topic, letter.value, letter.key, headers, partition, timestamp_ms
        key_schema, key = self._formats.decode(context.get("key.format", "bytes"), letter.key)
        value_schema, value = self._formats.decode(context["value.format"], letter.value)
        record = SourceRecord(
            topic=topic,
            value=value,
            key=key,
            value_schema=value_schema,
            key_schema=key_schema,
            partition=partition,
            timestamp_ms=timestamp_ms,
            headers=self._pipeline.decode_headers(topic, headers),
        )
        return self._pipeline.encode(record)

    async def _write(self, record: Encoded) -> None:
        topic, value, key, headers, partition, timestamp_ms = record
        if topic not in self._known_topics:
            await self._topics.ensure(topic)
            self._known_topics.add(topic)
        await self._producer.send(
            topic, value, key=key, headers=headers, partition=partition, timestamp_ms=timestamp_ms
        )
