"""Plugs the group coordinator into the coordinator runtime."""

from typing import TYPE_CHECKING

from ottla.protocol.topics import GROUP_METADATA_TOPIC
from ottla.server.core.groups.config import GroupsConfig
from ottla.server.core.metadata.delta import MetadataDelta
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.runtime.coordinators.coordinator_type import CoordinatorType

if TYPE_CHECKING:
    from ottla.server.core.groups.machine import GroupMachine
    from ottla.server.core.groups.offsets.delete_of_topics import DeleteOffsetsOfTopics
    from ottla.server.core.groups.records import LogEntry
    from ottla.server.core.groups.state import GroupsState, SoftState


def group_coordinator(
    config: GroupsConfig,
) -> "CoordinatorType[GroupsConfig, GroupsState, SoftState, LogEntry]":
    def create_machine(image: MetadataImage) -> "GroupMachine":
        from ottla.server.core.groups.machine import GroupMachine

        return GroupMachine(config, image)

    def on_metadata_change(delta: MetadataDelta) -> "DeleteOffsetsOfTopics | None":
        from ottla.server.core.groups.offsets.delete_of_topics import DeleteOffsetsOfTopics

        return DeleteOffsetsOfTopics.after(delta)

    return CoordinatorType(
        topic=GROUP_METADATA_TOPIC,
        config=config,
        create_machine=create_machine,
        logger="kafka.coordinator.group.GroupMetadataManager",
        compression=config.offsets_topic_compression_codec,
        load_buffer_size=config.offsets_load_buffer_size,
        commit_timeout_ms=config.offsets_commit_timeout_ms,
        accepts_old_state=_accepts_old_state,
        on_metadata_change=on_metadata_change,
        ends_session=_ends_session,
    )


def _accepts_old_state(command: object) -> bool:
    """Return whether `command` may read stale state.

    Offset fetches must not read stale state, because a stale offset would make a consumer reprocess records,
    and a missing offset could make it skip records.
    """
    from ottla.server.core.groups.offsets.fetch import FetchOffsets

    return not isinstance(command, FetchOffsets)


def _ends_session(event: object) -> bool:
    from ottla.server.core.groups import member_timeouts
    from ottla.server.core.groups.classic import rebalance

    return isinstance(event, member_timeouts.SessionExpired | rebalance.SessionExpired)
