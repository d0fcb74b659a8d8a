"""The console links to its own pages, and shows other commands without a path."""

import pytest

from ottla.console.rendering.command_pages import page_of


@pytest.mark.parametrize(
    ("command", "page"),
    [
        ("status a:1", ()),
        ("status group --bootstrap-server a:1 -- -h", ("groups", "-h")),
        ("status topic visits --bootstrap-server a:1", ("topics", "visits", "why")),
        ("dead-letters visits-dlt a:1", ("dead-letters", "visits-dlt")),
        ("transactions --bootstrap-server a:1", ("transactions",)),
        ("share-groups --bootstrap-server a:1 --describe --members --group g", ("groups", "g", "members")),
        ("status another:1", None),
        ("topics create visits a:1", None),
        ("transactions --bootstrap-server a:1 find-hanging", None),
    ],
)
def test_a_read_only_command_maps_to_a_console_page(command: str, page: tuple[str, ...] | None) -> None:
    assert page_of(command.split(), "a:1") == page
