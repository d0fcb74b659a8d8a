"""Renders the files in `templates/`, escaping every value and allowing only our own scripts to run."""

import re
from collections.abc import Mapping
from functools import cache
from hashlib import sha256
from importlib.resources import files
from typing import Final
from urllib.parse import quote, urlencode

from jinja2 import Environment, PackageLoader, StrictUndefined
from markupsafe import Markup

from ottla import __version__
from ottla.console.rendering import charts, graphs
from ottla.console.rendering.command_pages import page_of
from ottla.console.rendering.language import NAMES, Language
from ottla.ottla_command import portable_command
from ottla.overview.units import with_unit
from ottla.web.messages import Response

_HEADERS: Final = {
    "Content-Security-Policy": (
        "default-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'"
    ),
    # Stops a site that opened the console in a pop-up from watching or steering that window.
    "Cross-Origin-Opener-Policy": "same-origin",
    "Referrer-Policy": "same-origin",
}

_DOTS: Final = re.compile(r"\.\.?~*")


def _escape_dots(name: str) -> str:
    """Append `~` to `.` and `..`, which browsers strip from URL paths even when they are percent-encoded."""
    return f"{name}~" if _DOTS.fullmatch(name) else name


def decode_path_segment(part: str) -> str:
    """Recover the original name from a path segment that `Templates.url` produced."""
    return part.removesuffix("~") if _DOTS.fullmatch(part) else part


@cache
def static_files() -> dict[str, bytes]:
    return {file.name: file.read_bytes() for file in (files("ottla.console") / "static").iterdir()}


class Templates:
    """The templates, set up to render in one language."""

    def __init__(self, language: Language, base_path: str) -> None:
        self.language = language
        self._base_path = base_path
        self._jinja = Environment(
            loader=PackageLoader("ottla.console"),
            autoescape=True,
            undefined=StrictUndefined,
            finalize=language.translated,
            trim_blocks=True,
            lstrip_blocks=True,
            auto_reload=False,
        )

        version = sha256(b"".join(static_files().values())).hexdigest()[:8]
        self._jinja.globals |= {
            "_": language.text,
            "url": self.url,
            "static": lambda name: self.url("static", name, v=version),
            "ottla_command": portable_command,
            "page_of": page_of,
            "with_unit": with_unit,
            "charts": charts,
            "graphs": graphs,
            "language": language.code,
            "languages": NAMES,
            "version": __version__,
        }
        self._jinja.filters |= {
            name: getattr(language, name)
            for name in ("translated", "description", "number", "size", "duration", "time", "with_times")
        }

    def url(self, *parts: object, **query: object) -> str:
        """Build a page's URL from its path segments, omitting empty query parameters."""
        path = "/".join(quote(_escape_dots(str(part)), safe="", errors="replace") for part in parts)
        query_string = urlencode(
            {name: value for name, value in query.items() if value not in (None, "")}, errors="replace"
        )
        return f"{self._base_path}/{path}{query_string and '?'}{query_string}"

    def render_part(self, name: str, /, **values: object) -> Markup:
        """Render an HTML fragment for another template to include. This is safe to call from a thread."""
        return Markup(self._jinja.get_template(name).render(values))  # noqa: S704  # Jinja has escaped it

    def render(
        self, name: str, values: Mapping[str, object], status: int, headers: Mapping[str, str]
    ) -> Response:
        html = self._jinja.get_template(name).render(values)
        return Response(
            status, html.encode(errors="replace"), "text/html; charset=utf-8", {**_HEADERS, **headers}
        )
