"""Plans topic changes and previews their effects, for the console's forms and `ottla topics`.

Planning never modifies the topic. Record counts are calculated from offsets, so they overestimate for
compacted topics.
"""

from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from functools import partial
from math import inf
from typing import Final, NamedTuple

from ottla.client.administering.configs import describe_configs
from ottla.client.administering.offsets import delete_before
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin import configs
from ottla.client.core.admin.configs import ConfigSource
from ottla.client.core.admin.topics import create_partitions, delete_topics
from ottla.client.runtime.ports import wall_ms
from ottla.overview.brokers import call_or_none, fetch_leader_offsets, probe_brokers, validate
from ottla.overview.default_week import describe_default_week, fetch_default_week
from ottla.overview.lagging_groups import LaggingGroups
from ottla.overview.phrases import join_truncated
from ottla.overview.retention import Excess, describe_excess, excess_of, limit_of
from ottla.overview.text import Text
from ottla.overview.topic_defaults import fetch_retention_defaults
from ottla.overview.topic_names import is_internal_state_topic
from ottla.overview.topics import PartitionState
from ottla.overview.units import to_base_unit, with_unit
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import ApiError, ErrorCode

MOVES_KEYS: Final = Text(
    "Moves keys: new records can go to a different partition and overtake older records with the same key."
)
_LIMITS: Final = ("retention.ms", "retention.bytes")
_RETENTION_KEYS: Final = (*_LIMITS, "cleanup.policy")
_COMPACTION_DELAYS: Final = ("delete.retention.ms", "min.compaction.lag.ms")
"""How long compaction keeps tombstones and replaced values."""


class TopicChange(NamedTuple):
    """A planned change. Call `make` to apply it, which may raise KafkaError."""

    make: Callable[[], Awaitable[object]]
    effects: Sequence[str]
    warnings: Sequence[str] = ()
    records_deleted: int | None = 0
    """How many records the change deletes, now or later, or None if unknown."""


class TopicPlanner:
    """Plans changes to one topic. Its methods raise KafkaError if a change isn't possible."""

    def __init__(self, cluster: Cluster, partitions: Sequence[PartitionState]) -> None:
        self._cluster = cluster
        self._partitions = partitions
        self._name = partitions[0].topic_partition.topic
        self._resource = ConfigResource(ConfigResourceType.TOPIC, self._name)
        self._offline = [partition.topic_partition for partition in partitions if partition.records is None]
        self._records = sum(partition.records or 0 for partition in partitions)

    async def settings(self, given: Mapping[str, str | None]) -> TopicChange:
        """Plan a settings change.

        Values may have units. A value of None resets the setting to the broker default.
        """
        new = {key: to_base_unit(key, text) for key, text in given.items() if text is not None}
        reset = sorted(given.keys() - new)
        entries = (await describe_configs(self._cluster, [self._name]))[self._name]
        old = {entry.name: entry.value or "" for entry in entries}
        if unknown := [key for key in reset if key not in old]:
            raise ApiError(ErrorCode.INVALID_CONFIG, Text("Unknown topic setting {key}.", key=unknown[0]))

        call = configs.alter_configs(self._resource, new, reset)
        await validate(self._cluster, call)

        defaults = await fetch_retention_defaults(self._cluster) if reset else {}
        after = {key: value for key, value in old.items() if key not in reset} | new
        after = defaults | after
        effects = [_difference(key, old.get(key, ""), after.get(key)) for key in given]

        week = await fetch_default_week(self._cluster, [self._name])
        own = {entry.name for entry in entries if entry.source is ConfigSource.DYNAMIC_TOPIC_CONFIG}
        changed = [key for key in given if key in new or key in own]
        kept_before = week.kept_bytes.get(self._name)
        kept_bytes = week.kept_bytes_with(after, is_chosen="retention.ms" in own.difference(reset).union(new))
        warnings = [
            warning
            for key in changed
            for warning in data_loss_warnings(key, old.get(key, ""), after.get(key), kept_before)
        ]

        change = TopicChange(partial(self._cluster.call, call), effects, warnings)
        if given.keys().isdisjoint(_RETENTION_KEYS) and kept_bytes == kept_before:
            return change._replace(records_deleted=None if warnings else 0)

        if kept_bytes is not None:
            effects.append(describe_default_week(kept_bytes))
        after["segment.bytes"] = old.get("segment.bytes", "")  # existing segments keep their size
        if (excess := await self._excess(after, kept_bytes)) is None:
            effects.append(Text("Can't determine how many records exceed the retention limits."))
            return change._replace(effects=effects, records_deleted=None)

        count = sum(part.records for part in excess)
        if kept_bytes is not None and any(part.too_old for part in excess):
            # Deletion stops somewhere below `kept_bytes`, so neither a number nor a time can be promised.
            effects.append(
                Text("Up to {count} of {total} records are deleted.", count=count, total=self._records)
            )
        else:
            effects += describe_excess(excess, self._records, after)
        return change._replace(effects=effects, records_deleted=count)

    async def plan_add_partitions(self, added: int) -> TopicChange:
        before = len(self._partitions)
        call = create_partitions({self._name: before + added})
        await validate(self._cluster, call)
        effect = _difference("partitions", str(before), str(before + added))
        return TopicChange(partial(self._cluster.call, call), [effect], [MOVES_KEYS, *self._state_warnings()])

    async def plan_emptying(self) -> TopicChange:
        """Plan to delete all records up to the known end offsets, keeping any that arrive later."""
        if self._offline:
            text = Text(
                "Clients can't read or write {partitions}: no leader.",
                partitions=join_truncated(self._offline),
            )
            raise ApiError(ErrorCode.LEADER_NOT_AVAILABLE, text)
        if "delete" not in (await self._visible_values(self._resource)).get("cleanup.policy", "delete"):
            text = Text("Brokers empty a topic only if its cleanup.policy includes delete.")
            raise ApiError(ErrorCode.POLICY_VIOLATION, text)

        ends = {partition.topic_partition: partition.end or 0 for partition in self._partitions}
        groups = await LaggingGroups.find(self._cluster, ends)

        async def empty() -> None:
            (await delete_before(self._cluster, ends)).complete()
            await groups.move_idle(self._cluster)

        change = self._losing_all(
            empty, Text("The topic {name} keeps its settings and offsets.", name=self._name)
        )
        return change._replace(
            effects=[*change.effects, *groups.effects()], warnings=[*change.warnings, *groups.warnings()]
        )

    async def deletion(self) -> TopicChange:
        effect = Text(
            "This deletes the topic '{name}', its configuration and its consumer group offsets.",
            name=self._name,
        )
        return self._losing_all(partial(self._cluster.call, delete_topics([self._name])), effect)

    def _losing_all(self, make: Callable[[], Awaitable[object]], effect: Text) -> TopicChange:
        count = None if self._offline else self._records
        loss = Text("Loses data: {n} record is deleted.|Loses data: {n} records are deleted.", n=count)
        if count is None:
            loss = Text("Loses data: all its records are deleted.")
        return TopicChange(make, [effect], [loss, *self._state_warnings()], records_deleted=count)

    def _state_warnings(self) -> Iterator[Text]:
        if is_internal_state_topic(self._name):
            yield Text("This name looks like a state topic used by brokers, Streams or Connect.")

    async def _excess(self, values: Mapping[str, str], kept_bytes: int | None) -> list[Excess] | None:
        """Estimate how many records in each partition exceed the retention limits, or return None.

        If `kept_bytes` is given, nothing in a partition of up to that size is too old.
        """
        if self._offline or not values.keys() >= set(_RETENTION_KEYS):
            return None
        if "delete" not in values["cleanup.policy"]:
            return []

        names = [partition.topic_partition for partition in self._partitions]
        oldest_ms = int(max(0, wall_ms() - limit_of(values["retention.ms"])))
        first_kept = await fetch_leader_offsets(
            self._cluster, await probe_brokers(self._cluster), names, oldest_ms
        )
        bytes_max = limit_of(values["retention.bytes"])

        excess = []
        for partition in self._partitions:
            offset = first_kept.get(partition.topic_partition)
            if offset is None or (partition.size is None and bytes_max < inf):
                return None
            records = partition.records or 0
            too_old = records if offset < 0 else offset - (partition.start or 0)
            size = max(partition.size or 0, partition.remote_size or 0)  # the two tiers overlap
            if kept_bytes is not None and partition.size is not None and size <= kept_bytes:
                too_old = 0
            excess.append(excess_of(values, records=records, too_old=too_old, size=size))
        return excess

    async def _visible_values(self, resource: ConfigResource) -> dict[str, str]:
        described = await call_or_none(self._cluster, configs.describe_configs([resource])) or {}
        return {entry.name: entry.value for entry in described.get(resource, ()) if entry.value is not None}


