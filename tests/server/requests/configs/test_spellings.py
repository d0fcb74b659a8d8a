"""Tests that every valid spelling of a value has the same effect as its canonical form."""

import asyncio
from collections.abc import Iterator

import pytest

from ottla.config.config_exception import ConfigException
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.wire.messages.config_record import ConfigRecord
from ottla.protocol.wire.messages.incremental_alter_configs_request import (
    AlterableConfig,
    AlterConfigsResource,
    IncrementalAlterConfigsRequest,
)
from ottla.server.config.broker_values import BrokerValues
from ottla.server.config.definitions import GROUP, TOPIC, ConfigKey, Definitions
from ottla.server.core.metadata.configs import ConfigsImage, set_config
from ottla.server.core.replication.config import ReplicationConfig
from ottla.server.core.replication.throttle import UNLIMITED, create_throttles
from ottla.server.node.configuration.settings import throttle_replication
from tests.server.requests.node_in_process import a_node, a_produce_request
from tests.support.waiting import wait_until_async


def spellings(key: ConfigKey, text: str) -> Iterator[str]:
    """Yield the valid ones of some other ways to write `text`."""
    for other in (f" {text}\n", f"{text}\x01", text.title(), text.upper(), f"+{text}", f"{text}f"):
        try:
            is_equal = key.parse(other) == key.parse(text)
        except ConfigException:
            continue
        if is_equal:
            yield other


def in_effect(kind: ConfigResourceType, name: str, text: str) -> dict[str, str]:
    record = ConfigRecord(resource_type=kind, resource_name="r", name=name, value=text)
    return set_config(ConfigsImage(), record).in_effect(ConfigResource(kind, "r"))


@pytest.mark.parametrize(
    ("kind", "keys"), [(ConfigResourceType.TOPIC, TOPIC), (ConfigResourceType.GROUP, GROUP)]
)
def test_equivalent_spellings_are_normalized_for_every_setting(
    kind: ConfigResourceType, keys: Definitions
) -> None:
    for key in keys:
        if key.default is not None:
            for other in spellings(key, key.default):
                assert in_effect(kind, key.name, other) == in_effect(kind, key.name, key.default)


def test_a_setting_from_a_later_version_keeps_its_value_verbatim() -> None:
    assert in_effect(ConfigResourceType.TOPIC, "later", " Text ") == {"later": " Text "}


def test_a_topic_works_with_trailing_whitespace_in_all_its_config_values() -> None:
    configs = {key.name: f"{key.default} \x01" for key in TOPIC if key.default}
    configs["min.cleanable.dirty.ratio"] = "0.5f"

    async def produce() -> int:
        async with a_node() as node:
            topic_id = await node.create_topic("vitals", configs=configs)
            async with node.connection() as client:
                response = await client.ask("produce", 13, a_produce_request(topic_id))
        return int(response.responses[0].partition_responses[0].error_code)

    assert asyncio.run(produce()) == 0


def test_share_group_settings_tolerate_whitespace_and_uppercase() -> None:
    texts = {"share.isolation.level": "read_committed ", "share.renew.acknowledge.enable": "True"}
    configs = [AlterableConfig(name=name, value=text) for name, text in texts.items()]
    group = AlterConfigsResource(resource_type=ConfigResourceType.GROUP, resource_name="g", configs=configs)

    async def alter() -> None:
        async with a_node() as node, node.connection() as client:
            request = IncrementalAlterConfigsRequest(resources=[group])
            await client.ask("incremental_alter_configs", 1, request)
            assert node.node.services is not None
            assert node.node.services.broker is not None
            shares = node.node.services.broker.share_partitions()
            await wait_until_async(lambda: shares.settings("g").read_committed, "the setting is applied")
            assert shares.settings("g").delivery.renew_acknowledge_enable

    asyncio.run(alter())


def test_a_throttle_uses_the_rate_as_parsed_during_validation() -> None:
    limits = create_throttles(ReplicationConfig())
    throttle_replication(limits, BrokerValues({"leader.replication.throttled.rate": "1000\x01"}))
    assert [each.bytes_per_s for each in limits] == [1000, UNLIMITED, UNLIMITED]
