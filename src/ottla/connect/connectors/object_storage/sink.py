"""An object storage sink that is compatible with Confluent's `S3SinkConnector`."""

import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from functools import lru_cache, partial
from hashlib import sha256
from itertools import groupby
from typing import Final
from urllib.parse import quote

from msgspec.structs import replace

from ottla import __version__
from ottla.client import TopicPartition
from ottla.client.core.stored_offset import StoredOffset
from ottla.client.runtime.ports import wall_ms
from ottla.connect import DataError, Retry, Sink, SinkRecord
from ottla.connect.api.confirmation import Confirmation
from ottla.connect.api.connector import SelfReconnecting
from ottla.connect.connectors.object_storage import foreign_settings
from ottla.connect.connectors.object_storage.commit_log import CommitLog, gather_all
from ottla.connect.connectors.object_storage.config import StorageConfig
from ottla.connect.connectors.object_storage.field_folders import field_folder
from ottla.connect.connectors.object_storage.lost_keys import check_key_in_value
from ottla.connect.connectors.object_storage.partition_writer import Limits, PartitionWriter, Run
from ottla.connect.connectors.object_storage.time_folders import NAME_LENGTH_MAX, time_in_field
from ottla.connect.values.time_zones import time_zone
from ottla.connect.values.type_header import type_of_field

_COMMITS: Final = "_commits+"
"""The folder that holds the commit logs.

It can't clash with a topic name, and query engines skip folders that start with an underscore.
"""
_TOPIC: Final = re.compile(r"(?!\.\.?$)[A-Za-z0-9._-]{1,249}")
_TOPIC_IN_NAME_MAX: Final = 200
"""The maximum length of the topic within an object name, leaving room for the partition, offset and
extension."""


