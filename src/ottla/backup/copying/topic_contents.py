"""Recognizes topics that store Connect's source offsets or a registry's schemas. This module is pure.

Users can give these topics any name, but they are compacted and their keys have fixed formats.
"""

import json
from collections.abc import Sequence

from ottla.backup.repository.manifest import Contents
from ottla.protocol.records.batch import BatchHeader
from ottla.protocol.records.records import records


def contents_of_batches(data: memoryview, batches: Sequence[tuple[int, BatchHeader]]) -> Contents:
    """Return what a compacted topic contains, judging by one key from the newest of these batches.

    Args:
        batches: The position of each batch in `data`, and its header.
    """
    for position, header in reversed(batches):
        if header.record_count and not header.is_control:
            return contents_of_key(next(records(data, position, header)).key)
    return Contents.DATA


def contents_of_key(key: bytes | None) -> Contents:
    """Return the kind of topic that uses keys in this format."""
    try:
        parsed = json.loads(key or b"")
    except (ValueError, RecursionError):
        return Contents.DATA

    match parsed:
        case [str(), dict() | None] | {"schema": None, "payload": [str(), dict() | None]}:
            return Contents.SOURCE_OFFSETS
        case {"keytype": _, "magic": _}:
            return Contents.SCHEMAS
    return Contents.DATA
