"""Writes records that share groups could not process to dead-letter queues (`ShareGroupDLQStateManager`)."""

import asyncio
from collections.abc import Callable, Iterable, Mapping
from typing import Final

from ottla.net.channel import Disconnected
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.records import Record
from ottla.protocol.wire.messages.create_topics_request import CreatableTopic, CreatableTopicConfig
from ottla.protocol.wire.messages.produce_request import (
    PartitionProduceData,
    ProduceRequest,
    TopicProduceData,
)
from ottla.protocol.wire.primitives import UnsupportedVersion
from ottla.server.config.broker_values import BrokerValues
from ottla.server.core.log.config import LogConfig
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.core.shares.dead_letter_queue import (
    ENABLE,
    DeadLetterTopic,
    Original,
    dead_letter_batches,
    refusal,
)
from ottla.server.core.shares.share_partition import DeadLetters
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.tasks import Tasks
from ottla.server.runtime.peers.broker_channels import BrokerChannels

_PAUSES_S: Final = (1, 2, 4, 8)
"""The backoff before each retry of a batch."""
_TIMEOUT_S: Final = 30
_ALL_IN_SYNC: Final = -1
_BROKER_DEFAULT: Final = -1


class DeadLetterQueues:
    """Finds or creates a group's dead-letter topic, and produces to it."""

    def __init__(
        self,
        image: Callable[[], MetadataImage],
        config: Callable[[], BrokerValues],
        log_config: Callable[[str], LogConfig],
        create_topics: Callable[[Iterable[CreatableTopic]], None],
        channels: BrokerChannels,
        clock: Clock,
        tasks: Tasks,
    ) -> None:
        """`log_config` looks up a topic's configuration. `create_topics` doesn't wait for the result."""
        self._image = image
        self._config = config
        self._log_config = log_config
        self._create_topics = create_topics
        self._channels = channels
        self._clock = clock
        self._tasks = tasks

    def write(
        self,
        group_id: str,
        topic: str,
        letters: DeadLetters,
        source: TopicPartition,
        originals: Mapping[int, Original],
    ) -> Deferred[str | None]:
        """Write records from `source` to the dead-letter topic `topic`.

        The result is None on success, and otherwise the reason for the failure.
        """
        written: Deferred[str | None] = Deferred()
        failure = self._refusal(group_id, topic)
        if failure is not None:
            written.settle(failure)
            return written

        async def write_all() -> None:
            size_max = self._log_config(topic).max_message_bytes
            failure = None
            for batch in dead_letter_batches(
                letters, group_id, source, originals, self._clock.now().wall_ms, size_max
            ):
                failure = failure or await self._write(topic, source.partition, batch)
            written.settle(failure)

        self._tasks.start(write_all())
        return written

    def _refusal(self, group_id: str, name: str) -> str | None:
        config = self._config()
        image = self._image()
        exists = image.topics.by_name(name) is not None
        is_enabled = image.configs.value(ConfigResource(ConfigResourceType.TOPIC, name), ENABLE) == "true"
        return refusal(
            group_id,
            DeadLetterTopic(name, exists, is_enabled),
            config.text("errors.deadletterqueue.topic.name.prefix"),
            creates_topics=config.flag("errors.deadletterqueue.auto.create.topics.enable"),
        )

    async def _write(self, topic: str, source_partition: int, batch: list[Record]) -> str | None:
        """Write a batch, retrying transient errors. Return the last error, or None on success."""
        failure = await self._try_to_write(topic, source_partition, batch)
        for pause_s in _PAUSES_S:
            if failure is None or not failure.retriable:
                break
            await asyncio.sleep(pause_s)
            failure = await self._try_to_write(topic, source_partition, batch)
        return None if failure is None else failure.text

    async def _try_to_write(self, name: str, source_partition: int, batch: list[Record]) -> ErrorCode | None:
        topic = self._image().topics.by_name(name)
        if topic is None:
            configs = {ENABLE: "true", "message.timestamp.type": "CreateTime"}
            self._create_topics(
                [
                    CreatableTopic(
                        name=name,
                        num_partitions=_BROKER_DEFAULT,
                        replication_factor=_BROKER_DEFAULT,
                        configs=[CreatableTopicConfig(name=key, value=text) for key, text in configs.items()],
                    )
                ]
            )
            return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION

        index = source_partition % len(topic.partitions)
        data = PartitionProduceData(index=index, records=bytes(build_batch(batch)))
        request = ProduceRequest(
            acks=_ALL_IN_SYNC,
            timeout_ms=_TIMEOUT_S * 1000,
            topic_data=[TopicProduceData(name=name, topic_id=topic.id, partition_data=[data])],
        )

        leader = topic.partitions[index].leader
        if leader < 0:
            return ErrorCode.LEADER_NOT_AVAILABLE
        try:
            response = await self._channels.request(leader, request, _TIMEOUT_S)
        except Disconnected:
            return ErrorCode.NETWORK_EXCEPTION
        except UnsupportedVersion:
            return ErrorCode.UNSUPPORTED_VERSION

        error = ErrorCode(response.responses[0].partition_responses[0].error_code)
        return error or None
