"""Planted bugs in `server`."""

from typing import Any

from ottla.server.network.acceptor import Acceptor
from ottla.server.network.connection import Connection
from ottla.sim.invariants import Invariant
from tests.sim.planted.planting import Plant, PlantedBug, instead


def _closed_connections_are_kept() -> Plant:
    return instead(Acceptor, "_forget", lambda self, connection: None)


def _responses_are_sent_in_the_wrong_order() -> Plant:
    flush = Connection.flush

    def newest_first(self: Connection) -> None:
        self._responses.move_ready(self._unsent)
        self._unsent.reverse()
        flush(self)

    return instead(Connection, "flush", newest_first)


def _an_incomplete_frame_is_dropped() -> Plant:
    keep = Connection._keep

    def drop(self: Connection, data: Any, start: int) -> None:
        if 0 < len(data) - start < 4:
            start = len(data)
        keep(self, data, start)

    return instead(Connection, "_keep", drop)


BUGS = (
    PlantedBug("closed connections are kept", [Invariant.BOUNDED_RESOURCES], _closed_connections_are_kept),
    PlantedBug(
        "responses are sent in the wrong order",
        [Invariant.DATA_INTEGRITY],
        _responses_are_sent_in_the_wrong_order,
    ),
    PlantedBug("an incomplete frame is dropped", [Invariant.LIVENESS], _an_incomplete_frame_is_dropped),
)
