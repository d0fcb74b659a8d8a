"""The client of a schema registry, with its cache."""

import asyncio

from ottla.client.invalid_data import InvalidData
from ottla.client.schemas.backends import MockClient, RestClient, Schema


class SchemaRegistry:
    """A client of a schema registry. It caches schemas and ids, so that it requests each only once.

    For tests, pass a URL such as `mock://lab`. The schemas are then kept in the memory of the process.
    """

    def __init__(
        self, url: str, *, username: str | None = None, password: str | None = None, timeout_ms: int = 10_000
    ) -> None:
        is_mock = url.startswith("mock://")
        self._backend = MockClient(url) if is_mock else RestClient(url, username, password, timeout_ms / 1000)
        self._schemas: dict[int, Schema] = {}
        self._ids: dict[tuple[str, Schema], int] = {}

    def __contains__(self, schema_id: int) -> bool:
        """Return whether a schema is loaded, so that `find` needs no request."""
        return schema_id in self._schemas

    async def find(self, schema_id: int) -> Schema:
        """Return a schema by its id. Raises RegistryError, or ValueError if the registry does not have it."""
        if schema_id in self._schemas:
            return self._schemas[schema_id]
        return await asyncio.to_thread(self.find_blocking, schema_id)

    def find_blocking(self, schema_id: int) -> Schema:
        """Like `find`, but block the thread until the registry responds."""
        if schema_id not in self._schemas:
            found = self._backend.find(schema_id)
            if found is None:
                raise InvalidData(f"the registry has no schema with the id {schema_id}")
            self._schemas[schema_id] = found
        return self._schemas[schema_id]

    async def register(self, subject: str, schema: Schema) -> int:
        """Register a schema for a subject such as `vitals-value`. Returns its id. Raises RegistryError."""
        id_ = self._ids.get((subject, schema))
        return await asyncio.to_thread(self.register_blocking, subject, schema) if id_ is None else id_

    def register_blocking(self, subject: str, schema: Schema) -> int:
        """Like `register`, but block the thread until the registry responds."""
        key = subject, schema
        if key not in self._ids:
            self._ids[key] = id_ = self._backend.register(subject, schema)
            self._schemas.setdefault(id_, schema)
        return self._ids[key]
