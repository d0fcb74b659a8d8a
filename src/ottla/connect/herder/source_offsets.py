"""Stores source offsets in the workers' shared log and, optionally, a connector's own topic (KIP-618)."""

import asyncio
from collections.abc import AsyncIterator, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import replace

from ottla.connect.api.errors import ConnectError
from ottla.connect.config.worker_config import DistributedConfig
from ottla.connect.core.config_state import Properties
from ottla.connect.core.source_offsets import Position, SourceOffset
from ottla.connect.core.task_spec import TaskSpec
from ottla.connect.herder import jobs
from ottla.connect.herder.worker_state import WorkerState
from ottla.connect.storage.logs import log_topic
from ottla.connect.storage.offset_store import OffsetStore
from ottla.connect.storage.topic_log import TopicLog
from ottla.protocol.errors import KafkaError

_KEY = "offsets.storage.topic"
_MARKS = ""
"""The name under which the topics' formats are stored. No connector can have it, so none can delete them."""


class _OwnTopic:
    """A connector's own offsets topic."""

    def __init__(self) -> None:
        self.lock = asyncio.Lock()
        self.stack = AsyncExitStack()
        self.store: OffsetStore | None = None
        self.settings: Properties | None = None
        """The settings that `store` was opened with."""

    async def close(self) -> None:
        """Close the store. The caller must hold the lock."""
        self.settings = None
        self.store = None
        await self.stack.aclose()


class SourceOffsets:
    """Reads and writes every source's offsets. Offsets in a connector's own topic take precedence."""

    def __init__(self, worker: WorkerState) -> None:
        self._worker = worker
        self.shared = OffsetStore(worker.logs.offsets)
        self._own: dict[str, _OwnTopic] = {}
        self._stack = AsyncExitStack()

    @asynccontextmanager
    async def reading(self) -> AsyncIterator[None]:
        async with self.shared.reading(), self._stack:
            yield

    async def run(self) -> None:
        """Close each connector's own offset store when the connector is deleted."""
        while True:
            await self._worker.changes.until(self._orphaned_topics)
            for own in self._orphaned_topics():
                async with own.lock:
                    await own.close()

    def _orphaned_topics(self) -> list[_OwnTopic]:
        existing = self._worker.configs.connectors
        return [own for name, own in self._own.items() if own.store is not None and name not in existing]

    async def load(self, name: str, properties: Properties) -> list[SourceOffset]:
        offsets = await self.shared.load(name)
        async with self._own_store(name, properties) as own:
            if own is not None:
                offsets |= await own.load(name)
        return list(offsets.values())

    async def store(self, name: str, properties: Properties, offsets: Sequence[SourceOffset]) -> None:
        """Store offsets.

        The shared log is written first, because an offset deleted from the connector's own topic could
        otherwise reappear from the shared log.
        """
        await self.shared.store(name, offsets)
        async with self._own_store(name, properties) as own:
            if own is not None:
                await own.store(name, offsets)

    @asynccontextmanager
    async def _own_store(self, name: str, properties: Properties) -> AsyncIterator[OffsetStore | None]:
        """Provide the connector's own offset store, reopening it after an error or a settings change."""
        config = self._worker.config
        if _KEY not in properties or not isinstance(config, DistributedConfig):
            yield None
            return

        if (own := self._own.get(name)) is None:
            own = self._own[name] = _OwnTopic()
            self._stack.push_async_exit(own.stack)

        async with own.lock:
            settings = {key: text for key, text in properties.items() if key.startswith((_KEY, "admin."))}
            if own.settings != settings:
                await own.close()
                clients = await self._worker.host.call(jobs.find_clients, properties)
                if clients.offsets_topic:
                    topic = replace(log_topic(config, "offset"), name=clients.offsets_topic, key=_KEY)
                    own.store = OffsetStore(TopicLog(topic, clients.settings))
                    await own.stack.enter_async_context(own.store.reading())
                own.settings = settings

            try:
                yield own.store
            except KafkaError:
                own.settings = None
                raise


class TaskOffsets:
    """Implements `OffsetStorage` for a single run of a task."""

    def __init__(self, offsets: SourceOffsets, worker: WorkerState, spec: TaskSpec) -> None:
        self._offsets = offsets
        self._worker = worker
        self._spec = spec

    async def load(self) -> list[SourceOffset]:
        worker = self._worker
        spec = self._spec
        try:
            await worker.logs.configs.read_to_end()
            if worker.configs.spec(spec.id) != spec or spec.id not in worker.assigned:
                raise ConnectError("The task was replaced while it was starting.")
            if worker.config.is_exactly_once and not worker.configs.is_fenced(spec.id.connector):
                raise ConnectError("The leader has not fenced the earlier tasks yet.")
            return await self._offsets.load(spec.id.connector, spec.properties)
        except KafkaError as error:
            raise ConnectError(f"The offsets can't be read: {error}") from None

    async def store(self, offsets: Sequence[SourceOffset]) -> None:
        name = self._spec.id.connector
        try:
            if self._worker.config.is_exactly_once:
                await self._offsets.shared.store(name, offsets)
            else:
                await self._offsets.store(name, self._spec.properties, offsets)
        except KafkaError as error:
            raise ConnectError(f"The offsets can't be stored: {error}") from None

    async def load_mark(self, topic: str) -> Position | None:
        try:
            return await self._offsets.shared.find(_MARKS, {"topic": topic})
        except KafkaError as error:
            raise ConnectError(f"The format of the topic {topic} can't be read: {error}") from None

    async def store_mark(self, topic: str, mark: Position) -> None:
        try:
            await self._offsets.shared.store(_MARKS, [SourceOffset({"topic": topic}, mark)])
        except KafkaError as error:
            raise ConnectError(f"The format of the topic {topic} can't be stored: {error}") from None
