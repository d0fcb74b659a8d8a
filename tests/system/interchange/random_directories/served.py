"""Collect everything that a broker serves from its directory into a dictionary, and diff two such
dictionaries."""

from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, Message, TopicPartition

from ottla.protocol.wire.messages.consumer_group_describe_request import ConsumerGroupDescribeRequest
from ottla.protocol.wire.messages.describe_configs_request import (
    DescribeConfigsRequest,
    DescribeConfigsResource,
)
from ottla.protocol.wire.messages.describe_groups_request import DescribeGroupsRequest
from ottla.protocol.wire.messages.describe_transactions_request import DescribeTransactionsRequest
from ottla.protocol.wire.messages.list_config_resources_request import ListConfigResourcesRequest
from ottla.protocol.wire.messages.metadata_request import MetadataRequest
from ottla.protocol.wire.messages.share_group_describe_request import ShareGroupDescribeRequest
from ottla.protocol.wire.messages.streams_group_describe_request import StreamsGroupDescribeRequest
from tests.support.waiting import wait_until
from tests.system.interchange.random_directories.broker import (
    BROKER,
    EARLIEST,
    LARGEST_TIMESTAMP,
    LATEST,
    Broker,
)

Served = dict[str, object]
_DESCRIBE = {
    "consumer": ConsumerGroupDescribeRequest,
    "share": ShareGroupDescribeRequest,
    "streams": StreamsGroupDescribeRequest,
}
_ISOLATION_LEVELS = ("read_uncommitted", "read_committed")
_LOOKUPS = 12
"""Lookups by time in each partition."""
_EXPLICIT_SOURCES = {1, 2, 3, 7, 8}
"""Configurations set on a topic, a broker, all brokers, a client metrics subscription or a group."""
_BROKER_LOGGER = 8
_SILENCE_S = 3
"""After this time without a record, all records have been read."""
_SHOWN = 20


class Lookup(NamedTuple):
    """The result of a lookup by time."""

    error: int
    offset: int
    timestamp: int
    leader_epoch: int
    wanted: int
    """The requested timestamp."""
    first_record: int
    """Offset of the first record with this or a later timestamp; -1 if only a control record may have one."""

    def corrects(self, kafka: "Lookup") -> bool:
        """Return whether only this lookup is right: Apache Kafka may find nothing after DeleteRecords."""
        is_first = self.first_record == -1 or self.offset <= self.first_record
        return kafka.offset == -1 < self.offset and is_first and self.timestamp >= self.wanted


def served(port: int) -> Served:
    """Request everything from the broker, except internal topics, as brokers write to them at the start."""
    broker = Broker(port)
    metadata = broker.ask("metadata", 12, MetadataRequest(topics=None))
    topics = {
        topic.name: len(topic.partitions) for topic in metadata.topics if not topic.name.startswith("__")
    }
    partitions = [(name, index) for name, count in topics.items() for index in range(count)]
    found: Served = {
        f"topic {topic.name}": (topic.topic_id.hex(), len(topic.partitions)) for topic in metadata.topics
    }
    found |= _configs(broker)
    # A broker that has started may still load its logs.
    wait_until(
        lambda: all(error == 0 for error, *_ in broker.offsets(dict.fromkeys(partitions, LATEST)).values())
    )
    found |= _groups(broker) | _transactions(broker)
    for level, isolation in enumerate(_ISOLATION_LEVELS):
        for name, wanted in (("start", EARLIEST), ("end", LATEST), ("largest timestamp", LARGEST_TIMESTAMP)):
            # Without the leader's epoch: how often it changes at a start is not in the directory.
            offsets = broker.offsets(dict.fromkeys(partitions, wanted), level)
            found |= {f"{_name(each)} {name}, {isolation}": at[:3] for each, at in offsets.items()}
        records = _records(port, partitions, isolation)
        for each, all_records in records.items():
            found |= {
                f"{_name(each)} record {offset}, {isolation}": what for offset, what in all_records.items()
            }
        if isolation == "read_uncommitted":
            found |= _lookups_by_time(broker, records)
    broker.close()
    return found


def differences(expected: Served, found: Served, name: str) -> list[str]:
    """Return up to 20 lines, one for each difference between `name` and Apache Kafka."""
    held = _held_at_start(expected) + _held_at_start(found)
    different = [
        each
        for each in expected | found
        if not _is_same(expected.get(each), found.get(each))
        and not (each.startswith(held) and each.endswith("read_committed"))
    ]
    lines = [f"{each}: Apache Kafka {expected.get(each)}, {name} {found.get(each)}" for each in different]
    return lines[:_SHOWN] + ([f"and {len(lines) - _SHOWN} more"] if len(lines) > _SHOWN else [])


def _held_at_start(found: Served) -> tuple[str, ...]:
    """Return the prefixes of partitions whose first transaction is open: it hides all committed records.

    If its own records are deleted, Apache Kafka forgets it in a recovery, but not in a clean start.
    """
    end = "end, read_committed"
    partitions = [name.removesuffix(end) for name in found if name.endswith(end)]
    return tuple(
        name for name in partitions if found[f"{name}{end}"] == found[f"{name}start, read_committed"]
    )


