"""Generate random requests that refer to existing names, ids, offsets and records."""

from collections.abc import Mapping, Sequence
from random import Random
from typing import Any

from ottla.protocol.records.compression import Codec
from ottla.protocol.topics import METADATA_TOPIC
from ottla.protocol.wire.catalogue import request_class
from ottla.protocol.wire.headers import put_request_header
from ottla.protocol.wire.index import REQUESTS
from ottla.protocol.wire.message import Message
from tests.protocol.wire.carried import carried
from tests.protocol.wire.inventing_reader import invented
from tests.support.secured import unsigned_token
from tests.system.differential.batches import OLD_FORMATS, batch, control, corrupt, patched, sequenced
from tests.system.differential.recorder import UNKNOWN_ID
from tests.system.fuzz.listeners import MECHANISMS, password_of
from tests.system.fuzz.resources import GROUP, TOPICS, TRANSACTIONAL_ID, Resources

_KNOWN_SHARE = 0.85
"""Share of fields that get a meaningful value, if there is one.

The others keep random values, mostly extremes.
"""
_ALWAYS_KNOWN = {"count", "num_partitions"}
"""Fields that always get a meaningful value, as large numbers of partitions take long to create."""
_HEARTBEATS = ("consumer_group_heartbeat", "streams_group_heartbeat")
"""Members of these groups get their partitions or tasks from the coordinator."""
_ASSIGNED, _APPLICATIONS, _MEMBERS = ["assigned"], ["counting", "filtering"], ["m1", "m2", "m3"]
_TIMES = [0, 1, 10, 50]
_CONFIGS = ["retention.ms", "cleanup.policy", "segment.bytes", "no.such.key", "log.cleaner.threads"]
_PRINCIPAL = b"\x00\x00\x05User\x0aANONYMOUS\x00\x00"
_LOGINS = [
    password_of("eve"),
    b"n,,n=eve,r=nonce",
    b"c=biws,r=nonce,p=AAAA",
    f"n,,\x01auth=Bearer {unsigned_token()}\x01\x01".encode(),
]
_RECORDS = [
    batch("a"),
    batch("a", "b", key="k"),
    batch("c" * 900, key="k", compression=Codec.GZIP),
    batch("c" * 900, key="k", compression=Codec.ZSTD),
    sequenced(0, "a", producer=40),
    sequenced(5, "a", producer=40),
    sequenced(0, "a", producer=41, transactional=True),
    corrupt(batch("a")),
    patched(batch("a"), record_count=2**31 - 1),
    patched(batch("a"), attributes=Codec.LZ4),
    patched(batch("a"), last_offset_delta=7),
    batch("a") * 2,
    control(),
    *OLD_FORMATS.values(),
]


def frame_of(resources: Resources, api: str, version: int, random: Random) -> bytearray:
    """Return a random request frame without its size prefix."""
    entry, frame = REQUESTS[api], bytearray()
    put_request_header(frame, entry.key, version, 7, random.choice(("fuzz", "", None)))
    request_of(resources, api, version, random).write(frame, version)
    return frame


def request_of(resources: Resources, api: str, version: int, random: Random) -> Message:
    request = invented(request_class(REQUESTS[api].key), version, random.randrange(1, 2**32))
    fill(request, carried(api, version), known_values(resources, api, random), random)
    if api in _HEARTBEATS and random.random() < 0.5:
        _join(request)
    return request


def _join(request: Any) -> None:
    """Let the member join its group, which it can do only without partitions and tasks."""
    request.member_epoch = 0
    for name in ("topic_partitions", "active_tasks", "standby_tasks", "warmup_tasks"):
        if name in request.FIELDS:
            setattr(request, name, [])
    topology = getattr(request, "topology", None)
    for subtopology in [] if topology is None else topology.subtopologies:
        subtopology.source_topic_regex = []  # Kafka does not support it yet


def fill(
    message: Message,
    present: Mapping[type, Mapping[str, object]],
    values: Mapping[str, Sequence[Any]],
    random: Random,
    share: float = _KNOWN_SHARE,
) -> None:
    """Put known values into this share of the fields of this version."""
    for name in message.FIELDS:
        value = getattr(message, name)
        known = values.get(f"{type(message).__name__}.{name}") or values.get(name)
        if isinstance(value, Message):
            fill(value, present, values, random, share)
        elif isinstance(value, list) and value and isinstance(value[0], Message):
            for each in value:
                fill(each, present, values, random, share)
        elif isinstance(value, list):
            setattr(message, name, [random.choice(known) if known else each for each in value])
        elif known and name in present.get(type(message), {}) and _gets_known_value(name, random, share):
            known_value = random.choice(known)
            setattr(
                message,
                name,
                [known_value] if isinstance(present[type(message)][name], list) else known_value,
            )


def _gets_known_value(name: str, random: Random, share: float) -> bool:
    return name in _ALWAYS_KNOWN or random.random() < share


