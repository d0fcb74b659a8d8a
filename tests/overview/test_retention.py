"""Tests for the retention preview, which must not promise more than whole segments allow."""

import pytest

from ottla.overview.retention import Excess, describe_excess, excess_of
from ottla.overview.topic_changes import data_loss_warnings

_SETTINGS = {
    "cleanup.policy": "delete",
    "retention.ms": "3600000",
    "retention.bytes": "-1",
    "segment.ms": "604800000",
    "segment.bytes": "10000",
}


@pytest.mark.parametrize(
    ("too_old", "size", "changes", "expected"),
    [
        (0, 3_000, {}, Excess(0, 0, 0)),
        (2_000, 3_000, {}, Excess(2_000, 0, 2_000)),
        (3_000, 3_000, {}, Excess(3_000, 3_000, 3_000)),
        (2_000, 300_000, {}, Excess(2_000, 1_900, 2_000)),
        (2_000, None, {}, Excess(2_000, 0, 2_000)),
        (0, 3_000, {"retention.bytes": "1000"}, Excess(2_000, 0, 0)),
        (0, 3_000, {"retention.bytes": "0"}, Excess(3_000, 3_000, 0)),
        (0, 300_000, {"retention.bytes": "100000"}, Excess(2_000, 1_900, 0)),
    ],
)
def test_only_records_in_whole_segments_are_due(
    too_old: int, size: int | None, changes: dict[str, str], expected: Excess
) -> None:
    assert excess_of(_SETTINGS | changes, records=3_000, too_old=too_old, size=size) == expected


@pytest.mark.parametrize(
    ("changes", "deadline"),
    [({}, "7 d"), ({"segment.ms": "60000"}, "1 h"), ({"cleanup.policy": "compact,delete"}, None)],
)
def test_the_preview_says_when_the_remaining_records_go(
    changes: dict[str, str], deadline: str | None
) -> None:
    text = " ".join(describe_excess([Excess(2_000, 0, 2_000)], 3_000, _SETTINGS | changes))
    assert "About 2000 can stay" in text
    assert f"within {deadline}." in text if deadline else "within" not in text


def test_unsetting_tiered_storage_loses_data_only_if_it_was_enabled() -> None:
    assert list(data_loss_warnings("remote.storage.enable", "true", None))
    assert not list(data_loss_warnings("remote.storage.enable", "false", None))
