"""Collects topology descriptions, which members send when the coordinator asks for one (KIP-1331).

Like Apache Kafka's `InMemoryTopologyDescriptionPlugin`, the coordinator keeps descriptions only in memory, so
it asks for them again after a restart.
"""

from itertools import chain
from typing import Final, NamedTuple

from ottla.net.backoff import Backoff
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.topology_description import NodeType
from ottla.protocol.wire.messages.streams_group_topology_description_update_request import (
    StreamsGroupTopologyDescriptionUpdateRequest,
    TopologyDescription,
)
from ottla.server.core.groups.context import GroupsContext
from ottla.server.core.groups.streams.members import Editor, edit, find_streams_group
from ottla.server.core.groups.tasks.progress import DescriptionRequest
from ottla.server.core.groups.types.streams import NO_EPOCH
from ottla.server.core.state_machine.decision import CommandRefused

_BACKOFF: Final = Backoff(initial_ms=30_000, max_ms=3_600_000)
_BYTES_MAX: Final = 1024 * 1024


def request_description(editor: Editor) -> bool:
    """Return whether this heartbeat's response should ask for the topology description.

    Only one member is asked at a time, and the interval between requests doubles until a member responds.
    """
    context = editor.context
    topology = editor.group.topology
    last = editor.progress.description_request
    assert topology is not None, "members send it when they join"

    is_needed = context.config.group_streams.stores_topology_descriptions and not editor.progress.description
    if not is_needed or (last is not None and context.now.mono_ms < last.until_ms):
        return False

    attempts = 1 if last is None else last.attempts + 1
    # No jitter: the heartbeats that carry the requests are already spread over time.
    request = DescriptionRequest(context.now.mono_ms + _BACKOFF.without_jitter_ms(attempts), attempts)
    editor.progress = editor.progress._replace(description_request=request)
    context.log(
        f"[GroupId {editor.id}] Requested topology description push at topology epoch {topology.epoch}."
    )
    return True


class UpdateTopologyDescription(NamedTuple):
    """Store the topology description that a member has sent."""

    group_id: str
    member_id: str
    topology_epoch: int
    description: TopologyDescription

    def decide(self, context: GroupsContext) -> ErrorCode | CommandRefused:
        group = find_streams_group(context, self.group_id)
        group.member(self.group_id, self.member_id)
        epoch = NO_EPOCH if group.topology is None else group.topology.epoch
        if self.topology_epoch != epoch:
            raise _invalid(
                f"Topology epoch {self.topology_epoch} does not match the group's current topology epoch "
                f"{epoch}."
            )
        _check(self.description)

        editor = edit(context, self.group_id, group)
        encoded = bytearray()
        self.description.write(encoded, StreamsGroupTopologyDescriptionUpdateRequest.VERSIONS[1])
        if len(encoded) > _BYTES_MAX:
            raise ApiError(
                ErrorCode.STREAMS_TOPOLOGY_DESCRIPTION_UPDATE_FAILED,
                f"The topology description is {len(encoded)} bytes long, but brokers store at most "
                f"{_BYTES_MAX} bytes.",
            )

        editor.progress = editor.progress._replace(description=bytes(encoded))
        context.log(f"Stored topology description for group {self.group_id} (epoch={epoch})")
        return ErrorCode.NONE

    def refused(self, error: ApiError) -> ErrorCode | CommandRefused:
        return CommandRefused.with_error(error)


def _check(description: TopologyDescription) -> None:
    """Raise ApiError if the topology description contains an invalid node."""
    stores = [(store.source, store.processor) for store in description.global_stores]
    nodes = [node for subtopology in description.subtopologies for node in subtopology.nodes]
    for node in chain(nodes, *stores):
        if node.node_type not in list(NodeType):
            raise _invalid(f"Unknown topology node type: {node.node_type}")

    if any(
        (source.node_type, processor.node_type) != (NodeType.SOURCE, NodeType.PROCESSOR)
        for source, processor in stores
    ):
        raise _invalid("Global store must be composed of a source and a processor node.")


def _invalid(message: str) -> ApiError:
    return ApiError(ErrorCode.INVALID_REQUEST, message)
