"""Chooses a record's folder for `FieldPartitioner`."""

import re
from collections.abc import Sequence
from typing import Final

from ottla.connect import DataError
from ottla.connect.connectors.object_storage.time_folders import NAME_LENGTH_MAX
from ottla.connect.values.to_string import to_string

_UNSAFE: Final = re.compile(r"[^\w.=+:@, -]")


def field_folder(value: object, names: Sequence[str]) -> str:
    """Return a path such as `ward=A/bed=7`, with unsafe characters escaped the way Hive does it.

    Raises DataError if a field is missing, has the wrong type, or is too long.
    """
    folders = []
    for name in names:
        if not isinstance(value, dict) or name not in value or not isinstance(value[name], str | int | None):
            raise DataError(f"FieldPartitioner needs a string, an integer or a boolean in the field {name}.")
        folder = _UNSAFE.sub(_escape, f"{name}={to_string(None, value[name])}")
        if len(folder.encode()) > NAME_LENGTH_MAX:
            raise DataError(f"The value of the field {name} is too long for a folder name.")
        folders.append(folder)
    return "/".join(folders)


def _escape(character: re.Match[str]) -> str:
    return "".join(f"%{byte:02X}" for byte in character[0].encode(errors="surrogatepass"))