def known_values(resources: Resources, api: str, random: Random) -> Mapping[str, Sequence[Any]]:
    """Return known values by field name. A key such as `Feature.name` takes precedence over `name`."""
    topics, partitions, offsets = [*TOPICS, "absent"], [0, 0, 1, 9], [0, 1, 3, 4, 5, -1]
    producers, epochs = (
        [resources.producer, resources.transactional.id, -1],
        [0, resources.transactional.epoch, -1],
    )
    absent_broker = max(resources.brokers) + 1
    brokers = [1, 1, 2] if api != "unregister_broker" else [absent_broker, absent_broker + 1]
    values: dict[str, Sequence[Any]] = {
        "FetchRequest.rack_id": ["", "r"],
        "OpData.key": ["producer_byte_rate", "request_percentage", "connection_creation_rate", "other"],
        "OpData.value": [1.0, 1024.0, 0.5, -1.0],
        "acks": [-1, -1, 1, 0],
        "auth_bytes": _LOGINS,
        "broker_id": brokers,
        "broker_ids": brokers,
        "client_software_name": ["fuzz"],
        "client_software_version": ["1.0"],
        "cluster_id": [resources.cluster_id],
        "committed_offset": offsets,
        "config_operation": [0, 1, 2, 3],
        "configuration_keys": _CONFIGS,
        "coordinator_keys": [GROUP, "other"],
        "count": [1, 3, 4],
        "current_leader_epoch": [-1, 0, 1, 2],
        "entity_type": ["user", "user", "client-id", "ip"],
        "fetch_offset": offsets,
        "generation_id": [resources.generation, -1],
        "generation_id_or_member_epoch": [resources.generation, -1],
        "group_id": [GROUP, GROUP, "other"],
        "group_instance_id": [None],
        "groups": [GROUP, "other"],
        "groups_names": ["other"],
        "index": partitions,
        "instance_id": [None, None, "i"],
        "isolation_level": [0, 1],
        "key": [GROUP, "other"],
        "key_type": [0, 0, 1],
        "last_fetched_epoch": [-1, 0, 1],
        "leader_epoch": [0, 1, 2],
        "max_bytes": [0, 1_000, 2**31 - 1],
        "max_wait_ms": _TIMES,
        "member_epoch": [0, 1, 2, 3, 4, -1, -2],
        "member_id": [resources.member, "", "unknown"],
        "min_bytes": [0, 1, 1_000_000],
        "name": topics,
        "new_isr": brokers,
        "num_partitions": [1, 2, -1],
        "offset": offsets,
        "partition": partitions,
        "partition_index": partitions,
        "partition_indexes": partitions,
        "partition_max_bytes": [0, 100, 1_000_000],
        "partitions": partitions,
        "path": [str(resources.data), "/nowhere"],
        "producer_epoch": epochs,
        "producer_id": producers,
        "process_id": ["p", "q"],
        "protocol_name": ["range"],
        "protocol_type": ["consumer"],
        "rack_id": [None, "r"],
        "rebalance_timeout_ms": [10, 50],
        "records": _RECORDS,
        "replica_id": [-1, -1, 1, 2],
        "replicas": brokers,
        "replication_factor": [1, -1],
        "request_principal": [_PRINCIPAL],
        "resource_name": [*topics, "1", "", GROUP],
        "resource_type": [2, 4, 8, 16, 32],
        "repartition_sink_topics": [*topics, "new"],
        "server_assignor": [None, "uniform", "range"],
        "session_epoch": [-1, 0, 1],
        "session_timeout_ms": [6_000, 10_000],
        "source_topics": topics,
        "subscribed_topic_names": topics,
        "subscribed_topic_regex": [None, ".*", "(a+)+$", "("],
        "subtopology_id": ["0", "1"],
        "timeout_ms": _TIMES,
        "topic": topics,
        "topic_id": [*resources.topic_ids, UNKNOWN_ID],
        "topic_name": [*topics, METADATA_TOPIC],
        "topic_names": topics,
        "transactional_id": [TRANSACTIONAL_ID],
        "transactional_id_pattern": [None, ".*", "("],
        "transactional_ids": [TRANSACTIONAL_ID, "absent"],
        "v3_and_below_producer_epoch": epochs,
        "v3_and_below_producer_id": producers,
        "v3_and_below_transactional_id": [TRANSACTIONAL_ID],
        "value": ["1000", "delete", "compact", None],
        "AlterableConfig.name": _CONFIGS,
        "ConsumerGroupDescribeRequest.group_ids": _ASSIGNED,
        "ConsumerGroupHeartbeatRequest.group_id": _ASSIGNED,
        "ConsumerGroupHeartbeatRequest.member_id": _MEMBERS,
        "CopartitionGroup.repartition_source_topics": [0, 0, 1, -1],
        "CopartitionGroup.source_topics": [0, 0, 1, -1],
        "CreatableTopic.name": [*topics, "new", "new.too"],
        "CreatableTopicConfig.name": _CONFIGS,
        "Feature.name": ["metadata.version", "kraft.version"],
        "FeatureUpdateKey.feature": ["metadata.version", "group.version"],
        "InitProducerIdRequest.transactional_id": [None, TRANSACTIONAL_ID],
        "JoinGroupRequestProtocol.name": ["range", "roundrobin"],
        "KeyValue.value": ["1000", ""],
        "Listener.name": ["PLAINTEXT", "CONTROLLER"],
        "ProduceRequest.transactional_id": [None],
        "SaslHandshakeRequest.mechanism": MECHANISMS,
        "StreamsGroupDescribeRequest.group_ids": _APPLICATIONS,
        "StreamsGroupHeartbeatRequest.group_id": _APPLICATIONS,
        "StreamsGroupHeartbeatRequest.member_id": _MEMBERS,
        "StreamsGroupTopologyDescriptionUpdateRequest.group_id": _APPLICATIONS,
        "StreamsGroupTopologyDescriptionUpdateRequest.member_id": _MEMBERS,
        "TopicInfo.name": [*topics, "new"],
        "TopicInfo.partitions": [0, 0, 1, 2, -1],
        "TopicSnapshot.name": [METADATA_TOPIC],
    }
    if api == "envelope":
        inner = random.choice(("create_topics", "delete_topics", "alter_configs", "describe_quorum"))
        versions = REQUESTS[inner].versions
        values["request_data"] = [bytes(frame_of(resources, inner, random.randint(*versions), random))]
        values["client_host_address"] = [bytes([127, 0, 0, 1])]
    return values
