"""A fast path handles fetch requests that equal the previous one, without any effect on responses."""

from collections.abc import Iterator

import pytest

from ottla.protocol.uuid import ZERO
from ottla.protocol.wire.messages.delete_records_request import (
    DeleteRecordsPartition,
    DeleteRecordsRequest,
    DeleteRecordsTopic,
)
from ottla.protocol.wire.messages.fetch_request import FetchPartition, FetchRequest, FetchTopic
from ottla.protocol.wire.messages.metadata_request import MetadataRequest, MetadataRequestTopic
from ottla.testing import Kafka
from tests.system.differential.recorder import Connection

pytest_plugins = ["ottla.testing.plugin"]

VERSIONS = (7, 11, 12, 13, 16, 18)
RECORDS = 30
READ_COMMITTED = 1


class Fetchers:
    """A connection with repeated fetch requests, and new connections for comparison."""

    def __init__(self, kafka: Kafka, topic: str) -> None:
        self._port = int(kafka.bootstrap.rpartition(":")[2])
        self._repeating, self._topic = Connection(self._port), topic
        request = MetadataRequest(topics=[MetadataRequestTopic(name=topic)])
        self._repeating.send("metadata", 12, request)
        self._topic_id = self._repeating.receive("metadata", 12).topics[0].topic_id

    def both(self, version: int, offset: int, **options: int) -> tuple[bytes, bytes]:
        """Send the same fetch on the connection with repeated requests and on a new one."""
        self.fetch(self._repeating, version, 1, **options)
        self.fetch(self._repeating, version, 0, **options)
        new = Connection(self._port)
        try:
            return self.fetch(self._repeating, version, offset, **options), self.fetch(
                new, version, offset, **options
            )
        finally:
            new.close()

    def fetch(
        self,
        connection: Connection,
        version: int,
        offset: int,
        *,
        max_bytes: int = 1 << 20,
        min_bytes: int = 1,
        isolation: int = 0,
        epoch: int = -1,
    ) -> bytes:
        partition = FetchPartition(
            partition=0, fetch_offset=offset, partition_max_bytes=max_bytes, current_leader_epoch=epoch
        )
        by_name = version < 13
        topic = FetchTopic(
            topic=self._topic if by_name else "",
            topic_id=ZERO if by_name else self._topic_id,
            partitions=[partition],
        )
        request = FetchRequest(
            max_wait_ms=20, min_bytes=min_bytes, isolation_level=isolation, session_epoch=-1, topics=[topic]
        )
        connection.send("fetch", version, request)
        return connection.receive_frame()

    def delete_records_before(self, offset: int) -> None:
        partition = DeleteRecordsPartition(partition_index=0, offset=offset)
        topic = DeleteRecordsTopic(name=self._topic, partitions=[partition])
        self._repeating.send("delete_records", 2, DeleteRecordsRequest(topics=[topic], timeout_ms=9_000))
        assert self._repeating.receive("delete_records", 2).topics[0].partitions[0].error_code == 0

    def close(self) -> None:
        self._repeating.close()


@pytest.fixture
def fetchers(kafka: Kafka, kafka_topic: str) -> Iterator[Fetchers]:
    for number in range(RECORDS):
        kafka.produce(kafka_topic, b"%d" % number * 400)
    fetchers = Fetchers(kafka, kafka_topic)
    yield fetchers
    fetchers.close()


@pytest.mark.parametrize("version", VERSIONS)
@pytest.mark.parametrize("isolation", [0, READ_COMMITTED])
@pytest.mark.parametrize("offset", [0, 7, RECORDS - 1])
def test_a_repeated_fetch_returns_the_same_records(
    fetchers: Fetchers, version: int, isolation: int, offset: int
) -> None:
    repeated, new = fetchers.both(version, offset, isolation=isolation)

    assert repeated == new
    assert len(repeated) > 400


@pytest.mark.parametrize("version", VERSIONS)
@pytest.mark.parametrize("offset", [RECORDS, RECORDS + 1, -5])
def test_a_repeated_fetch_without_records_gets_the_same_response(
    fetchers: Fetchers, version: int, offset: int
) -> None:
    repeated, new = fetchers.both(version, offset)

    assert repeated == new


@pytest.mark.parametrize(("max_bytes", "min_bytes"), [(100, 1), (3_000, 1), (1 << 20, 1 << 19)])
def test_a_repeated_fetch_respects_its_size_limits(
    fetchers: Fetchers, max_bytes: int, min_bytes: int
) -> None:
    repeated, new = fetchers.both(12, 3, max_bytes=max_bytes, min_bytes=min_bytes)

    assert repeated == new


def test_a_repeated_fetch_with_a_wrong_leader_epoch_is_rejected(fetchers: Fetchers) -> None:
    repeated, new = fetchers.both(12, 3, epoch=5)

    assert repeated == new


def test_a_repeated_fetch_of_deleted_records_is_rejected(fetchers: Fetchers) -> None:
    fetchers.both(12, 3)
    fetchers.delete_records_before(10)
    repeated, new = fetchers.both(12, 3)

    assert repeated == new
