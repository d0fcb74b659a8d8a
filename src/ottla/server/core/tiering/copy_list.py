"""A partition's remote segments, kept sorted so that periodic work never has to visit them all."""

from bisect import bisect_right
from collections.abc import Iterable

from ottla.server.core.tiering.records import CopyState, RemoteSegmentMetadata


class CopyList:
    """The remote segments that may have objects in the store.

    Normally, new segments are added at the end of the list and expire from the start.
    """

    def __init__(self, copies: Iterable[RemoteSegmentMetadata] = ()) -> None:
        self.by_id: dict[bytes, RemoteSegmentMetadata] = {}
        self.finished: list[RemoteSegmentMetadata] = []
        """The fully uploaded segments, sorted by end offset."""
        self.unfinished: dict[bytes, RemoteSegmentMetadata] = {}
        """The segments that are being uploaded or deleted, keyed by id."""
        self.expired_until = 0
        """The highest end offset of any finished segment that a leader has deleted."""
        self.revision = 0
        """Incremented whenever a change to `finished` doesn't follow the order of the end offsets."""
        for copy in copies:
            self.put(copy)

    def count_until(self, offset: int) -> int:
        """Return how many finished segments end at or before `offset`."""
        return bisect_right(self.finished, offset, key=lambda copy: copy.end_offset)

    def put(self, copy: RemoteSegmentMetadata) -> None:
        """Add a remote segment, or update its state."""
        if copy.id in self.by_id:
            self._remove(self.by_id.pop(copy.id))
        if copy.state is CopyState.DELETED:
            return

        self.by_id[copy.id] = copy
        if copy.state is not CopyState.FINISHED:
            self.unfinished[copy.id] = copy
        elif self.finished and copy.end_offset <= self.finished[-1].end_offset:
            self.finished.insert(self.count_until(copy.end_offset), copy)
            self.revision += 1
        else:
            self.finished.append(copy)

    def _remove(self, copy: RemoteSegmentMetadata) -> None:
        if self.unfinished.pop(copy.id, None) is None:
            del self.finished[self.finished.index(copy, self.count_until(copy.end_offset - 1))]
            if copy.end_offset <= self.expired_until:
                self.revision += 1
            self.expired_until = max(self.expired_until, copy.end_offset)
