"""Tests that extreme requests harm neither nodes nor other clients. `make fuzz` sends all of them."""

from collections.abc import Iterator
from contextlib import ExitStack, closing
from functools import partial
from pathlib import Path
from typing import NamedTuple

import pytest

from ottla.protocol.config_resource import ConfigResourceType
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.api_versions_request import ApiVersionsRequest
from ottla.protocol.wire.messages.describe_configs_request import (
    DescribeConfigsRequest,
    DescribeConfigsResource,
)
from ottla.protocol.wire.messages.describe_groups_request import DescribeGroupsRequest
from ottla.protocol.wire.messages.list_transactions_request import ListTransactionsRequest
from ottla.protocol.wire.messages.metadata_request import MetadataRequest, MetadataRequestTopic
from ottla.protocol.wire.messages.offset_fetch_request import OffsetFetchRequest, OffsetFetchRequestGroup
from tests.support.seeded import EFFORT
from tests.support.waiting import wait_until
from tests.system.differential.batches import batch
from tests.system.differential.recorder import Connection, Recorder
from tests.system.differential.sections.requests import append, fetch_partition, fetch_request
from tests.system.fuzz.cluster import NODE_IDS, WIDE_TOPICS
from tests.system.fuzz.extremes import Extreme, frame_of
from tests.system.fuzz.hostile_clients import (
    ADMINISTRATOR,
    CLIENTS,
    READER_AND_WRITER,
    WITH_CERTIFICATES,
    WITHOUT_LOGIN,
    WITHOUT_PERMISSIONS,
    Client,
)
from tests.system.fuzz.listeners import BEFORE_LOGIN, log_in
from tests.system.fuzz.observed_node import ObservedNode
from tests.system.fuzz.resources import create_topic
from tests.system.fuzz.siege import Siege, besieged
from tests.system.fuzz.sweep import sweep

_ON_AN_OPEN_LISTENER = ADMINISTRATOR._replace(wait_ms_max=100)
_NAMES = [f"name-{number}" for number in range(199_000)]
_TOPIC = DescribeConfigsResource(
    resource_type=ConfigResourceType.TOPIC, resource_name="plain", configuration_keys=None
)


class Attack(NamedTuple):
    """A request that once made all other clients wait for seconds."""

    client: Client
    api: str
    version: int
    request: Message
    times: int = 1


def _attack(name: str) -> Attack:
    match name:
        case "ApiVersions before a login":
            return Attack(WITHOUT_LOGIN, "api_versions", 0, ApiVersionsRequest(), 45_000)
        case "ApiVersions":
            return Attack(_ON_AN_OPEN_LISTENER, "api_versions", 0, ApiVersionsRequest(), 5_000)
        case "Metadata":
            topics = [MetadataRequestTopic(name=each) for each in _NAMES]
            return Attack(WITHOUT_PERMISSIONS, "metadata", 12, MetadataRequest(topics=topics))
        case "OffsetFetch":
            groups = [OffsetFetchRequestGroup(group_id=each) for each in _NAMES]
            return Attack(WITHOUT_PERMISSIONS, "offset_fetch", 8, OffsetFetchRequest(groups=groups))
        case "DescribeGroups":
            return Attack(WITHOUT_PERMISSIONS, "describe_groups", 5, DescribeGroupsRequest(groups=_NAMES))
        case "DescribeGroups below the limit":
            request = DescribeGroupsRequest(groups=_NAMES[:20_000])
            return Attack(WITHOUT_PERMISSIONS, "describe_groups", 5, request)
        case "DescribeConfigs":
            described = DescribeConfigsRequest(resources=[_TOPIC] * 1_500, include_synonyms=True)
            return Attack(READER_AND_WRITER, "describe_configs", 4, described)
        case _:
            listing = ListTransactionsRequest(transactional_id_pattern=_PATTERNS[name])
            return Attack(WITHOUT_PERMISSIONS, "list_transactions", 2, listing, 3)


_PATTERNS = {
    "a repeated Unicode class": r"\pL{400}",
    "many Unicode classes": "(?i)" + r"\pL" * 10_000,
    "many wide ranges": "(?i)" + "[ -\U0010ffff]" * 4_000,
    "many negated classes": "(?i)" + r"[^a]\W" * 5_000,
}


