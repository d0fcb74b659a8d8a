"""Keeps the registry's state in sync with the `_schemas` topic."""

import asyncio
import logging
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress
from typing import Final

from ottla.client import Admin
from ottla.client.administering.topics import capped_replication_factor
from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.consumer.record import RawRecord
from ottla.client.runtime.ports import wall_ms
from ottla.client.state.compacted_topic import CompactedTopic
from ottla.config.config_exception import ConfigException
from ottla.protocol.errors import KafkaError
from ottla.protocol.uuid import is_restored
from ottla.registry.config import RegistryConfig
from ottla.schemas.errors import Code, Refusal
from ottla.schemas.subjects.records import Record, last_id_record
from ottla.schemas.subjects.state import State, UnknownRecord

_REFRESH_S: Final = 2
"""How long a request waits for Kafka before falling back to state that may be stale."""
_ERROR_PAUSE_S: Final = 0.5
_SHOWN_IDS_MAX: Final = 100
_YEAR_2020_S: Final = 1_577_836_800
_log = logging.getLogger("ottla.registry")


class TopicReader:
    """Updates the registry's state with the committed records from all instances."""

    def __init__(self, config: RegistryConfig) -> None:
        self.state = State(config.level)
        self.applied = 0
        """The number of records applied so far, which serves as the state's version number."""
        self._config = config
        self._is_unavailable = asyncio.Event()

    @asynccontextmanager
    async def reading(self) -> AsyncIterator[None]:
        """Create the topic if needed, and keep reading it until the block exits.

        Raises ConfigException or KafkaError if that fails.

        If the cluster is restored from a backup, the block is interrupted with ClusterRestored, because our
        state may include schemas that were lost.
        """
        async with Admin(**self._config.client) as self._admin:
            self.topic = CompactedTopic(self._config.topic, self._admin, self._config.client)
            self._topic_id = await self._ensure_topic()

            async with _interruptible() as interrupt, self.topic.reading(self._apply, on_restored=interrupt):
                watcher = asyncio.create_task(self._watch_outages())
                try:
                    await self.catch_up()
                    self._skip_lost_ids()
                    if ids := self.state.ambiguous_ids():
                        _log.warning(
                            "Each of the ids %s refers to several different schemas in %s. A client that "
                            "doesn't specify a subject may get the wrong one.",
                            ids[:_SHOWN_IDS_MAX],
                            self._config.topic,
                        )
                    yield
                finally:
                    watcher.cancel()
                    await asyncio.wait([watcher])

    async def refresh(self) -> bool:
        """Catch up with the topic.

        Return False if Kafka is unavailable. During a known outage, this returns immediately.
        """
        if not self._is_unavailable.is_set() and not await self._try_catch_up():
            self._is_unavailable.set()
        return not self._is_unavailable.is_set()

    async def catch_up(self) -> None:
        """Apply all records that have been committed so far. Raises KafkaError."""
        await self.topic.read_to_end(partition_count=1, awaits_transactions=False)

    async def check_topic(self) -> None:
        """Raise Refusal if the topic has been deleted or recreated since startup. May raise KafkaError."""
        described = await self.topic.describe()
        if described is None or described.id != self._topic_id:
            raise Refusal(
                Code.STORE_ERROR,
                f"The topic {self._config.topic} was deleted, so new schemas could get ids that are in use. "
                "Save the schemas with GET /schemas?deleted=true, restart the registry, and import them.",
            )

    def _skip_lost_ids(self) -> None:
        """After a restore, skip any ids that the lost cluster may have assigned.

        This assumes that ids were assigned at a rate of at most one per second.
        """
        if is_restored(cluster_of(self._admin).view.cluster_id):
            self.state.apply(last_id_record(wall_ms() // 1000 - _YEAR_2020_S))

    async def _try_catch_up(self) -> bool:
        with suppress(TimeoutError, KafkaError):
            async with asyncio.timeout(_REFRESH_S):
                await self.catch_up()
                return True
        return False

    async def _watch_outages(self) -> None:
        while await self._is_unavailable.wait():
            _log.warning(
                "%s can't be read. The registry is serving the schemas that it has already loaded.",
                self._config.topic,
            )
            while not await self._try_catch_up():  # noqa: ASYNC110  # there is no event to wait for
                await asyncio.sleep(_ERROR_PAUSE_S)
            _log.info("%s can be read again.", self._config.topic)
            self._is_unavailable.clear()

    def _apply(self, record: RawRecord) -> None:
        try:
            self.state.apply(Record(record.key or b"", record.value))
        except UnknownRecord as error:
            _log.warning("Skipping the record at offset %d of %s. %s", record.offset, record.topic, error)
        self.applied += 1

    async def _create_topic(self) -> None:
        name = self._config.topic
        replicas = await capped_replication_factor(
            cluster_of(self._admin), name, self._config.replication_factor
        )
        if replicas < self._config.replication_factor:
            _log.info("Creating the topic %s with %d replicas, one on each broker.", name, replicas)
        await self._admin.create_topic(
            name, 1, replicas, configs={"cleanup.policy": "compact"}, exist_ok=True
        )

    async def _ensure_topic(self) -> bytes:
        """Create the topic if it is missing, validate it, and return its id."""
        name = self._config.topic
        described = await self.topic.ensure_exists(self._create_topic)

        if len(described.partitions) != 1:
            raise ConfigException(
                f"The schema topic {name} should have only 1 partition but has {len(described.partitions)}."
            )
        if await self.topic.cleanup_policy() not in ("compact", None):
            raise ConfigException(
                f"The retention policy of the schema topic {name} is incorrect, so its schemas would "
                "expire. Set its cleanup.policy to compact."
            )
        return described.id


@asynccontextmanager
async def _interruptible() -> AsyncIterator[Callable[[Exception], None]]:
    """Yield a function that lets another task interrupt the block and make it raise an error."""
    errors: list[Exception] = []

    def interrupt(error: Exception) -> None:
        errors.append(error)
        scope.reschedule(0)

    try:
        async with asyncio.timeout(None) as scope:
            yield interrupt
    except TimeoutError:
        if errors:
            raise errors[0] from None
        raise
