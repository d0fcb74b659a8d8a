"""The message with which a reader stops when its next record has been deleted."""

from shlex import quote
from typing import Final

from ottla.protocol.ids import TopicPartition

RESET_SETTING: Final = 'auto_offset_reset="earliest"'


def describe_deletion(
    reader: str, partition: TopicPartition, deleted: range, *, remedy: str, setting: str = RESET_SETTING
) -> str:
    """Explain the stop. The offsets may have held only transaction markers, so a loss isn't certain."""
    return (
        f"{reader} may have missed records: offsets {deleted.start} to {deleted.stop - 1} of {partition} "
        f"were deleted before it read them. To continue without them, {remedy}. To always skip deleted "
        f"records, set {setting}."
    )


def reset_remedy(group_id: str, address: str) -> str:
    """Return the command that moves only a group's deleted offsets, to the start of their partitions."""
    command = f"ottla groups reset-offsets {quote(group_id)} --shift-by 0 --bootstrap-server {address}"
    return f"stop the group's members and run `{command}`"
