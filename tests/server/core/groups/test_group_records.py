"""Every record type in `__consumer_offsets` can be replayed."""

from typing import Any

import pytest

from ottla.protocol.wire.catalogue import coordinator_key_class, coordinator_value_class
from ottla.protocol.wire.index import COORDINATOR_RECORDS
from ottla.protocol.wire.primitives import UnsupportedVersion
from ottla.server.core.groups.apply import apply
from ottla.server.core.groups.records import GroupRecord, decode_record, encode_record
from ottla.server.core.state_machine.decision import IllegalReplay
from tests.server.core.groups.coordinator import Coordinator

OF_CONSUMER, OF_SHARE, OF_STREAMS = 3, 11, 17
"""Types of the records that groups have one of."""


def replay(coordinator: Coordinator, type_: int, *, is_tombstone: bool = False) -> None:
    """Apply a record that another node has written."""
    key: Any = coordinator_key_class("group", type_)()
    for field in key.FIELDS:
        if field != "partition":
            setattr(key, field, "g")
    value = None if is_tombstone else coordinator_value_class("group", type_)()
    coordinator.state = apply(coordinator.state, decode_record(*encode_record(GroupRecord(key, value))))


@pytest.mark.parametrize("type_", sorted(COORDINATOR_RECORDS["group"]))
def test_every_record_type_and_its_tombstone_can_be_replayed(type_: int) -> None:
    coordinator = Coordinator()
    replay(coordinator, type_)
    assert "g" in coordinator.state.groups
    replay(coordinator, type_, is_tombstone=True)


@pytest.mark.parametrize("type_", sorted(COORDINATOR_RECORDS["group"]))
def test_a_tombstone_for_an_unknown_group_changes_nothing(type_: int) -> None:
    coordinator = Coordinator()
    replay(coordinator, type_, is_tombstone=True)
    assert len(coordinator.state.groups) == 0


@pytest.mark.parametrize(("first", "second"), [(OF_SHARE, OF_STREAMS), (OF_STREAMS, OF_CONSUMER)])
def test_a_log_with_conflicting_types_for_one_group_cannot_be_loaded(first: int, second: int) -> None:
    coordinator = Coordinator()
    replay(coordinator, first)
    with pytest.raises(IllegalReplay, match="Group g is not a"):
        replay(coordinator, second)


def test_an_unknown_record_type_is_named_in_the_error() -> None:
    with pytest.raises(UnsupportedVersion, match="group coordinator record type 24"):
        decode_record(b"\x00\x18", b"\x00\x00")
