"""Loads a metadata image from a snapshot or from a metadata log segment."""

from ottla.cli.clients.log_line import log
from ottla.cli.kafka.dump_log.segment_file import SegmentFile
from ottla.protocol.config_resource import ConfigResourceType
from ottla.protocol.records.control import ControlType, control_type
from ottla.protocol.records.records import records
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.config_record import ConfigRecord
from ottla.protocol.wire.messages.no_op_record import NoOpRecord
from ottla.protocol.wire.metadata_records import decode_metadata_record
from ottla.server.config.definitions import CLIENT_METRICS, GROUP, TOPIC
from ottla.server.core.metadata.configs import resource_of
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.core.metadata.loader import MetadataLoader

_LOGGER = "org.apache.kafka.metadata.util.SnapshotFileReader"
_UNLIMITED = 1 << 63
_KNOWN = {
    ConfigResourceType.TOPIC: TOPIC,
    ConfigResourceType.GROUP: GROUP,
    ConfigResourceType.CLIENT_METRICS: CLIENT_METRICS,
}
"""The known configuration keys for each resource type. Kafka ignores unknown keys, except on brokers."""


def read_image(path: str) -> MetadataImage:
    """Build the metadata image from the records in a file.

    Raises:
        JavaException: If the file can't be read.
        ReplayError: If a record is invalid.
    """
    file = SegmentFile(path, _UNLIMITED)
    loader = MetadataLoader()
    for position, header in file.batches():
        batch_records = list(records(file.buffer, position, header))
        if header.is_control:
            for record in batch_records:
                kind = control_type(record)
                if kind is not ControlType.LEADER_CHANGE:
                    text = f"Ignoring control record with type {kind.name} at offset {record.offset}"
                    log("ERROR", text, _LOGGER)
            continue

        messages = [decode_metadata_record(record.value or b"")[0] for record in batch_records]
        messages = [_without_unknown_key(message) for message in messages]
        loader.load_batch(messages, header.base_offset, header.leader_epoch, header.max_timestamp)

    loader.publish()
    return loader.image


def _without_unknown_key(record: Message) -> Message:
    if isinstance(record, ConfigRecord):
        known = _KNOWN.get(resource_of(record).type)
        if known is not None and record.name not in known:
            return NoOpRecord()
    return record
