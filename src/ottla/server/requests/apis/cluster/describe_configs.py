"""DescribeConfigs (key 32): describe topic, broker, logger, group and client metrics settings.

Versions: 1 to 4. Version 3 adds types and documentation, and v4 the flexible encoding.
On request, a tagged field says whether the default week spares small partitions (`LogConfig.kept_bytes`).

Errors, per resource: UNKNOWN_TOPIC_OR_PARTITION, INVALID_TOPIC_EXCEPTION, INVALID_REQUEST.

Permission: DESCRIBE_CONFIGS on the topic or group, or on the cluster for other resources.
"""

from collections.abc import Callable, Sequence
from functools import cache, partial

from ottla.protocol.authorization import Operation
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.topics import topic_name_error
from ottla.protocol.wire.messages.describe_configs_request import (
    DescribeConfigsRequest,
    DescribeConfigsResource,
)
from ottla.protocol.wire.messages.describe_configs_response import (
    DescribeConfigsResourceResult,
    DescribeConfigsResponse,
    DescribeConfigsResult,
    DescribeConfigsSynonym,
)
from ottla.server.config.describing import (
    DescribedConfig,
    describe_all_brokers,
    describe_broker,
    describe_client_metrics,
    describe_group,
    describe_topic,
)
from ottla.server.config.topic_defaults import given_synonym
from ottla.server.core.metadata.configs import permission_error
from ottla.server.requests.configs.loggers import describe_loggers
from ottla.server.requests.configs.node_id import check_node_id
from ottla.server.requests.context import RequestContext
from ottla.server.requests.steps import Steps, map_in_steps

_RESOURCE_TYPES = frozenset(ConfigResourceType) - {ConfigResourceType.UNKNOWN}
_TYPES = ("UNKNOWN", "BOOLEAN", "STRING", "INT", "SHORT", "LONG", "DOUBLE", "LIST", "CLASS", "PASSWORD")
_SECTIONS = {
    ConfigResourceType.TOPIC: ("topic",),
    ConfigResourceType.BROKER: ("broker", "dynamic", "authorizer", "own"),
    ConfigResourceType.GROUP: ("group",),
}
"""The sections in descriptions.toml that describe each resource type's settings."""


def describe_configs(
    request: DescribeConfigsRequest, context: RequestContext
) -> Steps[DescribeConfigsResponse]:
    if not all(resource.resource_type in _RESOURCE_TYPES for resource in request.resources):
        refusal = ApiError(ErrorCode.INVALID_REQUEST, ErrorCode.INVALID_REQUEST.text)
        return DescribeConfigsResponse(
            results=[_error_result(resource, refusal) for resource in request.resources]
        )

    # Most resources of a given type have the same values, so cache the response entries and share them.
    entry = cache(
        partial(_entry, with_synonyms=request.include_synonyms, is_documented=request.include_documentation)
    )
    results = yield from map_in_steps(lambda resource: _describe(resource, context, entry), request.resources)

    is_retention_chosen = given_synonym("retention.ms", context.configs.values.given) is not None
    return DescribeConfigsResponse(
        results=results, spares_small_partitions=request.include_retention_rule and not is_retention_chosen
    )


def _documentation(type_: ConfigResourceType, key: str) -> str | None:
    from ottla.server.config.descriptions import descriptions, limitations

    sections = [descriptions()[name] for name in _SECTIONS.get(type_, ())]
    return next((section[key] for section in sections if key in section), limitations().get(key))


def _describe(
    resource: DescribeConfigsResource,
    context: RequestContext,
    entry: Callable[[ConfigResourceType, DescribedConfig], DescribeConfigsResourceResult],
) -> DescribeConfigsResult:
    described = ConfigResource(ConfigResourceType(resource.resource_type), resource.resource_name)
    if error := permission_error(described, Operation.DESCRIBE_CONFIGS, context.authorize):
        return _error_result(resource, ApiError(error, error.text))

    try:
        configs = _configs_of(described, context)
    except ApiError as refusal:
        return _error_result(resource, refusal)

    requested = set(resource.configuration_keys or ())
    return DescribeConfigsResult(
        resource_type=resource.resource_type,
        resource_name=resource.resource_name,
        configs=[
            entry(described.type, config) for config in configs if not requested or config.name in requested
        ],
    )


def _configs_of(resource: ConfigResource, context: RequestContext) -> Sequence[DescribedConfig]:
    (type_, name) = resource
    configs = context.configs
    overrides = dict(context.image.configs.get(resource).sorted_items())

    match type_:
        case ConfigResourceType.TOPIC:
            _check_topic(name, context)
            return describe_topic(configs, overrides)
        case ConfigResourceType.BROKER if not name:
            return describe_all_brokers(configs)
        case ConfigResourceType.BROKER:
            _check_broker_id(name, context, "expected {} or empty string, but received {}")
            return describe_broker(configs, len(context.image.brokers.brokers))
        case ConfigResourceType.BROKER_LOGGER:
            _check_not_empty(name, "Broker id must not be empty")
            _check_broker_id(name, context, "expected {} but received {}")
            return describe_loggers()
        case ConfigResourceType.CLIENT_METRICS:
            _check_not_empty(name, "Client metrics subscription name must not be empty")
            return describe_client_metrics(overrides)
        case _:
            _check_not_empty(name, "Group name must not be empty")
            return describe_group(configs, overrides)


def _check_topic(name: str, context: RequestContext) -> None:
    refusal = topic_name_error(name)
    if refusal is not None:
        raise ApiError(ErrorCode.INVALID_TOPIC_EXCEPTION, refusal)
    if context.image.topics.by_name(name) is None:
        raise ApiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, "")


def _check_broker_id(name: str, context: RequestContext, mismatch: str) -> None:
    check_node_id(name, context.node_id, "Broker id", f"Unexpected broker id, {mismatch}")


def _check_not_empty(name: str, refusal: str) -> None:
    if not name:
        raise ApiError(ErrorCode.INVALID_REQUEST, refusal)


def _error_result(resource: DescribeConfigsResource, refusal: ApiError) -> DescribeConfigsResult:
    return DescribeConfigsResult(
        error_code=refusal.code,
        error_message=refusal.message,
        resource_type=resource.resource_type,
        resource_name=resource.resource_name,
    )


def _entry(
    type_: ConfigResourceType, config: DescribedConfig, *, with_synonyms: bool, is_documented: bool
) -> DescribeConfigsResourceResult:
    synonyms = [
        DescribeConfigsSynonym(name=synonym.name, value=synonym.value, source=synonym.source)
        for synonym in config.synonyms
    ]
    return DescribeConfigsResourceResult(
        name=config.name,
        value=config.value,
        read_only=config.is_read_only,
        config_source=config.source,
        is_sensitive=config.is_sensitive,
        synonyms=synonyms if with_synonyms else [],
        config_type=_TYPES.index(config.type or "UNKNOWN"),
        documentation=_documentation(type_, config.name) if is_documented else None,
    )
