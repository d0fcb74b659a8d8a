"""The connector `S3SinkConnector`."""

import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import lru_cache
from typing import Final
from urllib.parse import quote

from ottla import __version__
from ottla.client import TopicPartition
from ottla.client.ports import wall_ms
from ottla.connect import DataError, Retry, Sink, SinkRecord
from ottla.connect.connectors.object_storage.commit_log import CommitLog, finish_all
from ottla.connect.connectors.object_storage.keys import StorageKeys
from ottla.connect.connectors.object_storage.partition_writer import Entry, Limits, PartitionWriter
from ottla.connect.connectors.object_storage.time_folders import time_in_field

_COMMITS: Final = "_commits+"
"""No topic has this name, and query engines skip folders that begin with an underscore."""
_TOPIC: Final = re.compile(r"(?!\.\.?$)[A-Za-z0-9._-]{1,249}")


class S3SinkConnector(StorageKeys, Sink):
    """Writes each record exactly once to [S3 or a folder](connect-object-storage.md), as JSON or Parquet."""

    class_name = "io.confluent.connect.s3.S3SinkConnector"
    plugin_version = __version__
    refuses_unknown_keys = True

    @property
    def flush_interval_ms(self) -> int | None:
        return next(
            (each for each in (self.rotate_schedule_interval_ms, self.rotate_interval_ms) if each > 0), None
        )

    def open(self) -> None:
        self._store, self._format = self.new_store(), self.new_format()
        self._time_folders = self.new_time_folders()
        self._root = f"{self.topics_dir.strip('/')}/".lstrip("/")
        self._writers: dict[tuple[str, int], PartitionWriter] = {}

    async def stored_offsets(self, partitions: Sequence[TopicPartition]) -> Mapping[TopicPartition, int]:
        writers = {each: self._new_writer(each) for each in partitions}
        await finish_all(writer.take_over() for writer in writers.values())
        self._writers.update(writers.items())
        return {
            each: writer.next_offset for each, writer in writers.items() if writer.next_offset is not None
        }

    async def write(self, records: Sequence[SinkRecord]) -> None:
        await self._upload_due()
        for record, entry in self._entries(records):
            self._writers[record.original_topic, record.original_partition].add(entry)
        with suppress(Retry):  # the records are taken, and the next `write` or `flush` tries again
            await self._upload_due()

    async def flush(self) -> None:
        await finish_all(each.upload(is_flush=True) for each in self._writers.values())

    async def _upload_due(self) -> None:
        await finish_all(each.upload(is_flush=False) for each in self._writers.values() if each.is_due)

    def _new_writer(self, partition: TopicPartition) -> PartitionWriter:
        name = f"{partition.topic}+{partition.partition}"
        connector = quote(self.task.connector, safe="").replace("%", "+").replace("~", "+7E")
        log = CommitLog(self._store, f"{self._root}{_COMMITS}/connector={connector}/{name}")
        span_ms = self.rotate_interval_ms if self.rotate_interval_ms > 0 else None
        return PartitionWriter(name, log, self._format, Limits(self.flush_size, span_ms))

    def _entries(self, records: Sequence[SinkRecord]) -> list[tuple[SinkRecord, Entry]]:
        """Raises DataError."""
        present = [record for record in records if record.value is not None]
        if len(present) < len(records) and self.behavior_on_null_values == "fail":
            raise DataError(
                "The value is null. Set behavior.on.null.values=ignore to leave such records out."
            )
        entries, now_ms, folders = [], wall_ms(), self._time_folders
        for record, (layout, row) in zip(present, self._format.rows(present), strict=True):
            time_ms = self._time_ms(record, now_ms)
            period = f"partition={record.original_partition}" if folders is None else folders.folder(time_ms)
            folder = _folder(self._root, record.topic, period)
            entries.append((record, Entry(record.offset, time_ms, folder, layout, row)))
        return entries

    def _time_ms(self, record: SinkRecord, now_ms: int) -> int:
        if self.timestamp_extractor == "RecordField":
            return time_in_field(record.value, self.timestamp_field)
        if self.timestamp_extractor == "Wallclock":
            return now_ms
        if record.timestamp_ms is None:
            raise DataError("The record has no timestamp.")
        return record.timestamp_ms


@lru_cache(4_096)
def _folder(root: str, topic: str, period: str) -> str:
    if not _TOPIC.fullmatch(topic):
        raise DataError("A transformation has given the record a topic that can't be the name of a folder.")
    return f"{root}{topic}/{period}"
