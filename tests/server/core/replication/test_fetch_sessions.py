"""Tests for the cache of fetch sessions, and for when a session resends partition data."""

import pytest

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.server.core.replication.fetch_sessions import (
    RECHECKS_PER_REQUEST_MAX,
    FetchResult,
    FetchSession,
    FetchSessions,
    RequestedPartition,
)


def a_result(requested: RequestedPartition, diverging: tuple[int, int] | None = None) -> FetchResult:
    return FetchResult(requested, diverging=diverging, high_watermark=5, log_start_offset=0)


@pytest.fixture
def requested() -> RequestedPartition:
    return a_partition(0)


def a_partition(index: int) -> RequestedPartition:
    return RequestedPartition(
        "orders",
        b"o" * 16,
        partition=index,
        max_bytes=1_000,
        fetch_offset=5,
        current_leader_epoch=3,
        log_start_offset=0,
        last_fetched_epoch=2,
    )


@pytest.fixture
def session(requested: RequestedPartition) -> FetchSession:
    session = FetchSession(7, privileged=True, uses_topic_ids=True, created_ms=0, used_ms=0)
    session.update({requested.key: requested}, [])
    return session


def test_partitions_of_an_out_of_sync_follower_are_rechecked_round_robin(session: FetchSession) -> None:
    def read_by_next_request() -> list[int]:
        due = session.due_partitions()
        for each in due:
            session.mark_idle(FetchResult(each), needs_recheck=True)
        session.start_rechecks()
        return [each.partition for each in session.due_partitions()]

    many = [a_partition(index) for index in range(RECHECKS_PER_REQUEST_MAX + 1)]
    session.update({each.key: each for each in many}, [])
    assert read_by_next_request() == list(range(RECHECKS_PER_REQUEST_MAX))
    assert read_by_next_request()[:2] == [RECHECKS_PER_REQUEST_MAX, 0]


def test_unchanged_offsets_are_sent_only_once(session: FetchSession, requested: RequestedPartition) -> None:
    session.record_sent([a_result(requested)])
    assert not a_result(requested).is_unsent


def test_the_high_watermark_is_resent_after_a_follower_truncates(
    session: FetchSession, requested: RequestedPartition
) -> None:
    session.record_sent([a_result(requested, diverging=(1, 5))])
    assert a_result(requested).is_unsent


def test_offsets_are_resent_after_an_error(session: FetchSession, requested: RequestedPartition) -> None:
    session.record_sent([a_result(requested)])
    session.record_sent([FetchResult(requested, ErrorCode.KAFKA_STORAGE_ERROR)])
    assert a_result(requested).is_unsent


def open_session(sessions: FetchSessions, session_id: int, now_ms: int = 0) -> FetchSession | None:
    return sessions.open(session_id, 1, privileged=False, uses_topic_ids=True, now_ms=now_ms)


@pytest.mark.parametrize(
    ("epoch", "uses_topic_ids", "error"),
    [(2, True, ErrorCode.INVALID_FETCH_SESSION_EPOCH), (1, False, ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR)],
)
def test_a_request_that_does_not_match_its_session_is_rejected_and_leaves_it_usable(
    epoch: int, uses_topic_ids: bool, error: ErrorCode
) -> None:
    sessions = FetchSessions(1)
    opened = open_session(sessions, 7)
    with pytest.raises(ApiError) as rejected:
        sessions.find(7, epoch, uses_topic_ids=uses_topic_ids, now_ms=0)
    assert rejected.value.code is error
    assert sessions.find(7, 1, uses_topic_ids=True, now_ms=0) is opened


def test_a_session_is_not_opened_with_an_id_that_is_taken_or_reserved() -> None:
    sessions = FetchSessions(3)
    assert open_session(sessions, 7) is not None
    assert open_session(sessions, 7) is None
    assert open_session(sessions, 0) is None


def test_a_cache_without_slots_opens_no_sessions() -> None:
    assert open_session(FetchSessions(0), 7) is None


def test_a_full_cache_evicts_the_session_that_has_been_idle_for_minutes() -> None:
    sessions, later_ms = FetchSessions(2), 600_000
    busy = open_session(sessions, 7)
    open_session(sessions, 8)
    sessions.find(7, 1, uses_topic_ids=True, now_ms=later_ms)

    assert open_session(sessions, 9, later_ms) is not None
    assert len(sessions) == 2
    assert sessions.find(7, 2, uses_topic_ids=True, now_ms=later_ms) is busy
