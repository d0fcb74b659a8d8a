"""Tests for when a fetch session resends partition data."""

from dataclasses import replace

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.server.core.replication.fetch_sessions import (
    RECHECKS_PER_REQUEST_MAX,
    FetchResult,
    FetchSession,
    RequestedPartition,
)


def a_result(requested: RequestedPartition, diverging: tuple[int, int] | None = None) -> FetchResult:
    return FetchResult(requested, diverging=diverging, high_watermark=5, log_start_offset=0)


@pytest.fixture
def requested() -> RequestedPartition:
    return RequestedPartition(
        "orders",
        b"o" * 16,
        partition=0,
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


def test_partitions_of_an_out_of_sync_follower_are_rechecked_round_robin(
    session: FetchSession, requested: RequestedPartition
) -> None:
    def read_by_next_request() -> list[int]:
        due = session.due_partitions()
        for each in due:
            session.mark_idle(FetchResult(each), needs_recheck=True)
        session.start_rechecks()
        return [each.partition for each in session.due_partitions()]

    many = [replace(requested, partition=index) for index in range(RECHECKS_PER_REQUEST_MAX + 1)]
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
