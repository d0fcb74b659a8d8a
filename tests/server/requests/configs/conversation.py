"""Sends configuration requests and converts the responses to a comparable form."""

import asyncio
from collections.abc import Iterator, Sequence
from typing import Any

from ottla.net.channel import Channel
from ottla.protocol.config_resource import ConfigResourceType
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages import alter_configs_request as legacy
from ottla.protocol.wire.messages import incremental_alter_configs_request as incremental
from ottla.protocol.wire.messages.create_topics_request import (
    CreatableTopic,
    CreatableTopicConfig,
    CreateTopicsRequest,
)
from ottla.protocol.wire.messages.describe_configs_request import (
    DescribeConfigsRequest,
    DescribeConfigsResource,
)
from ottla.protocol.wire.messages.list_config_resources_request import ListConfigResourcesRequest

TOPIC, BROKER, LOGGER = ConfigResourceType.TOPIC, ConfigResourceType.BROKER, ConfigResourceType.BROKER_LOGGER
METRICS, GROUP = ConfigResourceType.CLIENT_METRICS, ConfigResourceType.GROUP
SET, DELETE, APPEND, SUBTRACT = range(4)
Step = tuple[Message, int]
"""A request and its version."""


def create_topic(name: str, **configs: str) -> Step:
    topic = CreatableTopic(
        name=name,
        num_partitions=1,
        replication_factor=1,
        configs=[CreatableTopicConfig(name=_key(key), value=value) for key, value in configs.items()],
    )
    return CreateTopicsRequest(topics=[topic], timeout_ms=10_000), 7


def describe(
    *resources: tuple[int, str], keys: Sequence[str] | None = None, synonyms: bool = True, version: int = 4
) -> Step:
    asked = [
        DescribeConfigsResource(
            resource_type=type_, resource_name=name, configuration_keys=None if keys is None else list(keys)
        )
        for type_, name in resources
    ]
    return DescribeConfigsRequest(resources=asked, include_synonyms=synonyms), version


def change(type_: int, name: str, *operations: tuple[int, str, str | None], validate: bool = False) -> Step:
    """IncrementalAlterConfigs of one resource."""
    return changes((type_, name, operations), validate=validate)


def changes(
    *resources: tuple[int, str, Sequence[tuple[int, str, str | None]]], validate: bool = False
) -> Step:
    asked = [
        incremental.AlterConfigsResource(
            resource_type=type_,
            resource_name=name,
            configs=[
                incremental.AlterableConfig(name=key, config_operation=operation, value=value)
                for operation, key, value in operations
            ],
        )
        for type_, name, operations in resources
    ]
    return incremental.IncrementalAlterConfigsRequest(resources=asked, validate_only=validate), 1


def replace(type_: int, name: str, *configs: tuple[str, str | None], version: int = 2) -> Step:
    """AlterConfigs of one resource."""
    resource = legacy.AlterConfigsResource(
        resource_type=type_,
        resource_name=name,
        configs=[legacy.AlterableConfig(name=key, value=value) for key, value in configs],
    )
    return legacy.AlterConfigsRequest(resources=[resource]), version


def list_resources(*types: int, version: int = 1) -> Step:
    return ListConfigResourcesRequest(resource_types=list(types)), version


def send_all(port: int, steps: Sequence[Step], hidden: Sequence[str], pause_s: float) -> list[Any]:
    """Return the response of the node at `port` to each request. `hidden` texts differ between nodes.

    The pause after each change gives the broker time to read it from the metadata log.
    """

    async def ask() -> list[Any]:
        channel, responses = Channel("127.0.0.1", port, "conversation"), []
        await channel.open()
        for request, version in steps:
            responses.append(_plain(await channel.request(request, version=version), hidden))
            if not isinstance(request, DescribeConfigsRequest):
                await asyncio.sleep(pause_s)
        channel.close()
        return responses

    return asyncio.run(ask())


def _plain(value: Any, hidden: Sequence[str]) -> Any:
    """Convert a message to dictionaries, with sorted lists, because Kafka's order depends on hashes."""
    if isinstance(value, Message):
        return {name: _plain(getattr(value, name), hidden) for name in _fields(value)}
    if isinstance(value, list):
        return sorted((_plain(item, hidden) for item in value), key=str)
    if isinstance(value, str):
        for position, text in enumerate(hidden):
            value = value.replace(text, f"<{position}>")
    return value


def _fields(message: Message) -> Iterator[str]:
    for name in message.FIELDS:
        if name == "spares_small_partitions" and not getattr(message, name):
            continue  # Ottla's own tagged field, which wasn't sent
        if name not in ("throttle_time_ms", "documentation", "unknown_tagged_fields", "topic_id"):
            yield name


def _key(name: str) -> str:
    return name.replace("_", ".")
