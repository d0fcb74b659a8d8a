"""The Avro serde, which keeps its schemas in a schema registry."""

import math
from collections.abc import Sequence
from datetime import date, datetime, time
from io import BytesIO
from typing import Any, Final, TypeVar

from fastavro import parse_schema, schemaless_reader, schemaless_writer
from fastavro.validation import ValidationError, validate
from msgspec import convert, to_builtins

from ottla.client.schemas.avro_defaults import convert_defaults
from ottla.client.schemas.avro_models import dump_models, load_models
from ottla.client.schemas.avro_objects import NamedTypes, from_datum, to_datum, without_names
from ottla.client.schemas.avro_plain import plain_avro, with_length, without_length
from ottla.client.schemas.avro_references import inline_references, with_references
from ottla.client.schemas.registered import RegisteredSerde, SubjectStrategy
from ottla.client.schemas.registry import SchemaRegistry
from ottla.client.schemas.schema import ResolvedSchema, parsed
from ottla.client.serdes.invalid_data import InvalidData
from ottla.client.serdes.json_serdes import PydanticJson, check_class, has_pydantic_model
from ottla.client.serdes.pydantic_dataclasses import reject_pydantic_dataclasses
from ottla.client.serdes.round_trip import Tolerance, check_round_trip, field_names, from_msgspec, is_equal
from ottla.client.serdes.serde import FORMAT_NAMES
from ottla.client.serdes.subclasses import reject_undeclared_fields

T = TypeVar("T")
_FLOAT_PRECISION: Final = 2**-23
_FLOAT_MIN: Final = 2**-149


class Avro(RegisteredSerde[T]):
    """An Avro serde for `type_`: a dataclass, a `msgspec` struct, a pydantic model or `dict`.

    Records that were written with another version of the schema are converted to this serde's version. In a
    union, an object is written as the record type that is named after its class. A value is rejected if
    encoding it would change it, although `float` and time types with millisecond precision may round. A
    pydantic model is written as the result of its `model_dump()`.

    Java: Confluent's `KafkaAvroSerializer`.
    """

    def __init__(
        self,
        registry: SchemaRegistry,
        schema: str,
        type_: type[T],
        *,
        references: Sequence[str] = (),
        subject_strategy: SubjectStrategy = "topic",
        id_in_header: bool = False,
    ) -> None:
        """Create a serde for `schema`, which is an Avro schema as a JSON string.

        `references` are the schemas of the types that `schema` uses but does not define.

        Each reference is registered under its full name. Raises ValueError for an invalid schema.
        """
        own = with_references(schema, references)
        super().__init__(registry, own, parsed(own).name, subject_strategy, id_in_header)

        whole = inline_references(own)
        self._type = type_
        self._models = PydanticJson(type_) if has_pydantic_model(type_) else None
        if self._models is None:
            reject_pydantic_dataclasses(type_)

        schemas: dict[str, Any] = {}
        self._parsed = parse_schema(whole, schemas)
        self._named = NamedTypes(schemas)
        self._needs_names = _has_union_of_records(self._parsed, schemas)

        named: dict[str, Any] = {}
        self._envelope = _parse_in_envelope(whole, named)
        convert_defaults(named)
        self._writers: dict[ResolvedSchema, Any] = {self.schema: self._envelope}

    def is_for_value(self, data: object) -> bool:
        return type(data) is self._type

    def is_for_content(self, content: bytes, schema: ResolvedSchema) -> bool:
        name = parsed(schema).name
        return name == self.name or name in parsed(self.schema).model.aliases

    def check_exact(self, data: T, encoded: bytes, tolerates: Tolerance | None = None) -> None:
        def is_acceptable(written: Any, read: Any) -> bool:
            return _is_rounded(written, read) or (tolerates is not None and tolerates(written, read))

        if (read := self.deserialize(encoded)) != data:
            check_round_trip(without_names(data), read, is_acceptable)

    def _encode(self, data: T) -> bytes:
        out = BytesIO()
        datum = None
        try:
            output = data if self._models is None else dump_models(data, self._models)
            datum = to_datum(output, self._parsed, self._named)
            schemaless_writer(out, self._envelope, {"value": datum})
        except InvalidData:
            raise
        except Exception:  # noqa: BLE001  # fastavro raises many types, and its messages quote the data
            raise InvalidData(f"it does not match the Avro schema{self._invalid_field(datum)}") from None

        encoded = without_length(out.getvalue()) if _is_bytes(self._envelope) else out.getvalue()
        if self._models is not None:
            self._check_model(self._models, data, output=output, datum=self._read(encoded, self.schema))
        elif (read := self._decode(encoded, self.schema)) != data:
            written = without_names(data)
            reject_undeclared_fields(written, read)
            check_round_trip(written, read, _is_converted)
        return encoded

    def _check_model(self, models: PydanticJson[T], data: T, *, output: Any, datum: Any) -> None:
        """Check that a model survives a round trip through Avro.

        The model is rejected if Avro changed its `output`, or if the model would be read back as another
        class.
        """
        check_round_trip(output, without_names(datum), _is_converted)
        if not models.has_custom_output(data):
            check_class(data, load_models(datum, models))

    def _decode(self, data: bytes, schema: ResolvedSchema) -> T:
        datum = self._read(data, schema)
        try:
            if self._models is not None:
                decoded: T = load_models(datum, self._models)
            else:
                decoded = from_datum(datum, self._type) if self._needs_names else convert(datum, self._type)
        except InvalidData:
            raise
        except (TypeError, ValueError) as error:
            raise from_msgspec(error) from None
        except RecursionError:
            raise InvalidData("it is nested too deeply") from None
        return decoded

    def _read(self, data: bytes, schema: ResolvedSchema) -> Any:
        try:
            plain_avro(schema).check_bounds(data)
            if schema not in self._writers:
                self._writers[schema] = _parse_in_envelope(inline_references(schema), {})
            writer = self._writers[schema]
            data = with_length(data) if _is_bytes(writer) else data
            reader = None if writer is self._envelope else self._envelope
            read: Any = schemaless_reader(BytesIO(data), writer, reader, return_record_name=self._needs_names)
            datum = read["value"]
        except InvalidData:
            raise
        except Exception as error:  # noqa: BLE001  # as in `_encode`
            raise InvalidData(f"it is not valid Avro for this schema: {type(error).__name__}") from None
        return datum

    def _invalid_field(self, datum: Any) -> str:
        """Return an error message suffix naming the first mismatched field, if fastavro can find it."""
        try:
            validate(datum, self._parsed)
        except ValidationError as error:
            return f" - at `{error.errors[0].field}`" if error.errors[0].field else ""
        except Exception:  # noqa: BLE001, S110  # a logical type conversion failed again
            pass
        return ""


