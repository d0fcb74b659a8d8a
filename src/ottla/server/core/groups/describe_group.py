"""DescribeGroups: describe a classic group and its members."""

from typing import NamedTuple

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.server.core.groups.context import GroupsContext
from ottla.server.core.groups.types.classic import ClassicGroup, ClassicGroupState, Member
from ottla.server.core.state_machine.decision import CommandRefused


class DescribedMember(NamedTuple):
    """A member in the response. `metadata` is its subscription under the group's chosen protocol."""

    id: str
    instance_id: str | None
    client_id: str
    client_host: str
    metadata: bytes
    assignment: bytes


class DescribedGroup(NamedTuple):
    """A group's description, using Kafka's names. Unknown values are empty strings."""

    id: str
    state: str
    protocol_type: str
    protocol: str
    members: tuple[DescribedMember, ...]


class DescribeGroup(NamedTuple):
    """Describe a classic group. The other group types have their own APIs."""

    group_id: str

    def decide(self, context: GroupsContext) -> DescribedGroup | CommandRefused:
        group = context.find_classic_group(self.group_id)
        if group is None:
            is_other = context.find_group(self.group_id) is not None
            problem = "is not a classic group" if is_other else "not found"
            raise ApiError(ErrorCode.GROUP_ID_NOT_FOUND, f"Group {self.group_id} {problem}.")
        return _describe(group)

    def refused(self, error: ApiError) -> DescribedGroup | CommandRefused:
        return CommandRefused.with_error(error)


def _describe(group: ClassicGroup) -> DescribedGroup:
    """Describe a group. The protocol and the members' metadata are included only if the group is stable."""
    protocol = group.protocol if group.state is ClassicGroupState.STABLE else None
    return DescribedGroup(
        group.id,
        group.state.value,
        group.protocol_type or "",
        protocol or "",
        tuple(_describe_member(member, protocol) for member in group.all_members()),
    )


def _describe_member(member: Member, protocol: str | None) -> DescribedMember:
    return DescribedMember(
        member.id,
        member.instance_id,
        member.client_id,
        member.client_host,
        b"" if protocol is None else member.metadata(protocol),
        member.assignment,
    )
