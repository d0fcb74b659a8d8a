"""Plans and exports topic and group configurations."""

from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import suppress
from decimal import Decimal, InvalidOperation
from functools import partial
from typing import Final

from ottla.client.administering.configs import describe_configs
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.configs import ConfigEntry, ConfigSource, alter_configs, list_config_resources
from ottla.operations.apply.change import PlannedChange, difference, resource_error_context
from ottla.operations.apply.declarations import GroupDeclaration
from ottla.overview.brokers import validate
from ottla.overview.default_week import DEFAULT_WEEK_KEYS, describe_default_week, fetch_default_week
from ottla.overview.text import Text
from ottla.overview.topic_changes import data_loss_warnings
from ottla.overview.topic_defaults import fetch_retention_defaults
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.wire.primitives import UnsupportedVersion

_OWN_SOURCES: Final = (ConfigSource.DYNAMIC_TOPIC_CONFIG, ConfigSource.DYNAMIC_GROUP_CONFIG)


def own_config(entries: Sequence[ConfigEntry]) -> dict[str, str]:
    """Return the values set on the resource itself, excluding throttles from an ongoing rebalance."""
    return {
        entry.name: entry.value or ""
        for entry in sorted(entries)
        if entry.source in _OWN_SOURCES
        and (entry.value == "*" or not entry.name.endswith(".throttled.replicas"))
    }


async def config_changes(
    cluster: Cluster,
    resource: ConfigResource,
    entries: Sequence[ConfigEntry],
    wanted: Mapping[str, str],
    *,
    prune: bool = False,
) -> list[PlannedChange]:
    """Return the changes that make the resource's own settings match `wanted`.

    Unless `prune` is true, a setting stays if unsetting it could lose data. Each such setting is returned as
    a separate deletion, so that the user learns about it.
    """
    old = own_config(entries)
    new = {
        key: old[key] if key in old and _is_equal(old[key], value) else value for key, value in wanted.items()
    }
    unset = sorted(old.keys() - new)
    changed = [entry for entry in entries if old.get(entry.name) != new.get(entry.name)]
    warnings = await _warnings(cluster, resource, changed, new)

    name = f"{resource.type.name.lower()} {resource.name}"
    kept = [] if prune else [key for key in unset if warnings.get(key)]
    deletions = [
        PlannedChange(
            "delete", f"setting {key} of {name}", partial(cluster.call, alter_configs(resource, {}, [key]))
        )
        for key in kept
    ]
    result = new | {key: old[key] for key in kept}
    if result == old:
        return deletions

    call = alter_configs(resource, new, deleted=[key for key in unset if key not in kept])
    await validate(cluster, call)
    notices = [warning for key in warnings if key not in kept for warning in warnings[key]]
    notices += await _default_week_warnings(cluster, resource, entries, result)
    change = PlannedChange(
        "change",
        name,
        partial(cluster.call, call),
        details=difference(old, result),
        warnings=notices,
    )
    return [change, *deletions]


async def _warnings(
    cluster: Cluster, resource: ConfigResource, changed: Sequence[ConfigEntry], new: Mapping[str, str]
) -> dict[str, list[Text]]:
    """Return the data loss warnings for each changed setting. A setting that isn't in `new` is unset."""
    if resource.type is not ConfigResourceType.TOPIC or not changed:
        return {}

    is_unsetting = any(entry.name not in new for entry in changed)
    after = {**(await fetch_retention_defaults(cluster) if is_unsetting else {}), **new}
    kept_bytes = (await fetch_default_week(cluster, [resource.name])).kept_bytes.get(resource.name)
    return {
        entry.name: list(data_loss_warnings(entry.name, entry.value or "", after.get(entry.name), kept_bytes))
        for entry in changed
    }


async def _default_week_warnings(
    cluster: Cluster, resource: ConfigResource, entries: Sequence[ConfigEntry], new: Mapping[str, str]
) -> list[Text]:
    """Warn if a topic that erases its records on time would start to keep them."""
    old = own_config(entries)
    is_changed = any(old.get(key) != new.get(key) for key in DEFAULT_WEEK_KEYS)
    if resource.type is not ConfigResourceType.TOPIC or not is_changed:
        return []

    week = await fetch_default_week(cluster, [resource.name])
    after = {**await fetch_retention_defaults(cluster), **new}
    kept_bytes = week.kept_bytes_with(after, is_chosen="retention.ms" in new)
    return (
        [] if kept_bytes is None or resource.name in week.kept_bytes else [describe_default_week(kept_bytes)]
    )


async def export_groups(cluster: Cluster) -> dict[str, GroupDeclaration]:
    names: list[str] = []
    with suppress(UnsupportedVersion):  # before KIP-1142
        names = await cluster.call(list_config_resources(ConfigResourceType.GROUP))
    described = await describe_configs(cluster, [_group(name) for name in sorted(names)])
    return {
        group.name: GroupDeclaration(config)
        for group, entries in described.items()
        if (config := own_config(entries))
    }


async def plan_groups(
    cluster: Cluster, wanted: Mapping[str, GroupDeclaration]
) -> AsyncIterator[PlannedChange]:
    for group, entries in (await describe_configs(cluster, list(map(_group, wanted)))).items():
        with resource_error_context(f"group {group.name}"):
            for change in await config_changes(cluster, group, entries, wanted[group.name].config):
                yield change

    for name, existing in (await export_groups(cluster)).items():
        if name not in wanted:
            reset = partial(cluster.call, alter_configs(_group(name), {}, list(existing.config)))
            yield PlannedChange(
                "delete", f"settings of group {name}", reset, details=difference(existing.config, {})
            )


def _group(name: str) -> ConfigResource:
    return ConfigResource(ConfigResourceType.GROUP, name)


def _is_equal(shown: str, wanted: str) -> bool:
    """Compare two values, allowing for the broker's normalization, such as `.50` to `0.5`."""
    with suppress(InvalidOperation):
        return Decimal(shown) == Decimal(wanted)
    return (
        shown == (wanted.lower() if shown in ("true", "false") else wanted.replace(" ", ""))
        or shown == wanted
    )
