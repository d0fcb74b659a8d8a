"""Requests that name permitted, forbidden and missing resources together."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from ottla.protocol.topics import METADATA_TOPIC
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages import alter_configs_request as legacy
from ottla.protocol.wire.messages import incremental_alter_configs_request as incremental
from ottla.protocol.wire.messages.create_partitions_request import (
    CreatePartitionsRequest,
    CreatePartitionsTopic,
)
from ottla.protocol.wire.messages.create_topics_request import CreatableTopic, CreateTopicsRequest
from ottla.protocol.wire.messages.delete_groups_request import DeleteGroupsRequest
from ottla.protocol.wire.messages.delete_records_request import (
    DeleteRecordsPartition,
    DeleteRecordsRequest,
    DeleteRecordsTopic,
)
from ottla.protocol.wire.messages.delete_topics_request import DeleteTopicsRequest, DeleteTopicState
from ottla.protocol.wire.messages.describe_cluster_request import DescribeClusterRequest
from ottla.protocol.wire.messages.describe_configs_request import (
    DescribeConfigsRequest,
    DescribeConfigsResource,
)
from ottla.protocol.wire.messages.describe_groups_request import DescribeGroupsRequest
from ottla.protocol.wire.messages.describe_producers_request import DescribeProducersRequest, TopicRequest
from ottla.protocol.wire.messages.describe_topic_partitions_request import (
    Cursor,
    DescribeTopicPartitionsRequest,
)
from ottla.protocol.wire.messages.describe_topic_partitions_request import TopicRequest as Described
from ottla.protocol.wire.messages.elect_leaders_request import ElectLeadersRequest
from ottla.protocol.wire.messages.fetch_request import FetchRequest, FetchTopic, ReplicaState
from ottla.protocol.wire.messages.find_coordinator_request import FindCoordinatorRequest
from ottla.protocol.wire.messages.init_producer_id_request import InitProducerIdRequest
from ottla.protocol.wire.messages.list_groups_request import ListGroupsRequest
from ottla.protocol.wire.messages.list_offsets_request import ListOffsetsRequest, ListOffsetsTopic
from ottla.protocol.wire.messages.metadata_request import MetadataRequest, MetadataRequestTopic
from ottla.protocol.wire.messages.offset_commit_request import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
)
from ottla.protocol.wire.messages.offset_delete_request import (
    OffsetDeleteRequest,
    OffsetDeleteRequestPartition,
    OffsetDeleteRequestTopic,
)
from ottla.protocol.wire.messages.offset_fetch_request import (
    OffsetFetchRequest,
    OffsetFetchRequestGroup,
    OffsetFetchRequestTopic,
    OffsetFetchRequestTopics,
)
from ottla.protocol.wire.messages.offset_for_leader_epoch_request import (
    OffsetForLeaderEpochRequest,
    OffsetForLeaderPartition,
    OffsetForLeaderTopic,
)
from ottla.protocol.wire.messages.produce_request import (
    PartitionProduceData,
    ProduceRequest,
    TopicProduceData,
)
from ottla.protocol.wire.messages.sync_group_request import SyncGroupRequest
from tests.system.differential.batches import batch
from tests.system.differential.permissions.clients import SECRET
from tests.system.differential.recorder import UNKNOWN_ID
from tests.system.differential.sections.offsets import at
from tests.system.differential.sections.requests import fetch_partition

OPEN, ABSENT = "open", "absent"
"""Name of an existing topic and group, and a name that does not exist."""
NAMES = (OPEN, SECRET, ABSENT)
_TIMEOUT_MS = 10_000
_BOTH = (0, 1)
"""An existing partition of each topic, and one that does not exist."""
_TOPIC, _BROKER, _LOGGER, _METRICS, _GROUP = 2, 4, 8, 16, 32
_CONFIGS = (
    (_TOPIC, OPEN, "retention.ms"),
    (_TOPIC, SECRET, "retention.ms"),
    (_TOPIC, ABSENT, "retention.ms"),
    (_GROUP, SECRET, "consumer.session.timeout.ms"),
    (_METRICS, "subscription", "interval.ms"),
    (_BROKER, "1", "log.cleaner.threads"),
    (_BROKER, "", "log.cleaner.threads"),
)


class Case(NamedTuple):
    """A request and the client that sends it."""

    client: str
    what: str
    api: str
    version: int
    request: Message


def cases(ids: Mapping[str, bytes], listener: str) -> list[Case]:
    """Return all cases. `ids` are the ids of existing topics by name.

    The stranger also sends all requests of the tenant.
    """
    found = list(_cases(ids, listener))
    of_stranger = {case[1:4] for case in found if case.client == "stranger"}
    return found + [
        case._replace(client="stranger")
        for case in found
        if case.client == "tenant" and case[1:4] not in of_stranger
    ]


def _cases(ids: Mapping[str, bytes], listener: str) -> Iterator[Case]:
    topic_ids = [ids[OPEN], ids[SECRET], UNKNOWN_ID]
    yield from _metadata(topic_ids)
    yield from _topics(topic_ids, listener)
    yield from _records(topic_ids)
    yield from _configs()
    yield from _groups(topic_ids)
    yield from _cluster()


def _metadata(topic_ids: Sequence[bytes]) -> Iterator[Case]:
    def of(topics: list[MetadataRequestTopic] | None, **more: Any) -> MetadataRequest:
        more.setdefault("allow_auto_topic_creation", False)
        return MetadataRequest(topics=topics, **more)

    named = [MetadataRequestTopic(name=name) for name in (*NAMES, "a/b")]
    by_id = [MetadataRequestTopic(name=None, topic_id=topic_id) for topic_id in topic_ids]
    yield Case("tenant", "by name", "metadata", 12, of(named, include_topic_authorized_operations=True))
    yield Case("tenant", "by id", "metadata", 12, of(by_id, include_topic_authorized_operations=True))
    yield Case("tenant", "of all topics", "metadata", 12, of(None))
    yield Case("stranger", "of all topics", "metadata", 12, of(None))
    yield Case("tenant", "of all topics", "metadata", 0, of([], allow_auto_topic_creation=True))
    new = [MetadataRequestTopic(name=name) for name in ("a/b", "__consumer_offsets", ABSENT, OPEN)]
    yield Case("viewer", "that could create", "metadata", 12, of(new, allow_auto_topic_creation=True))
    for client in ("administrator", "viewer", "tenant"):
        for version in (8, 10):
            request = of([], include_cluster_authorized_operations=True)
            yield Case(client, "with operations", "metadata", version, request)
        request_ = DescribeClusterRequest(include_cluster_authorized_operations=True, endpoint_type=1)
        yield Case(client, "with operations", "describe_cluster", 2, request_)


def _topics(topic_ids: Sequence[bytes], listener: str) -> Iterator[Case]:
    def create(*names: str) -> CreateTopicsRequest:
        topics = [CreatableTopic(name=name, num_partitions=1, replication_factor=1) for name in names]
        return CreateTopicsRequest(topics=topics, timeout_ms=_TIMEOUT_MS, validate_only=True)

    for client in ("viewer", "tenant", "builder"):
        topics = create(f"new.{client}.{listener}", SECRET, METADATA_TOPIC, "twice", "twice", "a/b")
        yield Case(client, "of several", "create_topics", 7, topics)
        partitions = [CreatePartitionsTopic(name=name, count=2, assignments=None) for name in NAMES]
        extended = CreatePartitionsRequest(topics=partitions, timeout_ms=_TIMEOUT_MS, validate_only=True)
        yield Case(client, "of several", "create_partitions", 3, extended)
    for client in ("viewer", "stranger"):
        by_name = [DeleteTopicState(name=name) for name in NAMES]
        yield Case(client, "by name", "delete_topics", 6, _deleted(by_name))
        by_id = [DeleteTopicState(name=None, topic_id=topic_id) for topic_id in topic_ids]
        yield Case(client, "by id", "delete_topics", 6, _deleted(by_id))
    secret = [DeleteTopicState(name=SECRET), DeleteTopicState(name=ABSENT)]
    yield Case("tenant", "by name", "delete_topics", 6, _deleted(secret))
    yield Case("tenant", "by id", "delete_topics", 6, _deleted([DeleteTopicState(topic_id=topic_ids[1])]))
    described = [Described(name=name) for name in NAMES]
    cursor = Cursor(topic_name=SECRET, partition_index=0)
    for what, request in {
        "by name": DescribeTopicPartitionsRequest(topics=described),
        "from a secret one": DescribeTopicPartitionsRequest(topics=described, cursor=cursor),
        "of all topics": DescribeTopicPartitionsRequest(topics=[]),
    }.items():
        yield Case("tenant", what, "describe_topic_partitions", 0, request)


def _deleted(topics: list[DeleteTopicState]) -> DeleteTopicsRequest:
    return DeleteTopicsRequest(topics=topics, timeout_ms=_TIMEOUT_MS)


def _records(topic_ids: Sequence[bytes]) -> Iterator[Case]:
    def produce(*topics: TopicProduceData, indexes: Sequence[int] = (0,), **more: Any) -> ProduceRequest:
        for topic in topics:
            topic.partition_data = [PartitionProduceData(index=each, records=batch("a")) for each in indexes]
        return ProduceRequest(acks=1, timeout_ms=_TIMEOUT_MS, topic_data=list(topics), **more)

    by_name = produce(*(TopicProduceData(name=name) for name in NAMES), indexes=_BOTH)
    yield Case("tenant", "by name", "produce", 12, by_name)
    by_id = produce(*(TopicProduceData(topic_id=topic_id) for topic_id in topic_ids))
    yield Case("tenant", "by id", "produce", 13, by_id)
    transaction = produce(TopicProduceData(name=OPEN), transactional_id="t")
    records = batch("a", producer_id=1, producer_epoch=0, base_sequence=0, transactional=True)
    transaction.topic_data[0].partition_data[0].records = records
    yield Case("viewer", "in a transaction", "produce", 12, transaction)

    def fetch(*topics: FetchTopic, indexes: Sequence[int] = (0,)) -> FetchRequest:
        for topic in topics:
            topic.partitions = [fetch_partition(0, partition=each) for each in indexes]
        return FetchRequest(max_wait_ms=0, max_bytes=9_999, session_epoch=-1, topics=list(topics))

    for what in ("once", "again"):  # repeated requests are also authorized
        yield Case("tenant", what, "produce", 13, produce(TopicProduceData(topic_id=topic_ids[0])))
        yield Case("tenant", what, "fetch", 17, fetch(FetchTopic(topic_id=topic_ids[0])))
    fetched = fetch(*(FetchTopic(topic=name) for name in NAMES), indexes=_BOTH)
    yield Case("tenant", "by name", "fetch", 12, fetched)
    yield Case("tenant", "by id", "fetch", 17, fetch(*(FetchTopic(topic_id=each) for each in topic_ids)))
    copied = fetch(*(FetchTopic(topic_id=each) for each in topic_ids))
    copied.replica_state = ReplicaState(replica_id=7)
    yield Case("tenant", "of a follower", "fetch", 17, copied)

    listed = [ListOffsetsTopic(name=name, partitions=[at(-1), at(-9)]) for name in NAMES]
    yield Case("tenant", "by name", "list_offsets", 7, ListOffsetsRequest(replica_id=-1, topics=listed))
    epochs = [OffsetForLeaderPartition(partition=each, leader_epoch=0) for each in _BOTH]
    ends = [OffsetForLeaderTopic(topic=name, partitions=epochs) for name in NAMES]
    request = OffsetForLeaderEpochRequest(replica_id=-1, topics=ends)
    yield Case("tenant", "by name", "offset_for_leader_epoch", 4, request)
    offsets = [DeleteRecordsPartition(partition_index=each) for each in _BOTH]
    deleted = [DeleteRecordsTopic(name=name, partitions=offsets) for name in NAMES]
    records_ = DeleteRecordsRequest(topics=deleted, timeout_ms=_TIMEOUT_MS)
    yield Case("tenant", "by name", "delete_records", 2, records_)
    producers = [TopicRequest(name=name, partition_indexes=[*_BOTH]) for name in (*NAMES, "a/b")]
    yield Case("tenant", "by name", "describe_producers", 0, DescribeProducersRequest(topics=producers))
    for transactional_id in ("t", ""):
        initial = InitProducerIdRequest(transactional_id=transactional_id, transaction_timeout_ms=1_000)
        yield Case("viewer", f"with the id «{transactional_id}»", "init_producer_id", 4, initial)


def _configs() -> Iterator[Case]:
    for client in ("viewer", "tenant", "builder", "stranger"):
        described = [
            DescribeConfigsResource(resource_type=type_, resource_name=name, configuration_keys=[key])
            for type_, name, key in (*_CONFIGS, (_LOGGER, "1", "no.such.logger"))
        ]
        yield Case(
            client, "of every kind", "describe_configs", 4, DescribeConfigsRequest(resources=described)
        )
        replaced = [
            legacy.AlterConfigsResource(
                resource_type=type_,
                resource_name=name,
                configs=[legacy.AlterableConfig(name=key, value="1000000")],
            )
            for type_, name, key in _CONFIGS
        ]
        request = legacy.AlterConfigsRequest(resources=replaced, validate_only=True)
        yield Case(client, "of every kind", "alter_configs", 2, request)
        altered = [
            incremental.AlterConfigsResource(
                resource_type=type_,
                resource_name=name,
                configs=[incremental.AlterableConfig(name=key, config_operation=0, value="1000000")],
            )
            for type_, name, key in (*_CONFIGS, (_LOGGER, "1", "root"), (99, "1", "key"))
        ]
        request_ = incremental.IncrementalAlterConfigsRequest(resources=altered, validate_only=True)
        yield Case(client, "of every kind", "incremental_alter_configs", 1, request_)


def _groups(topic_ids: Sequence[bytes]) -> Iterator[Case]:
    def commit(group: str, *topics: OffsetCommitRequestTopic) -> OffsetCommitRequest:
        for topic in topics:
            topic.partitions = [OffsetCommitRequestPartition(committed_offset=1, committed_metadata="")]
        return OffsetCommitRequest(group_id=group, topics=list(topics))

    names = [OffsetCommitRequestTopic(name=name) for name in NAMES]
    yield Case("tenant", "by name", "offset_commit", 8, commit(OPEN, *names))
    by_id = [OffsetCommitRequestTopic(topic_id=topic_id) for topic_id in topic_ids]
    yield Case("tenant", "by id", "offset_commit", 10, commit(OPEN, *by_id))

    single = [OffsetFetchRequestTopic(name=name, partition_indexes=[0]) for name in NAMES]
    for version in (1, 7):
        for group in (OPEN, SECRET):
            request = OffsetFetchRequest(group_id=group, topics=single)
            yield Case("tenant", f"of the {group} group", "offset_fetch", version, request)
    for version in (9, 10):
        named = (
            [{"topic_id": each} for each in topic_ids]
            if version == 10
            else [{"name": each} for each in NAMES]
        )
        asked = [OffsetFetchRequestTopics(partition_indexes=[0], **topic) for topic in named]
        groups = [OffsetFetchRequestGroup(group_id=group, topics=asked) for group in NAMES]
        yield Case("tenant", "of several groups", "offset_fetch", version, OffsetFetchRequest(groups=groups))
        everything = [OffsetFetchRequestGroup(group_id=OPEN, topics=None)]
        yield Case("tenant", "of all topics", "offset_fetch", version, OffsetFetchRequest(groups=everything))

    yield Case("tenant", "of several", "describe_groups", 6, DescribeGroupsRequest(groups=list(NAMES)))
    for client in ("tenant", "viewer"):
        request_ = DescribeGroupsRequest(groups=[OPEN, SECRET], include_authorized_operations=True)
        yield Case(client, "with operations", "describe_groups", 5, request_)
    for client in ("tenant", "viewer", "stranger"):
        yield Case(client, "once more", "list_groups", 5, ListGroupsRequest())
    for type_ in (0, 1, 2, 9):
        one = FindCoordinatorRequest(key=SECRET, key_type=type_)
        yield Case("stranger", f"of type {type_}", "find_coordinator", 3, one)
        many = FindCoordinatorRequest(coordinator_keys=[SECRET], key_type=type_)
        yield Case("stranger", f"of type {type_}", "find_coordinator", 6, many)
    unnamed = SyncGroupRequest(group_id=SECRET, protocol_type=None, protocol_name=None)
    yield Case("stranger", "without a protocol", "sync_group", 5, unnamed)
    removed = [
        OffsetDeleteRequestTopic(name=name, partitions=[OffsetDeleteRequestPartition()]) for name in NAMES
    ]
    yield Case("tenant", "by name", "offset_delete", 0, OffsetDeleteRequest(group_id=OPEN, topics=removed))
    yield Case("tenant", "of several", "delete_groups", 2, DeleteGroupsRequest(groups_names=[SECRET, ABSENT]))


def _cluster() -> Iterator[Case]:
    for version in (0, 2):
        request = ElectLeadersRequest(topic_partitions=None, timeout_ms=_TIMEOUT_MS)
        yield Case("tenant", "of all partitions", "elect_leaders", version, request)
