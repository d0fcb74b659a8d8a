"""The state and helpers shared by a worker's REST handlers."""

import asyncio
from contextlib import suppress
from typing import Any, Final
from weakref import WeakValueDictionary

from ottla.config.config_exception import ConfigException
from ottla.connect.api.connector import Source
from ottla.connect.api.errors import ConnectError
from ottla.connect.config.outlines import plugin_names
from ottla.connect.core.config_state import Properties
from ottla.connect.herder.errors import BadRequest
from ottla.connect.herder.herder import Herder
from ottla.connect.rest import validation
from ottla.connect.tasks.secrets import Secrets
from ottla.protocol.errors import KafkaError
from ottla.web.http_client import HttpClient
from ottla.web.messages import Request, Response

_REFRESH_S: Final = 2
_VALIDATIONS_MAX: Final = 4
"""The limit on concurrent validations, each of which runs in its own process."""


class Context:
    """Gives handlers access to the worker's herder and to the other workers."""

    def __init__(self, herder: Herder, peers: HttpClient) -> None:
        self.herder = herder
        self.state = herder.state
        self._peers = peers
        self._validating = asyncio.Semaphore(_VALIDATIONS_MAX)
        self._locks = WeakValueDictionary[str, asyncio.Lock]()

    async def catch_up(self) -> None:
        """Read the latest configurations, falling back to the cached ones during a broker outage."""
        with suppress(TimeoutError, KafkaError):
            async with asyncio.timeout(_REFRESH_S):
                await self.herder.refresh()
        await self.wait_for_plugins()

    async def wait_for_plugins(self) -> None:
        """Wait briefly for the connectors' plugins to be found.

        A connector's settings are masked until its plugins have been found.
        """
        state = self.state
        await state.changes.until(lambda: state.has_searched(state.configs.connectors), _REFRESH_S)

    async def learn(self, name: str) -> None:
        """Reload a plugin's descriptor. Raises ConnectError."""
        async with self._validating:
            await self.state.plugins.learn(name)

    async def learn_installed(self) -> None:
        """Load the descriptors for all installed plugins. Raises ConnectError."""
        async with self._validating:
            await self.state.plugins.learn_installed()

    def changing(self, name: str) -> asyncio.Lock:
        """Return the lock that serializes read-modify-write requests on a connector's configuration."""
        return self._locks.setdefault(name, asyncio.Lock())

    def type_of(self, name: str) -> str:
        connector_class = self.state.connector_class(name)
        if connector_class is None:
            return "unknown"
        return "source" if issubclass(connector_class, Source) else "sink"

    def secrets_of(self, name: str) -> Secrets:
        stored = self.state.configs.connectors.get(name)
        return Secrets({} if stored is None else stored.properties, self.state.plugins)

    def with_secrets(self, name: str, given: Properties) -> dict[str, str]:
        """Replace each `[hidden]` in the new properties with the stored secret. Raises BadRequest."""
        try:
            return self.secrets_of(name).restore(given)
        except ConfigException as error:
            raise BadRequest(str(error)) from None

    def without_secrets(self, name: str, text: str) -> str:
        return self.secrets_of(name).scrub(text)

    async def validate(self, properties: Properties, nulls: list[str]) -> dict[str, Any]:
        """Validate a configuration and return Kafka's `ConfigInfos`.

        Raises BadRequest if the class is missing. May also raise ConnectError.
        """
        async with self._validating:
            result = await self.state.host.call(validation.validate, dict(properties), nulls)
        if isinstance(result, Exception):
            raise result

        for name in sorted(plugin_names(properties)) if not result["error_count"] else ():
            with suppress(ConnectError):  # the configuration may name a plugin that it never uses
                await self.learn(name)
        return result

    async def ask(self, url: str, request: Request, raw_path: str, timeout_s: float) -> Response:
        """Send a request to another worker with the caller's credentials. Raises PeerUnreachable."""
        headers = {name: request.headers[name] for name in ("Authorization",) if name in request.headers}
        headers["Content-Type"] = request.headers.get("Content-Type", "application/json")
        return await self._peers.call(
            request.method, url, raw_path, timeout_s=timeout_s, headers=headers, body=request.body
        )
