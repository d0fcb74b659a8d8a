"""Metadata, DescribeTopicPartitions, DescribeCluster and ApiVersions requests."""

from collections.abc import Sequence

from ottla.protocol.errors import ErrorCode
from ottla.protocol.uuid import ZERO
from ottla.protocol.wire.messages.api_versions_request import ApiVersionsRequest
from ottla.protocol.wire.messages.api_versions_response import ApiVersionsResponse
from ottla.protocol.wire.messages.describe_cluster_request import DescribeClusterRequest
from ottla.protocol.wire.messages.describe_topic_partitions_request import (
    Cursor,
    DescribeTopicPartitionsRequest,
    TopicRequest,
)
from ottla.protocol.wire.messages.metadata_request import MetadataRequest, MetadataRequestTopic
from ottla.server.core.metadata.features import SUPPORTED
from ottla.server.requests import apis
from ottla.server.requests.api import served_apis
from tests.system.differential.recorder import UNKNOWN_ID, Connection, Recorder


def metadata(recorder: Recorder) -> None:
    """Request metadata. This section runs first, so that a request for all topics only returns its own."""
    recorder.create("m", 2)
    recorder.create("m2")
    for version in range(14):
        v = f"v{version}"

        def record(label: str, *names: str, **more: bool) -> None:
            topics = [MetadataRequestTopic(name=name) for name in names]
            _record(recorder, f"{v} {label}", version, topics, **more)

        _record(recorder, f"{v} all", version, [] if version == 0 else None)
        record("two", "m", "m2")
        record("the same twice", "m", "m")
        if version >= 4:
            record("absent", "m", "absent")
        record("illegal names", "a/b", "", ".", "x" * 250)
        if version >= 1:
            record("none")
        if version >= 8:
            record("with operations", "m", include_topic_authorized_operations=True)
        if 8 <= version <= 10:
            record("with the cluster's operations", "m", include_cluster_authorized_operations=True)
    for version in range(10, 14):
        _by_id(recorder, version, f"v{version}")


def _by_id(recorder: Recorder, version: int, v: str) -> None:
    def topic(topic_id: bytes, name: str | None = None) -> MetadataRequestTopic:
        return MetadataRequestTopic(topic_id=topic_id, name=name)

    found = recorder.topic_ids["m"]
    _record(recorder, f"{v} by id", version, [topic(found)])
    _record(recorder, f"{v} by an unknown id", version, [topic(UNKNOWN_ID), topic(found)])
    _record(recorder, f"{v} by id and name", version, [topic(found, "m")])
    _record(
        recorder, f"{v} one by id, another by name", version, [topic(found), MetadataRequestTopic(name="m2")]
    )
    _record(recorder, f"{v} by neither", version, [topic(ZERO)])


def _record(
    recorder: Recorder, label: str, version: int, topics: Sequence[MetadataRequestTopic] | None, **more: bool
) -> None:
    request = MetadataRequest(
        topics=None if topics is None else list(topics), allow_auto_topic_creation=version < 4, **more
    )
    recorder.record(label, "metadata", version, request)


def auto_creation(recorder: Recorder) -> None:
    """Request missing topics, which creates them. The first response does not contain them yet."""
    for version in (0, 3, 4, 9, 13):
        names = [f"auto{version}", f"auto.{version}", "illegal/name"]
        topics = [MetadataRequestTopic(name=name) for name in names]
        request = MetadataRequest(topics=topics, allow_auto_topic_creation=True)
        recorder.record(f"v{version} while they are created", "metadata", version, request)
        recorder.wait_for_topic(names[0])
        recorder.wait_for_topic(names[1])
        recorder.record(f"v{version} after their creation", "metadata", version, request)


