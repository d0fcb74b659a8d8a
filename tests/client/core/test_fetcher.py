"""Tests for a consumer's positions and fetch requests."""

from datetime import timedelta
from typing import Literal

import pytest

from ottla.client.core.consumer.fetched import FetchedPartition
from ottla.client.core.consumer.fetcher import Fetch, Fetcher, NoOffsetForPartition, OffsetOutOfRange
from ottla.client.core.consumer.settings import EARLIEST, LATEST, ConsumerSettings
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.records import Record
from ottla.protocol.wire.messages.fetch_response import FetchableTopicResponse, FetchResponse, PartitionData
from tests.client.core.clusters import a_view, metadata, topic_id

WALL_MS = 1_700_000_000_000
T0, T1, T2 = (TopicPartition("t", index) for index in range(3))


class AFetcher:
    """A fetcher in a cluster where node 1 leads t-0 and t-1, and node 2 leads t-2."""

    def __init__(self, reset: Literal["earliest", "latest", "none"] | timedelta = "latest") -> None:
        self.view = a_view({"t": [1, 1, 2]})
        self.core = Fetcher(ConsumerSettings(auto_offset_reset=reset, retry_backoff_ms=100), self.view)
        self.now_ms = 1_000

    def reading(self, **positions: int) -> "AFetcher":
        """Seek to offsets, like `t0=5`."""
        names = {TopicPartition("t", int(name[1:])): offset for name, offset in positions.items()}
        self.core.assign(names)
        for name, offset in names.items():
            self.core.seek(name, offset)
        return self

    def fetches(self) -> list[Fetch]:
        return self.core.fetches(self.now_ms)

    def fetch(self) -> Fetch:
        (found,) = self.fetches()
        return found

    def respond(
        self,
        fetch: Fetch,
        *values: bytes,
        code: ErrorCode = ErrorCode.NONE,
        base: int | None = None,
        session_id: int = 0,
    ) -> list[FetchedPartition]:
        """Handle a response with the same result for all partitions, from the fetch offset or `base` on."""
        partitions = []
        for name, asked in fetch.offsets.items():
            first = asked if base is None else base
            content = [Record(first + at, 0, None, value, ()) for at, value in enumerate(values)]
            data = bytes(build_batch(content, base_offset=first)) if content else b""
            partitions.append(
                PartitionData(
                    partition_index=name.partition,
                    error_code=code,
                    high_watermark=9,
                    last_stable_offset=9,
                    records=data,
                )
            )
        topic = FetchableTopicResponse(topic_id=topic_id("t"), partitions=partitions)
        response = FetchResponse(session_id=session_id, responses=[topic])
        return self.core.handle_response(fetch, response, self.now_ms)


def test_missing_positions_are_looked_up_by_the_reset_policy() -> None:
    fetcher = AFetcher("earliest")
    fetcher.core.assign([T0, T1])
    assert fetcher.fetches() == []
    assert fetcher.core.positions_to_look_up(fetcher.now_ms, WALL_MS) == {T0: EARLIEST, T1: EARLIEST}


def test_a_seek_to_a_timestamp_replaces_the_reset_policy() -> None:
    fetcher = AFetcher("earliest")
    fetcher.core.assign([T0])
    fetcher.core.seek_to_time(T0, 12_345)
    assert fetcher.core.positions_to_look_up(fetcher.now_ms, WALL_MS) == {T0: 12_345}
    fetcher.core.apply_offset_lookup(T0, 7, fetcher.now_ms)
    assert fetcher.core.positions_to_look_up(fetcher.now_ms, WALL_MS) == {}
    assert fetcher.fetch().offsets == {T0: 7}


def test_a_missing_position_without_a_reset_policy_is_an_error() -> None:
    fetcher = AFetcher("none")
    fetcher.core.assign([T0])
    assert fetcher.core.positions_to_look_up(fetcher.now_ms, WALL_MS) == {}
    assert isinstance(fetcher.core.failures[T0], NoOffsetForPartition)
    assert "no reset policy for partitions: [t-0]" in str(fetcher.core.failures[T0])


def test_a_duration_reset_policy_looks_up_the_current_time_minus_the_duration() -> None:
    fetcher = AFetcher(timedelta(hours=1))
    fetcher.core.assign([T0])
    assert fetcher.core.positions_to_look_up(fetcher.now_ms, WALL_MS) == {T0: WALL_MS - 3_600_000}


