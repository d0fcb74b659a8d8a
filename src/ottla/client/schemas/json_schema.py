"""The JSON Schema serde, which keeps its schemas in a schema registry."""

from collections.abc import Mapping
from typing import Any, Final, TypeVar, get_origin

from msgspec.json import encode, schema

from ottla.client.schemas.registered import RegisteredSerde, SubjectStrategy
from ottla.client.schemas.registry import SchemaRegistry
from ottla.client.schemas.schema import ResolvedSchema, parsed
from ottla.client.schemas.time_formats import mark_times
from ottla.client.serdes.json_serdes import Json, PydanticJson, has_pydantic_model, model_serde
from ottla.client.serdes.round_trip import Tolerance, check_round_trip
from ottla.client.serdes.serde import FORMAT_NAMES, RegistryError
from ottla.schemas.errors import Code

T = TypeVar("T")
_DRAFT: Final = "https://json-schema.org/draft/2020-12/schema"
_MAY_NOT_ADD: Final = (Code.SCHEMA_NOT_FOUND, Code.FORBIDDEN, Code.NOT_PERMITTED)


class JsonSchema(RegisteredSerde[T]):
    """A JSON Schema serde for `type_`: a dataclass, a `msgspec` struct or a pydantic model.

    The schema is generated from the type. It allows only the declared properties, so that every registry
    accepts a new field with a default as a compatible change. This serde itself ignores other properties when
    it reads.

    Java: Confluent's `KafkaJsonSchemaSerializer`.
    """

    def __init__(
        self,
        registry: SchemaRegistry,
        type_: type[T],
        *,
        additional_properties: bool = False,
        subject_strategy: SubjectStrategy = "topic",
        id_in_header: bool = False,
    ) -> None:
        """Create a serde. Set `additional_properties` if the `compatibilityPolicy` is LENIENT."""
        if isinstance(type_, str | Mapping):  # Confluent's serializer takes a schema and a configuration
            raise TypeError("The second argument must be a type. For example: JsonSchema(registry, Order)")

        self._json = PydanticJson(type_) if has_pydantic_model(type_) else Json(type_)
        document = self._json.schema() if isinstance(self._json, PydanticJson) else _schema_of(type_)
        if "$ref" in document and "title" not in document:  # subject name strategies rely on the title
            document["title"] = document["$defs"][document["$ref"].rpartition("/")[2]].get("title")

        for definition in () if additional_properties else (document, *document.get("$defs", {}).values()):
            if "properties" in definition:
                definition.setdefault("additionalProperties", False)
        document = {"$schema": _DRAFT, **{key: value for key, value in document.items() if value is not None}}

        self._unmarked = ResolvedSchema("JSON", encode(document).decode())
        if isinstance(self._json, Json):
            mark_times(document, type_)

        self._class: Any = get_origin(type_) or type_
        text = encode(document).decode()
        super().__init__(
            registry, ResolvedSchema("JSON", text), document.get("title"), subject_strategy, id_in_header
        )

    async def register(self, subject: str) -> None:
        try:
            await super().register(subject)
        except RegistryError as error:
            self._fall_back(error)
            await super().register(subject)

    def register_blocking(self, subject: str) -> None:
        try:
            super().register_blocking(subject)
        except RegistryError as error:
            self._fall_back(error)
            super().register_blocking(subject)

    def is_for_value(self, data: object) -> bool:
        return type(data) is self._class

    def is_for_content(self, content: bytes, schema: ResolvedSchema) -> bool:
        return parsed(schema).name == self.name

    def check_exact(self, data: T, encoded: bytes, tolerates: Tolerance | None = None) -> None:
        check_round_trip(data, self.deserialize(encoded), tolerates)

    def _fall_back(self, error: RegistryError) -> None:
        """Switch to the schema without marked times if we may not add a version, or else raise the error.

        Both schemas accept the same records, and the subject may already have the unmarked one.
        """
        if error.error_code not in _MAY_NOT_ADD or self._id is not None or self.schema == self._unmarked:
            raise error
        self.schema = self._unmarked

    def _encode(self, data: T) -> bytes:
        return self._json.serialize(data)

    def _decode(self, data: bytes, schema: ResolvedSchema) -> T:
        return self._json.deserialize(data)


FORMAT_NAMES[JsonSchema] = "JsonSchema"


def _schema_of(type_: type) -> dict[str, Any]:
    """Return msgspec's schema for a type, using pydantic's schemas for any models among its fields."""
    definitions: dict[str, Any] = {}

    def model_schema(class_: type) -> dict[str, Any]:
        if not has_pydantic_model(class_):
            raise NotImplementedError  # msgspec turns this into a TypeError that names the class
        inner = model_serde(class_).schema()
        definitions.update({class_.__name__: inner, **inner.pop("$defs", {})})
        return {"$ref": f"#/$defs/{class_.__name__}"}

    document = schema(type_, schema_hook=model_schema)
    return {**document, "$defs": definitions | document.get("$defs", {})} if definitions else document
