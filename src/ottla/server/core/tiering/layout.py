"""The objects that make up a remote segment, in the layout of Aiven's plug-in for Apache Kafka.

`.log` stores the segment in chunks, `.indexes` stores its indexes, and `.rsm-manifest` records where each
part is. If encryption is enabled, each chunk and index is encrypted separately. Ottla appends checksums to
`.indexes`: a CRC-32C for each stored chunk, followed by a CRC-32C of all the preceding bytes in that object.
The plug-in ignores these checksums.
"""

from collections.abc import Mapping, Sequence
from struct import Struct
from typing import Annotated, Final, Literal, NamedTuple

import msgspec

from ottla.protocol.records.crc32c import crc32c
from ottla.protocol.records.invalid_record import CorruptBatch
from ottla.protocol.uuid import format_uuid
from ottla.server.core.log.files.segment_files import file_name
from ottla.server.core.tiering.records import RemoteSegmentMetadata

LOG: Final = ".log"
INDEXES: Final = ".indexes"
MANIFEST: Final = ".rsm-manifest"
OWNER: Final = "owner"
"""The object that identifies the only cluster or backup that is allowed to modify the store."""
BLOCK_BYTES: Final = 1024 * 1024
"""The target download size, rounded to whole chunks."""
_CHECKSUM: Final = Struct(">I")
_Size = Annotated[int, msgspec.Meta(ge=0)]


class CorruptRemoteSegment(CorruptBatch):
    """A remote segment's object or metadata record is missing or corrupt. The message says which."""


class UndecryptableCopy(CorruptRemoteSegment):
    """The reader doesn't have the key pair to decrypt a remote segment. The segment may be intact."""


class Indexes(NamedTuple):
    """The contents of a segment's auxiliary files. `transaction` is empty if there were no aborts."""

    offset: bytes
    timestamp: bytes
    producer_snapshot: bytes
    leader_epoch: bytes
    transaction: bytes


class _Chunks(msgspec.Struct, rename="camel"):
    type: Literal["fixed"]
    original_chunk_size: Annotated[int, msgspec.Meta(gt=0)]
    original_file_size: _Size
    transformed_chunk_size: _Size
    final_transformed_chunk_size: _Size


class _Range(msgspec.Struct):
    position: _Size
    size: _Size


class _IndexRanges(msgspec.Struct, rename="camel"):
    offset: _Range
    timestamp: _Range
    producer_snapshot: _Range
    leader_epoch: _Range
    transaction: _Range | None


class WrappedKey(msgspec.Struct, rename="camel"):
    """A remote segment's data key (`KEY_PAIR_ID:BASE64`), and the associated data for its ciphertexts."""

    data_key: str
    aad: bytes


