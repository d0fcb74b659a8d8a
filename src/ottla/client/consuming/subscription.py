"""Keeps the metadata of a consumer's topics up to date."""

import asyncio
import logging
import re
from collections.abc import Iterable, Sequence
from contextlib import suppress

from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.connecting.notices import ExtraWarning
from ottla.client.consuming.fetch_sender import FetchSender
from ottla.client.consuming.group_offsets import commit_start
from ottla.client.consuming.membership import Membership
from ottla.client.core.cluster_view import ClusterView
from ottla.client.core.consumer.fetcher import Fetcher
from ottla.client.core.consumer.settings import EARLIEST, LATEST, ConsumerSettings
from ottla.protocol.errors import ApiError, ErrorCode, KafkaError
from ottla.protocol.ids import TopicPartition
from ottla.protocol.topics import is_internal

_log = logging.getLogger("ottla.client")
_NO_ACCESS = {
    ErrorCode.INVALID_TOPIC_EXCEPTION: "Invalid topics",
    ErrorCode.TOPIC_AUTHORIZATION_FAILED: "Not authorized to access topics",
}


class Subscription:
    """The topics that a consumer reads, given either by name or by a pattern.

    If there are no topics, the consumer reads the partitions that the application assigns manually.
    """

    def __init__(
        self,
        topics: Iterable[str] | re.Pattern[str],
        cluster: Cluster,
        settings: ConsumerSettings,
        fetcher: Fetcher,
        fetch_sender: FetchSender,
    ) -> None:
        self._pattern = topics if isinstance(topics, re.Pattern) else None
        self._topics = () if isinstance(topics, re.Pattern) else tuple(topics)
        self._cluster = cluster
        self._settings = settings
        self._fetcher = fetcher
        self._fetch_sender = fetch_sender
        self._refreshing = asyncio.Lock()
        self._has_refreshed = False
        self._missing = ""
        """A message naming the topics that the last refresh didn't find."""
        self.keeps_start = settings.auto_offset_reset == "latest"
        """Whether `latest` skips only the records that were written before the consumer started. Kafka's
        tools turn this off, so that they can skip later records too, as the Java consumer does."""
        self.membership: Membership | None = None
        """The group membership, which determines the partitions to read.

        Without a group, the consumer reads every partition.
        """

    def __bool__(self) -> bool:
        return bool(self._topics or self._pattern)

    @property
    def _starts_at_end(self) -> bool:
        has_only_stored = self._settings.group_id is None and self._fetch_sender.load_positions is not None
        return bool(self) and self.keeps_start and not has_only_stored

    @property
    def obstacle(self) -> str:
        """The reason that the consumer's topics, group or partitions aren't ready yet, or ""."""
        if self and not self._has_refreshed:
            return "The consumer is looking up its topics."
        group_obstacle = "" if self.membership is None else self.membership.obstacle
        return self._missing or group_obstacle or self._fetcher.obstacle

    async def resolve_start_offsets(self) -> None:
        """With `latest`, look up the end offsets right away, so that no later record is missed.

        This waits for at most `socket_connection_setup_timeout_ms`, because leaders may be down.
        """
        if self._starts_at_end:
            timeout_s = self._settings.socket_connection_setup_timeout_ms / 1000
            with suppress(TimeoutError, KafkaError):  # `run` retries, and the first poll raises its error
                async with asyncio.timeout(timeout_s):
                    await self._refresh()
                    await self._fetch_sender.wait_for_positions(timeout_s)

    async def run(self) -> None:
        """Refresh the metadata periodically, and more often while a topic is unknown.

        Raises ApiError if a topic is still missing after `default_api_timeout_ms`.
        """
        settings = self._settings
        stale = self._fetch_sender.metadata_is_stale
        loop = asyncio.get_running_loop()
        failures = 0
        found_s = loop.time()

        while True:
            stale.clear()
            try:
                await self._refresh()
            except CallTimedOut as error:
                _log.warning("No broker at %s is responding. Retrying: %s", self._cluster.address, error)
                found_s = loop.time()
                continue
            self._fetch_sender.wake()

            missing = [topic for topic in self._topics if not self._cluster.view.partitions_of(topic)]
            if missing and loop.time() - found_s > settings.default_api_timeout_ms / 1000:
                raise ApiError(
                    ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
                    f"These topics still do not exist after {settings.default_api_timeout_ms} ms: "
                    f"[{', '.join(missing)}]. Create them, or correct their names.",
                )

            if not missing:
                failures = 0
                with suppress(TimeoutError):
                    async with asyncio.timeout(settings.metadata_max_age_ms / 1000):
                        await stale.wait()
                found_s = loop.time()
            failures += 1
            await self._cluster.back_off(failures)

    async def _refresh(self) -> None:
        async with self._refreshing:
            await self._refresh_topics()
            view = self._cluster.view
            partitions = [
                TopicPartition(name, number) for name in self._topics for number in view.partitions_of(name)
            ]
            if self.membership is not None:
                await self._update_group(self.membership, partitions)
            elif self:
                self._read(partitions)
            self._has_refreshed = True

    async def _refresh_topics(self) -> None:
        if self._pattern is not None:
            view = await self._cluster.refresh(None)
            pattern = self._pattern
            matching = sorted(
                name for name in view.topics if pattern.fullmatch(name) and not is_internal(name)
            )
            self._topics = tuple(matching)
        else:
            wanted = self._topics or {partition.topic for partition in self._fetcher.partitions}
            view = await self._cluster.refresh(wanted, create=self._settings.allow_auto_create_topics)

        missing = check_topics(view, self._topics)
        if self._pattern is not None and not self._topics:
            missing = f"No topic matches the pattern {self._pattern.pattern}."
        if missing and missing != self._missing:
            self._cluster.notify(ExtraWarning(missing))
        self._missing = missing

    async def _update_group(self, membership: Membership, partitions: list[TopicPartition]) -> None:
        if self._starts_at_end and not self._fetcher.has_group_start:
            if not partitions:
                return
            timestamps = dict.fromkeys(partitions, EARLIEST if self._has_refreshed else LATEST)
            await commit_start(self._cluster, membership.identity.group_id, timestamps)
            self._fetcher.has_group_start = True
        membership.on_topics_refreshed(self._topics)

    def _read(self, partitions: list[TopicPartition]) -> None:
        """Read every partition, for a consumer that has no group."""
        added = set(partitions) - set(self._fetcher.partitions)
        # One broker's metadata can be stale, so a topic only counts as deleted if its leader doesn't know the
        # topic.
        self._fetch_sender.remove(
            [partition for partition in self._fetcher.unknown() if partition.topic not in self._topics]
        )
        self._fetch_sender.add_at_committed(added)

        if self._has_refreshed and self._starts_at_end:
            for partition in added:  # all of its records were written after the consumer started
                self._fetcher.seek_to_time(partition, EARLIEST)


def check_topics(view: ClusterView, topics: Sequence[str]) -> str:
    """Return a message naming any missing topics. Raises ApiError for invalid or unauthorized ones."""
    for code, text in _NO_ACCESS.items():
        if refused := [name for name in topics if name in view.topics and view.topics[name].error == code]:
            raise ApiError(code, f"{text}: [{', '.join(refused)}]")
    missing = ", ".join(name for name in topics if not view.partitions_of(name))
    return missing and f"Topics that do not exist yet: [{missing}]. Check their names."
