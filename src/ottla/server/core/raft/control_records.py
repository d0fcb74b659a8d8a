"""The metadata log's control records (KIP-595, 630, 853).

Control records announce the leader, the voters and the kraft.version, and mark the start and end of a
snapshot. The key holds a version and the record type. The value is a message whose first field is its own
version, which is always 0.
"""

from collections.abc import Iterable, Sequence
from struct import Struct

from ottla.protocol.records.control import ControlType, control_key
from ottla.protocol.uuid import Uuid
from ottla.protocol.wire.catalogue import control_record_class
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages import leader_change_message as leader_change
from ottla.protocol.wire.messages import voters_record
from ottla.protocol.wire.messages.kraft_version_record import KRaftVersionRecord
from ottla.protocol.wire.messages.snapshot_footer_record import SnapshotFooterRecord
from ottla.protocol.wire.messages.snapshot_header_record import SnapshotHeaderRecord
from ottla.protocol.wire.primitives import Reader
from ottla.server.core.raft.batches import (
    BatchView,
    InvalidBatch,
    PreparedBatch,
    control_batch,
    read_batches,
    read_records,
)
from ottla.server.core.raft.positions import EpochAndOffset
from ottla.server.core.raft.voter_history import VoterHistory
from ottla.server.core.raft.voters import Address, ReplicaKey, VersionRange, Voter, VoterSet

_KEY = Struct(">hh")
_VERSION = 0
_TYPES: dict[type[Message], ControlType] = {
    leader_change.LeaderChangeMessage: ControlType.LEADER_CHANGE,
    SnapshotHeaderRecord: ControlType.SNAPSHOT_HEADER,
    SnapshotFooterRecord: ControlType.SNAPSHOT_FOOTER,
    KRaftVersionRecord: ControlType.KRAFT_VERSION,
    voters_record.VotersRecord: ControlType.KRAFT_VOTERS,
}


def control_records_batch(records: Sequence[Message], timestamp_ms: int) -> PreparedBatch:
    """Build a control batch that contains `records`."""
    return control_batch([_encode(record) for record in records], timestamp_ms)


def read_control_records(batch: BatchView) -> list[Message]:
    """Decode the records in a control batch.

    Raises `InvalidBatch`, or `UnsupportedVersion` for a record type that Kafka doesn't define.
    """
    assert batch.is_control, "only control batches contain control records"
    return [_decode(key, value) for key, value in read_records(batch)]


def leader_change_record(leader_id: int, voter_ids: Sequence[int], granting: Sequence[int]) -> Message:
    """Build the leader change record that starts every epoch."""
    return leader_change.LeaderChangeMessage(
        version=_VERSION,
        leader_id=leader_id,
        voters=[leader_change.Voter(voter_id=node_id) for node_id in voter_ids],
        granting_voters=[leader_change.Voter(voter_id=node_id) for node_id in granting],
    )


def kraft_version_record(level: int) -> Message:
    return KRaftVersionRecord(version=_VERSION, kraft_version=level)


def voter_set_record(voters: VoterSet) -> Message:
    return voters_record.VotersRecord(
        version=_VERSION, voters=[_voter_field(voter) for voter in voters.voters()]
    )


def voter_set_of(record: voters_record.VotersRecord) -> VoterSet:
    return VoterSet.of(*(_voter_of(field) for field in record.voters))


def apply_control_records(history: VoterHistory, batch: BatchView, at_offset: int | None = None) -> None:
    """Add a control batch's voter sets and kraft.version changes to `history`.

    When reading a snapshot, pass its last offset as `at_offset`, which is used instead of the records' own
    offsets.
    """
    for delta, record in enumerate(read_control_records(batch)):
        offset = batch.base_offset + delta if at_offset is None else at_offset
        if isinstance(record, voters_record.VotersRecord):
            history.voter_sets.add(offset, voter_set_of(record))
        elif isinstance(record, KRaftVersionRecord):
            history.kraft_versions.add(offset, record.kraft_version)


def recover_voters(
    static_voters: VoterSet, snapshot: EpochAndOffset | None, first_batch: bytes, batches: Iterable[BatchView]
) -> VoterHistory:
    """Rebuild the voter history from the latest snapshot's first batch and the log that follows it."""
    history = VoterHistory(static_voters)
    if snapshot is not None:
        for batch in read_batches(first_batch):
            apply_control_records(history, batch, at_offset=snapshot.offset - 1)
    for batch in batches:
        if batch.is_control and (snapshot is None or batch.base_offset >= snapshot.offset):
            apply_control_records(history, batch)
    return history


def _encode(record: Message) -> tuple[bytes, bytes]:
    value = bytearray()
    record.write(value, _VERSION)
    return control_key(_TYPES[type(record)]), bytes(value)


def _decode(key: bytes | None, value: bytes) -> Message:
    if key is None or len(key) < _KEY.size:
        raise InvalidBatch("A control record's key is missing or too short to identify its type")
    return control_record_class(_KEY.unpack_from(key)[1]).read(Reader(value), _VERSION)


def _voter_field(voter: Voter) -> voters_record.Voter:
    return voters_record.Voter(
        voter_id=voter.key.node_id,
        voter_directory_id=voter.key.directory_id,
        endpoints=[
            voters_record.Endpoint(name=name, host=address.host, port=address.port)
            for name, address in voter.endpoints.items()
        ],
        kraft_version_feature=voters_record.KRaftVersionFeature(
            min_supported_version=voter.kraft_versions.lowest,
            max_supported_version=voter.kraft_versions.highest,
        ),
    )


def _voter_of(field: voters_record.Voter) -> Voter:
    feature = field.kraft_version_feature
    return Voter(
        ReplicaKey(field.voter_id, Uuid(field.voter_directory_id)),
        {endpoint.name.upper(): Address(endpoint.host, endpoint.port) for endpoint in field.endpoints},
        VersionRange(feature.min_supported_version, feature.max_supported_version),
    )
