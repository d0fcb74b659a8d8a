"""Writes Avro object container files, using the same schemas as `AvroConverter`."""

import bz2
import zlib
from collections.abc import Callable, Hashable, Sequence
from hashlib import blake2b
from io import BytesIO
from typing import Any, Final

from cramjam import snappy
from fastavro import schemaless_writer

from ottla.client.schemas.avro_plain import with_length
from ottla.client.serdes.invalid_data import InvalidData
from ottla.connect import DataError, Schema, Type
from ottla.connect.converters.registered.avro import avro_encoder, avro_schema
from ottla.connect.converters.registered.base import Encoder
from ottla.connect.values.schema_cache import SchemaCache

_CACHED_SCHEMAS_MAX: Final = 1_000
_BLOCK_ROWS: Final = 1_000
_NULL_BRANCH: Final = b"\x00"
_SECOND_BRANCH: Final = b"\x02"
_CODECS: Final[dict[str, Callable[[bytes], bytes]]] = {
    "null": bytes,
    "deflate": lambda data: zlib.compress(data, wbits=-zlib.MAX_WBITS),
    "snappy": lambda data: bytes(snappy.compress_raw(data)) + zlib.crc32(data).to_bytes(4),
    "bzip2": bz2.compress,
}


class Avro:
    """The Avro file format. Each row is a pair of the schema text and an encoded value or None.

    We write the container ourselves, because fastavro's file writer can't take values that are already
    encoded.
    """

    extension = ".avro"
    needs_schema = True

    def __init__(self, codec: str) -> None:
        self._codec = codec
        self._encoders = SchemaCache(_encoder, _CACHED_SCHEMAS_MAX)

    def rows(self, schema: Schema | None, values: Sequence[Any]) -> tuple[Hashable, Sequence[Any]]:
        if schema is None:
            raise DataError(
                "Avro needs a schema. Use a converter with schemas, or JsonFormat in format.class."
            )
        try:
            text, encode = self._encoders.get(schema)
            is_union = text.startswith("[")  # it has its own branch for null
            return text, [
                (text, encode(value) if is_union or value is not None else None) for value in values
            ]
        except (InvalidData, RecursionError):
            raise DataError("Avro has no type for a field, or a value does not fit its type.") from None

    def content(self, parts: Sequence[Sequence[tuple[str, bytes | None]]]) -> bytes:
        schema, _ = parts[0][0]
        rows = [value for part in parts for _, value in part]
        values = [value for value in rows if value is not None]
        if len(values) < len(rows):
            schema = f'["null", {schema}]'
            values = [_NULL_BRANCH if value is None else _SECOND_BRANCH + value for value in rows]
        marker = blake2b(b"".join(values), digest_size=16).digest()  # no value can contain its own hash

        output = BytesIO()
        output.write(b"Obj\x01")
        metadata = {"avro.schema": schema, "avro.codec": self._codec}
        schemaless_writer(output, {"type": "map", "values": "string"}, metadata)
        output.write(marker)

        for start in range(0, len(values), _BLOCK_ROWS):
            block = values[start : start + _BLOCK_ROWS]
            schemaless_writer(output, "long", len(block))
            output.write(with_length(_CODECS[self._codec](b"".join(block))) + marker)
        return output.getvalue()


def _encoder(schema: Schema) -> tuple[str, Encoder]:
    written = avro_schema(schema)
    encode = avro_encoder(written, schema)
    return written.text, (lambda value: with_length(encode(value))) if schema.type is Type.BYTES else encode
