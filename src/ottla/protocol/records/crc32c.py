"""CRC-32C, the checksum used for record batches and producer snapshots.

We import the extension module directly, which takes 1 ms. Going through the package's `__init__` would also
import its command-line interface, and take 23 ms.
"""

from collections.abc import Callable
from importlib.machinery import PathFinder
from importlib.util import module_from_spec
from typing import Any

Checksum = Callable[[Any], int]


def _load() -> Callable[..., int]:
    package = PathFinder.find_spec("crc32c")
    places = package.submodule_search_locations if package is not None else None
    extension = PathFinder.find_spec("crc32c._crc32c", places) if places is not None else None
    if extension is None or extension.loader is None:
        from crc32c import crc32c as checksum

        return checksum

    module = module_from_spec(extension)
    extension.loader.exec_module(module)
    loaded: Callable[..., int] = module.crc32c
    return loaded


extend_crc32c: Callable[[Any, int], int]
"""Returns the checksum of a longer sequence, given its next buffer and the checksum so far."""
crc32c: Checksum
"""Returns the checksum of a buffer as an unsigned 32-bit number."""
crc32c = extend_crc32c = _load()
