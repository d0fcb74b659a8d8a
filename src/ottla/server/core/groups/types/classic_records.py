"""Writes and replays the records for classic groups."""

from typing import Any, Final, TypeVar

from ottla.protocol.wire.messages.group_metadata_key import GroupMetadataKey
from ottla.protocol.wire.messages.group_metadata_value import GroupMetadataValue, MemberMetadata
from ottla.server.core.groups.records import GroupRecord
from ottla.server.core.groups.types.classic import GroupMetadata, Member, Protocol
from ottla.server.core.state_machine.decision import IllegalReplay
from ottla.server.core.state_machine.maps import PersistentMap

RECORD_TYPES: Final = (GroupMetadataKey.KEY,)
_VERSION: Final = 3
OtherGroup = TypeVar("OtherGroup")


def group_metadata(group_id: str, metadata: GroupMetadata) -> GroupRecord:
    value = GroupMetadataValue(
        protocol_type=metadata.protocol_type or "",
        generation=metadata.generation,
        protocol=metadata.protocol,
        leader=metadata.leader,
        current_state_timestamp=-1 if metadata.state_since_ms is None else metadata.state_since_ms,
        members=[_encode(member) for member in metadata.members],
    )
    return GroupRecord(GroupMetadataKey(group=group_id), value, _VERSION)


def replay(
    groups: PersistentMap[str, GroupMetadata | OtherGroup], record: GroupRecord
) -> PersistentMap[str, GroupMetadata | OtherGroup]:
    """Apply a classic group's record."""
    key: Any = record.key
    if record.value is None:
        return groups.remove(key.group)

    assert isinstance(record.value, GroupMetadataValue), "the type of a key is the type of its value"
    metadata = _decode(record.value)
    instances = [member.instance_id for member in metadata.members if member.instance_id is not None]
    if len({member.id for member in metadata.members}) < len(metadata.members) or (
        len(set(instances)) < len(instances)
    ):
        raise IllegalReplay(f"Group {key.group} has a duplicate member")

    return groups.set(key.group, metadata)


def _encode(member: Member) -> MemberMetadata:
    return MemberMetadata(
        member_id=member.id,
        group_instance_id=member.instance_id,
        client_id=member.client_id,
        client_host=member.client_host,
        rebalance_timeout=member.rebalance_timeout_ms,
        session_timeout=member.session_timeout_ms,
        subscription=member.protocols[0].metadata,
        assignment=member.assignment,
    )


def _decode(value: GroupMetadataValue) -> GroupMetadata:
    protocol = value.protocol or ""
    return GroupMetadata(
        protocol_type=value.protocol_type or None,
        protocol=value.protocol,
        generation=value.generation,
        leader=value.leader,
        state_since_ms=None if value.current_state_timestamp == -1 else value.current_state_timestamp,
        members=tuple(
            Member(
                id=member.member_id,
                instance_id=member.group_instance_id,
                client_id=member.client_id,
                client_host=member.client_host,
                rebalance_timeout_ms=(
                    member.session_timeout if member.rebalance_timeout == -1 else member.rebalance_timeout
                ),
                session_timeout_ms=member.session_timeout,
                protocols=(Protocol(protocol, member.subscription),),
                assignment=member.assignment,
            )
            for member in value.members
        ),
    )
