"""Makes names valid for Avro and Protobuf, which allow only ASCII letters, digits and `_`."""

import re
from collections.abc import Callable, Collection
from zlib import crc32


def sanitize_name(name: str) -> str:
    """Replace the characters that aren't allowed in a name.

    For example, `mg/dl` becomes `mg_dl`, and `año` becomes `a_u00f1o`, as with Debezium's `avro_unicode`.
    """
    escaped = re.sub(r"[^\x00-\x7f]", lambda match: f"_u{ord(match[0]):04x}", name)
    return re.sub(r"[^A-Za-z0-9_]|^(?=\d)|^$", "_", escaped)


def sanitize_names(keys: Collection[str], fold: Callable[[str], str] = str) -> list[tuple[str, str]]:
    """Map each key to a unique valid name. Names are compared after applying `fold`."""
    names = {key: sanitize_name(key) for key in keys}
    taken = set[str]()
    for key in sorted(keys, key=lambda key: names[key] != key):  # valid keys go first, to keep their names
        if fold(names[key]) in taken:
            names[key] += f"_{crc32(key.encode(errors='replace')):08x}"
        taken.add(fold(names[key]))
    return list(names.items())
