"""`WebhookSource`, a connector that receives records over HTTP."""

import codecs
import re
from http import HTTPStatus
from typing import Any, Final, Literal

from ottla.config.config_exception import ConfigException
from ottla.config.settings import check_not_empty, setting
from ottla.connect.api.errors import DataError
from ottla.connect.api.records import Header, SourceRecord
from ottla.connect.api.schema import Schema, Type
from ottla.connect.connectors.http.bodies import field_of, parse_json
from ottla.connect.connectors.http.listener import ListeningSource
from ottla.web.messages import Request, Response

_STRING: Final = Schema(Type.STRING)
_SCHEMAS: Final = {"json": None, "text": _STRING, "bytes": Schema(Type.BYTES)}
_CHARSET: Final = re.compile(r'charset="?([\w-]+)', re.IGNORECASE)
_CHARSETS: Final = re.compile(r"utf-(8|16|32).*|ascii|iso8859-\d+|cp125\d")


class WebhookSource(ListeningSource):
    """Converts each HTTP request into a record, and responds with 200 once the record is durable."""

    class_name = "ottla.connect.WebhookSource"

    topic: str = setting(check=check_not_empty, importance="HIGH")
    """The topic to write the records to."""
    format: Literal["json", "text", "bytes"] = "json"
    """The format of the request body. `text` is decoded with the request's `charset`, or else as UTF-8."""
    key_field: str | None = None
    """The JSON field to use as the record key, such as `patient.id`."""
    key_header: str | None = None
    """The request header to use as the key if `key.field` is absent. If both are absent, the key is null."""
    copy_headers: list[str] = setting(default=[])
    """The request headers to copy into the record's headers."""

    def __post_init__(self) -> None:
        super().__post_init__()
        if self.key_field and self.format != "json":
            raise ConfigException("key.field needs format=json.")

    def receive(self, request: Request) -> tuple[list[SourceRecord], Response]:
        value = self._value(request)
        headers = request.headers
        key = field_of(value, self.key_field) if self.key_field else None
        record = SourceRecord(
            topic=self.topic,
            key=headers.get(self.key_header) if key is None and self.key_header else key,
            value=value,
            value_schema=_SCHEMAS[self.format],
            headers=tuple(
                Header(name, headers[name], _STRING) for name in self.copy_headers if name in headers
            ),
        )
        return [record], Response(HTTPStatus.OK)

    def _value(self, request: Request) -> Any:
        if self.format != "text":
            return parse_json(request.body) if self.format == "json" else request.body

        declared = _CHARSET.search(request.headers.get("Content-Type", ""))
        try:
            if _CHARSETS.fullmatch(encoding := codecs.lookup(declared[1] if declared else "utf-8").name):
                return request.body.decode(encoding)
        except (LookupError, UnicodeError):
            pass
        raise DataError(
            "The body doesn't match the charset in its Content-Type, or that charset is not supported."
        )
