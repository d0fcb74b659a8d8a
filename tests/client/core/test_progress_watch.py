"""Tests that a partition is stalled when no record completes within the stall timeout."""

from ottla.client import Health, TopicPartition
from ottla.client.core.progress_watch import ProgressWatch

VITALS = TopicPartition("vitals", 0)


def a_watch() -> ProgressWatch:
    """Offset 7 was begun at 0 ms, and has failed."""
    watch = ProgressWatch(stall_timeout_ms=1_000)
    watch.begin(VITALS, 7, now_ms=0)
    watch.fail(VITALS, 7, ConnectionError("Ana"))
    return watch


def health_at(watch: ProgressWatch, now_ms: int) -> Health:
    return Health.of_reader(watch.waiting_records(now_ms, wall_ms=86_400_000 + now_ms))


def test_a_reader_is_reported_as_running_until_the_stall_timeout() -> None:
    assert health_at(a_watch(), 999) == Health("running")


def test_a_stall_reports_the_offset_first_attempt_and_error_class() -> None:
    watch = a_watch()
    watch.begin(VITALS, 7, now_ms=900)
    assert str(health_at(watch, 1_000)) == (
        "stalled: vitals-0 has been blocked at offset 7 since 1970-01-02 00:00:00 UTC, after ConnectionError."
    )


def test_a_reader_that_progresses_on_other_keys_is_ready_but_reports_the_blocked_record() -> None:
    watch = a_watch()
    watch.begin(VITALS, 8, now_ms=900)
    watch.finish(VITALS, 8, now_ms=900)
    health = health_at(watch, 1_000)
    assert health.is_ready
    assert [record.offset for record in health.waiting_records] == [7]


def test_a_revoked_record_does_not_count_as_a_stall() -> None:
    watch = a_watch()
    watch.keep_only(lambda partition, offset: partition != VITALS)
    assert health_at(watch, 1_000) == Health("running")
