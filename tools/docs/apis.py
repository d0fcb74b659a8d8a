"""Generate docs/server/apis.md from the API handler modules."""

import ast
from collections.abc import Iterator
from pathlib import Path
from textwrap import fill
from typing import Final

import ottla.server.requests.apis
from ottla.protocol.wire.index import REQUESTS
from ottla.server.config.definitions import KAFKA_SERIES
from ottla.server.requests.api import Api, served_apis

_HEAD: Final = f"""\
# APIs

This page lists the Kafka protocol APIs that Ottla serves, at all versions that \
Apache Kafka {KAFKA_SERIES} serves.
Each API's linked file explains what its versions add and which errors it returns. APIs that are not listed
are not advertised to clients. [Compatibility](../compatibility.md) lists the differences.
"""
_LISTENERS: Final = {
    "broker": ("Brokers", "on broker listeners"),
    "controller": ("Controllers", "on controller listeners"),
}


def apis_page() -> str:
    """Return the text of docs/server/apis.md."""
    lines = [_HEAD]
    for listener, (title, where) in _LISTENERS.items():
        served = served_apis(ottla.server.requests.apis, listener)
        lines += [f"## {title}", "", f"Served {where}.", "", "| Key | API | Versions | What it does |"]
        lines += ["|---|---|---|---|", *(_row(api) for _, api in sorted(served.items())), ""]
    not_served = fill(", ".join(_not_served()) + ".", 120)
    return "\n".join([*lines, "## Not served", "", not_served]) + "\n"


def _row(api: Api) -> str:
    lowest, highest = api.entry.versions
    path = api.module.replace(".", "/")
    name, _, purpose = _summary(api.module).partition(f" (key {api.entry.key}): ")
    assert purpose, f"the docstring of {api.module} begins with «Name (key {api.entry.key}): »"
    versions = f"{lowest}" if lowest == highest else f"{lowest} to {highest}"
    return f"| {api.entry.key} | [{name}](../../src/{path}.py) | {versions} | {purpose} |"


def _summary(module: str) -> str:
    """Read a module's first line from its source, because the module that is loaded may be compiled."""
    source = Path(ottla.__file__).parent.parent / f"{module.replace('.', '/')}.py"
    docstring = ast.get_docstring(ast.parse(source.read_text(encoding="utf-8"))) or ""
    return docstring.partition("\n")[0]


def _not_served() -> Iterator[str]:
    """Yield the names of the APIs that Kafka's brokers and controllers serve and Ottla does not."""
    served = {key for listener in _LISTENERS for key in served_apis(ottla.server.requests.apis, listener)}
    for entry in sorted(REQUESTS.values()):
        if entry.key not in served and entry.listeners & _LISTENERS.keys():
            yield entry.request[1].removesuffix("Request")
