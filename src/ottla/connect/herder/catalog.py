"""A worker's plugin catalogue: the built-in classes, plus descriptors loaded by child processes."""

import asyncio
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import Any, Final

from ottla.connect.api.errors import ConnectError, as_connect_error
from ottla.connect.api.plugin import Plugin
from ottla.connect.config.outlines import KINDS, describe_installed_plugins, describe_named_plugins
from ottla.connect.config.plugins import Plugins, UnknownPlugin, built_in
from ottla.connect.herder.changes import Changes, now_ms
from ottla.connect.hosts.host import Host, Job

_SEARCH_AGAIN_MS: Final = 60_000
"""How long to wait before searching again for a plugin that was missing."""


class Catalog(Plugins):
    """Finds plugins without importing third-party code.

    For a plugin from `plugin.path` or an installed package, the catalog returns a stand-in class with the
    same names and settings.
    """

    def __init__(self, host: Host, changes: Changes, timeout_ms: int) -> None:
        super().__init__()
        self._host = host
        self._changes = changes
        self._timeout_s = timeout_ms / 1000
        self._stand_ins: dict[tuple[type, str], type[Plugin]] = {}
        self._searches: dict[str, tuple[int, asyncio.Task[None]]] = {}
        """The start time and task of the latest search for each name."""
        self._searched: set[str] = set()

    def has(self, name: str) -> bool:
        for kind in KINDS:
            with suppress(UnknownPlugin):
                return bool(self.find(kind, name))
        return False

    def has_searched(self, names: Iterable[str]) -> bool:
        """Return whether all of these plugins have been looked up.

        Any outstanding lookups are started in the background, and notify `changes` when they finish.
        """
        unknown = [name for name in names if not self.has(name)]
        for name in unknown:
            started_ms, search = self._searches.get(name, (0, None))
            if search is None or (search.done() and now_ms() - started_ms > _SEARCH_AGAIN_MS):
                self._searches[name] = now_ms(), asyncio.create_task(self._search(name))
        return self._searched.issuperset(unknown)

    async def learn(self, name: str) -> None:
        """Reload a plugin's descriptor. Raises ConnectError if the plugin is missing or broken."""
        if not Plugins.is_built_in(name):
            await self._add(describe_named_plugins, name)

    async def learn_installed(self) -> None:
        """Load the descriptors for all installed plugins. Raises ConnectError."""
        await self._add(describe_installed_plugins)

    async def close(self) -> None:
        searches = [search for _, search in self._searches.values()]
        for search in searches:
            search.cancel()
        await asyncio.gather(*searches, return_exceptions=True)

    async def _search(self, name: str) -> None:
        with suppress(ConnectError):  # the connector's or task's status will show the reason
            await self.learn(name)
        self._searched.add(name)
        self._changes.notify()

    async def _add(self, job: Job[Any], *arguments: str) -> None:
        try:
            async with asyncio.timeout(self._timeout_s):
                outlines = await self._host.call(job, *arguments)
        except TimeoutError:
            raise ConnectError(f"Importing a plugin did not finish within {self._timeout_s:g} s.") from None

        with as_connect_error():
            for outline in outlines:
                self._stand_ins[outline.base, outline.attributes["class_name"]] = outline.placeholder_class()
        self._changes.notify()

    def _candidates(self, name: str) -> Iterator[list[type[Plugin]]]:
        del name
        yield self._loaded()

    def _loaded(self) -> list[type[Plugin]]:
        return [*built_in(), *self._stand_ins.values()]
