"""Admin and idempotent producer requests that don't involve topics."""

from collections.abc import Sequence
from typing import Any

from ottla.protocol.wire.messages.describe_log_dirs_request import (
    DescribableLogDirTopic,
    DescribeLogDirsRequest,
)
from ottla.protocol.wire.messages.describe_producers_request import DescribeProducersRequest, TopicRequest
from ottla.protocol.wire.messages.describe_quorum_request import (
    DescribeQuorumRequest,
    PartitionData,
    TopicData,
)
from ottla.protocol.wire.messages.elect_leaders_request import ElectLeadersRequest, TopicPartitions
from ottla.protocol.wire.messages.init_producer_id_request import InitProducerIdRequest
from ottla.protocol.wire.messages.list_partition_reassignments_request import (
    ListPartitionReassignmentsRequest,
    ListPartitionReassignmentsTopics,
)
from ottla.protocol.wire.messages.unregister_broker_request import UnregisterBrokerRequest
from ottla.protocol.wire.messages.update_features_request import FeatureUpdateKey, UpdateFeaturesRequest
from tests.support.waiting import wait_until
from tests.system.differential.batches import batch, sequenced
from tests.system.differential.recorder import Recorder
from tests.system.differential.sections.requests import append


def init_producer_id(recorder: Recorder) -> None:
    recorder.mask("producer_id")
    first = InitProducerIdRequest(transactional_id=None, transaction_timeout_ms=1_000)
    wait_until(lambda: recorder.send("init_producer_id", 4, first).error_code, equals=0)
    for version in range(6):
        v = f"v{version}"

        def record(label: str, **fields: Any) -> None:
            request = InitProducerIdRequest(transaction_timeout_ms=1_000, **fields)
            recorder.record(f"{v} {label}", "init_producer_id", version, request)

        record("idempotent", transactional_id=None)
        record("with an empty id", transactional_id="")
        if version >= 3:
            record("an epoch without an id", transactional_id=None, producer_epoch=3)
            record("an id without an epoch", transactional_id=None, producer_id=3)
            record("an id and an epoch", transactional_id=None, producer_id=3, producer_epoch=1)
    recorder.record(
        "v4 in a transaction",
        "init_producer_id",
        4,
        InitProducerIdRequest(transactional_id="t", transaction_timeout_ms=1_000),
    )


def producers(recorder: Recorder) -> None:
    recorder.create("dp", 2)
    append(
        recorder,
        "dp",
        sequenced(0, "a", "b", producer=41),
        sequenced(3, "c", producer=40, epoch=2),
        batch("d"),
    )
    asked = [
        TopicRequest(name="dp", partition_indexes=[0, 1, 7]),
        TopicRequest(name="absent", partition_indexes=[0]),
        TopicRequest(name="a/b", partition_indexes=[0]),
    ]
    recorder.record("v0", "describe_producers", 0, DescribeProducersRequest(topics=asked))
    recorder.record("v0 of nothing", "describe_producers", 0, DescribeProducersRequest())


def log_dirs(recorder: Recorder) -> None:
    """Request log directories. Their paths and sizes depend on the machine."""
    recorder.mask("log_dir", "total_bytes", "usable_bytes")
    recorder.create("ld", 2)
    append(recorder, "ld", batch("a"))
    for version in range(1, 6):
        v = f"v{version}"

        def record(label: str, *topics: tuple[str, Sequence[int]]) -> None:
            asked = [DescribableLogDirTopic(topic=name, partitions=list(each)) for name, each in topics]
            recorder.record(
                f"{v} {label}", "describe_log_dirs", version, DescribeLogDirsRequest(topics=asked)
            )

        record("two", ("ld", [0, 1]))
        record("one, and an unknown partition", ("ld", [0, 9]))
        record("no topic", ("absent", [0]))
        record("nothing")


def quorum(recorder: Recorder) -> None:
    """Request the state of the quorum. Offsets and times differ between runs."""
    recorder.mask(
        "high_watermark", "log_end_offset", "last_fetch_timestamp", "last_caught_up_timestamp", "leader_epoch"
    )
    recorder.mask("replica_directory_id", "port")
    for version in range(3):
        for topic, index in (("__cluster_metadata", 0), ("__cluster_metadata", 1), ("m", 0)):
            request = DescribeQuorumRequest(
                topics=[TopicData(topic_name=topic, partitions=[PartitionData(partition_index=index)])]
            )
            recorder.record(f"v{version} of {topic}-{index}", "describe_quorum", version, request)
        recorder.record(f"v{version} of nothing", "describe_quorum", version, DescribeQuorumRequest())