class S3SinkConnector(StorageConfig, Sink, SelfReconnecting):
    """Writes records exactly once to [object storage](../connectors/object-storage.md)."""

    class_name = "io.confluent.connect.s3.S3SinkConnector"
    plugin_version = __version__
    needs_exact_numbers = True
    ignored_keys = foreign_settings.IGNORED
    refused_keys = foreign_settings.REFUSED

    @property
    def flush_interval_ms(self) -> int | None:
        for interval_ms in (self.rotate_schedule_interval_ms, self.rotate_interval_ms):
            if interval_ms > 0:
                return interval_ms
        return None

    @property
    def accepts_replays(self) -> bool:
        return True

    @property
    def uses_key(self) -> bool:
        return self.store_kafka_keys is not False

    @property
    def applies_type_headers(self) -> bool:
        return self.json_decimal_format == "BASE64"  # the user wants the fields as they are encoded

    @property
    def forwards_bytes(self) -> bool:
        return self._formats["value"] in ("ByteArrayFormat", "AvroFormat")

    def open(self) -> None:
        self._store = self.new_store()
        self._views = self.new_views()
        self._time_folders = self.new_time_folders()
        self._zone = time_zone(self.timezone)
        self._root = f"{self.topics_dir.strip('/')}/".lstrip("/")
        self._writers: dict[tuple[str, int], PartitionWriter] = {}

    async def stored_offsets(
        self, partitions: Sequence[TopicPartition]
    ) -> Mapping[TopicPartition, StoredOffset]:
        writers = {partition: self._new_writer(partition) for partition in partitions}
        stored = await gather_all(
            writer.take_over(self.task.topic_id(partition.topic)) for partition, writer in writers.items()
        )
        self._writers.update(writers.items())
        return {partition: offset for partition, offset in zip(writers, stored, strict=True) if offset}

    async def confirm_offsets(self, confirmation: Confirmation) -> None:
        self.open()
        await gather_all(
            self._commit_log(partition).replace_offset(partial(confirmation.confirm, partition))
            for partition in confirmation.ends
        )

    async def release(self, partitions: Sequence[TopicPartition]) -> None:
        for partition in partitions:
            self._writers.pop(partition, None)

    async def write(self, records: Sequence[SinkRecord]) -> None:
        if records and records[0].is_replay:
            for partition, run in self._runs(records):
                for path, content in self._writers[partition].build_objects([run], "+replay").items():
                    if not await self._store.create(path, content):
                        raise DataError(
                            "An earlier replay of this offset wrote an object with different content, "
                            "which won't be replaced. Move that object, or choose another topics.dir."
                        )
            return

        await self._upload_due()
        # Convert all records first, so that a DataError leaves nothing buffered.
        runs = list(self._runs(records))
        for topic, number in {partition for partition, _ in runs}:
            self._writers[topic, number].bind_to_topic(self.task.topic_id(topic))
        for partition, run in runs:
            self._writers[partition].add(run)

        with suppress(Retry):  # the records are buffered, so the next `write` or `flush` will retry
            await self._upload_due()

    async def flush(self) -> None:
        await gather_all(writer.upload(is_flush=True) for writer in self._writers.values())

    async def _upload_due(self) -> None:
        await gather_all(writer.upload(is_flush=False) for writer in self._writers.values() if writer.is_due)

    def _commit_log(self, partition: TopicPartition) -> CommitLog:
        topic, number = partition
        connector = quote(self.task.connector, safe="").replace("%", "+").replace("~", "+7E")
        folders = [
            _shortened(part, NAME_LENGTH_MAX) for part in (f"connector={connector}", f"{topic}+{number}")
        ]
        return CommitLog(self._store, self._root + "/".join([_COMMITS, *folders]))

    def _new_writer(self, partition: TopicPartition) -> PartitionWriter:
        log = self._commit_log(partition)
        name = f"{_shortened(partition.topic, _TOPIC_IN_NAME_MAX)}+{partition.partition}"
        span_ms = self.rotate_interval_ms if self.rotate_interval_ms > 0 else None
        return PartitionWriter(name, log, Limits(self.flush_size, span_ms), self.task.cluster_id)

    def _runs(self, records: Sequence[SinkRecord]) -> Iterator[tuple[tuple[str, int], Run]]:
        """Convert records to runs of rows, and yield each with its partition. May raise DataError."""
        present = [record for record in records if record.value is not None]
        if len(present) < len(records) and self.behavior_on_null_values == "fail":
            raise DataError("The value is null. Set behavior.on.null.values to ignore or to write.")
        if self.store_kafka_keys is None:
            for record in present:
                check_key_in_value(record)

        for _, group in groupby(
            records if self.behavior_on_null_values == "write" else present, self._conversion_key
        ):
            alike = list(group)
            first = alike[0]
            views = [view for view in self._views if first.value is not None or view.part != "value"]
            layouts, rows = zip(*(view.rows(alike) for view in views), strict=True)
            whole = Run(
                folder="",
                layout=layouts,
                offsets=[record.offset for record in alike],
                times_ms=self._times_ms(alike),
                rows=dict(zip(views, rows, strict=True)),
            )

            start = 0
            for name, members in groupby(self._folders(alike, whole.times_ms)):
                end = start + len(list(members))
                run = replace(whole[start:end], folder=_folder(self._root, first.topic, name))
                yield (first.original_topic, first.original_partition), run
                start = end

    def _conversion_key(self, record: SinkRecord) -> tuple[object, ...]:
        """Return a value that is equal for records that can be converted together."""
        key_schema = record.key_schema if self.store_kafka_keys else None
        origin = record.original_topic, record.original_partition
        return origin, record.topic, record.value is None, record.value_schema, key_schema

    def _times_ms(self, records: Sequence[SinkRecord]) -> list[int]:
        if self.timestamp_extractor == "RecordField":
            if records[0].value is None:
                return [0] * len(records)  # a tombstone has no time and never triggers rotation
            field = self.timestamp_field
            return [
                time_in_field(record.value, field, type_of_field(record, field), self._zone)
                for record in records
            ]

        if self.timestamp_extractor != "Record":
            return [wall_ms()] * len(records)

        times_ms = [record.timestamp_ms for record in records if record.timestamp_ms is not None]
        if len(times_ms) < len(records):
            raise DataError("The record has no timestamp.")
        return times_ms

    def _folders(self, records: Sequence[SinkRecord], times_ms: Sequence[int]) -> list[str]:
        """Return each record's folder within its topic's folder. The records must share a conversion key."""
        if records[0].value is None:
            return [self.tombstone_encoded_partition] * len(records)
        if self._partitioner == "FieldPartitioner":
            return [
                field_folder(record.value_schema, record.value, self.partition_field_name)
                for record in records
            ]
        if self._time_folders is None:
            return [f"partition={records[0].original_partition}"] * len(records)
        folders = {time_ms: self._time_folders.folder(time_ms) for time_ms in set(times_ms)}
        return [folders[time_ms] for time_ms in times_ms]


def _shortened(name: str, length_max: int) -> str:
    """Shorten a name that is too long, replacing its end with a hash so that it stays unique."""
    if len(name) <= length_max:
        return name
    end = f"-{sha256(name.encode()).hexdigest()[:16]}"
    return name[: length_max - len(end)] + end


@lru_cache(4_096)
def _folder(root: str, topic: str, period: str) -> str:
    if not _TOPIC.fullmatch(topic):
        raise DataError("A transformation gave the record a topic that is not a valid folder name.")
    return f"{root}{topic}/{period}"
