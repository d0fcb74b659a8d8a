"""CreateTopics, CreatePartitions and DeleteTopics requests."""

from collections.abc import Mapping, Sequence
from typing import Any

from ottla.protocol.uuid import ZERO
from ottla.protocol.wire.messages.create_partitions_request import (
    CreatePartitionsAssignment,
    CreatePartitionsRequest,
    CreatePartitionsTopic,
)
from ottla.protocol.wire.messages.create_topics_request import (
    CreatableReplicaAssignment,
    CreatableTopic,
    CreatableTopicConfig,
    CreateTopicsRequest,
)
from ottla.protocol.wire.messages.delete_topics_request import DeleteTopicsRequest, DeleteTopicState
from tests.system.differential.recorder import UNKNOWN_ID, Recorder


def topic(
    name: str,
    partitions: int = 1,
    replicas: int = 1,
    *,
    assigned: Mapping[int, Sequence[int]] | None = None,
    configs: Mapping[str, str | None] | None = None,
) -> CreatableTopic:
    return CreatableTopic(
        name=name,
        num_partitions=partitions,
        replication_factor=replicas,
        assignments=[
            CreatableReplicaAssignment(partition_index=index, broker_ids=list(brokers))
            for index, brokers in (assigned or {}).items()
        ],
        configs=[CreatableTopicConfig(name=key, value=value) for key, value in (configs or {}).items()],
    )


def _create(
    recorder: Recorder, label: str, version: int, *topics: CreatableTopic, validate_only: bool = False
) -> Any:
    request = CreateTopicsRequest(topics=list(topics), timeout_ms=10_000, validate_only=validate_only)
    return recorder.record(label, "create_topics", version, request)


def create_topics(recorder: Recorder) -> None:
    for version in range(2, 8):
        v, name = f"v{version}", f"ct{version}"
        _create(recorder, f"{v} two", version, topic(name, 2), topic(f"{name}.x"))
        recorder.wait_for_topic(name, 2)
        _create(recorder, f"{v} again", version, topic(name), topic(f"{name}new"))
        _create(recorder, f"{v} validated", version, topic(f"{name}v", 3), validate_only=True)
        _create(recorder, f"{v} twice", version, topic(f"{name}t"), topic(f"{name}t"), topic(f"{name}u"))
        _create(
            recorder, f"{v} colliding", version, topic(f"{name}_x"), topic(f"q.{name}"), topic(f"q_{name}")
        )
        _create(recorder, f"{v} by default", version, topic(f"{name}d", -1, -1))
        _create(
            recorder,
            f"{v} assigned",
            version,
            topic(f"{name}a", -1, -1, assigned={0: [1], 1: [1]}),
            topic(f"{name}b", -1, -1, assigned={1: [1]}),
            topic(f"{name}c", -1, -1, assigned={0: [1, 1]}),
            topic(f"{name}e", -1, -1, assigned={0: [5]}),
            topic(f"{name}f", -1, -1, assigned={0: []}),
            topic(f"{name}g", 2, -1, assigned={0: [1]}),
            topic(f"{name}h", -1, 1, assigned={0: [1]}),
        )
        _create(recorder, f"{v} none", version)
    _names_and_numbers(recorder)
    _configured(recorder)


def _names_and_numbers(recorder: Recorder) -> None:
    for name in (
        "",
        ".",
        "..",
        "a/b",
        "x" * 249,
        "x" * 250,
        "ä",
        "__consumer_offsets2",
        "__cluster_metadata",
    ):
        _create(recorder, f"named '{name[:20]}' {len(name)}", 7, topic(name), validate_only=True)
    for partitions, replicas in ((0, 1), (-2, 1), (1, 0), (1, -2), (1, 2), (1, 32_767), (100_001, 1)):
        label = f"{partitions} partitions, {replicas} replicas"
        _create(recorder, label, 7, topic("numbers", partitions, replicas), validate_only=True)


