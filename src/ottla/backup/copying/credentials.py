"""Reads SCRAM credentials and delegation tokens from the metadata log.

The admin APIs don't return them.
"""

from collections.abc import Iterable
from typing import Any, Final

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.quorum import describe_quorum
from ottla.client.core.call import ANYONE, raise_error
from ottla.client.core.settings import ClientSettings
from ottla.net.channel import Disconnected
from ottla.protocol.topics import METADATA_TOPIC
from ottla.protocol.uuid import METADATA_TOPIC_ID
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages import fetch_snapshot_request as snapshots
from ottla.protocol.wire.messages.fetch_request import FetchPartition, FetchRequest, FetchTopic
from ottla.server.core.raft.batches import read_batches, read_metadata_records
from ottla.server.core.raft.positions import EpochAndOffset
from ottla.server.core.raft.snapshots import SnapshotReader

_FETCH_BYTES: Final = 1024 * 1024


class Credentials:
    """Follows the active controller's metadata log, which requires CLUSTER_ACTION on the cluster."""

    def __init__(self, cluster: Cluster, settings: ClientSettings) -> None:
        """Use `settings` to connect to the controller listener."""
        self._cluster = cluster
        self._settings = settings
        self._position = EpochAndOffset(epoch=0, offset=0)
        self.records: dict[object, Message] = {}

    async def refresh(self) -> None:
        """Read any newly committed records. Raises KafkaError."""
        quorum = await self._cluster.call(describe_quorum())
        addresses = [
            (endpoint.host, endpoint.port) for endpoint in quorum.endpoints.get(quorum.leader_id, ())
        ]
        controller = Cluster(addresses, self._settings, notify=lambda _: None)

        try:
            while (position := self._position).offset < quorum.high_watermark:
                await self._fetch(controller, quorum.leader_epoch, quorum.high_watermark)
                if self._position == position:
                    raise Disconnected("The controller did not return any records")
        finally:
            await controller.close()

    async def _fetch(self, controller: Cluster, epoch: int, high_watermark: int) -> None:
        partition = FetchPartition(
            current_leader_epoch=epoch,
            fetch_offset=self._position.offset,
            last_fetched_epoch=self._position.epoch,
            partition_max_bytes=_FETCH_BYTES,
        )
        topic = FetchTopic(topic=METADATA_TOPIC, topic_id=METADATA_TOPIC_ID, partitions=[partition])
        response = await controller.request(ANYONE, FetchRequest(max_bytes=_FETCH_BYTES, topics=[topic]))

        fetched = _only_partition(response, response.responses)
        if fetched.snapshot_id.end_offset >= 0:
            snapshot = EpochAndOffset(fetched.snapshot_id.epoch, fetched.snapshot_id.end_offset)
            self.records = await _read_snapshot(controller, epoch, snapshot)
            self._position = snapshot

        for batch in read_batches(fetched.records or b""):
            if batch.end_offset <= high_watermark:
                _replay(() if batch.is_control else read_metadata_records(batch), self.records)
                self._position = EpochAndOffset(batch.epoch, batch.end_offset)


async def _read_snapshot(controller: Cluster, epoch: int, snapshot: EpochAndOffset) -> dict[object, Message]:
    snapshot_id = snapshots.SnapshotId(end_offset=snapshot.offset, epoch=snapshot.epoch)
    partition = snapshots.PartitionSnapshot(current_leader_epoch=epoch, snapshot_id=snapshot_id)
    topic = snapshots.TopicSnapshot(name=METADATA_TOPIC, partitions=[partition])
    request = snapshots.FetchSnapshotRequest(max_bytes=_FETCH_BYTES, topics=[topic])

    reader = SnapshotReader()
    credentials: dict[object, Message] = {}
    while True:
        response = await controller.request(ANYONE, request)
        fetched = _only_partition(response, response.topics)
        for records in reader.feed(fetched.unaligned_records):
            _replay(records, credentials)
        partition.position += len(fetched.unaligned_records)
        if partition.position >= fetched.size:
            return credentials


def _only_partition(response: Any, topics: list[Any]) -> Any:
    raise_error(response.error_code)
    raise_error(topics[0].partitions[0].error_code)
    return topics[0].partitions[0]


def _replay(records: Iterable[Any], credentials: dict[object, Message]) -> None:
    for record in records:
        match type(record).__name__:
            case "UserScramCredentialRecord":
                credentials[record.name, record.mechanism] = record
            case "RemoveUserScramCredentialRecord":
                credentials.pop((record.name, record.mechanism), None)
            case "DelegationTokenRecord":
                credentials[record.token_id] = record
            case "RemoveDelegationTokenRecord":
                credentials.pop(record.token_id, None)
