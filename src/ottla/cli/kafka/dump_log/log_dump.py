"""Prints the batches and records in log segments and metadata snapshots."""

import re
import sys
from dataclasses import dataclass, field
from pathlib import PurePath

from ottla.cli.java.exceptions import JavaException
from ottla.cli.kafka.dump_log.parsers import Parser
from ottla.cli.kafka.dump_log.segment_file import SegmentFile
from ottla.cli.tool_formats.record_json.message_json import format_json, message_json
from ottla.protocol.records.batch import (
    LOG_APPEND_TIME,
    MAGIC,
    NO_SEQUENCE,
    BatchHeader,
    add_to_sequence,
    validate,
)
from ottla.protocol.records.compression import Codec, codec_of
from ottla.protocol.records.control import ControlType, control_type
from ottla.protocol.records.invalid_record import CorruptBatch, InvalidRecord, UnsupportedCompression
from ottla.protocol.records.legacy import inner_checksums
from ottla.protocol.records.records import Record, records
from ottla.protocol.wire.catalogue import control_record_class
from ottla.protocol.wire.primitives import Reader

BYTES_MAX = 2_147_483_647
_BOOTSTRAP = "bootstrap.checkpoint"
_SNAPSHOT = re.compile(r"(\d{20})-(\d{10})\.checkpoint")
_NUMBER = re.compile(r"[+-]?[0-9]+")
_CONTROL_NAMES = {
    ControlType.LEADER_CHANGE: " LeaderChange: ",
    ControlType.SNAPSHOT_HEADER: " SnapshotHeader ",
    ControlType.SNAPSHOT_FOOTER: " SnapshotFooter ",
    ControlType.KRAFT_VERSION: " KRaftVersion ",
    ControlType.KRAFT_VOTERS: " KRaftVoters ",
}


@dataclass(frozen=True, slots=True)
class LogDump:
    """Prints log files, noting any gaps in their offsets.

    For each file, `gaps` maps the offset before a gap to the offset after it.
    """

    deep: bool
    print_data: bool
    skip_metadata: bool
    max_bytes: int
    parser: Parser
    gaps: dict[str, dict[int, int]] = field(default_factory=dict)

    def dump(self, path: str) -> None:
        """Print a log file, raising JavaException if it can't be read or decoded."""
        sys.stdout.write(_headline(PurePath(path).name))
        file = SegmentFile(path, self.max_bytes)

        valid_bytes = 0
        last_offset = -1
        for position, header in file.batches():
            sys.stdout.write(_batch_line(file, position, header))
            if self.deep:
                last_offset = self._print_records(file, position, header, last_offset, path)
            valid_bytes = position + header.size

        if valid_bytes < file.size and self.max_bytes == BYTES_MAX:
            rest = file.size - valid_bytes
            sys.stdout.write(f"Found {rest} invalid bytes at the end of {PurePath(path).name}\n")

    def _print_records(
        self, file: SegmentFile, position: int, header: BatchHeader, last: int, path: str
    ) -> int:
        try:
            checksums = iter(() if header.magic == MAGIC else inner_checksums(file.buffer, position))
            for record in records(file.buffer, position, header):
                if record.offset != last + 1:
                    self.gaps.setdefault(path, {})[last] = record.offset
                last = record.offset
                self._print_record(header, record, next(checksums, None))
        except (InvalidRecord, CorruptBatch, UnsupportedCompression) as error:
            raise JavaException(str(error), "org.apache.kafka.common.InvalidRecordException") from None
        return last

    def _print_record(self, header: BatchHeader, record: Record, checksum: tuple[int, bool] | None) -> None:
        # Print the metadata first, so that it still appears if the contents can't be parsed.
        sys.stdout.write("" if self.skip_metadata else _metadata(header, record, checksum))
        if self.print_data and not header.is_control:
            key, value = self.parser(record)
            parts = [f"key: {key}"] if key is not None else []
            parts += [f"payload: {value}"] if value is not None else []
            if parts:
                sys.stdout.write(("| " if self.skip_metadata else " ") + " ".join(parts))
        sys.stdout.write("\n")


