"""Stops a step that needs windows which expired from its changelog before they were restored.

The step only stops once it needs such a window. A partition can be quiet for longer than its changelog lasts,
and its next record then belongs to a new window.
"""

from collections.abc import Mapping
from typing import Any

from ottla.streams.state.stores.segments import SegmentedStore
from ottla.streams.topology.graph import RecordHandler
from ottla.streams.topology.stored_types import ExpiredState


def stop_at_expired_windows(process: RecordHandler, stores: Mapping[str, Any]) -> RecordHandler:
    """Wrap a step that uses `stores`, so that it raises ExpiredState instead of using incomplete windows."""
    incomplete = {
        name: store.segments
        for name, store in stores.items()
        if isinstance(store, SegmentedStore) and store.segments.may_lack_entries(0)
    }
    if not incomplete:
        return process

    def check_and_process(key: Any, value: Any, timestamp: int) -> None:
        for name, segments in incomplete.items():
            if segments.may_lack_entries(timestamp):
                raise ExpiredState(name)
        process(key, value, timestamp)

    return check_and_process
