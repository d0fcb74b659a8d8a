"""The context in which group commands run, with helpers for finding and changing groups."""

from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.ids import Ticket
from ottla.server.core.groups.config import GroupsConfig, GroupSetting
from ottla.server.core.groups.last_rebalance import next_rebalance
from ottla.server.core.groups.records import LogEntry
from ottla.server.core.groups.state import GroupsState, SoftState
from ottla.server.core.groups.types.classic import ClassicGroup, GroupMetadata
from ottla.server.core.groups.types.group import Group
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.core.state_machine.decision import Context
from ottla.server.core.state_machine.now import Now


class GroupsContext(Context[LogEntry, SoftState]):
    """Provides a command with state, time, metadata and configuration, and collects its output."""

    __slots__ = ("config", "image", "state")

    def __init__(
        self,
        state: GroupsState,
        soft: SoftState,
        ticket: Ticket,
        now: Now,
        image: MetadataImage,
        config: GroupsConfig,
    ) -> None:
        super().__init__(soft, ticket, now)
        self.state = state
        self.image = image
        self.config = config

    def find_group(self, group_id: str) -> Group | None:
        """Look up a group of any type, and return None if it doesn't exist."""
        group = self.soft.groups.get(group_id)
        if group is not None:
            return group
        durable = self.state.groups.get(group_id)
        return ClassicGroup.loaded(group_id, durable) if isinstance(durable, GroupMetadata) else durable

    def find_classic_group(self, group_id: str) -> ClassicGroup | None:
        """Look up a classic group, and return None if it doesn't exist or is of another type."""
        group = self.find_group(group_id)
        return group if isinstance(group, ClassicGroup) else None

    def setting(self, group_id: str, setting: GroupSetting) -> int:
        """Return a setting's value for a group, taking the group's override into account."""
        configs = self.image.configs
        group = ConfigResource(ConfigResourceType.GROUP, group_id)
        if group not in configs.resources:
            return setting.default
        return setting.value(configs.value(group, setting.key))

    def keep(self, group: ClassicGroup) -> None:
        """Store the changed group in the soft state."""
        self.soft = self.soft.keep(group)

    def remember_rebalance(self, group_id: str, reason: str) -> None:
        """Store the reason for a rebalance, so that clients can query it."""
        rebalance = next_rebalance(self.soft.rebalances.get(group_id), self.now.wall_ms, reason)
        self.soft = self.soft._replace(rebalances=self.soft.rebalances.set(group_id, rebalance))

    def delete_group(self, group_id: str, group: Group) -> None:
        """Delete an empty group. Its offsets must be deleted separately."""
        self.write(*group.tombstones(group_id))
        self.soft = self.soft.drop(group_id)
