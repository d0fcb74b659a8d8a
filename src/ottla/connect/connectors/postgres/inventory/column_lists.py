"""Finds a misspelt column among correct ones, which would be sent unmasked or be left out."""

import re
from collections.abc import Collection, Iterator
from typing import Final
from zlib import crc32

from ottla.connect.api.errors import ConnectError
from ottla.connect.connectors.postgres.config import CaptureConfig, check_for_typos, matches
from ottla.connect.connectors.postgres.inventory.inventory import Inventory

_ENDS_WITH_NAMES: Final = re.compile(r"(.*)\((?:\?:)?(\w+(?:\|\w+)+)\)\$?")


def check_column_lists(tables: Inventory, config: CaptureConfig, matched: Collection[int]) -> Iterator[int]:
    """Raise ConnectError if a new pattern names a column that doesn't exist, or any pattern has a typo.

    `matched` holds the checksums of the patterns that have passed before. Yields those of the include list.
    """
    columns = [
        name
        for table in filter(None, tables.values())
        for number in table.columns
        for name in table.names_of(number)
    ]
    hiding = [*(pattern for mask in config.masks for pattern in mask.columns), *config.column_exclude_list]
    for pattern in filter(None, [*hiding, *config.column_include_list]):
        checksum = crc32(pattern.encode())
        if checksum not in matched:
            _check(pattern, columns)
        if pattern in config.column_include_list:
            yield checksum

    published = [
        name
        for table in filter(None, tables.values())
        for number, column in table.columns.items()
        if column.is_captured and not column.is_hidden
        for name in table.names_of(number)
    ]
    for pattern in hiding:
        check_for_typos(pattern, existing=columns, published=published)


def _check(pattern: str, columns: list[str]) -> None:
    if not matches([pattern], *columns):
        raise ConnectError(
            f"The pattern {pattern} matches no column of a captured table. Correct or remove it."
        )

    if found := _ENDS_WITH_NAMES.fullmatch(pattern):
        names = found[2].split("|")
        missing = [name for name in names if not matches([f"{found[1]}(?:{name})"], *columns)]
        is_rename = len(names) - len(missing) == 1  # a column has only one of its names at a time
        if missing and not is_rename:
            raise ConnectError(
                f"The pattern {pattern} lists {missing[0]}, which is not a column. Correct or remove that "
                "name. For a planned rename, give the old and the new name a pattern of their own."
            )
