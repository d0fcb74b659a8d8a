"""The warnings of change data capture: why the copy of a table may differ from it, until an operator acts."""

from collections.abc import Sequence
from typing import Final, NamedTuple

from ottla.ottla_command import portable_command

_SHOWN_MAX: Final = 5
_NAMED_MAX: Final = 100
"""The number of further tables that the warning names, without their reasons."""


class Gap(NamedTuple):
    """A reason why the copy of a table may differ from it."""

    table: str
    reason: str
    found_lsn: int
    """A row of the signal table ends the warning only if it comes after this position."""


def with_gaps(gaps: Sequence[Gap], new: Sequence[Gap]) -> tuple[Gap, ...]:
    """Add gaps. One that is found again gets its new position."""
    return tuple({(gap.table, gap.reason): gap for gap in (*gaps, *new)}.values())


def warning_of(connector: str, gaps: Sequence[Gap], problems: Sequence[str] = ()) -> str | None:
    """Return the text for the task's status. `problems` are sentences that end when their cause is gone."""
    sentences = list(problems[:_SHOWN_MAX])
    if len(problems) > _SHOWN_MAX:
        sentences.append(f"The log of the worker has {len(problems) - _SHOWN_MAX} more problems.")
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
            f"Copies of these tables may differ from them: {shown}{more}. To send all rows of a table again, "
            f"which deletes none, run `{snapshot}`. If its copies are right, run `{dismiss}`."
        )
    return " ".join(sentences) or None
