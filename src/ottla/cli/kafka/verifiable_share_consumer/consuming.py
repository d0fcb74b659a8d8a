"""Consumes a topic as a share group member, printing records and acknowledgements as events."""

from collections import Counter
from collections.abc import Sequence
from itertools import groupby
from operator import attrgetter
from typing import NamedTuple

from ottla.cli.clients.log_line import log
from ottla.cli.clients.opening import administrator, share_consumer
from ottla.cli.java.exceptions import message_of
from ottla.cli.load_tools.verifiable_clients import emit, stop_event, text, wait_unless_stopped
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.core.admin.configs import alter_configs
from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.consumer.share_session import Acknowledgement
from ottla.client.share_consumer import AcknowledgedOffsets, ShareConsumer
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import ApiError
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.primitives import UnsupportedVersion

_LOGGER = "org.apache.kafka.tools.VerifiableShareConsumer"
_POLL_MS = 5_000


class ShareConsumerParameters(NamedTuple):
    """The share consumer's parameters. A negative `records` means that there is no limit."""

    topic: str
    records: int
    commits: bool
    """Whether to send acknowledgements right after each poll, instead of with the next one."""
    verbose: bool
    offset_reset: str
    """`earliest` or `latest`, or an empty string to leave the group's configuration unchanged."""
    pattern: Sequence[Acknowledgement]
    """The cycle of acknowledgements to apply, indexed by offset. If it is empty, every record is accepted."""


async def consume(task: ShareConsumerParameters, properties: dict[str, str]) -> None:
    """Consume until enough records are acknowledged or the process receives a stop signal.

    Raises JavaException if the consumer can't be created.
    """
    stop = stop_event()
    async with share_consumer(properties, "consumer-1", task.topic) as client:
        emit("startup_complete")
        try:
            if task.offset_reset:
                await _set_offset_reset(task.offset_reset, properties)
            acknowledger = _Acknowledger(client, task)
            while (task.records < 0 or acknowledger.acknowledged < task.records) and not stop.is_set():
                records = await wait_unless_stopped(client.poll(timeout_ms=_POLL_MS), stop)
                if records:
                    await acknowledger.process(records)
        except (ApiError, CallTimedOut, UnsupportedVersion) as error:
            message = "Error during processing, terminating share consumer process: "
            log("ERROR", message, _LOGGER, error)
        if stop.is_set():
            emit("shutdown_requested")

    emit("shutdown_complete")
    if not stop.is_set():
        emit("shutdown_requested")


async def _set_offset_reset(policy: str, properties: dict[str, str]) -> None:
    group = ConfigResource(ConfigResourceType.GROUP, properties["group.id"])
    async with administrator(properties) as cluster:
        await cluster.call(alter_configs(group, {"share.auto.offset.reset": policy}, []))
    emit("offset_reset_strategy_set", offsetResetStrategy=policy)


class _Acknowledger:
    """Acknowledges records according to `--ack-pattern`, and prints the outcomes."""

    def __init__(
        self, client: ShareConsumer[bytes | None, bytes | None], task: ShareConsumerParameters
    ) -> None:
        self._client = client
        self._task = task
        self._renewals: Counter[tuple[TopicPartition, int]] = Counter()
        """How many times each record has been renewed. Each renewal advances the record to the next entry in
        the pattern."""
        self._kinds: dict[tuple[TopicPartition, int], Acknowledgement] = {}
        """The acknowledgements that are still waiting for an outcome."""
        self.acknowledged = 0
        client.on_acknowledged = self._on_acknowledged

    async def process(self, records: list[RawRecord]) -> None:
        """Print and acknowledge records."""
        summaries = []
        for names, group in groupby(records, attrgetter("topic", "partition")):
            partition = TopicPartition(*names)
            partition_records = list(group)
            place = {"topic": partition.topic, "partition": partition.partition}
            offsets = sorted({record.offset for record in partition_records})
            summaries.append({**place, "count": len(offsets), "offsets": offsets})

            for record in partition_records:
                if self._task.pattern:
                    self._acknowledge(partition, record)
                if self._task.verbose:
                    fields = {"key": text(record.key), "value": text(record.value)}
                    emit("record_data", **fields, **place, offset=record.offset)
        emit("records_consumed", count=len(records), partitions=summaries)

        if self._task.commits:
            try:
                await self._client.commit()
            except ApiError as error:
                log("ERROR", "Failed to commit offset synchronously", _LOGGER, error)

    def _acknowledge(self, partition: TopicPartition, record: RawRecord) -> None:
        key = (partition, record.offset)
        pattern = self._task.pattern
        kind = pattern[(record.offset + self._renewals[key]) % len(pattern)]
        self._client.acknowledge(record, kind)
        self._kinds[key] = kind

        if kind is Acknowledgement.RENEW:
            self._renewals[key] += 1
        else:
            del self._renewals[key]

    def _on_acknowledged(self, outcomes: Sequence[AcknowledgedOffsets]) -> None:
        accepted = [outcome for outcome in outcomes if outcome.error is None]
        if accepted:
            self.acknowledged += self._emit(accepted, success=True)
        for outcome in outcomes:
            if outcome.error is not None:
                self._emit([outcome], success=False, error=message_of(outcome.error))

    def _emit(self, outcomes: Sequence[AcknowledgedOffsets], **result: object) -> int:
        """Print an `offsets_acknowledged` event, and return the number of records that it covers."""
        count = sum(len(outcome.offsets) for outcome in outcomes)
        kinds = Counter(
            self._kinds.pop((outcome.partition, offset)).name
            for outcome in outcomes
            for offset in outcome.offsets
            if (outcome.partition, offset) in self._kinds
        )
        if kinds and "error" not in result:
            result["ackTypeCounts"] = dict(sorted(kinds.items()))

        partitions = [
            {
                "topic": outcome.partition.topic,
                "partition": outcome.partition.partition,
                "count": len(outcome.offsets),
                "offsets": outcome.offsets,
            }
            for outcome in outcomes
        ]
        emit("offsets_acknowledged", count=count, partitions=partitions, **result)
        return count
