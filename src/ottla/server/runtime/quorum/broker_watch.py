"""Fences a broker whose process has exited, without waiting for `broker.session.timeout.ms`.

If only the broker's proxy has exited, the broker's next heartbeat unfences the broker. The watch won't fence
it again, because a broker is only watched after it has accepted a connection.
"""

import asyncio

from ottla.server.core.controller.brokers.heartbeats import FenceDeadBroker
from ottla.server.core.metadata.brokers import BrokerRegistration
from ottla.server.core.metadata.delta import MetadataDelta
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.runtime.loop.tasks import Tasks
from ottla.server.runtime.quorum.active_controller import ActiveController
from ottla.server.runtime.quorum.listener_watch import ListenerWatch


class BrokerWatch:
    """Keeps a connection open to each unfenced broker, to notice when its process exits.

    Standby controllers keep watch too, because any of them may become active at any time.
    """

    def __init__(
        self, node_id: int, controller: ActiveController, listeners: ListenerWatch, tasks: Tasks
    ) -> None:
        self._node_id = node_id
        self._controller = controller
        self._listeners = listeners
        self._tasks = tasks
        self._watched: dict[int, asyncio.Task[None]] = {}

    def publish(self, image: MetadataImage, delta: MetadataDelta) -> None:
        """Watch each broker incarnation for as long as it is unfenced."""
        for change in delta.brokers():
            before = _if_unfenced(change.before)
            after = _if_unfenced(change.after)
            if before is not None and after is not None and before.epoch == after.epoch:
                continue

            if before is not None and before.id in self._watched:
                self._watched.pop(before.id).cancel()
            if after is not None and after.id != self._node_id:
                self._watched[after.id] = self._tasks.start(self._watch(after))

    async def _watch(self, broker: BrokerRegistration) -> None:
        def fence(checked_ms: int) -> None:
            if self._controller.is_active:
                self._controller.post(FenceDeadBroker(broker.id, broker.epoch, checked_ms))

        await self._listeners.run(f"Broker {broker.id} at epoch {broker.epoch}", broker.endpoints, fence)


def _if_unfenced(broker: BrokerRegistration | None) -> BrokerRegistration | None:
    return None if broker is None or broker.fenced else broker
