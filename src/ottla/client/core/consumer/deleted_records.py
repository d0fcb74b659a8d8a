"""The message with which a reader stops when its next record has been deleted."""

from shlex import join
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


def reset_command(group_id: str, address: str) -> tuple[str, ...]:
    """Return the `ottla` arguments that move only a group's deleted offsets, to the log start offset."""
    options = "--shift-by", "0", "--bootstrap-server", address
    arguments = (*options, "--", group_id) if group_id.startswith("-") else (group_id, *options)
    return "groups", "reset-offsets", *arguments


def reset_remedy(group_id: str, address: str) -> str:
    return f"stop the group's members and run `ottla {join(reset_command(group_id, address))}`"