@pytest.fixture(scope="module")
def siege(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Siege]:
    with besieged(tmp_path_factory.mktemp("siege")) as started:
        yield started


@pytest.mark.parametrize(
    "name",
    [
        "ApiVersions before a login",
        "ApiVersions",
        "Metadata",
        "OffsetFetch",
        "DescribeGroups",
        "DescribeGroups below the limit",
        "DescribeConfigs",
        *_PATTERNS,
    ],
)
def test_an_expensive_request_does_not_delay_other_clients(name: str, siege: Siege) -> None:
    client, api, version, request, times = _attack(name)
    extreme = Extreme(name, frame_of(api, version, request) * times, times)
    assert siege.attack(client, extreme, timeout_s=60) == []


def test_stalled_consumers_use_bounded_memory_and_do_not_starve_others(siege: Siege) -> None:
    with closing(Recorder(siege.broker.port)) as recorder, ExitStack() as stalled:
        create_topic(recorder, "large", [[NODE_IDS[0]]])
        recorder.wait_for_topic("large")
        append(recorder, "large", *[batch("v" * 1_000_000)] * 30)
        request = fetch_request(recorder, 12, {"large": [fetch_partition(0)]})
        request.max_bytes = request.topics[0].partitions[0].partition_max_bytes = 50_000_000
        for _ in range(20):
            consumer = stalled.enter_context(closing(Connection(siege.broker.port)))
            consumer.send("fetch", 12, request)
            consumer.receive_some()
        assert len(recorder.send("fetch", 12, request).responses[0].partitions[0].records) > 1_000_000
        assert siege.harm(READER_AND_WRITER) == []


@pytest.mark.parametrize(
    "name",
    [
        "produce:13:topic_data.partition_data: one element repeated, size 9900",
        "describe_share_group_offsets:1:groups.topics.partitions: different elements, size 9900",
    ],
)
def test_a_request_for_thousands_of_partitions_does_not_delay_other_clients(name: str, siege: Siege) -> None:
    assert list(sweep(siege, READER_AND_WRITER, only=name)) == []


def test_denials_for_users_with_long_names_do_not_flood_the_log(siege: Siege) -> None:
    assert list(sweep(siege, WITH_CERTIFICATES, only="read_share_group_state:0:pipelined")) == []


@pytest.mark.parametrize("client", CLIENTS, ids=lambda client: client.name)
def test_a_small_sample_of_extreme_requests_does_no_harm(client: Client, siege: Siege) -> None:
    assert list(sweep(siege, client._replace(elements=client.elements[:1]), every=447)) == []


@pytest.mark.slow
@pytest.mark.parametrize("client", CLIENTS, ids=lambda client: client.name)
def test_a_large_sample_of_extreme_requests_does_no_harm(client: Client, tmp_path: Path) -> None:
    with besieged(tmp_path) as own:
        assert list(sweep(own, client, seed=CLIENTS.index(client), every=max(1, 19 // EFFORT))) == []


@pytest.mark.slow
def test_fetching_metadata_for_20_000_partitions_does_not_delay_other_clients(tmp_path: Path) -> None:
    request = MetadataRequest(topics=[MetadataRequestTopic(name=name) for name in WIDE_TOPICS])
    with besieged(tmp_path) as own, closing(Recorder(own.broker.port)) as admin:
        for name in WIDE_TOPICS:
            create_topic(admin, name, [[NODE_IDS[index % len(NODE_IDS)]] for index in range(5_000)])
        for node in own.nodes:
            wait_until(
                partial(_count_logs, node, "wide-*"), timeout_s=300, equals=pytest.approx(20_000 / 3, abs=4)
            )
        own.harm(ADMINISTRATOR)
        with closing(Connection(own.broker.ports[BEFORE_LOGIN])) as reader:
            log_in(reader, "bob")
            reader.send("metadata", 12, request)
            topics = reader.receive("metadata", 12).topics
        assert sum(len(topic.partitions) for topic in topics) == 20_000
        assert own.harm(READER_AND_WRITER) == []


def _count_logs(node: ObservedNode, pattern: str) -> int:
    return len(list((node.directory / "data").glob(pattern)))
