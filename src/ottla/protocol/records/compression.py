"""Record batch compression, with the same framing as Kafka's Java client.

gzip and zstd use their standard formats. snappy uses the xerial library's format: a header, followed by
length-prefixed 32 KiB blocks. We can also read a single block without a header, which is what librdkafka
sends. lz4 uses a frame of independent 64 KiB blocks without checksums. `cramjam` is imported on first use.
"""

from collections.abc import Iterator
from enum import IntEnum
from struct import Struct
from typing import Any

from ottla.protocol.records.invalid_record import InvalidRecord, UnsupportedCompression
from ottla.protocol.records.work import BYTES_PER_STEP, WorkBudget, WorkBudgetExceeded

DECOMPRESSED_MIN_CAP = 64 * 1024 * 1024
DECOMPRESSED_RATIO_CAP = 200
"""Decompressed data is limited to 64 MiB or 200 times the compressed size, whichever is larger."""

_DECOMPRESSION_INPUT_BYTES_PER_STEP = 16
"""The number of compressed bytes that count as one step of work (see `work.py`).

Compressed data can consist of tiny blocks, each of which costs as much as a record.
"""
_XERIAL_MAGIC = b"\x82SNAPPY\x00"
_XERIAL_HEADER = _XERIAL_MAGIC + b"\x00\x00\x00\x01\x00\x00\x00\x01"
_XERIAL_BLOCK = 32 * 1024
_SIZE = Struct(">i")
_BUFFER_BYTES_MIN = 20 * 1024
_SPARE_BYTES_MAX = 8 * 1024 * 1024
_spare_buffers: list[bytearray] = []
"""The most recently used buffer, kept because allocating costs more than decompressing. A thread pops the
buffer before using it, so that threads never share a buffer."""
_GZIP_DEFAULT = 6
_LZ4_HIGH_MIN = 3
_LZ4_HIGH_MAX = 12


class Codec(IntEnum):
    """The compression types, by their ids in the batch attributes. Settings use the lower-case names."""

    NONE = 0
    GZIP = 1
    SNAPPY = 2
    LZ4 = 3
    ZSTD = 4


DEFAULT_LEVELS = {Codec.GZIP: -1, Codec.LZ4: 9, Codec.ZSTD: 3}


_CODECS = {int(codec): codec for codec in Codec}  # a lookup is several times faster than `Codec(…)`


def codec_of(attributes: int) -> Codec:
    """Return the compression type in the batch attributes. Raises UnsupportedCompression for unknown ids."""
    try:
        return _CODECS[attributes & 7]
    except KeyError:
        raise UnsupportedCompression(f"Unknown compression type id: {attributes & 7}") from None


def compress(codec: Codec, data: Any, level: int | None = None) -> Any:
    """Compress `data`. The levels, including the default (None), mean the same as in Kafka."""
    if codec is Codec.NONE:
        return data
    import cramjam

    level = DEFAULT_LEVELS.get(codec, 0) if level is None else level
    match codec:
        case Codec.GZIP:
            return cramjam.gzip.compress(data, level=_GZIP_DEFAULT if level < 0 else level)
        case Codec.ZSTD:
            return cramjam.zstd.compress(data, level=level)
        case Codec.SNAPPY:
            return _compress_xerial(cramjam, data)
        case Codec.LZ4:
            # Kafka uses the fast compressor at the default level, and the slower, better one at all others.
            dense = min(max(level, _LZ4_HIGH_MIN), _LZ4_HIGH_MAX)
            frame = cramjam.lz4.Compressor(
                level=0 if level == DEFAULT_LEVELS[codec] else dense,
                content_checksum=False,
                block_linked=False,
            )
            frame.compress(bytes(data))
            return frame.finish()


def decompress(
    codec: Codec, data: bytes | memoryview, allowance: WorkBudget | None = None
) -> bytes | bytearray | memoryview:
    """Decompress `data`.

    Raises InvalidRecord if the data is corrupt or too large, and WorkBudgetExceeded if the budget runs out.
    """
    if codec is Codec.NONE:
        return data

    cap = max(DECOMPRESSED_MIN_CAP, DECOMPRESSED_RATIO_CAP * len(data))
    allowed = cap
    if allowance is not None:
        allowance.spend(len(data) // _DECOMPRESSION_INPUT_BYTES_PER_STEP)
        allowed = min(cap, allowance.steps * BYTES_PER_STEP)

    content = _decompress_up_to(codec, data, allowed)
    if content is None and allowed == cap:
        raise InvalidRecord(f"Records of {len(data)} bytes decompress to more than {cap} bytes")
    if content is None:
        raise WorkBudgetExceeded

    if allowance is not None:
        allowance.spend(len(content) // BYTES_PER_STEP)
    return content


def _decompress_up_to(codec: Codec, data: bytes | memoryview, cap: int) -> bytes | bytearray | None:
    """Return the decompressed data, or None if it would exceed `cap` bytes."""
    import cramjam

    try:
        match codec:
            case Codec.GZIP:
                return _decompress(cramjam.gzip, data, cap)
            case Codec.ZSTD:
                return _decompress(cramjam.zstd, data, cap)
            case Codec.LZ4:
                return _decompress(cramjam.lz4, data, cap)
            case _:
                return _decompress_snappy(cramjam, memoryview(data), cap)
    except cramjam.DecompressionError as error:
        raise InvalidRecord(f"Failed to decompress record stream: {error}") from None


def _decompress(codec: Any, data: Any, cap: int) -> bytes | None:
    """Decompress into a buffer that grows as needed. The size in the frame header cannot be trusted."""
    try:
        buffer = _spare_buffers.pop()
    except IndexError:
        buffer = bytearray(_BUFFER_BYTES_MIN)
    try:
        while True:
            room = memoryview(buffer)[:cap]
            try:
                return bytes(room[: codec.decompress_into(data, room)])
            except Exception as error:
                # The library has only one exception type. This message means that the buffer was too small.
                if "write whole buffer" not in str(error):
                    raise
            if len(room) == cap:
                return None
            buffer = bytearray(min(cap, 4 * max(len(room), len(data))))
    finally:
        if len(buffer) <= _SPARE_BYTES_MAX and not _spare_buffers:
            _spare_buffers.append(buffer)


def _compress_xerial(cramjam: Any, data: Any) -> bytearray:
    out = bytearray(_XERIAL_HEADER)
    view = memoryview(data)
    for start in range(0, len(view), _XERIAL_BLOCK):
        block = cramjam.snappy.compress_raw(view[start : start + _XERIAL_BLOCK])
        out += _SIZE.pack(len(block))
        out += memoryview(block)
    return out


def _decompress_snappy(cramjam: Any, data: memoryview, cap: int) -> bytearray | None:
    out = bytearray()
    for block in _snappy_blocks(data):
        # Each block declares its decompressed size, so check that before allocating any memory.
        if len(out) + cramjam.snappy.decompress_raw_len(block) > cap:
            return None
        out += memoryview(cramjam.snappy.decompress_raw(block))
    return out


def _snappy_blocks(data: memoryview) -> Iterator[memoryview]:
    if data[: len(_XERIAL_MAGIC)] != _XERIAL_MAGIC:
        yield data
        return

    position = len(_XERIAL_HEADER)
    while position < len(data):
        start = position + _SIZE.size
        position = start + int.from_bytes(data[position:start], "big")
        if position > len(data):
            raise InvalidRecord("Failed to decompress record stream: a snappy block is truncated")
        yield data[start:position]