def topic_partitions(recorder: Recorder) -> None:
    for name, partitions in (("dtp.a", 3), ("dtp.b", 1), ("dtp.c", 4)):
        recorder.create(name, partitions)

    def record(label: str, names: Sequence[str], limit: int, cursor: tuple[str, int] | None = None) -> None:
        request = DescribeTopicPartitionsRequest(
            topics=[TopicRequest(name=name) for name in names],
            response_partition_limit=limit,
            cursor=None if cursor is None else Cursor(topic_name=cursor[0], partition_index=cursor[1]),
        )
        recorder.record(label, "describe_topic_partitions", 0, request)

    names = ["dtp.c", "dtp.a", "dtp.b"]
    record("in one page", names, 100)
    for limit in (0, -1, 1, 3, 4, 5, 8):
        record(f"{limit} at a time", names, limit)
    for cursor in (("dtp.a", 0), ("dtp.a", 2), ("dtp.a", 3), ("dtp.b", 0), ("dtp.c", 4), ("dtp.z", 0)):
        record(f"from {cursor}", names, 2, cursor)
    record("from a topic that was not requested", names, 2, ("dtp.aa", 1))
    record("from a negative partition", names, 2, ("dtp.a", -1))
    record("the same twice", ["dtp.b", "dtp.b"], 10)
    record("absent", ["dtp.a", "dtp.x"], 10)
    record("illegal", ["dtp.a", "a/b"], 10)
    record("the empty name", ["dtp.a", ""], 10)
    record("all topics, from a negative partition", [], 10, ("dtp.a", -1))
    record("absent at the limit", ["dtp.a", "dtp.x"], 3)


def cluster(recorder: Recorder) -> None:
    for version in range(3):
        for operations in (False, True):
            request = DescribeClusterRequest(include_cluster_authorized_operations=operations)
            recorder.record(f"v{version} with operations: {operations}", "describe_cluster", version, request)
    for version in (1, 2):
        for endpoint_type in (0, 2, 9):
            request = DescribeClusterRequest(endpoint_type=endpoint_type)
            recorder.record(f"v{version} of type {endpoint_type}", "describe_cluster", version, request)
    fenced = DescribeClusterRequest(include_fenced_brokers=True)
    recorder.record("v2 with fenced brokers", "describe_cluster", 2, fenced)


def api_versions(recorder: Recorder) -> None:
    recorder.mask("finalized_features_epoch")
    for version in range(6):
        request = ApiVersionsRequest()
        if version >= 3:
            request.client_software_name, request.client_software_version = "talk", "1.0"
        response = recorder.send("api_versions", version, request)
        recorder.add(f"v{version}", _without_unsupported(response))
    for name in ("", "-a", "a b", "a.", "ä"):
        wrong = ApiVersionsRequest(client_software_name=name, client_software_version="1")
        recorder.record(f"v4 by '{name}'", "api_versions", 4, wrong)
    controller = recorder.with_controller()
    for label, cluster_id, node_id in (
        ("this node", recorder.cluster_id, 1),
        ("another node", recorder.cluster_id, 2),
        ("another cluster", "another-cluster-id-xxx", 1),
        ("a cluster without a node", recorder.cluster_id, -1),
        ("a node without a cluster", None, 1),
    ):
        fetch_partition = ApiVersionsRequest(
            client_software_name="talk",
            client_software_version="1.0",
            cluster_id=cluster_id,
            node_id=node_id,
        )
        for listener, asked in (("broker", recorder), ("controller", controller)):
            response = asked.send("api_versions", 5, fetch_partition)
            recorder.add(f"v5 to {label} at the {listener}", ErrorCode(response.error_code).name)
    controller.close()
    for version in (6, 99):
        line = Connection(recorder.port)
        line.send_raw(_frame(18, version, b"\x00\x02a\x021\x00"))
        recorder.add(f"v{version} is unknown", line.receive_frame())
        line.close()


def _without_unsupported(response: ApiVersionsResponse) -> ApiVersionsResponse:
    """Remove APIs and features that Ottla does not support. docs/compatibility.md lists them."""
    served = served_apis(apis, "broker")
    response.api_keys = [each for each in response.api_keys if each.api_key in served]
    response.supported_features = [each for each in response.supported_features if each.name in SUPPORTED]
    response.finalized_features = [each for each in response.finalized_features if each.name in SUPPORTED]
    return response


def _frame(key: int, version: int, body: bytes) -> bytes:
    head = key.to_bytes(2, "big") + version.to_bytes(2, "big") + (7).to_bytes(4, "big") + b"\x00\x01t"
    return (len(head + body)).to_bytes(4, "big") + head + body
