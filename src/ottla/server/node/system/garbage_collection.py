"""Keeps imported modules and partitions out of Python's garbage collection.

Otherwise, the collector would scan the same objects over and over. Those scans account for 5% of the startup
time. Later, they block the event loop: with 15,000 partitions, a scan takes almost a second of CPU time.
"""

import gc
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Final

_GROWTH_MIN: Final = 1_000
_SURVIVORS_MAX: Final = 20_000
"""With more surviving objects than this, a collection takes tens of milliseconds."""
_FULL_COLLECTION_THRESHOLD: Final = 1
"""The garbage collector's threshold for the oldest generation.

With Python's default of 10, a leadership change would leave far more than `_SURVIVORS_MAX` objects for a
single collection to scan.
"""


@contextmanager
def freeze_new_objects() -> Iterator[None]:
    """Exclude the objects created inside the `with` block from garbage collection."""
    gc.disable()
    try:
        yield
    finally:
        gc.freeze()
        gc.enable()


@contextmanager
def freeze_on_growth(size: Callable[[], int]) -> Iterator[None]:
    """Freeze the survivors of a full collection whenever `size` has grown by a thousand.

    A leadership change replaces most of a partition's objects. So once `size` has grown that much for the
    first time, full collections run more often, and any large set of survivors is frozen too. This extra
    freezing stops when the node's memory use has doubled since `size` last grew by a thousand.

    Frozen objects are still freed unless they are part of a reference cycle. Limiting freezing in this way
    bounds the leak on a node that keeps creating and deleting topics.
    """
    frozen_size = 0
    blocks_max = 0
    thresholds = gc.get_threshold()

    def on_collection(phase: str, details: dict[str, int]) -> None:
        nonlocal frozen_size, blocks_max
        if phase != "stop" or details["generation"] != 2:
            return

        if size() >= frozen_size + _GROWTH_MIN:
            frozen_size = size()
            blocks_max = 2 * sys.getallocatedblocks()
            gc.freeze()
            gc.set_threshold(*thresholds[:2], _FULL_COLLECTION_THRESHOLD)
        elif frozen_size and len(gc.get_objects()) > _SURVIVORS_MAX:
            if sys.getallocatedblocks() < blocks_max:
                gc.freeze()
            else:
                gc.set_threshold(*thresholds)  # full collections will get slow, so make them rare again

    gc.callbacks.append(on_collection)
    try:
        yield
    finally:
        gc.callbacks.remove(on_collection)
        gc.set_threshold(*thresholds)
