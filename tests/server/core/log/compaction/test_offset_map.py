"""The offset map grows in small increments, because resizing a large table would stall the event loop."""

import tracemalloc

from ottla.server.core.log.compaction.offset_map import OffsetMap


def test_no_single_insert_resizes_the_whole_map() -> None:
    offsets = OffsetMap()
    largest_growth = 0

    tracemalloc.start()
    try:
        for offset in range(6000):
            before, _ = tracemalloc.get_traced_memory()
            offsets.put(b"%d" % offset, offset)
            after, _ = tracemalloc.get_traced_memory()
            largest_growth = max(largest_growth, after - before)
    finally:
        tracemalloc.stop()

    assert largest_growth < 50_000


def test_a_repeated_key_counts_once_and_maps_to_its_latest_offset() -> None:
    offsets = OffsetMap()
    for offset, key in enumerate([b"a", b"b", b"a"]):
        offsets.put(key, offset)
    assert (len(offsets), offsets.get(b"a"), offsets.get(b"c")) == (2, 2, -1)


def test_a_map_can_be_freed_incrementally() -> None:
    keys = [b"%d" % number for number in range(3000)]
    offsets = OffsetMap()
    for offset, key in enumerate(keys):
        offsets.put(key, offset)

    offsets.discard(1000)

    assert 1900 < len(offsets) <= 2000
    assert len(offsets) == sum(offsets.get(key) >= 0 for key in keys)
