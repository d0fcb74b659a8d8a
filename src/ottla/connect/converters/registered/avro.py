"""A converter for Avro."""

import json
from dataclasses import replace
from typing import Any

from ottla.client.schemas.avro_plain import PlainAvro
from ottla.client.schemas.schema import ResolvedSchema, parsed
from ottla.connect.api.schema import Schema
from ottla.connect.converters.registered.avro_reading import DatumReaders, is_labelled
from ottla.connect.converters.registered.avro_schemas import AvroReader, AvroWriter
from ottla.connect.converters.registered.avro_writing import DatumWriters
from ottla.connect.converters.registered.base import Decoder, Encoder, NotInConnect, RegisteredConverter
from ottla.connect.converters.registered.defaults import with_defaults


class AvroConverter(RegisteredConverter):
    """Reads and writes Avro, keeping the schemas in a schema registry."""

    class_name = "io.confluent.connect.avro.AvroConverter"
    kind = "AVRO"

    def _text_of(self, schema: Schema) -> str:
        return avro_schema(schema).text

    def _encoder(self, registered: ResolvedSchema, schema: Schema | None) -> Encoder:
        return avro_encoder(registered, schema if self._encoder_validates() else None)

    def _encoder_validates(self) -> bool:
        # The latest version may have a different structure, so validation needs a separate pass.
        return not self.use_latest_version

    def _decoder(self, registered: ResolvedSchema) -> Decoder:
        root = parsed(registered).model
        decode = PlainAvro(root, is_labelled).decode
        values = DatumReaders()
        read = values.reader_of(root)

        try:
            schema = AvroReader(values.default_of).read(root)
        except NotInConnect:
            schema = None
        return lambda content: (schema, read(decode(content)))


def avro_schema(schema: Schema) -> ResolvedSchema:
    written = AvroWriter(_default_of).write(schema, is_root=True)
    return ResolvedSchema("AVRO", json.dumps(written, default=_latin_1))


def avro_encoder(schema: ResolvedSchema, origin: Schema | None) -> Encoder:
    """Return an encoder. `origin` is the Connect schema that `schema` was generated from, if any."""
    root = parsed(schema).model
    plain = PlainAvro(root, is_labelled)
    write = DatumWriters(plain.branch_names).writer_of(root, origin)
    return lambda value: plain.encode(write(value))


def _default_of(schema: Schema) -> Any:
    type_ = parsed(avro_schema(replace(schema, default=None))).model
    return DatumWriters().writer_of(type_)(with_defaults(schema.default, schema, schema.default))


def _latin_1(data: bytes) -> str:
    return data.decode("latin-1")
