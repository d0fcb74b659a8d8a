"""The record headers that describe an HTTP request, so that the HTTP sink can forward it."""

import re
from collections.abc import Mapping
from typing import Final, NamedTuple, Self
from urllib.parse import unquote

from ottla.connect.api.errors import DataError
from ottla.connect.api.records import Header, SinkRecord
from ottla.connect.api.schema import Schema, Type

CONDITIONS: Final = ("If-Match", "If-None-Match", "If-None-Exist")
_METHODS: Final = ("POST", "PUT", "PATCH", "DELETE")
_STRING: Final = Schema(Type.STRING)


class ForwardedRequest(NamedTuple):
    """An HTTP request without its body. The body travels as the record value."""

    method: str
    path: str
    """The path with the query, relative to the server's base URL. Empty for the base URL itself."""
    conditions: Mapping[str, str] = {}
    """The values of the headers in `CONDITIONS`."""

    def headers(self) -> tuple[Header, ...]:
        conditions = {f"http.header.{name}": text for name, text in self.conditions.items()}
        texts = {"http.method": self.method, "http.path": self.path, **conditions}
        return tuple(Header(name, text, _STRING) for name, text in texts.items() if text)

    @classmethod
    def of(cls, record: SinkRecord) -> Self:
        """Rebuild the request from a record's headers.

        Raises DataError if the headers are invalid, or if the path would escape the base URL.
        """
        texts = {
            name: value.decode(errors="replace") if isinstance(value, bytes) else str(value)
            for name, value, *_ in record.headers
            if name.startswith("http.") and value is not None
        }
        conditions = {name: texts[key] for name in CONDITIONS if (key := f"http.header.{name}") in texts}
        request = cls(texts.get("http.method", ""), texts.get("http.path", ""), conditions)

        if request.method not in _METHODS:
            raise DataError(f"The record needs an http.method header set to one of {', '.join(_METHODS)}.")
        if ".." in re.split(r"[/\\;]", unquote(request.path.partition("?")[0])):
            raise DataError("The http.path header must not contain a '..' segment.")
        if not all(text.isprintable() for text in conditions.values()):
            raise DataError("An http.header.* header contains a control character.")
        return request
