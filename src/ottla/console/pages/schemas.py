"""Pages that show schema registry subjects, their versions, and the differences between versions."""

import asyncio
import json
from collections.abc import Iterator
from contextlib import suppress
from difflib import SequenceMatcher
from http import HTTPStatus
from typing import Final

from msgspec import Struct

from ottla.console.rendering.contents import json_pieces
from ottla.console.rendering.listing import listing
from ottla.console.request import ConsoleRequest, Page
from ottla.console.watching.services import RestService
from ottla.overview.text import Text
from ottla.web.errors import HttpError
from ottla.web.messages import Response

_COMPARED_LINES_MAX: Final = 5_000
"""The maximum number of lines to compare, because a comparison can take quadratic time."""
_COLOURED_CHARACTERS_MAX: Final = 200_000


class Reference(Struct):
    """A reference to an imported schema."""

    name: str
    subject: str
    version: int


class Version(Struct, rename={"kind": "schemaType"}):
    """One version of a subject."""

    id: int
    version: int
    schema: str
    kind: str | None = None
    references: list[Reference] | None = None

    @property
    def lines(self) -> list[str]:
        with suppress(ValueError, RecursionError):  # Protobuf schemas aren't JSON, and are shown as they are
            return json.dumps(json.loads(self.schema), indent=2, ensure_ascii=False).splitlines()
        return self.schema.splitlines()


async def list_subjects(request: ConsoleRequest) -> Response:
    try:
        subjects = await _registry(request).get(list[str], "subjects")
        error = None
    except HttpError as refusal:
        subjects = []
        error = refusal

    rows = listing(request.query, sorted(subjects), str)
    results = await asyncio.gather(*(_latest(_registry(request), subject) for subject in rows.rows))
    latest = dict(zip(rows.rows, results, strict=True))
    topics = request.watcher.latest.topics if request.watcher.latest else {}
    return request.render(
        "schemas.html",
        listing=rows,
        latest={subject: result for subject, result in latest.items() if isinstance(result, Version)},
        failure=next((result for result in results if isinstance(result, HttpError)), None),
        topics=topics,
        error=error,
    )


async def show_subject(request: ConsoleRequest) -> Response:
    """Show a schema version, compared with the `against` version (by default, the previous one)."""
    subject = request.parts["subject"]
    registry = _registry(request)
    path = ("subjects", subject, "versions")
    numbers = await registry.get(list[int], *path)

    number = request.int_parameter("version", max(numbers, default=1))
    against = request.int_parameter(
        "against", max((version for version in numbers if version < number), default=0)
    )
    new = await registry.get(Version, *path, number)
    old = await registry.get(Version, *path, against) if against else new

    level = None
    with suppress(HttpError):
        level = (await registry.get(dict[str, object], "config", subject, query="defaultToGlobal=true")).get(
            "compatibilityLevel"
        )

    is_coloured = new.kind != "PROTOBUF" and len(old.schema) + len(new.schema) <= _COLOURED_CHARACTERS_MAX
    lines = [
        (tag, json_pieces(line) if is_coloured else [("", line)])
        for tag, line in differences(old.lines, new.lines)
    ]
    return request.render(
        "schema.html", subject=subject, numbers=numbers, shown=new, against=against, lines=lines, level=level
    )


def differences(old: list[str], new: list[str]) -> Iterator[tuple[str, str]]:
    """Yield a diff as (HTML tag, line) pairs. The tag is `del`, `ins`, or `span` for unchanged lines."""
    if old == new or max(len(old), len(new)) > _COMPARED_LINES_MAX:
        steps = [("equal" if old == new else "replace", 0, len(old), 0, len(new))]
    else:
        before, after = ([line.removesuffix(",") for line in lines] for lines in (old, new))
        steps = list(SequenceMatcher(None, before, after).get_opcodes())

    for step, old_start, old_end, new_start, new_end in steps:
        if step != "equal":
            yield from (("del", line) for line in old[old_start:old_end])
        yield from (("span" if step == "equal" else "ins", line) for line in new[new_start:new_end])


async def _latest(registry: RestService, subject: str) -> Version | HttpError:
    try:
        return await registry.get(Version, "subjects", subject, "versions", "latest")
    except HttpError as error:
        return error


def _registry(request: ConsoleRequest) -> RestService:
    if not (registry := request.watcher.services.schemas).urls:
        raise HttpError(HTTPStatus.NOT_FOUND, Text("No schema registry address is configured."))
    return registry


PAGES: Final = [Page("GET", "/schemas", list_subjects), Page("GET", "/schemas/{subject}", show_subject)]