FORMAT_NAMES[Avro] = "Avro"


def _parse_in_envelope(schema: Any, named: dict[str, Any]) -> Any:
    """Parse `schema` wrapped in a single-field record, which doesn't change its encoding.

    fastavro only reuses a parsed schema if it is a record. It would parse an array or a map again for every
    value.
    """
    return parse_schema(
        {"type": "record", "name": "_Envelope", "fields": [{"name": "value", "type": schema}]}, named
    )


def _is_bytes(envelope: Any) -> bool:
    schema = envelope["fields"][0]["type"]
    return bool((schema["type"] if isinstance(schema, dict) else schema) == "bytes")


def _is_converted(written: Any, read: Any) -> bool:
    """Return whether `read` is just `written` converted to the schema's type, such as UUID to str."""
    if isinstance(read, str):
        return bool(to_builtins(written) == read)
    if isinstance(written, type(read)) and (names := field_names(read)) is not None:  # a subclass
        for name in names:
            check_round_trip(getattr(written, name, None), getattr(read, name, None), _is_converted)
        return True
    return (type(written) is int and isinstance(read, date | time)) or _is_rounded(written, read)


def _is_rounded(written: Any, read: Any) -> bool:
    """Return whether `read` is `written` rounded to single precision, or to whole milliseconds."""
    if isinstance(written, float) and isinstance(read, float):
        is_close = math.isclose(written, read, rel_tol=_FLOAT_PRECISION, abs_tol=_FLOAT_MIN)
        return is_close or (math.isnan(written) and math.isnan(read))
    if isinstance(written, datetime | time):
        return is_equal(written.replace(microsecond=written.microsecond // 1000 * 1000), read)
    return False


def _has_union_of_records(schema: Any, named: dict[str, Any]) -> bool:
    if isinstance(schema, list):
        branches = [named.get(branch) if isinstance(branch, str) else branch for branch in schema]
        records = [branch for branch in branches if branch is not None and branch["type"] == "record"]
        return len(records) > 1 or any(_has_union_of_records(branch, named) for branch in schema)
    if not isinstance(schema, dict):
        return False
    inner = [
        schema.get("items"),
        schema.get("values"),
        *(field["type"] for field in schema.get("fields", ())),
    ]
    return any(_has_union_of_records(part, named) for part in inner)
