"""Reports that a task may have lost messages from senders that request no acknowledgements.

Such a sender doesn't know what was stored, so the messages in a task's memory die with the task. An offset
lists these senders until the task has drained. If the next task still finds that offset, it shows a warning
for a day. It can't name a sender that was still waiting to connect because of `max.connections`.
"""

import asyncio
import logging
from datetime import UTC, datetime
from typing import Final

from ottla.client.runtime.ports import wall_ms
from ottla.connect.api.records import Position
from ottla.connect.api.task import SourceTask

_AT_RISK: Final = {"unacknowledged": "at risk"}
_LOST: Final = {"unacknowledged": "lost"}
_SENDERS_MAX: Final = 20
_SHOWN_MS: Final = 24 * 60 * 60 * 1000
_log = logging.getLogger("ottla.connect")


def is_loss_offset(offset: Position) -> bool:
    return isinstance(offset.get("senders"), str) and isinstance(offset.get("time"), int)


class Losses:
    """The warning in a task's status, and the offsets that keep it across restarts."""

    def __init__(self, task: SourceTask) -> None:
        self._task = task
        self._senders: list[str] = []
        self._warning: str | None = None
        self._timer: asyncio.TimerHandle | None = None

    async def open(self) -> None:
        """Show a warning if the previous task wasn't drained, or if an earlier loss is recent."""
        loss = self._task.offset(_LOST)
        if (at_risk := self._task.offset(_AT_RISK)) and is_loss_offset(at_risk):
            loss = {"senders": at_risk["senders"], "time": wall_ms()}
            _log.warning("%s: %s", self._task.connector, _describe(loss))
            await self._task.advance(_LOST, loss)
            await self._task.advance(_AT_RISK, None)

        if loss and is_loss_offset(loss) and (remaining_ms := loss["time"] + _SHOWN_MS - wall_ms()) > 0:
            self._set_warning(_describe(loss))
            self._timer = asyncio.get_running_loop().call_later(remaining_ms / 1000, self._set_warning, None)

    def show(self) -> None:
        """Replace any other warning in the task's status with this one, or with none."""
        self._task.warn(self._warning)

    async def add_sender(self, address: str) -> None:
        """Remember a sender that isn't told when its messages are stored."""
        if address not in self._senders and len(self._senders) < _SENDERS_MAX:
            self._senders.append(address)
            await self._task.advance(_AT_RISK, {"senders": ", ".join(self._senders), "time": wall_ms()})

    async def mark_drained(self) -> None:
        if self._senders:
            await self._task.advance(_AT_RISK, None)

    def close(self) -> None:
        if self._timer is not None:
            self._timer.cancel()

    def _set_warning(self, text: str | None) -> None:
        self._warning = text
        self.show()


def _describe(loss: Position) -> str:
    found = datetime.fromtimestamp(loss["time"] // 1000, UTC)
    return (
        f"The task ended abruptly before {found:%Y-%m-%d %H:%M:%S} UTC, so messages from {loss['senders']} "
        "may be lost. Ask each sender to resend from its last message in the topic before that time, and to "
        "request acknowledgements with MSH-15=AL."
    )
