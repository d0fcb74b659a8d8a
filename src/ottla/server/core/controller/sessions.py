"""Broker sessions, which live only in the active controller's memory, never in the metadata log."""

from collections.abc import Collection
from typing import Final, NamedTuple

from ottla.protocol.ids import Ticket
from ottla.server.core.metadata.brokers import BrokersImage
from ottla.server.core.state_machine.maps import PersistentMap

NOT_SHUTTING_DOWN: Final = -1


class BrokerSession(NamedTuple):
    """Tracks the heartbeats from one incarnation of a broker."""

    epoch: int
    contact_ms: int | None = None
    """Monotonic time of the last heartbeat. None before the first heartbeat and after the session ends."""
    metadata_offset: int = -1
    """How far the broker had read the metadata log, as of its last heartbeat."""
    shutdown_offset: int = NOT_SHUTTING_DOWN
    """The metadata offset that all other brokers must read before this broker may finish its shutdown."""

    def is_valid(self, epoch: int, now_ms: int, timeout_ms: int) -> bool:
        return self.epoch == epoch and self.contact_ms is not None and now_ms <= self.contact_ms + timeout_ms


class SoftState(NamedTuple):
    """Controller state that is kept only in memory, rather than in the metadata log."""

    sessions: PersistentMap[int, BrokerSession] = PersistentMap()
    registering: PersistentMap[int, Ticket] = PersistentMap()
    """Pending registration requests, by broker id.

    A request stays pending until the partitions of the broker's previous incarnation have been cleaned up.
    """

    def session(self, broker_id: int, epoch: int) -> BrokerSession:
        """Return a broker incarnation's session, or a new one if it hasn't sent a heartbeat yet."""
        session = self.sessions.get(broker_id)
        return session if session is not None and session.epoch == epoch else BrokerSession(epoch)

    def with_session(self, broker_id: int, session: BrokerSession) -> "SoftState":
        return self._replace(sessions=self.sessions.set(broker_id, session))

    def without(self, broker_id: int) -> "SoftState":
        return self._replace(sessions=self.sessions.remove(broker_id))

    def without_tickets(self, tickets: Collection[Ticket]) -> "SoftState":
        waiting = (item for item in self.registering.sorted_items() if item[1] not in tickets)
        return self._replace(registering=PersistentMap(waiting))

    def lowest_active_offset(self, brokers: BrokersImage) -> int | None:
        """Return the lowest metadata offset that the active brokers have read.

        Brokers that are fenced or shutting down are ignored. Return None if no broker is active.
        """
        sessions = (self.session(broker.id, broker.epoch) for broker in brokers.alive())
        offsets = (
            session.metadata_offset for session in sessions if session.shutdown_offset == NOT_SHUTTING_DOWN
        )
        return min(offsets, default=None)
