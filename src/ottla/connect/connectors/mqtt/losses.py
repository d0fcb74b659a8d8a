"""Warns that the server has lost a session's messages, or that it will.

A loss can't be undone, and the source must go on. So each loss has an offset of its own, which keeps it in
the task's status for a day, even if the task restarts or moves.
"""

import asyncio
import logging
from collections.abc import Collection
from datetime import UTC, datetime
from typing import Final

from ottla.client.runtime.ports import wall_ms
from ottla.connect import SourceTask
from ottla.connect.connectors.mqtt.connection import NEVER_EXPIRES

_log = logging.getLogger(__name__)
_REMEMBERED_MS: Final = 24 * 60 * 60 * 1000
_NO_SESSION: Final = (
    "The MQTT server keeps no session, so messages are lost whenever the task is disconnected. Raise the "
    "server's limit on session expiry, or accept this with mqtt.clean.session.enabled=true."
)


class Losses:
    """The part of a task's status that describes its sessions."""

    def __init__(self, task: SourceTask, other_ids: Collection[str]) -> None:
        """Show the stored losses, except those of the other tasks, whose client ids are `other_ids`."""
        self._task = task
        self._found_ms: dict[str, int] = {
            partition["lost"]: offset["time"]
            for partition, offset in task.offsets()
            if "lost" in partition and partition["lost"] not in other_ids
        }
        self._keeps_session = True
        self._timer: asyncio.TimerHandle | None = None
        self._show()

    async def add(self, client_id: str) -> None:
        self._found_ms[client_id] = found_ms = wall_ms()
        _log.warning("%s", _describe(client_id, found_ms))
        self._show()
        await self._task.advance({"lost": client_id}, {"time": found_ms})

    def set_expiry(self, expiry_s: int) -> None:
        """Show how long the server keeps the session. Many servers have a limit, so that raises no alert."""
        self._keeps_session = expiry_s > 0
        self._task.report(
            f"The MQTT server keeps the session for only {expiry_s} s. A longer outage loses its messages."
            if 0 < expiry_s < NEVER_EXPIRES
            else None
        )
        self._show()

    def close(self) -> None:
        if self._timer is not None:
            self._timer.cancel()

    def _show(self) -> None:
        oldest_ms = wall_ms() - _REMEMBERED_MS
        recent = {client_id: time for client_id, time in self._found_ms.items() if time > oldest_ms}
        sentences = [_describe(*loss) for loss in recent.items()] + [_NO_SESSION] * (not self._keeps_session)
        self._task.warn(" ".join(sentences) or None)

        self.close()
        if recent:
            delay_s = (min(recent.values()) - oldest_ms) / 1000
            self._timer = asyncio.get_running_loop().call_later(delay_s, self._show)


def _describe(client_id: str, found_ms: int) -> str:
    found = datetime.fromtimestamp(found_ms // 1000, UTC)
    return (
        f"The MQTT server lost the session {client_id} and its messages before {found:%Y-%m-%d %H:%M:%S} "
        "UTC. Check the server's persistence and session expiry."
    )
