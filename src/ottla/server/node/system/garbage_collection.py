"""Keeps imported modules and partitions out of Python's garbage collection.

Otherwise the collector would scan their objects again and again. This takes a twentieth of the start time,
and later blocks the event loop: for most of a second of CPU time with 15,000 partitions.
"""

import gc
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Final

_GROWTH_MIN: Final = 1_000
_SURVIVORS_MAX: Final = 20_000
"""Number of surviving objects above which a collection takes tens of milliseconds."""
_FULL_COLLECTION_THRESHOLD: Final = 1
"""The garbage collector's threshold for the oldest generation.

With Python's default of 10, a change of leaders leaves far more than `_SURVIVORS_MAX` objects to one
collection.
"""


@contextmanager
def frozen_objects() -> Iterator[None]:
    """Exclude objects that are created in the `with` block from garbage collection."""
    gc.disable()
    try:
        yield
    finally:
        gc.freeze()
        gc.enable()


@contextmanager
def freezing_on_growth(size: Callable[[], int]) -> Iterator[None]:
    """Freeze the survivors of a full collection whenever `size` has grown by a thousand.

    A change of leaders replaces most objects of the partitions. So after the first growth, full collections
    are more frequent, and many survivors are frozen too. This stops when the node has twice the memory that
    it had at the last growth.

    Frozen objects are still freed, unless they are in a cycle. Because freezing is limited in this way, a
    node that keeps creating and deleting topics does not leak more and more.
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
                gc.set_threshold(*thresholds)  # full collections become long, so they must be rare

    gc.callbacks.append(on_collection)
    try:
        yield
    finally:
        gc.callbacks.remove(on_collection)
        gc.set_threshold(*thresholds)