def data_loss_warnings(key: str, old: str, new: str | None, kept_bytes: int | None = None) -> Iterator[Text]:
    """Yield a warning if changing a setting to `new` would delete records.

    `new` must be a valid value, or None for a default that isn't known. `kept_bytes` is the topic's entry in
    `DefaultWeek.kept_bytes` before the change.
    """
    if key in (*_RETENTION_KEYS, *_COMPACTION_DELAYS) and new is None:
        yield Text("Loses data if the brokers' default retains less than {key}={old}.", key=key, old=old)
    elif key in _LIMITS and limit_of(new) < limit_of(old):
        yield Text("Loses data: records that exceed the new, lower {key} are deleted.", key=key)
    elif kept_bytes is not None and _spares_less(key, new, kept_bytes):
        size = with_unit("segment.bytes", str(kept_bytes))
        yield Text("Loses data: partitions of up to {size} no longer keep all their old records.", size=size)
    elif key in _COMPACTION_DELAYS and limit_of(new) < limit_of(old):
        yield Text("Loses data: compaction removes old values or tombstones sooner.")
    elif key == "remote.storage.enable" and old == "true" and (new or "false").lower() != old:
        yield Text("Loses data: the history in tiered storage is deleted. Only the local records stay.")
    elif key == "cleanup.policy" and new:
        if "compact" in new and "compact" not in old:
            yield Text("Loses data: compaction keeps only the latest record of each key.")
        if "delete" in new and "delete" not in old:
            yield Text("Loses data: old records are deleted, even the latest record of a key.")


def _spares_less(key: str, new: str | None, kept_bytes: int) -> bool:
    """Return whether a change lets records expire that the default week has spared so far."""
    if key == "segment.bytes":
        return new is None or int(new) < kept_bytes
    return key == "retention.ms" and limit_of(new) < inf


def _difference(key: str, old: str, new: str | None) -> Text:
    shown = Text("the brokers' value") if new is None else with_unit(key, new)
    return Text("{key}: from {old} to {new}.", key=key, old=with_unit(key, old), new=shown)
