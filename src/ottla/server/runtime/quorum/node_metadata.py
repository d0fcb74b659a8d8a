"""Builds images from this node's committed metadata log, and passes them to the publishers.

This module also activates and deactivates this node's controller when the quorum's leader changes.
"""

import asyncio
import logging
from collections import deque
from collections.abc import Callable, Iterator
from itertools import islice

from ottla.server.core.log.files.disk_waits import DiskSteps, DiskWait
from ottla.server.core.metadata.delta import MetadataDelta
from ottla.server.core.metadata.image import MetadataImage, Provenance
from ottla.server.core.metadata.loader import MetadataLoader
from ottla.server.core.raft.batches import BatchView, read_batches, read_metadata_records
from ottla.server.core.raft.effects import LeaderChanged
from ottla.server.core.raft.history_check import CommittedBatch
from ottla.server.core.raft.positions import BOOTSTRAP_SNAPSHOT, EpochAndOffset
from ottla.server.core.raft.snapshots import SnapshotReader
from ottla.server.runtime.quorum.active_controller import ActiveController
from ottla.server.runtime.quorum.driver import QuorumDriver

_log = logging.getLogger("kafka.raft.KafkaRaftClient")
MetadataPublisher = Callable[[MetadataImage, MetadataDelta], None]
_RECORDS_PER_ITERATION = 128
"""How many records to load per event loop iteration, so that requests are still served during a long load."""


class NodeMetadata:
    """Loads the committed metadata and publishes its images."""

    def __init__(self, driver: QuorumDriver, on_applied: Callable[[int], None]) -> None:
        """`on_applied` is called with the size in bytes of the batches that were just applied."""
        self._driver = driver
        self._on_applied = on_applied
        self.controller: ActiveController | None = None
        """This node's controller, if it has one. It must be set before the first step."""
        self._loader = MetadataLoader()
        self._next = 0
        self._committed_end = 0
        self._loading: Iterator[DiskWait | None] | None = None
        """The steps that remain in order to load all committed batches."""
        self._prefix = f"[RaftManager id={driver.core.replica.node_id}] "
        self._last_message = ""
        self._publishers: list[MetadataPublisher] = []
        self.leader: LeaderChanged | None = None
        self.last_batch: CommittedBatch | None = None
        """The most recently loaded batch."""
        self.caught_up = asyncio.Event()
        """Set once all the metadata that was committed when the node started has been published."""

    @property
    def image(self) -> MetadataImage:
        """The most recently published image."""
        return self._loader.image

    @property
    def kraft_version(self) -> int:
        """The current `kraft.version` level, which is tracked by the Raft core."""
        return self._driver.core.replica.voters.kraft_version

    def leader_address(self, listener: str) -> tuple[str, int] | None:
        """Return the active controller's address on `listener`, or None if it is unknown."""
        if self.leader is None or self.leader.leader_id is None:
            return None
        endpoint = self.leader.endpoints.get(listener.upper())
        return (endpoint.host or "localhost", endpoint.port) if endpoint is not None else None

    def subscribe(self, publish: MetadataPublisher) -> None:
        """Call `publish` with each new image. Subscribers are called in order."""
        self._publishers.append(publish)

    # --- called by the driver -------------------------------------------------------------------

    def committed(self, end: int) -> DiskSteps[None]:
        self._committed_end = end
        if self._loading is None:
            self._loading = self._load_committed()
            yield from self._continue()

    def _continue(self) -> DiskSteps[None]:
        """Load the next portion of the committed batches, unless they have all been loaded by now."""
        for wait in self._loading or ():
            if wait is None:
                self._driver.continue_soon(self._continue)
                return
            yield wait
        self._loading = None

    def _finish_loading(self) -> DiskSteps[None]:
        """Load all committed batches, only pausing to wait for the disk."""
        yield from filter(None, self._loading or ())
        self._loading = None

    def _load_committed(self) -> Iterator[DiskWait | None]:
        """Load and publish the committed batches, including any that commit in the meantime."""
        end = -1
        paused_at = self._next
        while end < self._committed_end:
            end = self._committed_end
            applied = 0
            batches = deque[BatchView]()
            while self._next < end:
                if not batches:
                    batches += read_batches((yield from self._driver.log.read_cached(self._next, end)))
                batch = batches.popleft()
                if self._next - paused_at >= _RECORDS_PER_ITERATION:
                    paused_at = self._next
                    yield None
                yield from self._load(batch)
                self._next = batch.end_offset
                self.last_batch = CommittedBatch.of(batch)
                applied += len(batch.data)

            delta = self._loader.publish()
            if delta is not None:
                self._publish(delta)
            self.caught_up.set()
            self._on_applied(applied)
            if self.controller is not None:
                self.controller.committed(end)

    def load_snapshot(self, snapshot: EpochAndOffset) -> DiskSteps[None]:
        self._loading = None  # the snapshot replaces the log
        self._next = snapshot.offset
        if snapshot == BOOTSTRAP_SNAPSHOT:
            return

        reader = SnapshotReader()
        files = self._driver.log.snapshots
        content = yield from files.read_chunk(snapshot, 0, files.size(snapshot))
        messages = [message for batch in reader.feed(content) for message in batch]
        reader.finish()

        timestamp = reader.last_contained_log_timestamp_ms or -1
        provenance = Provenance(snapshot.offset - 1, snapshot.epoch, timestamp)
        delta = self._loader.load_snapshot(messages, provenance)
        self._publish(delta)

    def on_became_leader(self, epoch: int) -> DiskSteps[None]:
        assert self.controller is not None, "only a controller leads"
        yield from self._finish_loading()
        self.controller.activate(self._driver, epoch, self._loader.loaded)

    def on_lost_leadership(self, epoch: int) -> None:
        if self.controller is not None:
            self.controller.deactivate()

    def on_leader_changed(self, change: LeaderChanged) -> None:
        self.leader = change
        if self.controller is not None:
            self.controller.on_leader_changed(change.epoch, change.leader_id, self._next - 1)

    def log_message(self, text: str, *, is_error: bool) -> None:
        if text != self._last_message:  # a rejected replica retries every few milliseconds
            self._last_message = text
            _log.log(logging.ERROR if is_error else logging.INFO, "%s%s", self._prefix, text)

    def on_batches_rejected(self, reason: str) -> None:
        _log.warning(
            "%sThe leader of the quorum sent batches that can't be appended: %s", self._prefix, reason
        )

    def _load(self, batch: BatchView) -> Iterator[None]:
        """Load a batch, pausing after every `_RECORDS_PER_ITERATION` records."""
        header = batch.header
        epoch = header.leader_epoch
        timestamp_ms = header.max_timestamp
        if batch.is_control:
            self._loader.load_batch((), header.last_offset, epoch, timestamp_ms)
            return

        records = read_metadata_records(batch)
        offset = header.base_offset
        while chunk := list(islice(records, _RECORDS_PER_ITERATION)):
            self._loader.load_batch(chunk, offset, epoch, timestamp_ms)
            offset += len(chunk)
            if offset <= header.last_offset:
                yield

    def _publish(self, delta: MetadataDelta) -> None:
        for publish in self._publishers:
            publish(self._loader.image, delta)
