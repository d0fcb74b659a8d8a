"""Warnings that a downstream copy of a table may no longer match the original.

Each warning stays in the task's status until an operator deals with it.
"""

from collections.abc import Sequence
from typing import Final, NamedTuple

from ottla.ottla_command import portable_command

_SHOWN_MAX: Final = 5
_NAMED_MAX: Final = 100
"""The limit on the additional tables that the warning lists by name only, without their reasons."""


class Gap(NamedTuple):
    """A reason why a downstream copy may no longer match its table."""

    table: str
    reason: str
    found_lsn: int
    """Where the gap was found. A row in the signal table clears the warning only if it comes after this
    LSN."""


def with_gaps(gaps: Sequence[Gap], new: Sequence[Gap]) -> tuple[Gap, ...]:
    """Merge in new gaps. A gap that was already known takes on its new position."""
    return tuple({(gap.table, gap.reason): gap for gap in (*gaps, *new)}.values())


def format_gap_warning(connector: str, gaps: Sequence[Gap], problems: Sequence[str] = ()) -> str | None:
    """Build the warning for the task's status.

    Unlike gaps, `problems` disappear from the warning once their cause is gone.
    """
    sentences = list(problems[:_SHOWN_MAX])
    if len(problems) > _SHOWN_MAX:
        sentences.append(f"The worker's log lists {len(problems) - _SHOWN_MAX} more problems.")

    if gaps:
        shown = "; ".join(f"{gap.table} ({gap.reason})" for gap in gaps[:_SHOWN_MAX])
        others = sorted({gap.table for gap in gaps} - {gap.table for gap in gaps[:_SHOWN_MAX]})
        more = "".join(f"; {table}" for table in others[:_NAMED_MAX])
        if len(others) > _NAMED_MAX:
            more += f"; and {len(others) - _NAMED_MAX} more"

        snapshot, dismiss = (
            portable_command("connect", action, connector, gaps[0].table)
            for action in ("snapshot", "dismiss")
        )
        sentences.append(
            f"These tables and their copies may differ: {shown}{more}. To resend all of a table's rows "
            f"(this doesn't delete any), run `{snapshot}`. If its copies are correct, run `{dismiss}`."
        )
    return " ".join(sentences) or None
