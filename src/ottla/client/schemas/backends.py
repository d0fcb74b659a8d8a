"""Backends of `SchemaRegistry`: a server with Confluent's REST interface, or memory for tests."""

import json
from base64 import b64encode
from collections.abc import Mapping
from contextlib import suppress
from http import HTTPStatus
from http.client import HTTPException
from threading import Lock
from typing import Any, ClassVar, Final, NamedTuple
from urllib.error import HTTPError
from urllib.parse import quote
from urllib.request import Request, urlopen

from msgspec import MsgspecError, Struct, field
from msgspec.json import decode

from ottla.client.serde import RegistryError

_TYPE: Final = "application/vnd.schemaregistry.v1+json"
_SCHEMA_NOT_FOUND: Final = 40403


class Schema(NamedTuple):
    """A schema as the registry has it. `kind` is AVRO, JSON or PROTOBUF."""

    kind: str
    text: str
    references: tuple[str, ...] = ()
    """Texts of the Avro schemas that this one refers to, directly or not."""


class _Reference(Struct, frozen=True):
    subject: str
    version: int


class _SchemaResponse(Struct):
    schema: str
    kind: str = field(name="schemaType", default="AVRO")
    references: list[_Reference] | None = None


class _IdResponse(Struct):
    id: int


class _ErrorResponse(Struct):
    error_code: int


class RestClient:
    """Confluent's schema registry, or another one with its interface, such as Karapace."""

    def __init__(self, url: str, username: str | None, password: str | None, timeout_s: float) -> None:
        self._url, self._timeout_s = url.rstrip("/"), timeout_s
        self._headers = {"Accept": _TYPE, "Content-Type": _TYPE}
        if username is not None:
            credentials = b64encode(f"{username}:{password or ''}".encode()).decode()
            self._headers["Authorization"] = f"Basic {credentials}"

    def find(self, schema_id: int) -> Schema | None:
        """Return a schema, or None if no schema has this id. Raises RegistryError."""
        found = self._request("GET", f"/schemas/ids/{schema_id}", _SchemaResponse)
        if found is None:
            return None
        # Only Avro needs the writer's schema to decode a record.
        return Schema(found.kind, found.schema, self._referenced(found) if found.kind == "AVRO" else ())

    def register(self, subject: str, schema: Schema) -> int:
        """Add a schema to a subject, and return its id. Raises RegistryError."""
        path = f"/subjects/{quote(subject, safe='')}/versions"
        id_: int = self._request(
            "POST", path, _IdResponse, {"schema": schema.text, "schemaType": schema.kind}
        ).id
        return id_

    def _referenced(self, schema: _SchemaResponse) -> tuple[str, ...]:
        """Load the texts of all schemas that `schema` refers to, directly or not. Raises RegistryError."""
        texts: dict[_Reference, str] = {}
        references = list(schema.references or ())
        for each in references:  # also visits the references that the loop appends
            if each not in texts:
                path = f"/subjects/{quote(each.subject, safe='')}/versions/{each.version}?deleted=true"
                found = self._request("GET", path, _SchemaResponse)
                if found is None:
                    raise RegistryError(f"The schema registry lacks the referenced schema {path}")
                texts[each] = found.schema
                references += found.references or ()
        return tuple(texts.values())

    def _request(self, method: str, path: str, type_: type, body: Mapping[str, str] | None = None) -> Any:
        """Return the response as a `type_`, or None if a GET finds no schema.

        Any other failure raises RegistryError, because callers treat a ValueError as an undecodable record.
        """
        data = None if body is None else json.dumps(body).encode()
        try:
            status, response = self._send(Request(self._url + path, data, self._headers, method=method))  # noqa: S310
        except (OSError, HTTPException, ValueError) as error:
            raise RegistryError(f"The schema registry {self._url} can't be reached: {error}") from error
        with suppress(MsgspecError):  # a proxy can respond with a web page
            if status == HTTPStatus.OK:
                return decode(response, type=type_)
            if method == "GET" and decode(response, type=_ErrorResponse).error_code == _SCHEMA_NOT_FOUND:
                return None
        raise RegistryError(
            f"The schema registry refused {method} {path}: {response.decode(errors='replace')}"
        )

    def _send(self, request: Request) -> tuple[int, bytes]:
        try:
            with urlopen(request, timeout=self._timeout_s) as response:  # noqa: S310  # the user's URL
                return response.status, response.read()
        except HTTPError as error:
            with error:
                return error.code, error.read()


class MockClient:
    """Schemas in memory. All objects with the same URL share them. Each subject accepts any schema."""

    _by_url: ClassVar[dict[str, list[Schema]]] = {}
    _lock: ClassVar = Lock()

    def __init__(self, url: str) -> None:
        self._schemas = self._by_url.setdefault(url, [])

    def find(self, schema_id: int) -> Schema | None:
        return self._schemas[schema_id - 1] if 1 <= schema_id <= len(self._schemas) else None

    def register(self, subject: str, schema: Schema) -> int:
        with self._lock:
            if schema not in self._schemas:
                self._schemas.append(schema)
        return self._schemas.index(schema) + 1