def _is_same(kafka: object, ottla: object) -> bool:
    if isinstance(kafka, Lookup) and isinstance(ottla, Lookup) and ottla.corrects(kafka):
        return True
    return kafka == ottla


def _name(partition: tuple[str, int]) -> str:
    return f"{partition[0]}-{partition[1]}"


def _configs(broker: Broker) -> Served:
    listed = broker.ask("list_config_resources", 1, ListConfigResourcesRequest()).config_resources
    resources = [
        (each.resource_type, each.resource_name) for each in listed if each.resource_type != _BROKER_LOGGER
    ]
    resources.append((BROKER, ""))
    request = DescribeConfigsRequest(
        resources=[
            DescribeConfigsResource(resource_type=type_, resource_name=name, configuration_keys=None)
            for type_, name in resources
        ]
    )
    return {
        f"config {each.name} of {result.resource_type} {result.resource_name!r}": each.value
        for result in broker.ask("describe_configs", 4, request).results
        for each in result.configs
        if each.config_source in _EXPLICIT_SOURCES
    }


def _groups(broker: Broker) -> Served:
    groups = broker.groups()
    found: Served = {
        f"group {each.group_id}": (each.group_type, each.protocol_type, each.group_state) for each in groups
    }
    classic = [each.group_id for each in groups if each.group_type == "classic"]
    for group in broker.ask("describe_groups", 5, DescribeGroupsRequest(groups=classic)).groups:
        found[f"group {group.group_id} members"] = (
            group.group_state,
            group.protocol_data,
            repr(group.members),
        )
    for kind, request in _DESCRIBE.items():
        names = [each.group_id for each in groups if each.group_type == kind]
        for group in broker.ask(f"{kind}_group_describe", 1, request(group_ids=names)).groups:
            group.members.sort(key=lambda member: member.member_id)
            found[f"group {group.group_id} description"] = repr(group)
    for group in broker.committed([each.group_id for each in groups]):
        found[f"group {group.group_id} offsets"] = (
            group.error_code,
            sorted(
                (
                    topic.name,
                    each.partition_index,
                    each.committed_offset,
                    each.committed_leader_epoch,
                    each.metadata,
                )
                for topic in group.topics
                for each in topic.partitions
            ),
        )
    return found


def _transactions(broker: Broker) -> Served:
    request = DescribeTransactionsRequest(transactional_ids=broker.transactional_ids())
    states = broker.ask("describe_transactions", 0, request).transaction_states
    for state in states:  # in Apache Kafka, the order depends on hash codes
        state.topics.sort(key=lambda each: each.topic)
        for topic in state.topics:
            topic.partitions = sorted(topic.partitions)
    return {f"transactional id {each.transactional_id}": repr(each) for each in states}


def _records(
    port: int, partitions: Iterable[tuple[str, int]], isolation: str
) -> dict[tuple[str, int], dict[int, object]]:
    """Read all records with librdkafka. Return them by partition and offset."""
    consumer = Consumer(
        {
            "bootstrap.servers": f"127.0.0.1:{port}",
            "group.id": "reader",
            "enable.auto.commit": False,
            "enable.partition.eof": True,
            "isolation.level": isolation,
            "fetch.wait.max.ms": 20,
            "check.crcs": True,
            "log_level": 2,
        }
    )
    found: dict[tuple[str, int], dict[int, object]] = {each: {} for each in partitions}
    consumer.assign([TopicPartition(*each, OFFSET_BEGINNING) for each in found])
    unfinished = set(found)
    # If the last offsets are missing, librdkafka never reports the end of the partition.
    while unfinished and (message := consumer.poll(_SILENCE_S)) is not None:
        error, partition = message.error(), (str(message.topic()), int(message.partition() or 0))
        if error is None:
            found[partition][int(message.offset() or 0)] = _content(message)
        else:
            assert error.code() == KafkaError._PARTITION_EOF, error
            unfinished.discard(partition)
    consumer.close()
    return found


def _content(message: Message) -> object:
    return message.key(), message.value(), message.headers(), message.timestamp(), message.leader_epoch()


def _lookups_by_time(broker: Broker, records: Mapping[tuple[str, int], Mapping[int, Any]]) -> Served:
    """Look up timestamps from the smallest one of the records to one after the largest."""
    found: Served = {}
    times = {
        partition: {offset: timestamp for offset, (_, _, _, (_, timestamp), _) in each.items()} or {0: 0}
        for partition, each in records.items()
    }
    ordered = {partition: sorted(each.values()) for partition, each in times.items()}
    for step in range(_LOOKUPS):
        wanted = {
            partition: max(0, known[len(known) * step // _LOOKUPS] + (step % 3 - 1))
            for partition, known in ordered.items()
        }
        for partition, response in broker.offsets(wanted).items():
            late = (offset for offset, at in times[partition].items() if at >= wanted[partition])
            lookup = Lookup(*response, wanted[partition], next(late, -1))
            found[f"{_name(partition)} at time {lookup.wanted}"] = lookup
    return found
