"""Keeps imported modules out of Python's garbage collection.

Otherwise the collector would scan their objects again and again. This takes a twentieth of the start time,
and later blocks the event loop.
"""

import gc
from collections.abc import Iterator
from contextlib import contextmanager


@contextmanager
def frozen_objects() -> Iterator[None]:
    """Exclude objects that are created in the `with` block from garbage collection."""
    gc.disable()
    try:
        yield
    finally:
        gc.freeze()
        gc.enable()
