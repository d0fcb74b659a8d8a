"""Reports where the default week of retention applies only to large partitions.

If neither a topic nor its broker sets a retention time, Ottla deletes week-old segments only while their
partition is larger than `segment.bytes`. DescribeConfigs still shows the week, so brokers report this in a
tagged field. Apache Kafka's brokers and Ottla's older ones omit the field, and always apply the week.
"""

from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.configs import ConfigSource, describe_configs
from ottla.client.core.call import Call
from ottla.overview.brokers import call_or_none
from ottla.overview.text import Text
from ottla.overview.units import with_unit
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.disk_reserve import kept_on_full_disk
from ottla.protocol.wire.messages.describe_configs_request import DescribeConfigsRequest
from ottla.protocol.wire.messages.describe_configs_response import DescribeConfigsResponse

DEFAULT_WEEK_KEYS: Final = ("cleanup.policy", "retention.ms", "segment.bytes")
"""The topic settings that decide what the default week deletes."""


class DefaultWeek(NamedTuple):
    """How one broker applies the default week."""

    spares_small_partitions: bool = False
    """Whether the broker follows the rule, and doesn't set a retention time itself."""
    kept_bytes: Mapping[str, int] = {}
    """For each topic without a chosen retention, the partition size up to which nothing expires."""

    def kept_bytes_with(self, settings: Mapping[str, str], *, is_chosen: bool) -> int | None:
        """Return the size up to which a topic's partitions keep everything, or None if all of them expire.

        `is_chosen` says whether the topic itself sets `retention.ms`.
        """
        is_spared = (
            self.spares_small_partitions and not is_chosen and settings.get("cleanup.policy") == "delete"
        )
        return int(settings["segment.bytes"]) if is_spared and "segment.bytes" in settings else None


async def fetch_default_week(cluster: Cluster, topics: Sequence[str]) -> DefaultWeek:
    """Ask any broker about these topics. Topics whose settings can't be read are omitted."""
    if not topics:
        return DefaultWeek()

    resources = [ConfigResource(ConfigResourceType.TOPIC, topic) for topic in topics]
    call = describe_configs(resources, names=DEFAULT_WEEK_KEYS)
    assert isinstance(call.request, DescribeConfigsRequest), "the call builds this request"
    call.request.include_retention_rule = True
    return await call_or_none(cluster, Call(call.name, call.to, call.request, _read)) or DefaultWeek()


def _read(response: DescribeConfigsResponse) -> DefaultWeek:
    week = DefaultWeek(response.spares_small_partitions)
    kept_bytes = {}
    for result in response.results:
        settings = {entry.name: entry.value or "" for entry in result.configs}
        sources = {entry.name: entry.config_source for entry in result.configs}
        is_chosen = sources.get("retention.ms") == ConfigSource.DYNAMIC_TOPIC_CONFIG
        if (size := week.kept_bytes_with(settings, is_chosen=is_chosen)) is not None:
            kept_bytes[result.resource_name] = size
    return week._replace(kept_bytes=kept_bytes)


def describe_default_week(kept_bytes: int) -> Text:
    return Text(
        "No retention time is set, so records older than a week are deleted only while their partition "
        "is larger than {size} (segment.bytes), or {short} on a full disk. To delete them on time, set "
        "retention.ms.",
        size=with_unit("segment.bytes", str(kept_bytes)),
        short=with_unit("segment.bytes", str(kept_on_full_disk(kept_bytes))),
    )
