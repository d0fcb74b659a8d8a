"""Filters, sorts and paginates a table's rows according to the query parameters."""

from collections.abc import Callable, Iterable, Mapping
from typing import Any, Final, Generic, NamedTuple, TypeVar

Row = TypeVar("Row")
_ROWS_PER_PAGE: Final = 100


class Listing(NamedTuple, Generic[Row]):
    """One page of table rows. The `filter_box`, `heading` and `pager` macros render its controls."""

    rows: list[Row]
    total: int
    """The number of rows that match the filter."""
    page: int
    pages: int
    sort: str
    """The column to sort by, prefixed with a minus sign for descending order."""


def listing(
    query: Mapping[str, str], rows: Iterable[Row], text: Callable[[Row], str], **columns: Callable[[Row], Any]
) -> Listing[Row]:
    """Apply the `q`, `sort` and `page` query parameters to the rows.

    The words in `q` are matched against each row's `text`. Rows whose sort value is None come last.
    """
    words = query.get("q", "").casefold().split()
    sort = query.get("sort", "")
    page = query.get("page", "")

    matching = [row for row in rows if all(word in text(row).casefold() for word in words)]
    if (key := columns.get(sort.removeprefix("-"))) is not None:
        sortable = sorted(
            (row for row in matching if key(row) is not None), key=key, reverse=sort.startswith("-")
        )
        matching = sortable + [row for row in matching if key(row) is None]

    pages = max(1, -(-len(matching) // _ROWS_PER_PAGE))
    number = max(1, min(int(page[:9]) if page.isdecimal() else 1, pages))
    return Listing(
        matching[(number - 1) * _ROWS_PER_PAGE : number * _ROWS_PER_PAGE], len(matching), number, pages, sort
    )
