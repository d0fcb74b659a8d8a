"""A caching schema registry client."""

import asyncio
from collections.abc import Callable, Mapping
from typing import Any, Self

from ottla.client.schemas.access import configured_client, registry_settings
from ottla.client.schemas.mock_client import MockClient
from ottla.client.schemas.references import with_references
from ottla.client.schemas.rest_client import Login, RegistryClient, SchemaResponse
from ottla.client.schemas.rules import without_rules
from ottla.client.schemas.schema import ResolvedSchema, SchemaId
from ottla.client.serdes.invalid_data import InvalidData
from ottla.client.serdes.serde import RegistryError
from ottla.net.tls.settings import TlsSettings
from ottla.schemas.errors import Code
from ottla.schemas.schema import LATEST, Reference, SchemaDefinition

_TIMEOUT_S = 10


class SchemaRegistry:
    """A schema registry client. It caches schemas and ids, so each is requested only once.

    Java: Confluent's `CachedSchemaRegistryClient`.

    Example:
        ```
        registry = SchemaRegistry("http://localhost:8081")
        ```
    """

    def __init__(
        self,
        url: str,
        *,
        username: str | None = None,
        password: str | None = None,
        token: str | Callable[[], str] | None = None,
        auto_register: bool = True,
        normalize: bool = False,
        timeout_ms: int = 10_000,
        ssl_truststore_location: str | None = None,
        ssl_truststore_password: str | None = None,
        ssl_truststore_certificates: str | None = None,
        ssl_keystore_location: str | None = None,
        ssl_keystore_password: str | None = None,
        ssl_keystore_key: str | None = None,
        ssl_keystore_certificate_chain: str | None = None,
        ssl_key_password: str | None = None,
        ssl_endpoint_identification_algorithm: str = "https",
    ) -> None:
        """Create a client. The `ssl_…` arguments are the same as for the Kafka clients.

        Args:
            url: One address, or several separated by commas. With `mock://NAME`, the schemas are kept in
                process memory, and validated as they would be in a real registry.
            token: A bearer token, or a function that returns the current one.
            auto_register: If False, schemas are only looked up. An unknown schema raises RegistryError.
            normalize: Whether schemas count as equal if only the order of their attributes differs.

        Raises:
            ValueError: The URL is invalid.
        """
        if not isinstance(url, str):
            raise TypeError(
                "Pass the URL as a string, and other settings as keyword arguments. "
                'For example: SchemaRegistry("http://localhost:8081", username="ana", password="...")'
            )

        tls = TlsSettings(
            truststore_location=ssl_truststore_location,
            truststore_password=ssl_truststore_password,
            truststore_certificates=ssl_truststore_certificates,
            keystore_location=ssl_keystore_location,
            keystore_password=ssl_keystore_password,
            keystore_key=ssl_keystore_key,
            keystore_certificate_chain=ssl_keystore_certificate_chain,
            key_password=ssl_key_password,
            endpoint_identification_algorithm=ssl_endpoint_identification_algorithm,
        )

        login = Login(username, password, token)
        is_mock = url.startswith("mock://")
        self._backend = MockClient(url) if is_mock else RegistryClient(url, login, tls, timeout_ms / 1000)

        self._auto_register = auto_register
        self._normalize = normalize
        self._schemas: dict[int | str, ResolvedSchema] = {}
        self._writable_ids: set[int] = set()
        """The ids of schemas that are known to have no rules for writers."""
        self._ids: dict[tuple[str, ResolvedSchema], SchemaId] = {}

    @classmethod
    def from_properties(cls, properties: Mapping[str, str]) -> Self:
        """Create a client from Confluent serializer settings, such as `schema.registry.url`.

        The other settings are `basic.auth.*`, `bearer.auth.*`, `auto.register.schemas`, `normalize.schemas`
        and `schema.registry.ssl.*`. The Kafka login in `sasl.*` is sent only with
        `basic.auth.credentials.source=SASL_INHERIT` or
        `bearer.auth.credentials.source=SASL_OAUTHBEARER_INHERIT`, and only over TLS or to localhost.

        Raises:
            ValueError: A setting is invalid.
        """
        settings = registry_settings(properties)
        if "url" not in settings:
            raise ValueError(
                'Missing required configuration "schema.registry.url" which has no default value.'
            )

        arguments: dict[str, Any] = {}
        for key, name in (("auto.register.schemas", "auto_register"), ("normalize.schemas", "normalize")):
            if settings.get(key, "true").lower() not in ("true", "false"):
                raise ValueError(f"{key} must be true or false.")
            arguments |= {name: settings[key].lower() == "true"} if key in settings else {}

        registry = cls(settings["url"], **arguments)
        if isinstance(registry._backend, RegistryClient):
            registry._backend = configured_client(properties, timeout_s=_TIMEOUT_S)
        return registry

    def __contains__(self, schema_id: int | str) -> bool:
        """Return whether a schema is cached, so that `find` won't need to send a request."""
        return schema_id in self._schemas

    async def find(self, schema_id: int | str) -> ResolvedSchema:
        """Return a schema by its id or GUID. Raises RegistryError, or ValueError if it does not exist."""
        if schema_id in self._schemas:
            return self._schemas[schema_id]
        return await asyncio.to_thread(self.find_blocking, schema_id)

    def find_blocking(self, schema_id: int | str) -> ResolvedSchema:
        """Like `find`, but block the thread until the registry responds."""
        if schema_id not in self._schemas:
            try:
                response = self._backend.find(schema_id)
            except RegistryError as error:
                if error.error_code != Code.SCHEMA_NOT_FOUND:
                    raise
                raise InvalidData(f"the registry has no schema with the id {schema_id}") from None
            self._schemas[schema_id] = with_references(response, self._backend.version)
        return self._schemas[schema_id]

    def find_to_write(self, schema_id: int) -> ResolvedSchema:
        """Like `find_blocking`, but raise RegistryError if the schema has rules for writers.

        :meta private:
        """
        schema = self.find_blocking(schema_id)
        if schema_id not in self._writable_ids:
            without_rules(self._backend.find(schema_id))
            self._writable_ids.add(schema_id)
        return schema

    def latest_blocking(self, subject: str) -> tuple[SchemaId, ResolvedSchema]:
        """Return the id and schema of a subject's latest version, for writing. Bypasses the cache.

        Raises RegistryError.

        :meta private:
        """
        response = without_rules(self._backend.version(subject, LATEST))
        return SchemaId(response.id, response.guid), with_references(response, self._backend.version)

    async def register(self, subject: str, schema: ResolvedSchema) -> SchemaId:
        """Register a schema for a subject such as `vitals-value`. Returns its id. Raises RegistryError."""
        id_ = self._ids.get((subject, schema))
        return await asyncio.to_thread(self.register_blocking, subject, schema) if id_ is None else id_

    def register_blocking(self, subject: str, schema: ResolvedSchema) -> SchemaId:
        """Like `register`, but block the thread until the registry responds."""
        key = subject, schema
        if key not in self._ids:
            response = without_rules(self._register(subject, self._request_for(schema, {})))
            self._ids[key] = SchemaId(response.id, response.guid)
            self._schemas.setdefault(response.id, schema)
            self._schemas.setdefault(response.guid or response.id, schema)
        return self._ids[key]

    def _register(self, subject: str, request: SchemaDefinition) -> SchemaResponse:
        if self._auto_register:
            return self._backend.register(subject, request, self._normalize)
        try:
            return self._backend.look_up(subject, request, self._normalize)
        except RegistryError as error:
            if error.error_code not in (Code.SUBJECT_NOT_FOUND, Code.SCHEMA_NOT_FOUND):
                raise
            text = (
                f"This schema is not registered under the subject {subject}, and automatic registration is "
                "off."
            )
            raise RegistryError(f"{text} Register the schema first.", error_code=error.error_code) from None

    def _request_for(self, schema: ResolvedSchema, versions: dict[str, int]) -> SchemaDefinition:
        """Register a schema's references, each under its own name, and return the schema's request.

        `versions` maps the references that are already registered to their version numbers.
        """
        for name, reference in schema.references:
            if name not in versions:
                request = self._request_for(reference, versions)
                version = self._register(name, request).version  # older registries only return the id
                versions[name] = version or self._backend.look_up(name, request, self._normalize).version
        references = tuple(Reference(name, name, versions[name]) for name, _ in schema.references)
        return SchemaDefinition(kind=schema.kind, text=schema.text, references=references)
