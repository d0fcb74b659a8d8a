"""Tests for fetch requests to one leader: a full fetch first, then incremental fetches."""

from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import Offset
from ottla.protocol.wire.messages.fetch_request import FetchRequest
from ottla.protocol.wire.messages.fetch_response import FetchableTopicResponse, FetchResponse, PartitionData
from ottla.server.core.replication.config import ReplicationConfig
from ottla.server.core.replication.fetch_session_handler import (
    ADDITIONS_PER_REQUEST_MAX,
    FetchSessionHandler,
    Key,
)
from ottla.server.core.replication.follower import Append, FollowerReplica
from ottla.server.core.replication.throttle import Throttle
from tests.server.core.log.a_log import a_log, at, put_each

ONE, TWO = (b"t" * 16, 0), (b"t" * 16, 1)
CONFIG = ReplicationConfig(
    replica_fetch_wait_max_ms=70,
    replica_fetch_min_bytes=3,
    replica_fetch_max_bytes=1_000,
    replica_fetch_response_max_bytes=5_000,
    replica_fetch_backoff_ms=200,
)


def a_handler(*keys: Key, throttle: Throttle | None = None) -> FetchSessionHandler:
    """TWO is throttled."""
    handler = FetchSessionHandler(
        2, lambda: 11, CONFIG, throttle or Throttle(1, 1_000), lambda key: key == TWO
    )
    for key in keys:
        handler.add(key, a_replica())
    return handler


def a_replica(records: int = 0) -> FollowerReplica:
    log = a_log()
    put_each(log, [b"x"] * records)
    return FollowerReplica(1, 4, log, high_watermark=Offset(0), backoff_ms=CONFIG.replica_fetch_backoff_ms)


def fetch(handler: FetchSessionHandler, ms: int = 0) -> FetchRequest:
    request = handler.next_request(at(ms))
    assert request is not None
    return request


def named(request: FetchRequest) -> list[int]:
    return [partition.partition for topic in request.topics for partition in topic.partitions]


def fetch_response(*partitions: PartitionData, session: int = 7, error: int = 0) -> FetchResponse:
    topic = FetchableTopicResponse(topic_id=ONE[0], partitions=list(partitions))
    return FetchResponse(session_id=session, error_code=error, responses=[topic])


def test_a_fetch_request_includes_the_replica_id_and_configured_limits() -> None:
    request = fetch(a_handler(ONE))
    assert (request.replica_state.replica_id, request.replica_state.replica_epoch) == (2, 11)
    assert (request.max_wait_ms, request.min_bytes, request.max_bytes) == (70, 3, 5_000)
    assert request.topics[0].partitions[0].partition_max_bytes == 1_000


def test_the_second_fetch_contains_only_changed_partitions() -> None:
    handler = a_handler(ONE, TWO)
    assert named(fetch(handler)) == [0, 1]
    handler.handle_response(fetch_response(), at())
    handler.add(TWO, a_replica(records=1))
    request = fetch(handler)
    assert (request.session_id, request.session_epoch, named(request)) == (7, 1, [1])


def a_wide_handler() -> FetchSessionHandler:
    """It has one partition more than a request adds."""
    handler, replica = a_handler(), a_replica()
    for index in range(ADDITIONS_PER_REQUEST_MAX + 1):
        handler.add((ONE[0], index), replica)
    return handler


def test_a_large_session_is_built_up_over_several_non_blocking_fetches() -> None:
    handler = a_wide_handler()
    first = fetch(handler)
    handler.handle_response(fetch_response(), at())
    second = fetch(handler)
    assert (len(named(first)), first.max_wait_ms) == (ADDITIONS_PER_REQUEST_MAX, 0)
    assert (named(second), second.max_wait_ms) == ([ADDITIONS_PER_REQUEST_MAX], 70)


def test_a_new_session_starts_with_the_partitions_missing_from_the_lost_session() -> None:
    handler = a_wide_handler()
    fetch(handler)
    handler.reset_session()
    assert named(fetch(handler))[0] == ADDITIONS_PER_REQUEST_MAX


def test_every_fetch_lists_all_partitions_if_the_leader_does_not_open_a_session() -> None:
    handler = a_wide_handler()
    fetch(handler)
    handler.handle_response(fetch_response(session=0), at())
    assert len(named(fetch(handler))) == ADDITIONS_PER_REQUEST_MAX + 1


def test_partitions_that_are_no_longer_replicated_are_removed_from_the_session() -> None:
    handler = a_handler(ONE, TWO)
    fetch(handler)
    handler.handle_response(fetch_response(), at())
    handler.remove(TWO)
    assert [each.partitions for each in fetch(handler).forgotten_topics_data] == [[1]]


def test_a_lost_session_is_replaced_immediately() -> None:
    handler = a_handler(ONE)
    fetch(handler)
    handler.handle_response(fetch_response(), at())
    fetch(handler)
    handler.handle_response(fetch_response(session=0, error=ErrorCode.FETCH_SESSION_ID_NOT_FOUND), at())
    request = fetch(handler)
    assert (request.session_id, request.session_epoch, named(request)) == (0, 0, [0])


def test_a_fetch_is_retried_after_a_backoff_if_the_leader_disconnects() -> None:
    handler = a_handler(ONE)
    fetch(handler)
    handler.disconnected(at())
    assert handler.next_request(at(199)) is None
    assert handler.next_deadline() == 200
    assert named(fetch(handler, 200)) == [0]


def test_records_are_appended_to_their_partition() -> None:
    handler = a_handler(ONE, TWO)
    fetch(handler)
    news = fetch_response(PartitionData(partition_index=1, records=b"batches", high_watermark=0))
    [(key, _, effects)] = handler.handle_response(news, at())
    assert (key, effects) == (TWO, [Append(b"batches")])


def test_records_for_an_earlier_leader_epoch_are_ignored() -> None:
    handler = a_handler(ONE)
    fetch(handler)
    handler.add(ONE, a_replica())
    assert handler.handle_response(fetch_response(PartitionData(records=b"batches")), at()) == []


def test_a_partition_is_refetched_if_its_update_was_for_an_earlier_epoch() -> None:
    """A high watermark without records would be missing until the next record."""
    handler = a_handler(ONE, TWO)
    fetch(handler)
    handler.add(ONE, a_replica())
    handler.handle_response(fetch_response(PartitionData(high_watermark=1)), at())
    request = fetch(handler)
    assert (request.session_epoch, named(request)) == (0, [0, 1])


def test_a_throttled_partition_is_not_fetched_while_its_rate_is_exceeded() -> None:
    throttle = Throttle(windows=1, window_ms=1_000)
    throttle.bytes_per_s = 5
    handler = a_handler(ONE, TWO, throttle=throttle)
    fetch(handler)
    behind = [PartitionData(partition_index=each, records=b"batches", high_watermark=9) for each in (0, 1)]
    handler.handle_response(fetch_response(*behind), at())
    assert [each.partitions for each in fetch(handler, 1).forgotten_topics_data] == [[1]]
    handler.handle_response(fetch_response(), at(1))
    assert named(fetch(handler, 1_500)) == [1]


def test_a_new_session_is_opened_after_a_backoff_if_the_whole_fetch_is_rejected() -> None:
    handler = a_handler(ONE)
    fetch(handler)
    handler.handle_response(fetch_response(error=ErrorCode.CLUSTER_AUTHORIZATION_FAILED), at())
    assert len(handler) == 1
    assert handler.next_request(at(199)) is None
    request = fetch(handler, 200)
    assert (request.session_id, request.session_epoch, named(request)) == (0, 0, [0])
