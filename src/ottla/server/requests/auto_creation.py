"""Auto-creates missing topics when clients use them, as well as the coordinators' internal topics."""

import logging
from collections.abc import Iterable, Mapping

from ottla.protocol.authorization import Session
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.topics import GROUP_METADATA_TOPIC, SHARE_GROUP_STATE_TOPIC, TRANSACTION_STATE_TOPIC
from ottla.protocol.wire.messages.create_topics_request import (
    CreatableTopic,
    CreatableTopicConfig,
    CreateTopicsRequest,
)
from ottla.protocol.wire.messages.create_topics_response import CreatableTopicResult
from ottla.server.core.metadata.delta import MetadataDelta
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.requests.settings import BrokerSettings
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.loop.tasks import Tasks
from ottla.server.runtime.peers.controller_channel import ControllerChannel, ControllerUnreachable

_log = logging.getLogger("kafka.server.DefaultAutoTopicCreationManager")
_RESERVED_MS = 500
"""How long to wait after a topic is deleted before it can be auto-created again.

Consumers request a topic's metadata as soon as the topic is deleted. Without this delay, their requests would
auto-create the topic before the client that deleted it could recreate it with a custom configuration.
"""
_TOPICS_MAX = 1_000
"""The maximum number of topics that one request can auto-create. The rest are created when the client
retries."""
_EXISTS = frozenset({ErrorCode.NONE, ErrorCode.TOPIC_ALREADY_EXISTS})


class AutoCreation:
    """Asks the controller to create topics, with at most one request in flight per topic."""

    def __init__(
        self, channel: ControllerChannel, settings: BrokerSettings, clock: Clock, tasks: Tasks
    ) -> None:
        self._channel = channel
        self._settings = settings
        self._clock = clock
        self._tasks = tasks
        self._reserved_until_ms: dict[str, int] = {}
        """Maps each recently deleted topic's name to the time at which it may be auto-created again."""
        self._being_created: set[str] = set()
        self._last_failure = ("", 0)

    def publish(self, image: MetadataImage, delta: MetadataDelta) -> None:
        """Reserve the names of deleted topics for `_RESERVED_MS`."""
        now_ms = self._clock.mono_ms()
        self._reserved_until_ms = {
            name: until_ms for name, until_ms in self._reserved_until_ms.items() if until_ms > now_ms
        }
        self._reserved_until_ms.update(
            (topic.name, now_ms + _RESERVED_MS) for topic in delta.deleted_topics()
        )

    def create(self, names: Iterable[str], session: Session | None = None) -> None:
        """Create topics using the broker's default configuration. See `create_topics`."""
        self.create_topics(map(self._topic, names), session)

    def create_topics(self, topics: Iterable[CreatableTopic], session: Session | None = None) -> None:
        """Create the topics, skipping any that are already being created or were just deleted.

        If `session` is given, its client needs permission to create the topics. Otherwise, the broker creates
        them on its own behalf.
        """
        now_ms = self._clock.mono_ms()
        requested = [
            topic
            for topic in topics
            if topic.name not in self._being_created and self._reserved_until_ms.get(topic.name, 0) <= now_ms
        ][:_TOPICS_MAX]
        if requested:
            self._being_created.update(topic.name for topic in requested)
            self._tasks.start_for_client(self._create(requested, session))

    async def _create(self, topics: list[CreatableTopic], session: Session | None) -> None:
        names = [topic.name for topic in topics]
        request = CreateTopicsRequest(topics=topics, timeout_ms=int(self._settings.request_timeout_s * 1000))

        try:
            timeout_s = self._settings.request_timeout_s
            if session is None:
                response = await self._channel.request(request, timeout_s)
            else:
                response = await self._channel.request_on_behalf_of(session, request, timeout_s)
            for topic in response.topics:
                self._log_failure(topic)
        except ControllerUnreachable:
            pass  # the client will retry its request
        except ApiError as error:
            for name in names:
                self._log_failure(
                    CreatableTopicResult(name=name, error_code=error.code, error_message=str(error))
                )
        finally:
            self._being_created.difference_update(names)

    def _log_failure(self, topic: CreatableTopicResult) -> None:
        """Log why a topic couldn't be created, without repeating the message each time a client retries."""
        failure = topic.name, topic.error_code
        if topic.error_code not in _EXISTS and failure != self._last_failure:
            self._last_failure = failure
            error = ErrorCode(topic.error_code).name
            _log.warning(
                "Auto topic creation failed for %s with error '%s': %s",
                topic.name,
                error,
                topic.error_message,
            )

    def _topic(self, name: str) -> CreatableTopic:
        settings = self._settings
        if name == GROUP_METADATA_TOPIC:
            return _internal_topic(
                name,
                settings.offsets_topic_num_partitions,
                settings.offsets_topic_replication_factor,
                {
                    "compression.type": "producer",
                    "cleanup.policy": "compact",
                    "segment.bytes": settings.offsets_topic_segment_bytes,
                },
            )
        if name == TRANSACTION_STATE_TOPIC:
            return _internal_topic(
                name,
                settings.transaction_state_log_num_partitions,
                settings.transaction_state_log_replication_factor,
                {
                    "compression.type": "uncompressed",
                    "cleanup.policy": "compact",
                    "min.insync.replicas": settings.transaction_state_log_min_isr,
                    "segment.bytes": settings.transaction_state_log_segment_bytes,
                    "unclean.leader.election.enable": "false",
                },
            )
        if name == SHARE_GROUP_STATE_TOPIC:
            return _internal_topic(
                name,
                settings.share_state_topic_num_partitions,
                settings.share_state_topic_replication_factor,
                {
                    "cleanup.policy": "delete",
                    "compression.type": "producer",
                    "segment.bytes": settings.share_state_topic_segment_bytes,
                    "min.insync.replicas": settings.share_state_topic_min_isr,
                    "retention.ms": -1,
                },
            )
        return CreatableTopic(
            name=name,
            num_partitions=settings.num_partitions,
            replication_factor=settings.default_replication_factor,
        )


def _internal_topic(
    name: str, partitions: int, replication_factor: int, configs: Mapping[str, str | int]
) -> CreatableTopic:
    return CreatableTopic(
        name=name,
        num_partitions=partitions,
        replication_factor=replication_factor,
        configs=[CreatableTopicConfig(name=key, value=str(value)) for key, value in configs.items()],
    )
