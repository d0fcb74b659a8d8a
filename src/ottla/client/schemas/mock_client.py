"""An in-process schema registry for tests, built on the core of Ottla's real registry."""

from collections.abc import Callable
from threading import Lock
from typing import ClassVar

from ottla.client.schemas.rest_client import SchemaResponse
from ottla.client.serdes.serde import RegistryError
from ottla.extras import needs_extra
from ottla.schemas.errors import Refusal
from ottla.schemas.schema import SchemaDefinition, Version
from ottla.schemas.subjects.lookup import find_id, find_version, parse_subject_name
from ottla.schemas.subjects.registering import Registrar
from ottla.schemas.subjects.state import State


class MockClient:
    """An in-memory registry with the same methods as `RegistryClient`.

    Clients with the same URL share their schemas.
    """

    _by_url: ClassVar[dict[str, tuple[State, Registrar]]] = {}
    _lock: ClassVar = Lock()

    def __init__(self, url: str) -> None:
        state = State()
        self._state, self._registrar = self._by_url.setdefault(url, (state, Registrar(state)))

    def find(self, id_: int | str) -> SchemaResponse:
        return self._call(lambda: find_id(self._state, id_)[0])

    def version(self, subject: str, number: int) -> SchemaResponse:
        return self._call(lambda: find_version(self._state, subject, number))

    def register(self, subject: str, schema: SchemaDefinition, normalize: bool) -> SchemaResponse:
        def execute() -> Version:
            change = self._registrar.register(parse_subject_name(subject), schema, normalize=normalize)
            for record in change.records:
                self._state.apply(record)
            return change.result

        return self._call(execute)

    def look_up(self, subject: str, schema: SchemaDefinition, normalize: bool) -> SchemaResponse:
        return self._call(lambda: self._registrar.look_up(subject, schema, normalize=normalize))

    def _call(self, work: Callable[[], Version]) -> SchemaResponse:
        try:
            with self._lock, needs_extra("server"):  # needed to check the patterns in JSON Schemas
                version = work()
        except Refusal as refusal:
            raise RegistryError(
                f"The schema registry rejected the request: {refusal}", error_code=refusal.code
            ) from None
        return SchemaResponse(
            version.text,
            version.kind,
            version.references,
            version.id,
            version.guid,
            version.version,
            version.rule_set,
        )
