"""Tests for `metadata.version` names, levels, and the record versions at each level."""

import pytest

from ottla.protocol.wire.messages.broker_registration_change_record import BrokerRegistrationChangeRecord
from ottla.server.core.metadata import metadata_version as mv


@pytest.mark.parametrize(
    ("text", "level"),
    [("3.3-IV3", 7), ("3.9", 21), ("4.0", 25), ("4.0.1", 25), ("4.0-IV0", 22), ("4.2", 29), ("4.4-IV2", 33)],
)
def test_a_release_or_internal_version_name_maps_to_a_level(text: str, level: int) -> None:
    assert mv.parse_level(text) == level


@pytest.mark.parametrize("text", ["3.2", "4.5-IV0", "four", ""])
def test_the_error_for_an_unknown_level_lists_the_supported_ones(
    text: str,
) -> None:
    with pytest.raises(ValueError, match=f"Unknown metadata.version '{text}'.*3.3-IV3, .*, 4.4-IV2"):
        mv.parse_level(text)


@pytest.mark.parametrize(("level", "version"), [(7, 1), (8, 2), (16, 2), (17, 3), (29, 3), (30, 4)])
def test_the_metadata_version_determines_the_version_of_broker_registrations(
    level: int, version: int
) -> None:
    assert mv.register_broker_version(level) == version


@pytest.mark.parametrize(("level", "version"), [(7, 0), (16, 0), (17, 1), (22, 1), (23, 2), (30, 2)])
def test_the_metadata_version_determines_the_version_of_partition_records(level: int, version: int) -> None:
    assert mv.partition_version(level) == version


def test_a_registration_change_uses_the_lowest_possible_version() -> None:
    changes = [
        BrokerRegistrationChangeRecord(fenced=1),
        BrokerRegistrationChangeRecord(in_controlled_shutdown=1),
        BrokerRegistrationChangeRecord(log_dirs=[bytes(16)]),
        BrokerRegistrationChangeRecord(cordoned_log_dirs=[]),
    ]
    assert [mv.registration_change_version(change) for change in changes] == [0, 1, 2, 3]


@pytest.mark.parametrize(
    ("one", "other", "changed"),
    [(25, 25, False), (25, 24, False), (23, 25, False), (22, 25, True), (30, 29, True)],
)
def test_a_metadata_change_is_detected_at_any_intermediate_level(one: int, other: int, changed: bool) -> None:
    assert mv.did_metadata_change(one, other) is changed
    assert mv.did_metadata_change(other, one) is changed
