"""Stops the broker if it can't report a failed log directory to the controller in time (KIP-858).

The controller would otherwise keep this broker as the leader of partitions that it can't serve.
"""

from collections.abc import Callable
from functools import partial

from ottla.protocol.uuid import Uuid, format_uuid
from ottla.server.runtime.loop.deadlines import Deadlines
from ottla.server.runtime.peers.broker_lifecycle import BrokerLifecycle


class FailedDirectories:
    """Checks that a heartbeat has reported each failed directory."""

    def __init__(
        self, lifecycle: BrokerLifecycle, deadlines: Deadlines, timeout_ms: int, halt: Callable[[str], None]
    ) -> None:
        self._lifecycle = lifecycle
        self._deadlines = deadlines
        self._timeout_ms = timeout_ms
        self._halt = halt

    def report(self, directory_id: Uuid) -> None:
        """Report a newly failed directory, and check later that the controller has been told."""
        self._lifecycle.send_heartbeat_soon()
        self._deadlines.after(self._timeout_ms, partial(self._check, directory_id))

    def _check(self, directory_id: Uuid) -> None:
        if directory_id not in self._lifecycle.reported_offline:
            self._halt(
                f"Shutting down because couldn't communicate offline log dir {format_uuid(directory_id)} "
                "with controllers"
            )
