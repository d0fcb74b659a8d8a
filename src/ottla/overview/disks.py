"""Reports the free space and replica sizes in brokers' log directories."""

import asyncio
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Final, NamedTuple

from ottla.client.administering.topic_descriptions import fetch_topic_descriptions
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.log_dirs import describe_log_dirs
from ottla.overview.brokers import FAILURES, call_once, with_extensions
from ottla.overview.findings import Finding, Severity, Suggestion
from ottla.overview.text import Text
from ottla.protocol.disk_reserve import reserve_bytes
from ottla.protocol.errors import ApiError, AuthorizationFailed, UnknownTopicOrPartition
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.messages.describe_log_dirs_request import DescribeLogDirsRequest

_NEARLY_FULL: Final = 0.9


class Disk(NamedTuple):
    """A log directory. `total_bytes` and `usable_bytes` describe its volume, and are None if unknown."""

    broker: int
    path: str
    is_offline: bool
    total_bytes: int | None
    usable_bytes: int | None
    sizes: Mapping[TopicPartition, int]
    """Each replica's size in bytes."""
    damaged: Mapping[TopicPartition, int] = {}
    """For each damaged replica, the offset at which a read failed. Apache Kafka doesn't report these."""

    @property
    def is_low_on_space(self) -> bool:
        """Whether the directory's free space has dropped below its reserve."""
        return self.usable_bytes is not None and self.usable_bytes < reserve_bytes(sum(self.sizes.values()))

    @property
    def used(self) -> float | None:
        """The fraction of the volume that is no longer available to the broker."""
        return (
            1 - self.usable_bytes / self.total_bytes
            if self.total_bytes and self.usable_bytes is not None
            else None
        )


class DiskSurvey(NamedTuple):
    """The log directories that brokers reported, and which brokers didn't report any."""

    disks: Sequence[Disk] = ()
    silent: Sequence[int] = ()
    """The brokers that did not respond in time."""
    refusing: Sequence[int] = ()
    """The brokers that denied the request or don't support it."""

    @property
    def lacks_data(self) -> bool:
        """Whether a broker responded, but didn't report the free space on a working disk."""
        return bool(self.refusing) or any(disk.used is None and not disk.is_offline for disk in self.disks)


async def survey_disks(cluster: Cluster, brokers: Iterable[int]) -> DiskSurvey:
    """Ask each broker for its log directories."""
    silent: list[int] = []
    refusing: list[int] = []

    async def ask(broker: int) -> list[Disk]:
        try:
            return await _describe_disks(cluster, broker)
        except CallTimedOut:
            silent.append(broker)
        except FAILURES:
            refusing.append(broker)
        return []

    responses = await asyncio.gather(*map(ask, brokers))
    return DiskSurvey([disk for disks in responses for disk in disks], sorted(silent), sorted(refusing))


async def fetch_disks(cluster: Cluster, brokers: Iterable[int]) -> list[Disk]:
    """Return the log directories of the brokers that respond.

    The list is empty if the user isn't allowed to describe the cluster.
    """
    return list((await survey_disks(cluster, brokers)).disks)


async def require_visible_topics(cluster: Cluster, unlisted: Iterable[str]) -> None:
    """Raise AuthorizationFailed if ACLs are hiding a topic that is on disk but wasn't listed.

    Overlooking such a topic could lead to a wrong decision about a broker. A topic can also be unlisted
    because it was just created or deleted, which is harmless.
    """
    for topic in sorted(unlisted):
        try:
            with suppress(UnknownTopicOrPartition):
                await fetch_topic_descriptions(cluster, [topic])
        except AuthorizationFailed as error:
            raise ApiError(error.code, f"This needs Describe on all topics, including {topic}.") from None


def findings(disks: Iterable[Disk]) -> Iterator[Finding]:
    make_room = Suggestion(Text("Add space, or lower retention.ms or retention.bytes of the largest topics."))
    for disk in disks:
        if disk.is_offline:
            yield Finding(
                Severity.WARNING,
                Text("The directory {path} on broker {id} has failed.", path=disk.path, id=disk.broker),
                Suggestion(Text("Repair or replace the disk, and restart the broker.")),
            )
        elif disk.is_low_on_space:
            problem = Text(
                "The disk for {path} on broker {id} is full. Producers are rejected, or the broker will "
                "halt.",
                path=disk.path,
                id=disk.broker,
            )
            yield Finding(Severity.CRITICAL, problem, make_room)
        elif disk.used is not None and disk.used >= _NEARLY_FULL:
            yield Finding(
                Severity.INFO,  # other files may be using the space, and clients aren't rejected yet
                Text(
                    "The disk for {path} on broker {id} is {percent} % full.",
                    path=disk.path,
                    id=disk.broker,
                    percent=int(disk.used * 100),
                ),
                make_room,
            )


async def _describe_disks(cluster: Cluster, broker: int) -> list[Disk]:
    request = DescribeLogDirsRequest(topics=None, include_damage=True)
    directories, response = await call_once(cluster, with_extensions(describe_log_dirs(broker), request))
    return [
        Disk(
            broker,
            directory.path,
            is_offline=directory.error is not None,
            total_bytes=directory.total_bytes,
            usable_bytes=directory.usable_bytes,
            sizes={
                name: replica.size for name, replica in directory.replicas.items() if not replica.is_future
            },
            damaged={
                TopicPartition(topic.name, replica.partition_index): replica.damaged_offset
                for topic in result.topics
                for replica in topic.partitions
                if replica.damaged_offset >= 0
            },
        )
        for directory, result in zip(directories, response.results, strict=True)
    ]
