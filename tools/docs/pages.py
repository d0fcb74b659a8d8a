"""The files that `make docs` generates. A test fails if any of them is out of date."""

from pathlib import Path

from tools.docs.apis import apis_page
from tools.docs.commands import commands_page
from tools.docs.configuration import configuration_page
from tools.docs.connect_reference import connect_reference_page, connect_settings_page
from tools.docs.python_reference import python_reference_page
from tools.docs.stable_names import stable_names_snapshot
from tools.docs.streams_reference import streams_reference_page

_DOCS = Path(__file__).parents[2] / "docs"


def pages() -> dict[Path, str]:
    """Return the contents of each generated page, by path."""
    return {
        _DOCS / "server/configuration.md": configuration_page(),
        _DOCS / "server/apis.md": apis_page(),
        _DOCS / "operations/commands.md": commands_page(),
        _DOCS / "clients/reference.md": python_reference_page(),
        _DOCS / "streams/reference.md": streams_reference_page(),
        _DOCS / "connect/reference.md": connect_reference_page(),
        _DOCS / "connect/settings.md": connect_settings_page(),
        _DOCS.parent / "tests/tools/stable_names.md": stable_names_snapshot(),
    }
