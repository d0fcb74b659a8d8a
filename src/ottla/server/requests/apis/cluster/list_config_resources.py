"""ListConfigResources (key 74): list the resources that have a configuration (KIP-714, KIP-1142).

Versions: v0 lists only client metrics subscriptions, and v1 adds topics, brokers, loggers and groups.

Errors: UNSUPPORTED_VERSION for a resource type that the request's version doesn't support.

Permission: DESCRIBE_CONFIGS on the cluster.
"""

from collections.abc import Iterator

from ottla.protocol.authorization import Operation
from ottla.protocol.config_resource import ConfigResourceType
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.messages.list_config_resources_request import ListConfigResourcesRequest
from ottla.protocol.wire.messages.list_config_resources_response import (
    ConfigResource,
    ListConfigResourcesResponse,
)
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permissions import check_cluster

_OVERRIDDEN = (ConfigResourceType.GROUP, ConfigResourceType.CLIENT_METRICS)
_ALL = (*_OVERRIDDEN, ConfigResourceType.BROKER_LOGGER, ConfigResourceType.BROKER, ConfigResourceType.TOPIC)


def list_config_resources(
    request: ListConfigResourcesRequest, context: RequestContext
) -> ListConfigResourcesResponse:
    check_cluster(Operation.DESCRIBE_CONFIGS, context)
    listed = (ConfigResourceType.CLIENT_METRICS,) if context.version == 0 else _ALL
    requested = request.resource_types or listed
    if not set(requested) <= set(listed):
        raise ApiError(ErrorCode.UNSUPPORTED_VERSION)

    return ListConfigResourcesResponse(
        config_resources=[
            ConfigResource(resource_name=name, resource_type=type_)
            for type_ in listed
            if type_ in requested
            for name in _names(type_, context)
        ]
    )


def _names(type_: ConfigResourceType, context: RequestContext) -> Iterator[str]:
    image = context.image
    if type_ in _OVERRIDDEN:
        yield from (
            resource.name for resource, _ in image.configs.resources.sorted_items() if resource.type == type_
        )
    elif type_ is ConfigResourceType.TOPIC:
        yield from (topic.name for topic in image.topics.sorted_by_name())
    else:
        for broker in image.brokers.sorted():
            if not broker.fenced and broker.endpoint(context.listener.name) is not None:
                yield str(broker.id)
