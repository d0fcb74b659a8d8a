"""Creates topics and coordinators before the workloads start."""

import asyncio

from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.messages.create_topics_request import (
    CreatableTopic,
    CreatableTopicConfig,
    CreateTopicsRequest,
)
from ottla.protocol.wire.messages.find_coordinator_request import FindCoordinatorRequest
from ottla.protocol.wire.messages.metadata_request import MetadataRequest, MetadataRequestTopic
from ottla.sim.history import History
from ottla.sim.invariants import Invariant, Violation
from tests.sim.scenarios.client import SimClient

_SUCCESS = (ErrorCode.NONE, ErrorCode.TOPIC_ALREADY_EXISTS)


async def create_topic(
    name: str, partitions: int, configs: dict[str, str], history: History
) -> list[TopicPartition]:
    """Create a topic, wait until all its partitions have leaders, and return the partitions."""
    client = SimClient("admin")
    topic = CreatableTopic(
        name=name,
        num_partitions=partitions,
        replication_factor=1,
        configs=[CreatableTopicConfig(name=key, value=value) for key, value in configs.items()],
    )
    response = await client.ask_until_answered(CreateTopicsRequest(topics=[topic], timeout_ms=10_000))
    if response.topics[0].error_code not in _SUCCESS:
        raise Violation(
            Invariant.NO_UNEXPECTED_ERRORS, f"topic {name} was refused: {response.topics[0].error_message}"
        )
    history.topics[name] = partitions
    await _until_led(client, name, partitions)
    client.close()
    return [TopicPartition(name, index) for index in range(partitions)]


async def create_coordinator(group: str) -> None:
    """Wait until the group has a coordinator. The first request creates `__consumer_offsets`."""
    client = SimClient("admin")
    while True:
        response = await client.ask_until_answered(
            FindCoordinatorRequest(key_type=0, coordinator_keys=[group])
        )
        if response.coordinators[0].error_code == ErrorCode.NONE:
            break
        await asyncio.sleep(0.1)
    client.close()


async def _until_led(client: SimClient, name: str, partitions: int) -> None:
    while True:
        request = MetadataRequest(topics=[MetadataRequestTopic(name=name)], allow_auto_topic_creation=False)
        topic = (await client.ask_until_answered(request)).topics[0]
        led = [partition for partition in topic.partitions if partition.error_code == ErrorCode.NONE]
        if len(led) == partitions:
            return
        await asyncio.sleep(0.05)
