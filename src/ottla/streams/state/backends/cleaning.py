"""Deletes the state of tasks that no longer run on this machine."""

import asyncio
import logging
from pathlib import Path
from typing import Final

from ottla.client.runtime.ports import current_ports
from ottla.streams.state.backends.task_directory import delete_if_unused

_INTERVAL_MIN_S: Final = 0.1
_log = logging.getLogger("ottla.streams")


async def clean_periodically(directory: Path, delay_ms: int) -> None:
    """Call `delete_unused_state` every `delay_ms`, until cancelled."""
    while True:
        await asyncio.sleep(max(delay_ms / 1000, _INTERVAL_MIN_S))
        await delete_unused_state(directory, delay_ms)


async def delete_unused_state(directory: Path, unused_ms: int) -> None:
    """Delete the task directories that no process has used for `unused_ms`."""
    since_s = current_ports().wall_s() - unused_ms / 1000
    for path in await asyncio.to_thread(lambda: sorted(directory.glob("[0-9]*_[0-9]*"))):
        if await asyncio.to_thread(delete_if_unused, path, since_s):
            _log.info("Deleted %s, because this state was not used for %d seconds", path, unused_ms // 1000)
