"""Reads and writes the JSON files that `kafka-reassign-partitions` uses."""

import json
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

from ottla.cli.java.exceptions import JavaException
from ottla.cli.tool_formats import json_values as values
from ottla.java.hash_order import hash_order, partition_hash
from ottla.protocol.ids import TopicPartition

ANY_DIRECTORY = "any"


class TopicPartitionReplica(NamedTuple):
    """One replica of a partition. Instances sort in the same order as they do in Kafka."""

    broker: int
    partition: TopicPartition

    def __str__(self) -> str:
        return f"{self.partition}-{self.broker}"


class Plan(NamedTuple):
    """A reassignment plan: each partition's new replicas, and any log directories chosen for them."""

    targets: list[tuple[TopicPartition, list[int]]]
    """Each partition and its new replicas, in file order, including any duplicates."""
    directories: dict[TopicPartitionReplica, str]

    @property
    def partitions(self) -> dict[TopicPartition, list[int]]:
        return dict(self.targets)


def read_plan(path: str) -> Plan:
    """Read a plan from a JSON file, raising JavaException if it is unreadable or invalid."""
    text = values.file_text(path)
    try:
        document = values.first_value(text)
    except ValueError as error:
        raise JavaException(str(error), values.OPERATION) from None

    top = values.part(dict, document)
    values.check_version(top)
    plan = Plan([], {})
    for entry in values.part(list, top.get("partitions", [])):
        _add(values.part(dict, entry), plan)
    return plan


def _add(entry: dict[str, Any], plan: Plan) -> None:
    name = values.topic_partition(entry)
    replicas = [values.number(broker_id) for broker_id in values.part(list, values.field(entry, "replicas"))]
    directories = [ANY_DIRECTORY] * len(replicas)
    if "log_dirs" in entry:
        directories = [values.text(log_dir) for log_dir in values.part(list, entry["log_dirs"])]
    if len(replicas) != len(directories):
        raise JavaException(
            f"Size of replicas list {replicas} is different from size of log dirs list "
            f"[{', '.join(directories)}] for partition {name}",
            values.COMMAND,
        )

    plan.targets.append((name, replicas))
    for broker, directory in zip(replicas, directories, strict=True):
        if directory != ANY_DIRECTORY:
            plan.directories[TopicPartitionReplica(broker, name)] = directory


def check_executable(plan: Plan) -> None:
    """Raise JavaException if the plan is empty, or has an empty replica list or duplicate entries."""
    if not plan.targets:
        raise JavaException("Partition reassignment list cannot be empty", values.COMMAND)
    if not all(replicas for _, replicas in plan.targets):
        raise JavaException("Partition replica list cannot be empty", values.COMMAND)

    names = [name for name, _ in plan.targets]
    duplicates = hash_order((name for name in names if names.count(name) > 1), partition_hash)
    if duplicates:
        text = f"Partition reassignment contains duplicate topic partitions: {_joined(duplicates)}"
        raise JavaException(text, values.COMMAND)

    repeated = [
        f"{name} contains multiple entries for {_joined(brokers)}"
        for name, replicas in plan.targets
        if (brokers := sorted({broker_id for broker_id in replicas if replicas.count(broker_id) > 1}))
    ]
    if repeated:
        text = ". ".join(repeated)
        raise JavaException(
            f"Partition replica lists may not contain duplicate entries: {text}", values.COMMAND
        )


def read_topics(path: str) -> list[str]:
    """Read the topics for `--generate` from a JSON file, raising JavaException if it is invalid."""
    top = values.part(dict, values.parse_json_value(values.file_text(path)))
    values.check_version(top)
    return [
        values.text(values.field(values.part(dict, entry), "topic"))
        for entry in values.part(list, top.get("topics", []))
    ]


def format_plan(
    partitions: Mapping[TopicPartition, Sequence[int]], directories: Mapping[TopicPartitionReplica, str]
) -> str:
    """Format a plan as JSON."""
    entries = [
        {
            "topic": topic_partition.topic,
            "partition": topic_partition.partition,
            "replicas": list(partitions[topic_partition]),
            "log_dirs": [
                directories.get(TopicPartitionReplica(broker, topic_partition), ANY_DIRECTORY)
                for broker in partitions[topic_partition]
            ],
        }
        for topic_partition in sorted(partitions)
    ]
    document = {"version": 1, "partitions": entries}
    return json.dumps(document, separators=(",", ":"), ensure_ascii=False)


def _joined(names: Iterable[object]) -> str:
    return ",".join(str(name) for name in names)
