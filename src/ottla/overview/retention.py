"""Estimates which records retention deletes right away, and which stay until their whole segment expires.

Brokers don't report where their segments begin. Since people rely on this estimate to erase data, it assumes
that each partition's last affected segment is as large as `segment.bytes` allows.
"""

from collections.abc import Iterator, Mapping, Sequence
from math import inf
from typing import NamedTuple

from ottla.overview.text import Text
from ottla.overview.units import with_unit


class Excess(NamedTuple):
    """The number of records in one partition that exceed the retention limits."""

    records: int
    due: int
    """How many of them fill whole segments, so that the next retention check deletes them."""
    too_old: int
    """How many of them exceed `retention.ms`."""


def limit_of(text: str | None) -> float:
    """Parse a retention limit, returning infinity if there is no limit."""
    return int(text) if text and int(text) >= 0 else inf


def excess_of(settings: Mapping[str, str], *, records: int, too_old: int, size: int | None) -> Excess:
    """Estimate a partition's excess. `size` is in bytes, or None if unknown."""
    bytes_max = limit_of(settings["retention.bytes"])
    too_many = round(records * (1 - bytes_max / size)) if size and size > bytes_max else 0
    count = max(too_old, too_many)
    if too_old == records or bytes_max == 0:
        return Excess(count, due=count, too_old=too_old)

    segment_share = min(1, limit_of(settings.get("segment.bytes")) / size) if size else 1
    return Excess(count, due=max(0, count - round(records * segment_share)), too_old=too_old)


def describe_excess(partitions: Sequence[Excess], total: int, settings: Mapping[str, str]) -> Iterator[Text]:
    """Explain how many of a topic's `total` records exceed the limits, and when they are deleted."""
    count = sum(partition.records for partition in partitions)
    due = sum(partition.due for partition in partitions)
    yield Text("About {count} of {total} records exceed the retention limits.", count=count, total=total)

    if due:
        yield Text(
            "The next retention check (every 5 minutes by default) deletes about {count}, unless new records "
            "are written to their segment first.",
            count=due,
        )
    if count > due:
        yield Text(
            "About {count} can stay longer, because brokers delete only whole segments.", count=count - due
        )
    if any(partition.too_old > partition.due for partition in partitions):
        yield _time_deadline(settings)
    if any(partition.records > max(partition.due, partition.too_old) for partition in partitions):
        yield Text("A partition can exceed retention.bytes by up to one segment (segment.bytes).")
    if any(partition.too_old for partition in partitions):
        yield Text(
            "Records that were imported with old timestamps first stay for retention.ms after the "
            "import, or for a week if that is shorter."
        )


def _time_deadline(settings: Mapping[str, str]) -> Text:
    # A closed segment expires within retention.ms. The active segment accepts records for segment.ms after
    # its first one, which has already expired. Compaction voids both bounds, because it merges segments.
    wait_ms = max(limit_of(settings["retention.ms"]), limit_of(settings.get("segment.ms")))
    if "compact" in settings["cleanup.policy"] or wait_ms == inf:
        return Text("A segment expires when its newest record does.")
    return Text(
        "A segment expires when its newest record does, so the expired records go within {duration}. "
        "This is the longer of retention.ms and segment.ms.",
        duration=with_unit("retention.ms", str(wait_ms)),
    )
