"""Well-formed but invalid requests to the client listener.

Setup: `plain`, `compacted` and `small` (batches of up to 2 MB, segments of 1 MiB) have one partition each;
`plain` holds three records.
"""

from typing import Any

from ottla.protocol.records.batch import HEADER_SIZE, LOG_OVERHEAD, TRANSACTIONAL_FLAG
from ottla.protocol.records.compression import Codec, compress
from ottla.protocol.records.record_encoding import put_record
from ottla.protocol.topics import GROUP_METADATA_TOPIC
from ottla.protocol.wire.messages import alter_configs_request as configs
from ottla.protocol.wire.messages.create_topics_request import CreatableTopic, CreateTopicsRequest
from ottla.protocol.wire.messages.describe_topic_partitions_request import (
    Cursor,
    DescribeTopicPartitionsRequest,
)
from ottla.protocol.wire.messages.fetch_request import FetchPartition, FetchRequest, FetchTopic
from ottla.protocol.wire.messages.heartbeat_request import HeartbeatRequest
from ottla.protocol.wire.messages.init_producer_id_request import InitProducerIdRequest
from ottla.protocol.wire.messages.join_group_request import JoinGroupRequest, JoinGroupRequestProtocol
from ottla.protocol.wire.messages.list_offsets_request import (
    ListOffsetsPartition,
    ListOffsetsRequest,
    ListOffsetsTopic,
)
from ottla.protocol.wire.messages.offset_commit_request import (
    OffsetCommitRequest,
    OffsetCommitRequestPartition,
    OffsetCommitRequestTopic,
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
from tests.system.differential.batches import OLD_FORMATS, batch, control, corrupt, patched, sequenced
from tests.system.differential.hostile.case import CLOSES, NO_RESPONSE, NONE, Case, request_frame
from tests.system.differential.recorder import UNKNOWN_ID

_MIB = 1024 * 1024
_GOOD = batch("a", "b")


def _produce(
    records: bytes | None, topic: str = "plain", *, version: int = 9, acks: int = -1, times: int = 1
) -> bytes:
    data = [PartitionProduceData(index=0, records=records)] * times
    topics = [TopicProduceData(name=topic, partition_data=data)]
    return request_frame("produce", version, ProduceRequest(acks=acks, timeout_ms=1_000, topic_data=topics))


def _of_section(section: bytes, codec: Codec = Codec.NONE, count: int = 1) -> bytes:
    """Return a batch with a valid checksum whose records section is any bytes."""
    head = batch("a")[:HEADER_SIZE]
    length = HEADER_SIZE - LOG_OVERHEAD + len(section)
    return patched(
        head + section, length=length, attributes=codec, record_count=count, last_offset_delta=count - 1
    )


def _record(*, size: int | None = None, headers: bytes = b"\x00") -> bytes:
    """Return one record with a key, a value and optionally a wrong length."""
    out = bytearray()
    put_record(out, 0, 0, b"k", b"v")
    body = out[1:-1] + headers
    return bytes([2 * (len(body) if size is None else size)]) + bytes(body)


def _bomb(codec: Codec) -> bytes:
    """Return a produce request with a compressed record of 256 MiB for a compacted topic."""
    out = bytearray()
    put_record(out, 0, 0, b"k", bytes(256 * _MIB))
    return _of_section(bytes(compress(codec, out)), codec)


def _fetch(version: int = 12, topic: str = "plain", **more: Any) -> bytes:
    of_all = {name: more.pop(name) for name in ("max_bytes", "session_id", "session_epoch") if name in more}
    replica_id = more.pop("replica_id", -1)
    named = {"topic": topic} if version < 13 else {"topic_id": UNKNOWN_ID}
    partition = FetchPartition(**{"current_leader_epoch": -1, "last_fetched_epoch": -1, **more})
    topics = [FetchTopic(**named, partitions=[partition])]
    return request_frame("fetch", version, FetchRequest(replica_id=replica_id, topics=topics, **of_all))


def _offsets(timestamp: int, epoch: int = -1) -> bytes:
    partition = ListOffsetsPartition(partition_index=0, current_leader_epoch=epoch, timestamp=timestamp)
    topics = [ListOffsetsTopic(name="plain", partitions=[partition])]
    return request_frame("list_offsets", 7, ListOffsetsRequest(replica_id=-1, topics=topics))


def _epoch(current: int) -> bytes:
    partition = OffsetForLeaderPartition(partition=0, current_leader_epoch=current, leader_epoch=0)
    topics = [OffsetForLeaderTopic(topic="plain", partitions=[partition])]
    return request_frame(
        "offset_for_leader_epoch", 4, OffsetForLeaderEpochRequest(replica_id=-1, topics=topics)
    )


def _join(group: str = "g", member: str = "", session_ms: int = 10_000, *protocols: str) -> bytes:
    named = [JoinGroupRequestProtocol(name=name, metadata=b"\x7f\xff") for name in protocols]
    request = JoinGroupRequest(
        group_id=group,
        member_id=member,
        session_timeout_ms=session_ms,
        rebalance_timeout_ms=100,
        protocol_type="consumer",
        protocols=named,
    )
    return request_frame("join_group", 3, request)


def _commit(offset: int = 1, metadata: str = "", topic: str = "plain", generation: int = -1) -> bytes:
    partition = OffsetCommitRequestPartition(committed_offset=offset, committed_metadata=metadata)
    request = OffsetCommitRequest(
        group_id="simple" if generation < 0 else "absent",
        generation_id_or_member_epoch=generation,
        member_id="ghost" if generation >= 0 else "",
        topics=[OffsetCommitRequestTopic(name=topic, partitions=[partition])],
    )
    return request_frame("offset_commit", 8, request)


def _create(name: str, partitions: int = 1, replicas: int = 1) -> bytes:
    topic = CreatableTopic(name=name, num_partitions=partitions, replication_factor=replicas)
    return request_frame("create_topics", 7, CreateTopicsRequest(topics=[topic], timeout_ms=1_000))


def _configure(kind: int, name: str, key: str, value: str) -> bytes:
    resource = configs.AlterConfigsResource(
        resource_type=kind, resource_name=name, configs=[configs.AlterableConfig(name=key, value=value)]
    )
    return request_frame("alter_configs", 2, configs.AlterConfigsRequest(resources=[resource]))


def _producer_id(**more: Any) -> bytes:
    request = InitProducerIdRequest(transactional_id=None, transaction_timeout_ms=1_000, **more)
    return request_frame("init_producer_id", 4, request)


PRODUCE = {
    "acks=2": Case(_produce(_GOOD, acks=2), "INVALID_REQUIRED_ACKS"),
    "a corrupt batch with acks=0": Case(_produce(corrupt(_GOOD), acks=0), CLOSES),
    "no batch": Case(_produce(b""), "INVALID_RECORD"),
    "two batches": Case(_produce(_GOOD + _GOOD), "INVALID_RECORD"),
    "a batch of format 0": Case(_produce(OLD_FORMATS[0]), "INVALID_RECORD"),
    "a batch of format 1": Case(_produce(OLD_FORMATS[1]), "INVALID_RECORD"),
    "zstd before version 7": Case(
        _produce(batch("a", compression=Codec.ZSTD), version=6), "UNSUPPORTED_COMPRESSION_TYPE"
    ),
    "an unknown codec": Case(
        _produce(patched(_GOOD, attributes=5)), "UNKNOWN_SERVER_ERROR", "INVALID_RECORD"
    ),
    "a wrong checksum": Case(_produce(corrupt(_GOOD)), "CORRUPT_MESSAGE"),
    "a batch above max.message.bytes": Case(_produce(batch("x" * 1_100_000)), "MESSAGE_TOO_LARGE"),
    "a batch above segment.bytes": Case(_produce(batch("x" * 1_100_000), "small"), "RECORD_LIST_TOO_LARGE"),
    "a base offset above 0": Case(_produce(patched(_GOOD, base_offset=5)), "INVALID_RECORD"),
    "more records than offsets": Case(_produce(patched(_GOOD, record_count=3)), "INVALID_RECORD"),
    "no records in a batch": Case(
        _produce(patched(_GOOD, record_count=0, last_offset_delta=-1)), "INVALID_RECORD"
    ),
    "a batch with a length above its size": Case(_produce(patched(_GOOD, length=5_000)), "INVALID_RECORD"),
    "a control batch": Case(_produce(control()), "TRANSACTIONAL_ID_AUTHORIZATION_FAILED"),
    "a producer without a sequence": Case(
        _produce(patched(_GOOD, producer_id=7, producer_epoch=0)), "INVALID_RECORD"
    ),
    "a record with a length above its size": Case(
        _produce(_of_section(_record(size=60)), "compacted"), "INVALID_RECORD"
    ),
    "a record with a negative length": Case(_produce(_of_section(b"\x01"), "compacted"), "INVALID_RECORD"),
    "2**31 - 1 headers": Case(
        _produce(_of_section(_record(headers=b"\xfe\xff\xff\xff\x0f")), "compacted"), "INVALID_RECORD"
    ),
    "a negative number of headers": Case(
        _produce(_of_section(_record(headers=b"\x01")), "compacted"), "INVALID_RECORD"
    ),
    "a header key with a negative length": Case(
        _produce(_of_section(_record(headers=b"\x02\x01\x00")), "compacted"), "INVALID_RECORD"
    ),
    "2**31 - 1 records": Case(
        _produce(_of_section(_record(), count=2**31 - 1), "compacted"), "INVALID_RECORD"
    ),
    "gzip that grows to 256 MiB": Case(_produce(_bomb(Codec.GZIP), "compacted"), NONE, "INVALID_RECORD"),
    "zstd that grows to 256 MiB": Case(_produce(_bomb(Codec.ZSTD), "compacted"), NONE, "INVALID_RECORD"),
    "snappy that declares 2 GiB": Case(
        _produce(_of_section(b"\xff\xff\xff\xff\x07abc", Codec.SNAPPY), "compacted"),
        "UNKNOWN_SERVER_ERROR",
        "INVALID_RECORD",
    ),
    "invalid lz4": Case(
        _produce(_of_section(b"abcdefgh" * 4, Codec.LZ4), "compacted"),
        "UNKNOWN_SERVER_ERROR",
        "INVALID_RECORD",
    ),
    "a time in the far future": Case(_produce(batch("a", ms=2**45)), "INVALID_TIMESTAMP"),
    "a record without a key for a compacted topic": Case(_produce(_GOOD, "compacted"), "INVALID_RECORD"),
    "a sequence with a gap": Case(_produce(sequenced(5, "a", producer=90)), NONE),
    "a transaction without an id": Case(
        _produce(patched(sequenced(0, "a", producer=2), attributes=TRANSACTIONAL_FLAG)),
        "TRANSACTIONAL_ID_AUTHORIZATION_FAILED",
    ),
    "records for an internal topic": Case(_produce(_GOOD, GROUP_METADATA_TOPIC), "INVALID_TOPIC_EXCEPTION"),
    "one partition twice": Case(_produce(_GOOD, times=2), NONE, "INVALID_REQUEST"),
    "records for an unknown topic": Case(_produce(_GOOD, "absent"), "UNKNOWN_TOPIC_OR_PARTITION"),
}
FETCH = {
    "from a negative offset": Case(_fetch(fetch_offset=-5), "OFFSET_OUT_OF_RANGE"),
    "from beyond the end": Case(_fetch(fetch_offset=99), "OFFSET_OUT_OF_RANGE"),
    "with a newer leader epoch": Case(_fetch(current_leader_epoch=9), "UNKNOWN_LEADER_EPOCH"),
    "from an unknown topic id": Case(_fetch(13), "UNKNOWN_TOPIC_ID"),
    "in an unknown session": Case(_fetch(session_id=77, session_epoch=1), "FETCH_SESSION_ID_NOT_FOUND"),
    "in a session with an epoch below -1": Case(
        _fetch(session_id=77, session_epoch=-9), "FETCH_SESSION_ID_NOT_FOUND"
    ),
    "as another broker": Case(_fetch(11, replica_id=2), "NOT_LEADER_OR_FOLLOWER"),
    "up to 2 GiB per partition and in total": Case(
        _fetch(partition_max_bytes=2**31 - 1, max_bytes=2**31 - 1), NONE
    ),
    "offsets at an invalid timestamp": Case(_offsets(-(2**63)), "UNSUPPORTED_VERSION"),
    "offsets with a newer leader epoch": Case(_offsets(-1, 9), "UNKNOWN_LEADER_EPOCH"),
    "the end of an epoch, with a newer leader epoch": Case(_epoch(9), "UNKNOWN_LEADER_EPOCH"),
}
GROUPS = {
    "join without a group id": Case(_join("", "", 10_000, "range"), "INVALID_GROUP_ID"),
    "join with a short session timeout": Case(_join("g", "", 10, "range"), "INVALID_SESSION_TIMEOUT"),
    "join with a long session timeout": Case(_join("g", "", 2**31 - 1, "range"), "INVALID_SESSION_TIMEOUT"),
    "join without protocols": Case(_join("g"), "INCONSISTENT_GROUP_PROTOCOL"),
    "join as an unknown member": Case(_join("g", "ghost", 10_000, "range"), "UNKNOWN_MEMBER_ID"),
    "join with an invalid subscription": Case(_join("own", "", 10_000, "range"), NONE),
    "join with a protocol twice": Case(_join("twice", "", 10_000, "range", "range"), NO_RESPONSE, NONE),
    "sync as an unknown member": Case(
        request_frame("sync_group", 3, SyncGroupRequest(group_id="g", generation_id=1, member_id="ghost")),
        "UNKNOWN_MEMBER_ID",
    ),
    "heartbeat of an unknown member": Case(
        request_frame("heartbeat", 4, HeartbeatRequest(group_id="g", generation_id=1, member_id="ghost")),
        "UNKNOWN_MEMBER_ID",
    ),
    "commit as an unknown member": Case(_commit(generation=3), "ILLEGAL_GENERATION"),
    "commit with long metadata": Case(_commit(metadata="x" * 4_097), "OFFSET_METADATA_TOO_LARGE"),
    "commit a negative offset": Case(_commit(-2), NONE),
    "commit for an unknown topic": Case(_commit(topic="absent"), "UNKNOWN_TOPIC_OR_PARTITION"),
    "a producer's epoch without its id": Case(_producer_id(producer_epoch=3), "INVALID_REQUEST"),
}
ADMINISTRATION = {
    "a topic without a name": Case(_create(""), "INVALID_TOPIC_EXCEPTION"),
    "a topic named .": Case(_create("."), "INVALID_TOPIC_EXCEPTION"),
    "a topic of 250 letters": Case(_create("x" * 250), "INVALID_TOPIC_EXCEPTION"),
    "a topic named like a path": Case(_create("../../etc"), "INVALID_TOPIC_EXCEPTION"),
    "a topic with no partitions": Case(_create("p", 0), "INVALID_PARTITIONS"),
    "a topic with -2 partitions": Case(_create("p", -2), "INVALID_PARTITIONS"),
    "a topic with a million partitions": Case(_create("p", 1_000_000), "POLICY_VIOLATION"),
    "a topic with 99 replicas": Case(_create("p", 1, 99), "INVALID_REPLICATION_FACTOR"),
    "an unknown configuration": Case(_configure(2, "plain", "no.such.key", "1"), "INVALID_CONFIG"),
    "a configuration with an invalid value": Case(
        _configure(2, "plain", "retention.ms", "x"), "INVALID_CONFIG"
    ),
    "the log directory of a broker": Case(_configure(4, "1", "log.dirs", "../../etc"), "INVALID_REQUEST"),
    "topics from an invalid cursor": Case(
        request_frame(
            "describe_topic_partitions",
            0,
            DescribeTopicPartitionsRequest(cursor=Cursor(topic_name="plain", partition_index=-9)),
        ),
        NONE,
    ),
}
CLIENTS = PRODUCE | FETCH | GROUPS | ADMINISTRATION
