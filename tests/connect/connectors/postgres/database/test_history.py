"""Tests for the log-matching check, without a database."""

import pytest

from ottla.connect import ConnectError
from ottla.connect.connectors.postgres.database.history import HistoryCheck, LastCommit
from ottla.connect.connectors.postgres.inventory.progress import CaptureProgress
from ottla.connect.connectors.postgres.values.pgoutput import Begin, Commit, Keepalive, Message

LAST = LastCommit(500, 77, "beds", "Monday")
NO_COMMIT = LAST._replace(committed_us=None)
SAME = Begin(500, 77, xid=1)


def check_of(last: LastCommit | None = LAST, *, position: int = 800, confirmed: int = 100) -> HistoryCheck:
    return HistoryCheck(
        last, position=position, confirmed_lsn=confirmed, publication="beds", server_started="Tuesday"
    )


@pytest.mark.parametrize(
    "last",
    [
        None,
        LAST._replace(server_started="Tuesday"),
        LAST._replace(publication="other"),
        LAST._replace(lsn=801),
    ],
)
def test_the_stream_starts_at_the_offset_if_there_is_nothing_to_compare(last: LastCommit | None) -> None:
    check = check_of(last)
    assert (check.has_passed, check.start_lsn) == (True, 800)


@pytest.mark.parametrize("started", ["Monday", None])
def test_the_stream_starts_at_the_last_commit_if_the_server_start_time_differs(started: str | None) -> None:
    assert check_of(LAST._replace(server_started=started)).start_lsn == 500


@pytest.mark.parametrize(
    ("last", "options", "messages"),
    [
        (LAST, {}, [Keepalive(100), SAME, Commit(520), Keepalive(799), Keepalive(800)]),
        (LAST, {}, [SAME, Commit(520), Begin(800, 78, xid=2)]),
        (LAST, {"position": 520}, [SAME, Commit(520)]),
        (LAST, {"position": 500, "confirmed": 500}, [Keepalive(500), SAME]),
        (LAST, {"confirmed": 520}, [Keepalive(800)]),
        (NO_COMMIT, {}, [Keepalive(800)]),
    ],
)
def test_the_check_passes_when_a_matching_history_reaches_the_offset(
    last: LastCommit, options: dict[str, int], messages: list[Message | Keepalive]
) -> None:
    check = check_of(last, **options)
    for message in messages:
        assert not check.has_passed
        check.observe(message)
    assert check.has_passed


@pytest.mark.parametrize(
    ("last", "options", "messages"),
    [
        (LAST, {}, [Keepalive(501)]),
        (LAST, {}, [Begin(900, 78, xid=2)]),
        (LAST, {}, [SAME, Commit(520), Begin(799, 78, xid=2)]),
        (LAST, {"position": 500}, [Begin(500, 78, xid=1)]),
        (LAST, {"confirmed": 500}, [Keepalive(800)]),
        (LAST, {"confirmed": 520}, [Begin(700, 78, xid=2)]),
        (NO_COMMIT, {}, [SAME]),
    ],
)
def test_the_check_fails_if_a_commit_is_missing_or_unexpected(
    last: LastCommit, options: dict[str, int], messages: list[Message | Keepalive]
) -> None:
    check = check_of(last, **options)
    for message in messages[:-1]:
        check.observe(message)
    with pytest.raises(ConnectError, match="keep the slot"):
        check.observe(messages[-1])


@pytest.mark.parametrize(("position", "last"), [(800, LAST), (400, None), (900, None)])
def test_an_offset_keeps_its_last_commit_unless_it_is_moved(position: int, last: LastCommit | None) -> None:
    offset = CaptureProgress(800, last_commit=LAST).offset()
    assert CaptureProgress.of({**offset, "position": position}).last_commit == last


@pytest.mark.parametrize("field", ["[", "[1]", 7])
def test_a_corrupt_last_commit_is_rejected(field: object) -> None:
    with pytest.raises(ConnectError, match="Remove"):
        CaptureProgress.of({"position": 1, "_last_commit": field})