def test_a_failed_offset_lookup_is_retried_later() -> None:
    fetcher = AFetcher()
    fetcher.core.assign([T0])
    fetcher.core.apply_offset_lookup(T0, None, fetcher.now_ms)
    assert fetcher.core.positions_to_look_up(fetcher.now_ms, WALL_MS) == {}
    assert fetcher.core.next_deadline() == fetcher.now_ms + 100
    assert fetcher.core.positions_to_look_up(fetcher.now_ms + 100, WALL_MS) == {T0: LATEST}


def test_a_fetch_contains_the_known_leader_epoch() -> None:
    fetcher = AFetcher().reading(t0=1)
    (asked,) = fetcher.fetch().request.topics[0].partitions
    assert asked.current_leader_epoch == fetcher.view.topics["t"].partitions[0].leader_epoch >= 0


def test_one_fetch_contains_all_partitions_of_a_leader() -> None:
    fetcher = AFetcher().reading(t0=1, t1=2, t2=3)
    assert {fetch.node: fetch.offsets for fetch in fetcher.fetches()} == {1: {T0: 1, T1: 2}, 2: {T2: 3}}
    assert fetcher.fetches() == []


def test_the_next_fetch_waits_until_all_records_are_read() -> None:
    fetcher = AFetcher().reading(t0=5)
    (fetched,) = fetcher.respond(fetcher.fetch(), b"a", b"b")
    assert fetcher.fetches() == []
    assert [record.offset for record in fetched.next_records()] == [5, 6]
    fetcher.core.mark_decoded(fetched)
    assert fetcher.fetch().offsets == {T0: 7}


def test_an_empty_response_is_followed_by_another_fetch() -> None:
    fetcher = AFetcher().reading(t0=5)
    assert fetcher.respond(fetcher.fetch()) == []
    assert fetcher.fetch().offsets == {T0: 5}


def test_a_fetch_response_from_before_a_seek_is_ignored() -> None:
    fetcher = AFetcher().reading(t0=5)
    fetch = fetcher.fetch()
    fetcher.core.seek(T0, 50)
    assert fetcher.respond(fetch, b"old") == []
    assert fetcher.fetch().offsets == {T0: 50}


def test_fetched_data_for_a_revoked_partition_is_stale() -> None:
    fetcher = AFetcher().reading(t0=5, t1=0)
    first, second = fetcher.respond(fetcher.fetch(), b"a")
    fetcher.core.assign([T1])
    assert not fetcher.core.is_current(first)
    assert fetcher.core.is_current(second)
    assert fetcher.core.partitions == [T1]


def test_partitions_keep_their_positions_in_a_new_assignment() -> None:
    fetcher = AFetcher().reading(t0=5)
    fetcher.core.assign([T0, T2])
    assert fetcher.fetch().offsets == {T0: 5}


@pytest.mark.parametrize(
    "code", [ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.UNKNOWN_TOPIC_ID, ErrorCode.FENCED_LEADER_EPOCH]
)
def test_a_stale_leader_is_replaced_after_a_metadata_refresh(code: ErrorCode) -> None:
    fetcher = AFetcher().reading(t0=5)
    assert fetcher.respond(fetcher.fetch(), code=code) == []
    assert fetcher.core.needs_metadata
    assert fetcher.fetches() == []
    fetcher.view.update(metadata({"t": [3, 1, 2]}, epoch=1))
    fetcher.now_ms += 100
    assert fetcher.fetch().node == 3


def test_a_fetch_is_retried_after_a_disconnection() -> None:
    fetcher = AFetcher().reading(t0=5)
    fetcher.core.handle_disconnect(fetcher.fetch(), fetcher.now_ms)
    assert fetcher.core.needs_metadata
    assert fetcher.fetches() == []
    fetcher.now_ms += 100
    assert fetcher.fetch().offsets == {T0: 5}


def test_an_out_of_range_offset_is_reset() -> None:
    fetcher = AFetcher("earliest").reading(t0=99)
    fetcher.respond(fetcher.fetch(), code=ErrorCode.OFFSET_OUT_OF_RANGE)
    assert fetcher.core.positions_to_look_up(fetcher.now_ms, WALL_MS) == {T0: EARLIEST}


def test_an_out_of_range_offset_without_a_reset_policy_is_an_error() -> None:
    fetcher = AFetcher("none").reading(t0=99)
    fetcher.respond(fetcher.fetch(), code=ErrorCode.OFFSET_OUT_OF_RANGE)
    assert isinstance(fetcher.core.failures[T0], OffsetOutOfRange)
    assert str(fetcher.core.failures[T0]) == "Fetch position 99 is out of range for partition t-0"