def _configured(recorder: Recorder) -> None:
    configs: list[dict[str, str | None]] = [
        {"retention.ms": "1000"},
        {"retention.ms": "x"},
        {"retention.ms": "-2"},
        {"retention.ms": None},
        {"no.such.key": "1"},
        {"cleanup.policy": "compact,delete", "min.insync.replicas": "2"},
        {"cleanup.policy": "x"},
        {"compression.type": "zstd", "compression.zstd.level": "99"},
        {"segment.bytes": "1"},
        {"min.insync.replicas": "0"},
        {"message.timestamp.type": "x"},
        {"local.retention.ms": "5000", "retention.ms": "1000"},
        {"remote.storage.enable": "true"},
        {"leader.replication.throttled.replicas": "x"},
        {"": "x"},
    ]
    for index, settings in enumerate(configs):
        _create(recorder, f"with {settings}", 7, topic(f"configured{index}", configs=settings))
    _create(
        recorder, "validated with configs", 5, topic("cv", configs={"retention.ms": "5"}), validate_only=True
    )


def create_partitions(recorder: Recorder) -> None:
    recorder.create("cp.other")
    for version in range(4):
        name = f"cp{version}"
        recorder.create(name, 2)

        def record(
            label: str,
            *topics: tuple[str, int, list[list[int]] | None],
            validate_only: bool = False,
        ) -> None:
            fetch_partition = [
                CreatePartitionsTopic(
                    name=each,
                    count=count,
                    assignments=None
                    if assigned is None
                    else [CreatePartitionsAssignment(broker_ids=brokers) for brokers in assigned],
                )
                for each, count, assigned in topics
            ]
            request = CreatePartitionsRequest(
                topics=fetch_partition, timeout_ms=5_000, validate_only=validate_only
            )
            recorder.record(f"v{version} {label}", "create_partitions", version, request)

        record("validated", (name, 3, None), validate_only=True)
        record("as many", (name, 2, None))
        record("fewer", (name, 1, None))
        record("none", (name, 0, None))
        record("of no topic", ("absent", 2, None), ("a/b", 2, None))
        record("twice", (name, 3, None), (name, 3, None), ("cp.other", 1, None))
        record("assigned", (name, 3, [[1]]))
        record("assigned to too few", (name, 6, [[1]]))
        record("assigned to no broker", (name, 4, [[7]]))
        record("assigned to two", (name, 4, [[1, 2]]))
        record("assigned twice to one", (name, 4, [[1, 1]]))
        record("assigned to none", (name, 4, [[]]))
        recorder.wait_for_topic(name, 3)


def delete_topics(recorder: Recorder) -> None:
    for version in range(1, 6):
        name = f"dt{version}"
        recorder.create(name, 2)
        request = DeleteTopicsRequest(topic_names=[name, "absent", "a/b", ""], timeout_ms=10_000)
        recorder.record(f"v{version}", "delete_topics", version, request)
        recorder.wait_for_no_topic(name)
        again = DeleteTopicsRequest(topic_names=[name], timeout_ms=10_000)
        recorder.record(f"v{version} again", "delete_topics", version, again)
        recorder.create(name, 1)
        twice = DeleteTopicsRequest(topic_names=[name, name], timeout_ms=10_000)
        recorder.record(f"v{version} twice", "delete_topics", version, twice)
    for name in ("byid", "byname", "both", "twice"):
        recorder.create(name)
    ids = recorder.topic_ids
    _delete(recorder, "v6 by name", ("byname", ZERO))
    _delete(recorder, "v6 by id", (None, ids["byid"]), (None, UNKNOWN_ID))
    _delete(recorder, "v6 by both", ("both", ids["both"]))
    _delete(recorder, "v6 by neither", (None, ZERO))
    _delete(recorder, "v6 by id and by name", ("twice", ZERO), (None, ids["twice"]))
    _delete(recorder, "v6 twice by id", (None, ids["twice"]), (None, ids["twice"]))
    _delete(recorder, "v6 nothing")


def _delete(recorder: Recorder, label: str, *topics: tuple[str | None, bytes]) -> None:
    states = [DeleteTopicState(name=name, topic_id=topic_id) for name, topic_id in topics]
    recorder.record(label, "delete_topics", 6, DeleteTopicsRequest(topics=states, timeout_ms=10_000))