def _headline(name: str) -> str:
    if name.endswith(".log"):
        return f"Log starting offset: {base_offset_of(name)}\n"
    if name == _BOOTSTRAP:
        return "KRaft bootstrap snapshot\n"

    match = _SNAPSHOT.match(name)
    if match is None:
        raise JavaException("No value present", "java.util.NoSuchElementException")
    return f"Snapshot end offset: {int(match[1])}, epoch: {int(match[2])}\n"


def base_offset_of(name: str) -> int:
    """Parse the base offset from a segment's file name, raising JavaException if it isn't a number."""
    stem = name.split(".")[0]
    if not _NUMBER.fullmatch(stem):
        raise JavaException(f'For input string: "{stem}"', "java.lang.NumberFormatException")
    return int(stem)


def _batch_line(file: SegmentFile, position: int, header: BatchHeader) -> str:
    start = _format_2_fields(header) if header.magic == MAGIC else f"offset: {header.last_offset} "
    return (
        f"{start}position: {position} {_time_name(header)}: {header.max_timestamp} size: {header.size} "
        f"magic: {header.magic} compresscodec: {_codec(header)} crc: {header.crc} "
        f"isvalid: {_flag(_is_valid(file, position, header))}\n"
    )


def _format_2_fields(header: BatchHeader) -> str:
    horizon = header.delete_horizon
    return (
        f"baseOffset: {header.base_offset} lastOffset: {header.last_offset} count: {header.record_count} "
        f"baseSequence: {header.base_sequence} lastSequence: {header.last_sequence} "
        f"producerId: {header.producer_id} producerEpoch: {header.producer_epoch} "
        f"partitionLeaderEpoch: {header.leader_epoch} isTransactional: {_flag(header.is_transactional)} "
        f"isControl: {_flag(header.is_control)} "
        f"deleteHorizonMs: {'OptionalLong.empty' if horizon is None else f'OptionalLong[{horizon}]'} "
    )


def _metadata(header: BatchHeader, record: Record, checksum: tuple[int, bool] | None) -> str:
    """Format a record's metadata. Only records in the legacy formats have a `checksum`."""
    line = (
        f"| offset: {record.offset} {_time_name(header)}: {record.timestamp} keySize: {_size(record.key)} "
        f"valueSize: {_size(record.value)}"
    )
    if checksum is not None:
        return f"{line} isValid: {_flag(checksum[1])} crc: {checksum[0]}"

    sequence = header.base_sequence
    if sequence != NO_SEQUENCE:
        sequence = add_to_sequence(sequence, record.offset - header.base_offset)
    names = ",".join(name for name, _ in record.headers)
    line += f" sequence: {sequence} headerKeys: [{names}]"
    return line + _control_text(record) if header.is_control else line


def _is_valid(file: SegmentFile, position: int, header: BatchHeader) -> bool:
    try:
        validate(file.buffer, position, header)
    except CorruptBatch:
        return False
    return True


def _codec(header: BatchHeader) -> str:
    try:
        codec: Codec = codec_of(header.attributes)
    except UnsupportedCompression as error:
        raise JavaException(str(error), "java.lang.IllegalArgumentException") from None
    return codec.name.lower()


def _time_name(header: BatchHeader) -> str:
    if header.magic == 0:
        return "NoTimestampType"
    return "LogAppendTime" if header.timestamp_type == LOG_APPEND_TIME else "CreateTime"


def _size(data: bytes | None) -> int:
    return -1 if data is None else len(data)


def _flag(value: bool) -> str:
    return "true" if value else "false"


def _control_text(record: Record) -> str:
    """Format a control record's details, which are printed after its metadata.

    Raises InvalidRecord or ProtocolError if the record is malformed.
    """
    kind = control_type(record)
    value = record.value or b""
    if kind in (ControlType.ABORT, ControlType.COMMIT):
        coordinator_epoch = int.from_bytes(value[2:6], "big", signed=True)
        return f" endTxnMarker: {kind.name} coordinatorEpoch: {coordinator_epoch}"

    name = _CONTROL_NAMES.get(kind)
    if name is None:
        type_id = int.from_bytes((record.key or b"")[2:4], "big", signed=True)
        return f" controlType: {kind.name}({type_id})"

    message = control_record_class(kind).read(Reader(value), 0)
    return name + format_json(message_json(message, 0))
