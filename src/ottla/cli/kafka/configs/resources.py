"""Describes and alters topic, broker, logger, client metrics and group configurations."""

import sys
from collections.abc import Iterable

from ottla.cli.java.exceptions import JavaException, execution_failure
from ottla.cli.kafka.configs import entities as kinds
from ottla.cli.kafka.configs.changes import Changes
from ottla.client.administering.groups import list_all_groups
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.cluster import BROKERS, CONTROLLERS, describe_cluster
from ottla.client.core.admin.configs import (
    ConfigEntry,
    ConfigSource,
    alter_configs,
    describe_configs,
    list_config_resources,
)
from ottla.client.core.admin.topics import list_topics
from ottla.client.core.cluster_view import NodeAddress
from ottla.java.hash_order import hash_order
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.topics import topic_name_error
from ottla.protocol.wire.primitives import UnsupportedVersion

_RESOURCES = {
    kinds.TOPICS: ConfigResourceType.TOPIC,
    kinds.BROKERS: ConfigResourceType.BROKER,
    kinds.BROKER_LOGGERS: ConfigResourceType.BROKER_LOGGER,
    kinds.CLIENT_METRICS: ConfigResourceType.CLIENT_METRICS,
    kinds.GROUPS: ConfigResourceType.GROUP,
}
_DYNAMIC = {
    kinds.TOPICS: ConfigSource.DYNAMIC_TOPIC_CONFIG,
    kinds.CLIENT_METRICS: ConfigSource.DYNAMIC_CLIENT_METRICS_CONFIG,
    kinds.GROUPS: ConfigSource.DYNAMIC_GROUP_CONFIG,
}


async def describe_resources(cluster: Cluster, kind: str, name: str | None, *, everything: bool) -> None:
    """Describe one entity, or all entities of a type.

    Only dynamic settings are shown, unless `everything` is set.
    """
    if name is not None and not everything and not await _exists(cluster, kind, name):
        sys.stdout.write(f"The {_singular(kind)} '{name}' doesn't exist and doesn't have dynamic config.\n")
        return

    names = [name] if name is not None else await _all_names(cluster, kind)
    for entity in names:
        if entity:
            sys.stdout.write(
                f"{'All' if everything else 'Dynamic'} configs for {_singular(kind)} {entity} are:\n"
            )
        else:
            sys.stdout.write(f"Default configs for {kind} in the cluster are:\n")
        for entry in await _entries(cluster, kind, entity, everything=everything):
            sys.stdout.write(f"{_line(entry)}\n")


async def alter_resource(cluster: Cluster, kind: str, name: str, changes: Changes) -> None:
    if kind == kinds.BROKER_LOGGERS:
        loggers = {entry.name for entry in await _entries(cluster, kind, name, everything=False)}
        unknown = [key for key in (*changes.deleted, *changes.added) if key not in loggers]
        if unknown:
            raise JavaException(
                f"Invalid broker logger(s): {','.join(unknown)}",
                "org.apache.kafka.common.errors.InvalidConfigurationException",
            )

    try:
        await cluster.call(
            alter_configs(ConfigResource(_RESOURCES[kind], name), changes.added, changes.deleted)
        )
    except UnsupportedVersion:
        raise UnsupportedVersion(
            "The INCREMENTAL_ALTER_CONFIGS API is not supported by the cluster. The API is supported "
            "starting from version 2.3.0. You may want to use an older version of this tool to interact with "
            "your cluster, or upgrade your brokers to version 2.3.0 or newer to avoid this error."
        ) from None
    except (ApiError, CallTimedOut) as error:
        raise execution_failure(error) from error


async def _exists(cluster: Cluster, kind: str, name: str) -> bool:
    if kind == kinds.TOPICS:
        _check_topic(name)
        return any(topic.name == name for topic in await cluster.call(list_topics()))
    if kind in (kinds.BROKERS, kinds.BROKER_LOGGERS):
        nodes = await _nodes(cluster)
        return not name or any(str(node.id) == name for node in nodes)
    if kind == kinds.CLIENT_METRICS:
        return name in await cluster.call(list_config_resources(ConfigResourceType.CLIENT_METRICS))

    if any(group.id == name for group in await list_all_groups(cluster)):
        return True
    configured = await _configured_groups(cluster)
    return configured is None or name in configured


async def _all_names(cluster: Cluster, kind: str) -> list[str]:
    if kind == kinds.TOPICS:
        return hash_order(topic.name for topic in await cluster.call(list_topics()))
    if kind in (kinds.BROKERS, kinds.BROKER_LOGGERS):
        return [str(node.id) for node in await _nodes(cluster)] + [""]
    if kind == kinds.CLIENT_METRICS:
        return await cluster.call(list_config_resources(ConfigResourceType.CLIENT_METRICS))

    groups = [group.id for group in await list_all_groups(cluster)]
    return list(dict.fromkeys([*groups, *(await _configured_groups(cluster) or ())]))


async def _nodes(cluster: Cluster) -> list[NodeAddress]:
    """Return the brokers, or the controllers with `--bootstrap-controller`."""
    call = describe_cluster(CONTROLLERS if cluster.uses_controllers else BROKERS)
    return (await cluster.call(call)).nodes


async def _configured_groups(cluster: Cluster) -> list[str] | None:
    """Return the groups that have their own configuration, or None if the cluster can't list them."""
    try:
        return await cluster.call(list_config_resources(ConfigResourceType.GROUP))
    except UnsupportedVersion:
        return None
    except ApiError as error:
        if error.code in (ErrorCode.UNSUPPORTED_VERSION, ErrorCode.CLUSTER_AUTHORIZATION_FAILED):
            return None
        raise


async def _entries(cluster: Cluster, kind: str, name: str, *, everything: bool) -> Iterable[ConfigEntry]:
    if kind == kinds.TOPICS:
        _check_topic(name)

    source = _DYNAMIC.get(kind)
    if kind == kinds.BROKERS:
        source = ConfigSource.DYNAMIC_BROKER_CONFIG if name else ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG

    resource = ConfigResource(_RESOURCES[kind], name)
    try:
        entries = (await cluster.call(describe_configs([resource], synonyms=True)))[resource]
    except (ApiError, CallTimedOut, UnsupportedVersion) as error:
        raise execution_failure(error) from error

    shown = [entry for entry in entries if everything or source is None or entry.source == source]
    return sorted(shown, key=lambda entry: entry.name)


def _check_topic(name: str) -> None:
    reason = topic_name_error(name)
    if reason is not None:
        raise JavaException(reason, "org.apache.kafka.common.errors.InvalidTopicException")


def _line(entry: ConfigEntry) -> str:
    synonyms = ", ".join(
        f"{synonym.source.name}:{synonym.name}={_or_null(synonym.value)}" for synonym in entry.synonyms
    )
    sensitive = "true" if entry.sensitive else "false"
    return f"  {entry.name}={_or_null(entry.value)} sensitive={sensitive} synonyms={{{synonyms}}}"


def _or_null(value: str | None) -> str:
    return "null" if value is None else value


def _singular(kind: str) -> str:
    """Return the singular form that Kafka's messages use, such as `client-metric`."""
    return kind[:-1]
