"""Chooses a record's folder for `FieldPartitioner`."""

import re
from collections.abc import Sequence
from decimal import Decimal
from typing import Final

from ottla.connect import DataError, Schema
from ottla.connect.connectors.object_storage.time_folders import NAME_LENGTH_MAX
from ottla.connect.values.plain_form import plain_value
from ottla.connect.values.to_string import to_string

_UNSAFE: Final = re.compile(r"[^\w.=+:@, -]")


def field_folder(schema: Schema | None, value: object, names: Sequence[str]) -> str:
    """Return a path such as `ward=A/bed=7`, with unsafe characters escaped the way Hive does it.

    Raises DataError if a field is missing, has the wrong type, or is too long.
    """
    folders = []
    for name in names:
        folder = _UNSAFE.sub(_escape, f"{name}={_field_text(schema, value, name)}")
        if len(folder.encode()) > NAME_LENGTH_MAX:
            raise DataError(f"The value of the field {name} is too long for a folder name.")
        folders.append(folder)
    return "/".join(folders)


def _field_text(schema: Schema | None, value: object, name: str) -> str:
    if isinstance(value, dict) and name in value:
        field = plain_value(schema and schema.fields.get(name), value[name])
        if isinstance(field, str | int | Decimal | None):
            return to_string(None, field)
    raise DataError(
        f"FieldPartitioner needs a string, an exact number, a date or a boolean in the field {name}."
    )


def _escape(character: re.Match[str]) -> str:
    return "".join(f"%{byte:02X}" for byte in character[0].encode(errors="surrogatepass"))
