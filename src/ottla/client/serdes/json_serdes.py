"""JSON serdes for typed objects, built on msgspec and pydantic."""

from collections.abc import Callable, Iterable, Iterator, Set
from contextlib import suppress
from dataclasses import MISSING, dataclass, fields, is_dataclass
from functools import cache, partial
from operator import attrgetter
from typing import Any, ClassVar, Generic, NamedTuple, TypeVar, cast, get_args, get_origin, get_type_hints

from ottla.client.serdes.invalid_data import InvalidData
from ottla.client.serdes.pydantic_dataclasses import reject_pydantic_dataclasses
from ottla.client.serdes.round_trip import ChangedData, Tolerance, check_round_trip, field_names, from_msgspec
from ottla.client.serdes.subclasses import declared_classes, reject_undeclared_fields
from ottla.client.serdes.type_hints import unwrap

T = TypeVar("T")
_ERRORS_SHOWN_MAX = 5
_SCALARS = str, int, float, bool


class _FlatDataclass(NamedTuple):
    """A dataclass whose fields all have types that survive a JSON round trip unchanged."""

    class_: type
    values_of: Callable[[Any], tuple[Any, ...]]
    types: list[Any]


class Json(Generic[T]):
    """A JSON serde for `msgspec` structs, dataclasses, typed dicts, `dict`, `list` and similar types."""

    def __init__(self, type_: type[T]) -> None:
        from msgspec.json import Decoder, Encoder

        reject_pydantic_dataclasses(type_)
        self.types = (type_,)
        self.serialize_unchecked = Encoder(enc_hook=_encode_unknown).encode
        """Like `serialize`, but faster, because it does not check that the data survives a round trip."""
        self._decode = Decoder(type_, dec_hook=_decode_unknown).decode
        class_ = unwrap(type_).type_
        self._flat = _flat_dataclass(class_)
        self._classes = declared_classes(type_)
        self._may_lack_defaults = isinstance(class_, type) and any(_defaults_and_objects(class_))

    def serialize(self, data: T, *, is_exact: bool = False, tolerates: Tolerance | None = None) -> bytes:
        """Encode `data`.

        Raises InvalidData if the result couldn't be decoded. With `is_exact`, the result must also decode to
        an equal value.
        """
        if data is None:
            raise InvalidData("it is null")
        if self._may_lack_defaults:
            _set_defaults(data)

        try:
            encoded = self.serialize_unchecked(data)
            if self._flat is not None and type(data) is self._flat.class_:
                # Checking the field types is cheaper than decoding. Look for null too, because that is how
                # NaN and infinity are written.
                _, values_of, types = self._flat
                if [*map(type, values_of(data))] == types and encoded.find(b"null") < 0:
                    return encoded
            read = self._decode(encoded)
        except TypeError as error:  # safe to pass on: it only names the unsupported type
            raise InvalidData(str(error)) from None
        except ValueError as error:
            if "float" in str(error) and "got `null`" in str(error):
                raise InvalidData(
                    f"{from_msgspec(error)}. NaN and infinity are also encoded as null in JSON"
                ) from None
            raise from_msgspec(error) from None

        check_class(data, read)
        # Walking the data is slow, so first use the two cheaper signs of a subclass with extra fields.
        has_subclass = self._classes and any(map(type.__subclasses__, self._classes))
        if has_subclass and self.serialize_unchecked(read) != encoded:
            reject_undeclared_fields(data, read)
        if is_exact:
            check_round_trip(data, read, tolerates)
        return encoded

    def deserialize(self, data: bytes | None) -> T:
        if data is None:
            raise InvalidData("it is null")
        try:
            return self._decode(data)
        except (ValueError, RecursionError) as error:
            raise from_msgspec(error) from None


@dataclass
class _Tagged:
    type: str


class DataclassUnionJson:
    """A JSON serde for a union of dataclasses. As in tagged structs, a `type` field names the class."""

    def __init__(self, classes: tuple[type, ...]) -> None:
        names = {class_.__name__ for class_ in classes}
        if len(names) < len(classes) or any(
            field.name == "type" for class_ in classes for field in fields(class_)
        ):
            raise TypeError(
                "Dataclasses in a union need different names, and can't have a field named `type`."
            )
        self.types = classes
        self._serdes: dict[str, Json[Any]] = {class_.__name__: Json(class_) for class_ in classes}
        self._tagged = Json(_Tagged)

    def serialize(self, data: Any, *, is_exact: bool = False, tolerates: Tolerance | None = None) -> bytes:
        name = type(data).__name__
        if type(data) not in self.types:
            raise InvalidData(f"Expected `{' | '.join(self._serdes)}`, got `{name}`")
        encoded = self._serdes[name].serialize(data, is_exact=is_exact, tolerates=tolerates)
        return b'{"type":"%s"%s%s' % (name.encode(), b"" if encoded == b"{}" else b",", encoded[1:])

    def deserialize(self, data: bytes | None) -> Any:
        serde = self._serdes.get(self._tagged.deserialize(data).type)
        if serde is None:
            raise InvalidData(f"Expected `{' | '.join(self._serdes)}` - at `$.type`")
        return serde.deserialize(data)


