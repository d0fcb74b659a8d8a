"""Describes and alters the configuration of topics, brokers, groups and other resources."""

from collections.abc import Mapping, Sequence
from enum import IntEnum
from typing import NamedTuple

from ottla.client.core.call import ANYONE, Call, CallTarget, Node, raise_error
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.wire.messages.describe_configs_request import (
    DescribeConfigsRequest,
    DescribeConfigsResource,
)
from ottla.protocol.wire.messages.describe_configs_response import (
    DescribeConfigsResponse,
    DescribeConfigsResult,
)
from ottla.protocol.wire.messages.incremental_alter_configs_request import (
    AlterableConfig,
    AlterConfigsResource,
    IncrementalAlterConfigsRequest,
)
from ottla.protocol.wire.messages.incremental_alter_configs_response import IncrementalAlterConfigsResponse
from ottla.protocol.wire.messages.list_config_resources_request import ListConfigResourcesRequest
from ottla.protocol.wire.messages.list_config_resources_response import ListConfigResourcesResponse


class ConfigSource(IntEnum):
    """The origin of a configuration value. Java: `ConfigEntry.ConfigSource`."""

    UNKNOWN = 0
    DYNAMIC_TOPIC_CONFIG = 1
    DYNAMIC_BROKER_CONFIG = 2
    DYNAMIC_DEFAULT_BROKER_CONFIG = 3
    STATIC_BROKER_CONFIG = 4
    DEFAULT_CONFIG = 5
    DYNAMIC_BROKER_LOGGER_CONFIG = 6
    DYNAMIC_CLIENT_METRICS_CONFIG = 7
    DYNAMIC_GROUP_CONFIG = 8


class Synonym(NamedTuple):
    """One source of a configuration value. If this source is removed, the next synonym applies.

    Java: `ConfigEntry.ConfigSynonym`.
    """

    name: str
    value: str | None
    source: ConfigSource


class ConfigEntry(NamedTuple):
    """One of a resource's settings. Sensitive values are None. Java: `ConfigEntry`."""

    name: str
    value: str | None
    source: ConfigSource
    sensitive: bool
    read_only: bool
    synonyms: tuple[Synonym, ...]

    @property
    def is_default(self) -> bool:
        """Whether the value is the built-in default."""
        return self.source == ConfigSource.DEFAULT_CONFIG


def node_of(resource: ConfigResource) -> CallTarget:
    """Return the node to ask about a resource. Only a broker itself knows its full configuration."""
    if resource.type in (ConfigResourceType.BROKER, ConfigResourceType.BROKER_LOGGER) and resource.name:
        return Node(int(resource.name))
    return ANYONE


def describe_configs(
    resources: Sequence[ConfigResource], *, synonyms: bool = False, names: Sequence[str] | None = None
) -> Call[dict[ConfigResource, list[ConfigEntry]]]:
    """Describe the configurations of topics, groups and other resources.

    A broker describes only itself and its loggers, so each broker needs a separate call.
    """
    targets = {node_of(resource) for resource in resources}
    assert len(targets) == 1, "all the resources must be served by the same node"
    request = DescribeConfigsRequest(
        resources=[
            DescribeConfigsResource(
                resource_type=resource.type,
                resource_name=resource.name,
                configuration_keys=None if names is None else list(names),
            )
            for resource in resources
        ],
        include_synonyms=synonyms,
    )
    return Call("describeConfigs", targets.pop(), request, _read_configs)


def _read_configs(response: DescribeConfigsResponse) -> dict[ConfigResource, list[ConfigEntry]]:
    configs = {}
    for result in response.results:
        raise_error(result.error_code, result.error_message)
        configs[ConfigResource(ConfigResourceType(result.resource_type), result.resource_name)] = _entries(
            result
        )
    return configs


def _entries(result: DescribeConfigsResult) -> list[ConfigEntry]:
    return [
        ConfigEntry(
            entry.name,
            entry.value,
            ConfigSource(entry.config_source),
            entry.is_sensitive,
            entry.read_only,
            tuple(
                Synonym(synonym.name, synonym.value, ConfigSource(synonym.source))
                for synonym in entry.synonyms
            ),
        )
        for entry in result.configs
    ]


def describe_documentation(resource: ConfigResource) -> Call[dict[str, str]]:
    """Return the broker's documentation for each of a resource's settings (KIP-569)."""
    wanted = DescribeConfigsResource(
        resource_type=resource.type, resource_name=resource.name, configuration_keys=None
    )
    request = DescribeConfigsRequest(resources=[wanted], include_documentation=True)
    return Call("describeConfigs", node_of(resource), request, _documentation)


def _documentation(response: DescribeConfigsResponse) -> dict[str, str]:
    (result,) = response.results
    raise_error(result.error_code, result.error_message)
    return {entry.name: entry.documentation or "" for entry in result.configs}


_SET = 0
_DELETE = 1


def alter_configs(resource: ConfigResource, added: Mapping[str, str], deleted: Sequence[str]) -> Call[None]:
    """Set or delete individual settings on a resource (KIP-339)."""
    changes = [AlterableConfig(name=name, config_operation=_DELETE, value="") for name in deleted]
    changes += [
        AlterableConfig(name=name, config_operation=_SET, value=value) for name, value in added.items()
    ]
    request = IncrementalAlterConfigsRequest(
        resources=[
            AlterConfigsResource(resource_type=resource.type, resource_name=resource.name, configs=changes)
        ]
    )
    return Call("incrementalAlterConfigs", node_of(resource), request, _check_altered)


def _check_altered(response: IncrementalAlterConfigsResponse) -> None:
    for result in response.responses:
        raise_error(result.error_code, result.error_message)


def list_config_resources(kind: ConfigResourceType) -> Call[list[str]]:
    """List the names of all resources of this type that have configurations (KIP-1142).

    Java: `Admin.listConfigResources`.
    """
    request = ListConfigResourcesRequest(resource_types=[kind])
    return Call("listConfigResources", ANYONE, request, _read_resource_names)


def _read_resource_names(response: ListConfigResourcesResponse) -> list[str]:
    raise_error(response.error_code)
    return [resource.resource_name for resource in response.config_resources]
