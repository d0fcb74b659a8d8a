"""Converts pydantic models for Avro, remembering their classes in order to select union branches."""

from collections.abc import Mapping
from datetime import date, time
from decimal import Decimal
from enum import Enum
from typing import Any
from uuid import UUID

from ottla.client.serdes.json_serdes import PydanticJson, has_pydantic_model, model_serde


class ModelOutput(dict[str, Any]):
    """The result of `model_dump`, tagged with the model's class."""

    def __init__(self, model: Any, fields: Mapping[str, Any]) -> None:
        super().__init__(fields)
        self.model = model

    def declares(self, name: str) -> bool:
        """Return whether the model declares this field. Undeclared keys are user data: never log them."""
        return name in self.model.model_fields or name in self.model.model_computed_fields


def dump_models(data: Any, serde: PydanticJson[Any]) -> Any:
    """Dump the models in `data` to dictionaries, lists and values that Avro supports."""
    from pydantic_core import to_jsonable_python

    def convert(output: Any, source: Any) -> Any:
        """Convert `output`, which was dumped from `source` but may have a different shape."""
        if isinstance(output, dict) and has_pydantic_model(type(source)):
            fields = type(source).model_fields.items()
            names = {field.serialization_alias: name for name, field in fields if serde.by_alias}
            sources = {key: vars(source).get(names.get(key, key)) for key in output}
            return ModelOutput(type(source), convert(output, sources))
        if isinstance(output, dict):
            sources = source if isinstance(source, dict) else {}
            return {to_jsonable_python(key): convert(item, sources.get(key)) for key, item in output.items()}
        if isinstance(output, list | tuple | set | frozenset):
            items = iter(source if isinstance(source, list | tuple) else ())
            return [convert(item, next(items, None)) for item in output]
        is_avro = isinstance(output, float | bytes | date | time | Decimal | UUID)
        return output if is_avro and not isinstance(output, Enum) else to_jsonable_python(output)

    return convert(serde.dump(data), data)


def load_models(datum: Any, serde: PydanticJson[Any]) -> Any:
    """Build the models from a datum that fastavro has read. Raises InvalidData."""
    models = {model.__name__: model for model in serde.models}

    def convert(part: Any) -> Any:
        if isinstance(part, tuple):  # a union branch: the record's name and its fields
            name, fields = part
            model = models.get(name.rpartition(".")[2])
            return convert(fields) if model is None else model_serde(model).convert(convert(fields))
        if isinstance(part, dict):
            return {key: convert(item) for key, item in part.items()}
        return list(map(convert, part)) if isinstance(part, list) else part

    return serde.convert(convert(datum))