def features(recorder: Recorder) -> None:
    updates = {
        "the same": ("metadata.version", 33, 1),
        "lower": ("metadata.version", 32, 1),
        "lower and safe": ("metadata.version", 32, 2),
        "lower and unsafe": ("metadata.version", 32, 3),
        "too low": ("metadata.version", 3, 3),
        "too high": ("metadata.version", 999, 1),
        "unknown": ("no.such.feature", 1, 1),
        "with upgrade type 0": ("metadata.version", 33, 0),
        "with upgrade type 9": ("metadata.version", 33, 9),
        "removed": ("metadata.version", 0, 2),
        "kraft": ("kraft.version", 1, 1),
        "kraft lower": ("kraft.version", 0, 2),
        "without a name": ("", 1, 1),
    }
    for version in (1, 2):
        for name, (feature, level, kind) in updates.items():
            update = FeatureUpdateKey(feature=feature, max_version_level=level, upgrade_type=kind)
            request = UpdateFeaturesRequest(timeout_ms=5_000, feature_updates=[update], validate_only=True)
            recorder.record(f"v{version} {name}", "update_features", version, request)
        twice = [FeatureUpdateKey(feature="metadata.version", max_version_level=33, upgrade_type=1)] * 2
        request = UpdateFeaturesRequest(timeout_ms=5_000, feature_updates=twice, validate_only=True)
        recorder.record(f"v{version} twice", "update_features", version, request)
        nothing = UpdateFeaturesRequest(timeout_ms=5_000, validate_only=True)
        recorder.record(f"v{version} nothing", "update_features", version, nothing)


def feature_names(recorder: Recorder) -> None:
    """Update features that Ottla does not support, and use version 0 with its older field."""
    for feature in ("group.version", "transaction.version", "share.version", "streams.version"):
        for level in (0, 1, 7):
            update = FeatureUpdateKey(feature=feature, max_version_level=level, upgrade_type=1)
            request = UpdateFeaturesRequest(timeout_ms=5_000, feature_updates=[update], validate_only=True)
            recorder.record(f"{feature} to {level}", "update_features", 1, request)
    for downgrade in (False, True):
        update = FeatureUpdateKey(
            feature="no.such.feature", max_version_level=1, allow_downgrade=downgrade, upgrade_type=1
        )
        request = UpdateFeaturesRequest(timeout_ms=5_000, feature_updates=[update])
        recorder.record(f"v0 unknown with downgrade: {downgrade}", "update_features", 0, request)


def unregistering(recorder: Recorder) -> None:
    for broker_id in (7, -1):
        request = UnregisterBrokerRequest(broker_id=broker_id)
        recorder.record(f"broker {broker_id}", "unregister_broker", 0, request)


def elections(recorder: Recorder) -> None:
    recorder.create("el", 2)
    for version in range(3):
        v = f"v{version}"

        def record(
            label: str,
            *topics: tuple[str, Sequence[int]],
            kind: int = 0,
        ) -> None:
            asked = [TopicPartitions(topic=name, partitions=list(each)) for name, each in topics]
            request = ElectLeadersRequest(timeout_ms=5_000, topic_partitions=asked)
            if version >= 1:
                request.election_type = kind
            recorder.record(f"{v} {label}", "elect_leaders", version, request)

        record("preferred", ("el", [0, 1]))
        record("nothing")
        record("no topic", ("absent", [0]), ("el", [9]))
        if version >= 1:
            record("unclean", ("el", [0]), kind=1)
            record("with election type 7", ("el", [0]), kind=7)
        everything = ElectLeadersRequest(timeout_ms=5_000, topic_partitions=None)
        recorder.record(f"{v} all", "elect_leaders", version, everything)


def reassignments(recorder: Recorder) -> None:
    recorder.create("ra")
    for topics in (None, [("ra", [0, 5])], [("absent", [0])], []):
        asked = (
            None
            if topics is None
            else [
                ListPartitionReassignmentsTopics(name=name, partition_indexes=list(each))
                for name, each in topics
            ]
        )
        request = ListPartitionReassignmentsRequest(timeout_ms=5_000, topics=asked)
        recorder.record(f"v0 of {topics}", "list_partition_reassignments", 0, request)