def test_a_non_retriable_error_is_raised() -> None:
    fetcher = AFetcher().reading(t0=5)
    with pytest.raises(ApiError) as raised:
        fetcher.respond(fetcher.fetch(), code=ErrorCode.TOPIC_AUTHORIZATION_FAILED)
    assert raised.value.code is ErrorCode.TOPIC_AUTHORIZATION_FAILED


def test_a_partition_without_a_leader_needs_new_metadata() -> None:
    fetcher = AFetcher().reading(t0=5)
    fetcher.view.update(metadata({"t": [-1, 1, 2]}, epoch=1))
    assert fetcher.fetches() == []
    assert fetcher.core.needs_metadata
    assert fetcher.core.next_deadline() == fetcher.now_ms + 100


def test_a_fetch_can_start_within_a_batch() -> None:
    fetcher = AFetcher().reading(t0=6)
    (fetched,) = fetcher.respond(fetcher.fetch(), b"a", b"b", b"c", base=5)
    assert [record.value for record in fetched.next_records()] == [b"b", b"c"]


def test_assigning_a_partition_again_starts_a_new_fetch_session() -> None:
    """In the old session, the node would not send the end of the partition until it changes."""
    fetcher = AFetcher().reading(t0=9)
    fetcher.respond(fetcher.fetch(), session_id=7)
    fetcher.core.assign([])
    assert fetcher.reading(t0=9).fetch().request.session_epoch == 0


def test_a_session_continues_when_a_partition_is_added() -> None:
    fetcher = AFetcher().reading(t0=9)
    fetcher.respond(fetcher.fetch(), session_id=7)
    assert fetcher.reading(t0=9, t1=9).fetch().request.session_epoch == 1


def test_the_end_offset_is_recorded_despite_a_seek_during_the_fetch() -> None:
    fetcher = AFetcher().reading(t0=5)
    fetch = fetcher.fetch()
    fetcher.core.seek(T0, 9)
    fetcher.respond(fetch)
    assert fetcher.core.end_offset(T0) == 9


def test_no_deadline_is_set_while_a_partition_is_just_awaiting_a_response() -> None:
    fetcher = AFetcher().reading(t0=5)
    fetcher.core.handle_disconnect(fetcher.fetch(), fetcher.now_ms)
    fetcher.core.assign([T0, T1])
    fetcher.core.seek(T1, 0)
    assert fetcher.fetch().offsets == {T1: 0}
    fetcher.now_ms += 100
    assert fetcher.fetches() == []
    assert fetcher.core.next_deadline() is None


def test_an_offset_lookup_that_completes_after_a_seek_is_ignored() -> None:
    fetcher = AFetcher("earliest")
    fetcher.core.assign([T0, T1])
    fetcher.core.seek(T0, 5)
    assert [fetcher.core.apply_offset_lookup(name, 0, fetcher.now_ms) for name in (T0, T1)] == [False, True]


def redirected_to_node_2() -> AFetcher:
    fetcher = AFetcher().reading(t0=5)
    topic = FetchableTopicResponse(
        topic_id=topic_id("t"), partitions=[PartitionData(preferred_read_replica=2)]
    )
    fetcher.core.handle_response(fetcher.fetch(), FetchResponse(responses=[topic]), fetcher.now_ms)
    return fetcher


def test_the_preferred_read_replica_is_still_used_after_a_seek() -> None:
    fetcher = redirected_to_node_2()
    fetcher.core.seek(T0, 0)
    assert fetcher.fetch().node == 2


def test_an_unknown_preferred_read_replica_causes_a_metadata_refresh_and_a_backoff() -> None:
    fetcher = redirected_to_node_2()
    del fetcher.view.nodes[2]
    assert fetcher.core.fetches(fetcher.now_ms) == []
    assert fetcher.core.needs_metadata
    fetcher.now_ms += 100
    assert fetcher.fetch().node == 1


def test_the_leader_is_used_after_the_preferred_read_replica_returns_an_error() -> None:
    fetcher = redirected_to_node_2()
    fetcher.respond(fetcher.fetch(), code=ErrorCode.OFFSET_OUT_OF_RANGE)
    fetch = fetcher.fetch()
    assert (fetch.node, fetch.offsets) == (1, {T0: 5})


def test_the_leader_is_used_if_the_preferred_read_replica_is_unreachable() -> None:
    fetcher = redirected_to_node_2()
    fetcher.core.handle_disconnect(fetcher.fetch(), fetcher.now_ms)
    fetcher.now_ms += 100
    assert fetcher.fetch().node == 1