class Manifest(msgspec.Struct, rename="camel", omit_defaults=True):
    """The contents of a `.rsm-manifest` object."""

    version: Literal["1"]
    chunk_index: _Chunks
    segment_indexes: _IndexRanges
    compression: Literal[False]
    encryption: WrappedKey | None = None
    remote_log_segment_metadata: Mapping[str, object] | None = None

    @property
    def chunk_count(self) -> int:
        return -(-self.chunk_index.original_file_size // self.chunk_index.original_chunk_size)

    @property
    def block_bytes(self) -> int:
        """The number of segment bytes in each block, except the last."""
        return self._chunks_per_block * self.chunk_index.original_chunk_size

    @property
    def block_count(self) -> int:
        return -(-self.chunk_count // self._chunks_per_block)

    def chunks_of(self, block: int) -> dict[int, range]:
        """Return the byte range in `.log` for each of a block's chunks, keyed by chunk number."""
        size = self.chunk_index.transformed_chunk_size
        end = (self.chunk_count - 1) * size + self.chunk_index.final_transformed_chunk_size
        numbers = range(self.chunk_count)[block * self._chunks_per_block :][: self._chunks_per_block]
        return {number: range(number * size, min((number + 1) * size, end)) for number in numbers}

    @property
    def _chunks_per_block(self) -> int:
        return max(1, BLOCK_BYTES // self.chunk_index.original_chunk_size)


def object_key(prefix: str, copy: RemoteSegmentMetadata, suffix: str) -> str:
    topic, topic_id, index = copy.partition
    name = file_name(copy.base_offset, f"-{format_uuid(copy.id)}{suffix}")
    return f"{prefix}{topic}-{format_uuid(topic_id)}/{index}/{name}"


def new_manifest(
    copy: RemoteSegmentMetadata, stored: Indexes, chunk_bytes: int, overhead: int, key: WrappedKey | None
) -> Manifest:
    """Build the manifest for a remote segment.

    `stored` holds the segment's indexes in their stored form, and `overhead` is the number of bytes that
    encryption adds to each chunk.
    """
    ranges = [_Range(sum(map(len, stored[:count])), len(index)) for count, index in enumerate(stored)]
    offset, timestamp, snapshot, epochs, aborts = ranges
    last_bytes = (copy.size - 1) % chunk_bytes + 1 + overhead if copy.size else 0
    topic, topic_id, index = copy.partition
    partition = {"topicId": format_uuid(topic_id), "topicPartition": {"topic": topic, "partition": index}}

    return Manifest(
        version="1",
        chunk_index=_Chunks("fixed", chunk_bytes, copy.size, chunk_bytes + overhead, last_bytes),
        segment_indexes=_IndexRanges(offset, timestamp, snapshot, epochs, aborts if aborts.size else None),
        compression=False,
        encryption=key,
        remote_log_segment_metadata={
            "remoteLogSegmentId": {"topicIdPartition": partition, "id": format_uuid(copy.id)},
            "startOffset": copy.base_offset,
            "endOffset": copy.end_offset - 1,
            "maxTimestampMs": copy.max_timestamp,
            "segmentLeaderEpochs": {str(epoch): offset for epoch, offset in copy.epochs},
            "txnIdxEmpty": not copy.has_aborts,
        },
    )


def decode_manifest(content: bytes, copy: RemoteSegmentMetadata) -> Manifest:
    """Parse a remote segment's manifest.

    Raises ValueError if the manifest is corrupt, belongs to a different segment, or describes compressed
    chunks.
    """
    try:
        manifest = msgspec.json.decode(content, type=Manifest)
    except msgspec.DecodeError as error:
        raise ValueError(str(error)) from None

    if manifest.chunk_index.original_file_size != copy.size:
        raise ValueError(f"its segment should be {copy.size} bytes long")
    return manifest


def encode_indexes(stored: Indexes, chunk_checksums: Sequence[int]) -> bytes:
    content = b"".join([*stored, *map(_CHECKSUM.pack, chunk_checksums)])
    return content + _CHECKSUM.pack(crc32c(content))


def decode_indexes(content: bytes, manifest: Manifest) -> tuple[Indexes, list[int]]:
    """Return the stored indexes and the chunk checksums, if there are any. Raises ValueError."""
    parts = []
    end = 0
    for index_range in msgspec.structs.astuple(manifest.segment_indexes):
        if index_range is not None and index_range.position != end:
            raise ValueError("its index positions don't match the manifest")
        size = 0 if index_range is None else index_range.size
        parts.append(content[end : end + size])
        end += size

    if len(content) == end:
        return Indexes(*parts), []
    if len(content) != end + _CHECKSUM.size * (manifest.chunk_count + 1):
        raise ValueError("its size doesn't match the manifest")

    *checksums, stored_checksum = (checksum for (checksum,) in _CHECKSUM.iter_unpack(content[end:]))
    if stored_checksum != crc32c(memoryview(content)[: -_CHECKSUM.size]):
        raise ValueError("its checksum is wrong")
    return Indexes(*parts), checksums
