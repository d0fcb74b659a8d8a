"""Planted leaks that make a node hold on to memory or files."""

from collections import OrderedDict

from ottla.server.core.groups.classic.rebalance import SessionExpired
from ottla.server.core.replication.fetch_sessions import FetchSessions
from ottla.server.runtime.disk.descriptors import Descriptors
from ottla.sim.invariants import Invariant
from tests.sim.planted.planting import Plant, PlantedBug, instead


def _the_fetch_session_cache_has_no_limit() -> Plant:
    return instead(FetchSessions, "_evict", lambda self, size, privileged, now_ms: True)


def _members_do_not_expire() -> Plant:
    return instead(SessionExpired, "decide", lambda event, context: None)


def _files_are_opened_again_for_every_use() -> Plant:
    get = Descriptors.get

    def anew(self: Descriptors, path: str) -> int:
        self._open = OrderedDict()
        return get(self, path)

    return instead(Descriptors, "get", anew)


BUGS = (
    PlantedBug(
        "the fetch session cache has no limit",
        [Invariant.BOUNDED_RESOURCES],
        _the_fetch_session_cache_has_no_limit,
    ),
    PlantedBug("members do not expire", [Invariant.BOUNDED_RESOURCES], _members_do_not_expire),
    PlantedBug(
        "files are opened again for every use",
        [Invariant.BOUNDED_RESOURCES],
        _files_are_opened_again_for_every_use,
    ),
)
