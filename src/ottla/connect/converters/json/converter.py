"""A converter for JSON."""

from decimal import Decimal
from typing import Any, Final, Literal

import msgspec

from ottla.config.config_exception import ConfigException
from ottla.config.settings import setting
from ottla.connect.api.converter import Converter
from ottla.connect.api.errors import DataError
from ottla.connect.api.schema import Schema
from ottla.connect.converters.json.reading import ALLOWANCE, Reader, Rules, read_schemaless, reader_of
from ottla.connect.converters.json.schemas import read_schema, write_schema
from ottla.connect.converters.json.syntax import read_json, write_json
from ottla.connect.converters.json.writing import Writer, Writers
from ottla.connect.values.invalid_value import TOO_DEEP
from ottla.connect.values.schema_cache import SchemaCache

_CACHED_BYTES_MAX: Final = 2 * 1024 * 1024


class _Envelope(msgspec.Struct, forbid_unknown_fields=True):
    schema: msgspec.Raw
    payload: Any


_decode_envelope: Final = msgspec.json.Decoder(_Envelope, float_hook=Decimal).decode


class JsonConverter(Converter):
    """Reads and writes JSON, either plain or wrapped in an envelope that carries its schema."""

    class_name = "org.apache.kafka.connect.json.JsonConverter"

    converter_type: Literal["key", "value", "header"] = setting(default="value", importance="LOW")
    """Whether this instance converts keys, values or headers. The worker sets this automatically."""
    schemas_enable: bool = setting(default=True, importance="HIGH")
    """Whether to wrap each value in a `{"schema": ..., "payload": ...}` envelope. Use `false` for plain
    JSON."""
    schemas_cache_size: int = setting(default=1000, type="INT", importance="HIGH")
    """The maximum number of cached schemas."""
    schema_content: str | None = setting(default=None, importance="HIGH")
    """A fixed schema, as JSON, for reading values that lack an envelope. Only applies with
    `schemas.enable=true`."""
    decimal_format: Literal["BASE64", "NUMERIC"] = setting(default="BASE64", importance="LOW")
    """How to write a Decimal that has a schema: as its unscaled bytes in Base64, or as a JSON number."""
    replace_null_with_default: bool | None = setting(default=None, importance="LOW")
    """Whether a null gets its schema's default. If unset, only an optional field keeps its null."""

    def __post_init__(self) -> None:
        self._writers = Writers(self.replace_null_with_default, self.decimal_format == "NUMERIC")
        self._compiled = SchemaCache(self._compile, self.schemas_cache_size)
        self._schemaless = self._compile(None)
        self._readers: dict[bytes, tuple[Schema | None, Reader]] = {}
        self._cached_bytes = 0
        self._rules = Rules(self.replace_null_with_default)

        try:
            self._fixed = self._reader(self.schema_content.encode()) if self.schema_content else None
        except (DataError, RecursionError, UnicodeError) as error:
            raise ConfigException(
                f"Failed to parse schema in converter config schema.content: {error}"
            ) from None

    def use_exact_numbers(self) -> None:
        self._rules.fractions = Decimal

    def serialize(self, topic: str, schema: Schema | None, value: Any) -> bytes | None:
        if value is None and schema is None:
            return None
        try:
            head, write = self._schemaless if schema is None else self._compiled.get(schema)
            payload = write_json(write(value))
        except RecursionError:
            raise DataError(TOO_DEEP) from None
        return b"%b%b}" % (head, payload) if head else payload

    def deserialize(self, topic: str, data: bytes | None) -> tuple[Schema | None, Any]:
        if data is None:
            return None, None

        try:
            if not self.schemas_enable:
                fractions = self._rules.fractions
                return None, read_schemaless(read_json(data, fractions), fractions)
            self._rules.allowance = ALLOWANCE + 4 * len(data)
            (schema, read), payload = (
                (self._fixed, read_json(data, Decimal)) if self._fixed else self._open(data)
            )
            return schema, read(payload)
        except RecursionError:
            raise DataError(TOO_DEEP) from None

    def _compile(self, schema: Schema | None) -> tuple[bytes, Writer]:
        """Return the serialized envelope up to the payload, and a function that writes the payload."""
        if not self.schemas_enable:
            return b"", self._writers.of(schema)
        head = b'{"schema":%b,"payload":' % write_json(write_schema(schema, self._writers))
        return head, self._writers.of(schema)

    def _open(self, data: bytes) -> tuple[tuple[Schema | None, Reader], Any]:
        """Parse an envelope into its schema, the reader for that schema, and its payload."""
        try:
            envelope = _decode_envelope(data)
        except (ValueError, ArithmeticError, msgspec.DecodeError):
            tree = read_json(data, Decimal)
        else:
            return self._reader(bytes(envelope.schema)), envelope.payload

        if not isinstance(tree, dict) or tree.keys() != {"schema", "payload"}:
            prefix = f"{self.converter_type}.converter"
            raise DataError(
                'JsonConverter with schemas.enable requires "schema" and "payload" fields and may not '
                "contain additional fields. If you are trying to deserialize plain JSON data, set "
                "schemas.enable=false in your converter configuration. Give the connector both "
                f"{prefix}={self.class_name} and {prefix}.schemas.enable=false: the second has no effect "
                "without the first."
            )
        return self._with_reader(tree["schema"]), tree["payload"]

    def _reader(self, text: bytes) -> tuple[Schema | None, Reader]:
        entry = self._readers.get(text)
        if entry is None:
            if len(self._readers) >= self.schemas_cache_size or self._cached_bytes > _CACHED_BYTES_MAX:
                self._readers.clear()
                self._cached_bytes = 0
            allowance = self._rules.allowance
            entry = self._readers[text] = self._with_reader(read_json(text, Decimal))
            self._cached_bytes += len(text) + allowance - self._rules.allowance
        return entry

    def _with_reader(self, tree: Any) -> tuple[Schema | None, Reader]:
        schema = read_schema(tree, self._rules)
        return schema, reader_of(schema, self._rules)
