"""Compression of record batches, with the same framing as Kafka's Java client.

gzip and zstd have their standard formats. snappy has the format of the xerial library: a header and blocks of
32 KiB, each with its length. A single block without a header, as librdkafka sends it, can be read too. lz4 is
a frame of independent blocks of 64 KiB without checksums. `cramjam` is imported on first use.
"""

from enum import IntEnum
from struct import Struct
from typing import Any

from ottla.protocol.records.invalid_record import InvalidRecord, UnsupportedCompression

DECOMPRESSED_MIN_CAP = 64 * 1024 * 1024
DECOMPRESSED_RATIO_CAP = 200
"""Limit for decompressed data: 64 MiB or 200 times the compressed size, whichever is larger."""

_XERIAL_MAGIC = b"\x82SNAPPY\x00"
_XERIAL_HEADER = _XERIAL_MAGIC + b"\x00\x00\x00\x01\x00\x00\x00\x01"
_XERIAL_BLOCK = 32 * 1024
_SIZE = Struct(">i")
_GZIP_DEFAULT, _LZ4_HIGH_MIN, _LZ4_HIGH_MAX = 6, 3, 12


class Codec(IntEnum):
    """Compression types with their ids in the batch attributes. Configurations use the lower-case names."""

    NONE = 0
    GZIP = 1
    SNAPPY = 2
    LZ4 = 3
    ZSTD = 4


DEFAULT_LEVELS = {Codec.GZIP: -1, Codec.LZ4: 9, Codec.ZSTD: 3}


def codec_of(attributes: int) -> Codec:
    """Return the compression type in the batch attributes. Raises UnsupportedCompression for unknown ids."""
    try:
        return Codec(attributes & 7)
    except ValueError:
        raise UnsupportedCompression(f"Unknown compression type id: {attributes & 7}") from None


def compress(codec: Codec, data: Any, level: int | None = None) -> Any:
    """Compress `data`. Levels and the default (None) are the same as in Kafka."""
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


def decompress(codec: Codec, data: bytes | memoryview) -> bytes | bytearray | memoryview:
    """Decompress `data`. Raises InvalidRecord if it is damaged or becomes too large."""
    if codec is Codec.NONE:
        return data
    import cramjam

    cap = max(DECOMPRESSED_MIN_CAP, DECOMPRESSED_RATIO_CAP * len(data))
    try:
        match codec:
            case Codec.GZIP:
                return _decompress(cramjam.gzip, data, cap)
            case Codec.ZSTD:
                return _decompress(cramjam.zstd, data, cap)
            case Codec.LZ4:
                return _decompress(cramjam.lz4, data, cap)
            case Codec.SNAPPY:
                return _decompress_snappy(cramjam, memoryview(data), cap)
    except cramjam.DecompressionError as damage:
        raise InvalidRecord(f"Failed to decompress record stream: {damage}") from None


def _decompress(codec: Any, data: Any, cap: int) -> memoryview:
    """Decompress into a buffer that grows as needed. The size in the frame header cannot be trusted."""
    room = min(cap, max(4096, 4 * len(data)))
    while True:
        content = bytearray(room)
        try:
            return memoryview(content)[: codec.decompress_into(data, content)]
        except Exception as error:
            # The library has only one exception type. This text means that the buffer was too small.
            if "write whole buffer" not in str(error):
                raise
        if room == cap:
            raise InvalidRecord(f"Records of {len(data)} bytes decompress to more than {cap} bytes")
        room = min(cap, 4 * room)


def _compress_xerial(cramjam: Any, data: Any) -> bytearray:
    out, view = bytearray(_XERIAL_HEADER), memoryview(data)
    for start in range(0, len(view), _XERIAL_BLOCK):
        block = cramjam.snappy.compress_raw(view[start : start + _XERIAL_BLOCK])
        out += _SIZE.pack(len(block))
        out += memoryview(block)
    return out


def _decompress_snappy(cramjam: Any, data: memoryview, cap: int) -> bytes | bytearray:
    if data[: len(_XERIAL_MAGIC)] != _XERIAL_MAGIC:
        return _snappy_block(cramjam, data, cap)
    out, at = bytearray(), len(_XERIAL_HEADER)
    while at < len(data):
        if at + _SIZE.size > len(data):
            raise InvalidRecord("Failed to decompress record stream: a snappy block is truncated")
        (size,) = _SIZE.unpack_from(data, at)
        at += _SIZE.size
        if size < 0 or at + size > len(data):
            raise InvalidRecord("Failed to decompress record stream: a snappy block is truncated")
        out += _snappy_block(cramjam, data[at : at + size], cap - len(out))
        at += size
    return out


def _snappy_block(cramjam: Any, block: memoryview, cap: int) -> bytes:
    # The block contains its decompressed size: check it before allocating memory.
    size = cramjam.snappy.decompress_raw_len(block)
    if size > cap:
        raise InvalidRecord(f"A snappy block decompresses to {size} bytes, more than the {cap} allowed")
    return bytes(cramjam.snappy.decompress_raw(block))
