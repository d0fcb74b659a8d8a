"""Untyped Avro data, shaped like Avro's JSON encoding, where a union value is `{"string": "a"}`."""

from collections.abc import Callable
from functools import lru_cache
from io import BytesIO
from itertools import count
from typing import Any

from fastavro import parse_schema, schemaless_reader, schemaless_writer

from ottla.client.schemas.avro_bounds import check_bounds, needs_check
from ottla.client.schemas.schema import ResolvedSchema, parsed
from ottla.client.serdes.invalid_data import InvalidData
from ottla.schemas.avro.types import Type


def label_of(branch: Type) -> str:
    return branch.name or branch.kind


def with_length(content: bytes) -> bytes:
    """Add Avro's length prefix, which Confluent's serializers omit if the whole schema is `bytes`."""
    schemaless_writer(out := BytesIO(), "bytes", content)
    return out.getvalue()


def without_length(encoded: bytes) -> bytes:
    """Remove the length prefix that `with_length` adds."""
    content: Any = schemaless_reader(BytesIO(encoded), "bytes", None)
    return bytes(content)


class PlainAvro:
    """Encodes and decodes one Avro type, leaving logical types as numbers and bytes."""

    def __init__(self, root: Type, is_labelled: Callable[[Type], bool] = lambda union: True) -> None:
        """Create a codec. Unions selected by `is_labelled` have their values wrapped in a label dict."""
        self._is_labelled = is_labelled
        self._defined = set[str]()
        self._numbers = count()
        self.branch_names: dict[Type, dict[Type, str]] = {}
        """The branch names for each union. `encode` accepts a union value as `(name, value)`."""
        self._schema = parse_schema(self._holder("value", root))
        self._is_bytes = root.kind == "bytes"
        self._root = root
        self._needs_check = needs_check(root)

    def check_bounds(self, content: bytes) -> None:
        """Raise InvalidData if reading `content` would make fastavro crash or hang."""
        if self._needs_check:
            check_bounds(self._root, content)

    def decode(self, content: bytes) -> Any:
        """Decode one value. Raises InvalidData."""
        self.check_bounds(content)
        stream = BytesIO(with_length(content) if self._is_bytes else content)
        try:
            read: Any = schemaless_reader(stream, self._schema, None)
        except Exception as error:  # noqa: BLE001  # fastavro's errors vary in type, and quote the data
            raise InvalidData(f"it is not valid Avro for its schema: {type(error).__name__}") from None
        return read["value"]

    def encode(self, datum: Any) -> bytes:
        """Encode one value.

        The caller must check the types, because fastavro coerces them. Raises InvalidData.
        """
        out = BytesIO()
        try:
            schemaless_writer(out, self._schema, {"value": datum})
        except Exception:  # noqa: BLE001  # as in `decode`
            raise InvalidData("it does not match the Avro schema") from None
        return without_length(out.getvalue()) if self._is_bytes else out.getvalue()

    def _holder(self, label: str, type_: Type) -> dict[str, Any]:
        """Wrap a type in a single-field record, which doesn't change its encoding."""
        name = f"ottla.Holder{next(self._numbers)}"
        return {"type": "record", "name": name, "fields": [{"name": label, "type": self._json(type_)}]}

    def _json(self, type_: Type) -> Any:
        if type_.kind == "union":
            is_labelled = self._is_labelled(type_)
            branches = [
                self._holder(label_of(branch), branch)
                if is_labelled and branch.kind != "null"
                else self._json(branch)
                for branch in type_.inner
            ]
            self.branch_names[type_] = dict(zip(type_.inner, map(_name_of, branches), strict=True))
            return branches
        if type_.inner:
            return {
                "type": type_.kind,
                "items" if type_.kind == "array" else "values": self._json(type_.inner[0]),
            }

        name = f"named.{type_.name}"  # fastavro would put a dotless name in the enclosing namespace
        if not type_.name or name in self._defined:
            return name if type_.name else type_.kind

        self._defined.add(name)
        own = {key: type_.attributes[key] for key in ("symbols", "size") if key in type_.attributes}
        fields = [{"name": field.name, "type": self._json(field.type)} for field in type_.fields.values()]
        return {
            "type": type_.kind,
            "name": name,
            **own,
            **({"fields": fields} if type_.kind == "record" else {}),
        }


def _name_of(branch: str | dict[str, Any]) -> str:
    return branch if isinstance(branch, str) else str(branch.get("name", branch["type"]))


@lru_cache(1_000)
def plain_avro(schema: ResolvedSchema) -> PlainAvro:
    return PlainAvro(parsed(schema).model)