class PydanticJson(Generic[T]):
    """A JSON serde for a pydantic model, or for a type that contains models, such as `list[Model]`."""

    def __init__(self, type_: type[T]) -> None:
        from pydantic import TypeAdapter, ValidationError

        self.types = (type_,)
        self._adapter = TypeAdapter(type_)
        self._validation_error = ValidationError

        parts = list(_schema_parts(self._adapter.core_schema))
        fields = [
            field for part in parts if part.get("type") == "model-fields" for field in part["fields"].items()
        ]
        self.models = tuple(part["cls"] for part in parts if part.get("type") == "model" and "cls" in part)
        self._may_omit_data = any(map(_has_custom_output, parts))
        """Whether any model customizes its output, in which case that output may not be valid input."""
        self._names = {name for name, _ in fields} | {
            str(field.get("validation_alias")) for _, field in fields
        }
        # Only write aliases if they are also accepted as input, or the data couldn't be read back.
        self.by_alias = all(
            "validation_alias" in field for _, field in fields if "serialization_alias" in field
        )

    def schema(self) -> dict[str, Any]:
        """Return the JSON Schema that describes the output of `serialize`."""
        return self._adapter.json_schema(by_alias=self.by_alias, mode="serialization")

    def serialize(self, data: T, *, is_exact: bool = False, tolerates: Tolerance | None = None) -> bytes:
        if data is None:
            raise InvalidData("it is null")

        try:
            encoded = self._dump_json(data)
        except ValueError:
            raise InvalidData(f"pydantic can't write this `{type(data).__name__}` as JSON") from None

        try:
            read = self.deserialize(encoded)
        except InvalidData as error:
            if is_exact:
                raise ChangedData(str(error)) from None
            if self.has_custom_output(data):
                return encoded
            raise

        check_class(data, read)
        if is_exact:
            check_round_trip(data, read, tolerates)
        return encoded

    def has_custom_output(self, data: T) -> bool:
        """Return whether `data` has the declared type and customizes its output.

        It may not be possible to read such output back.
        """
        return self._may_omit_data and self._adapter.validator.isinstance_python(data, strict=True)

    def _dump_json(self, data: Any) -> bytes:
        """Encode `data`, using a model's own `model_dump_json` where possible.

        Libraries such as fhir.resources override that method.
        """
        if type(data) in self.models:  # pydantic's warnings quote the data
            return cast(str, data.model_dump_json(by_alias=self.by_alias, warnings=False)).encode()
        if isinstance(data, list) and all(type(item) in self.models for item in data):
            return b"[%s]" % b",".join(map(self._dump_json, data))
        return self._adapter.dump_json(data, by_alias=self.by_alias, warnings=False)

    def deserialize(self, data: bytes | None) -> T:
        if data is None:
            raise InvalidData("it is null")
        return self._validated(self._adapter.validate_json, data)

    def dump(self, data: Any) -> Any:
        """Like `serialize`, but return dictionaries and lists for another format to encode."""
        if type(data) in self.models:
            return data.model_dump(by_alias=self.by_alias, warnings=False)
        return self._adapter.dump_python(data, by_alias=self.by_alias, warnings=False)

    def convert(self, data: Any) -> T:
        """Like `deserialize`, but take the dictionaries and lists that another format has decoded."""
        return self._validated(partial(self._adapter.validate_python, strict=False), data)

    def _validated(self, validate: Callable[[Any], T], data: Any) -> T:
        try:
            return validate(data)
        except self._validation_error as error:
            shown = error.errors()[:_ERRORS_SHOWN_MAX]
            texts = (f"{problem['type']} - at `{self._path(problem['loc'])}`" for problem in shown)
            raise InvalidData("; ".join(texts)) from None

    def _path(self, location: tuple[int | str, ...]) -> str:
        """Format an error's location as a path that contains only field names.

        Other parts of the path can be dictionary keys, which are record content and must not be logged.
        """
        return "$" + "".join(f".{part}" if part in self._names else "[...]" for part in location)


@cache
def model_serde(model: type) -> PydanticJson[Any]:
    """Return the serde for a pydantic model that is part of a larger value."""
    return PydanticJson(model)


