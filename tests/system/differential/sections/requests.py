"""Build produce and fetch requests for any version."""

from collections.abc import Mapping, Sequence
from typing import Any

from ottla.protocol.wire.messages.fetch_request import (
    FetchPartition,
    FetchRequest,
    FetchTopic,
    ForgottenTopic,
)
from ottla.protocol.wire.messages.produce_request import (
    PartitionProduceData,
    ProduceRequest,
    TopicProduceData,
)
from tests.system.differential.recorder import UNKNOWN_ID, Recorder


def topic_reference(recorder: Recorder, topic: str, version: int) -> dict[str, Any]:
    """Return the topic's name, or its id for versions from 13."""
    return {"name": topic} if version < 13 else {"topic_id": recorder.topic_ids.get(topic, UNKNOWN_ID)}


def record_produce(
    recorder: Recorder,
    label: str,
    version: int,
    topic: str,
    data: Mapping[int, bytes],
    *,
    acks: int = -1,
    transactional_id: str | None = None,
) -> Any:
    topic_data = TopicProduceData(
        **topic_reference(recorder, topic, version),
        partition_data=[
            PartitionProduceData(index=index, records=records) for index, records in data.items()
        ],
    )
    request = ProduceRequest(
        acks=acks, timeout_ms=10_000, transactional_id=transactional_id, topic_data=[topic_data]
    )
    return recorder.record(label, "produce", version, request)


def append(recorder: Recorder, topic: str, *batches: bytes, partition: int = 0) -> None:
    """Append batches without recording the responses."""
    for records in batches:
        data = [PartitionProduceData(index=partition, records=records)]
        request = ProduceRequest(
            acks=-1, timeout_ms=10_000, topic_data=[TopicProduceData(name=topic, partition_data=data)]
        )
        response = recorder.send("produce", 9, request)
        assert response.responses[0].partition_responses[0].error_code == 0, response


def fetch_request(
    recorder: Recorder,
    version: int,
    topics: Mapping[str, Sequence[FetchPartition]],
    *,
    forgotten: Mapping[str, Sequence[int]] | None = None,
    min_bytes: int = 0,
    max_bytes: int = 1_000_000,
    isolation_level: int = 0,
    session: tuple[int, int] = (0, -1),
) -> FetchRequest:
    """Return a fetch request that does not wait for records."""

    def named(topic: str) -> dict[str, Any]:
        if version < 13:
            return {"topic": topic}
        return {"topic_id": recorder.topic_ids.get(topic, UNKNOWN_ID)}

    return FetchRequest(
        replica_id=-1,
        max_wait_ms=0,
        min_bytes=min_bytes,
        max_bytes=max_bytes,
        isolation_level=isolation_level,
        session_id=session[0] if version >= 7 else 0,
        session_epoch=session[1] if version >= 7 else -1,
        topics=[FetchTopic(**named(topic), partitions=list(asked)) for topic, asked in topics.items()],
        forgotten_topics_data=[
            ForgottenTopic(**named(topic), partitions=list(indexes))
            for topic, indexes in (forgotten or {}).items()
        ],
    )


def fetch_partition(
    offset: int, *, partition: int = 0, max_bytes: int = 1_000_000, **more: Any
) -> FetchPartition:
    more.setdefault("current_leader_epoch", -1)
    more.setdefault("last_fetched_epoch", -1)
    return FetchPartition(
        partition=partition, fetch_offset=offset, log_start_offset=-1, partition_max_bytes=max_bytes, **more
    )
