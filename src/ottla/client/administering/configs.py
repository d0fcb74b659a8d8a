"""Describes and alters topic, broker and group configurations."""

from collections.abc import Mapping, Sequence
from typing import Any, TypeVar

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin import configs as calls
from ottla.client.core.admin.configs import ConfigEntry
from ottla.client.topic import Topic, name_of
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType

ConfigValue = str | int | float | bool
Resource = TypeVar("Resource", bound=ConfigResource | Topic[Any, Any] | str)


async def describe_configs(
    cluster: Cluster, resources: Sequence[Resource], *, synonyms: bool = False
) -> dict[Resource, list[ConfigEntry]]:
    """Describe the configurations of topics, brokers and other resources.

    Java: `Admin.describeConfigs`.

    Args:
        resources: Resources of any type. A string is treated as a topic name.
        synonyms: Include all sources of each value, such as the broker default of a topic setting.

    Example:
        ```
        entries = (await admin.describe_configs(["vitals"]))["vitals"]
        values = {entry.name: entry.value for entry in entries}
        ```
    """
    wanted = {resource: _as_config_resource(resource) for resource in resources}
    by_node = dict[object, list[ConfigResource]]()
    for resource in dict.fromkeys(wanted.values()):
        by_node.setdefault(calls.node_of(resource), []).append(resource)

    parts = await cluster.call_all(
        calls.describe_configs(node_resources, synonyms=synonyms) for node_resources in by_node.values()
    )

    entries_by_resource = {resource: entries for part in parts for resource, entries in part.items()}
    return {given: entries_by_resource[resource] for given, resource in wanted.items()}


async def alter_configs(
    cluster: Cluster,
    resource: ConfigResource | Topic[Any, Any] | str,
    added: Mapping[str, ConfigValue] | None = None,
    deleted: Sequence[str] = (),
) -> None:
    """Set or delete individual settings on a resource, leaving the others unchanged (KIP-339).

    Java: `Admin.incrementalAlterConfigs`.

    Raises:
        InvalidConfiguration: The cluster rejected a name or a value.

    Example:
        ```
        await admin.alter_configs("vitals", {"retention.ms": 3_600_000}, deleted=["segment.ms"])
        ```
    """
    await cluster.call(
        calls.alter_configs(_as_config_resource(resource), config_strings(added or {}), deleted)
    )


def config_strings(configs: Mapping[str, ConfigValue]) -> dict[str, str]:
    """Convert the values to the strings that brokers expect, such as `true` for True."""
    return {
        name: str(value).lower() if isinstance(value, bool) else str(value) for name, value in configs.items()
    }


def _as_config_resource(given: ConfigResource | Topic[Any, Any] | str) -> ConfigResource:
    return (
        given
        if isinstance(given, ConfigResource)
        else ConfigResource(ConfigResourceType.TOPIC, name_of(given))
    )