def _encode_unknown(data: object) -> object:
    """Encode an object whose class msgspec doesn't know. This is its `enc_hook`."""
    from msgspec import Raw

    if isinstance(data, float):  # a subclass, such as `numpy.float64`
        return float(data)
    class_: type = type(data)
    if not has_pydantic_model(class_):
        raise TypeError(f"Encoding objects of type {class_.__name__} is unsupported")
    return Raw(model_serde(class_).serialize(data))


def _decode_unknown(type_: type, data: object) -> object:
    """Decode `data` to `type_`, a class that msgspec doesn't know.

    msgspec rejects the result if it isn't an instance of that class.
    """
    from msgspec.json import encode

    if isinstance(type_, type) and issubclass(type_, float) and type(data) in (int, float):
        return type_(cast(float, data))
    return model_serde(type_).deserialize(encode(data)) if has_pydantic_model(type_) else data


def check_class(written: object, read: object) -> None:
    """Reject a value that would be read back as a different class.

    Examples are a `dict` in place of a declared class, and a union member that is mistaken for another
    member.
    """
    if not isinstance(written, type(read)) and field_names(read) is not None:
        raise InvalidData(
            f"`{type(written).__name__}` would be read back as a different `{type(read).__name__}`"
        )


def has_pydantic_model(type_: Any) -> bool:
    """Return whether a type is a pydantic model, or has one among its arguments at any depth."""
    if isinstance(type_, type):  # the common case, which some serdes check for every record
        return hasattr(type_, "model_validate_json")
    types = [unwrap(type_).type_]
    for outer in types:  # the list grows as we iterate, but a recursive alias is only added once
        types += [inner for inner, _ in map(unwrap, get_args(outer)) if inner not in types]
    return any(hasattr(part, "model_validate_json") for part in types)


def has_set(types: Iterable[Any]) -> bool:
    """Return whether these types contain a set anywhere, including in their arguments and fields."""
    all_types = list(types)
    for wrapped in all_types:  # the list grows as we iterate
        type_ = unwrap(wrapped).type_
        class_ = get_origin(type_) or type_
        inner = list(get_args(type_))
        if isinstance(class_, type) and issubclass(class_, Set):
            return True
        if hasattr(class_, "model_validate_json"):
            inner += [field.annotation for field in class_.model_fields.values()]
        elif isinstance(class_, type):
            with suppress(NameError):  # a name that is only defined for type checkers
                inner += [
                    hint for hint in get_type_hints(class_).values() if get_origin(hint) is not ClassVar
                ]
        all_types += [part for part in inner if part not in all_types]
    return False


def _flat_dataclass(type_: Any) -> _FlatDataclass | None:
    if not (isinstance(type_, type) and is_dataclass(type_)) or hasattr(type_, "__post_init__"):
        return None

    types = {field.name: field.type for field in fields(type_)}
    is_flat = all(field_type in _SCALARS for field_type in types.values())
    if not is_flat or len(types) <= 1:  # with only one name, `attrgetter` wouldn't return a tuple
        return None
    return _FlatDataclass(type_, attrgetter(*types), list(types.values()))


def _set_defaults(data: Any) -> None:
    """Copy a dataclass's defaults into the instance, so that equal keys serialize to the same bytes.

    When msgspec decodes an object, it leaves the defaults on the class, and then omits them when it encodes
    the object.
    """
    defaults, objects = _defaults_and_objects(data.__class__)
    for name, default in defaults.items():
        getattr(data, "__dict__", {}).setdefault(name, default)
    for name in objects:
        value = getattr(data, name, None)
        for item in value if isinstance(value, tuple) else (value,):
            _set_defaults(item)


@cache
def _defaults_and_objects(class_: type) -> tuple[dict[str, Any], list[str]]:
    """Return a dataclass's defaults, and the names of the fields that may hold other dataclasses."""
    class_fields = fields(class_) if is_dataclass(class_) else ()
    defaults = {field.name: field.default for field in class_fields if field.default is not MISSING}
    leaf_types = (*_SCALARS, list, dict, set)
    return defaults, [
        field.name for field in class_fields if (get_origin(field.type) or field.type) not in leaf_types
    ]


def _has_custom_output(part: dict[str, Any]) -> bool:
    return any(
        map(
            part.get,
            ("serialization", "serialization_exclude", "serialization_exclude_if", "computed_fields"),
        )
    )


def _schema_parts(schema: Any) -> Iterator[dict[str, Any]]:
    """Yield a pydantic core schema, and every schema that is nested inside it."""
    if isinstance(schema, dict):
        yield schema
        schema = list(schema.values())
    if isinstance(schema, list | tuple):
        for inner in schema:
            yield from _schema_parts(inner)
