"""Planted bugs in Fetch request handling."""

from typing import Any

from ottla.server.core.log.segments.segment import Segment
from ottla.server.core.replication.fetch_sessions import FetchResult
from ottla.server.runtime.partitions.fetching import PendingFetch
from ottla.sim.invariants import Invariant
from tests.sim.planted.planting import Plant, PlantedBug, instead


def _a_fetch_returns_an_old_high_watermark() -> Plant:
    read_one = PendingFetch._read_one

    def old(self: PendingFetch, *arguments: Any) -> FetchResult:
        result = read_one(self, *arguments)
        result.high_watermark = max(0, result.high_watermark - 1)
        return result

    return instead(PendingFetch, "_read_one", old)


def _a_consumer_continues_at_a_wrong_file_position() -> Plant:
    remember = Segment.cache_position

    def behind(self: Segment, offset: int, position: int) -> None:
        remember(self, offset - 1, position)

    return instead(Segment, "cache_position", behind)


BUGS = (
    PlantedBug(
        "a fetch returns an old high watermark",
        [Invariant.ISOLATION],
        _a_fetch_returns_an_old_high_watermark,
    ),
    PlantedBug(
        "a consumer continues at a wrong file position",
        [Invariant.CONSISTENT_READS],
        _a_consumer_continues_at_a_wrong_file_position,
    ),
)
