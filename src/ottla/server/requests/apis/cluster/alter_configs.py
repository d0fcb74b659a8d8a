"""AlterConfigs (key 33): replace all of a resource's configuration overrides.

Any override that the request doesn't mention is removed, which is why clients use IncrementalAlterConfigs
instead (KIP-339). A broker validates changes to its own configuration and to the cluster-wide defaults, and
the active controller then stores them.

Versions: 0 to 2. Version 2 uses the flexible encoding.

Errors, per resource: INVALID_REQUEST, INVALID_CONFIG, UNKNOWN_TOPIC_OR_PARTITION, INVALID_TOPIC_EXCEPTION,
BROKER_ID_NOT_REGISTERED, POLICY_VIOLATION, NOT_CONTROLLER, REQUEST_TIMED_OUT.

Permission: ALTER_CONFIGS on the topic or group, or on the cluster for other resources.
"""

from ottla.protocol.authorization import CLUSTER, Operation
from ottla.protocol.config_resource import ConfigResourceType
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.messages.alter_configs_request import AlterConfigsRequest, AlterConfigsResource
from ottla.protocol.wire.messages.alter_configs_response import (
    AlterConfigsResourceResponse,
    AlterConfigsResponse,
)
from ottla.server.core.controller.configs import AlterConfigs
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.configs.alterations import (
    Results,
    check_broker_change,
    check_broker_name,
    check_resource_type,
    handle_on_broker,
    merge_results,
)
from ottla.server.requests.context import RequestContext
from ottla.server.requests.forwarding import forward_request

FORWARDED_BY = "handler"


def alter_configs(
    request: AlterConfigsRequest, context: RequestContext
) -> AlterConfigsResponse | Deferred[AlterConfigsResponse]:
    if context.listener.kind == "controller":
        return context.submit(AlterConfigs(request, context.is_forwarded, context.authorize))

    resources = request.resources
    outcomes = handle_on_broker(resources, lambda resource: _check(resource, context))
    rest = [resource for position, resource in enumerate(resources) if position not in outcomes]
    if not rest:
        return _response(merge_results(resources, outcomes, ()))

    remaining = AlterConfigsRequest(resources=rest, validate_only=request.validate_only)
    return forward_request(remaining, context).then(
        lambda response: _response(merge_results(resources, outcomes, response.responses if response else ()))
    )


def _check(resource: AlterConfigsResource, context: RequestContext) -> bool:
    """Validate a resource on the broker, raising ApiError if it is invalid.

    Always return False, because the controller still has to store the change.
    """
    check_resource_type(resource)
    if resource.resource_type == ConfigResourceType.BROKER:
        if not context.authorize(Operation.ALTER_CONFIGS, CLUSTER):
            raise ApiError(ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
        name = resource.resource_name
        check_broker_name(name, context)
        check_broker_change(name, {config.name: config.value or "" for config in resource.configs}, context)
    return False


def _response(results: Results) -> AlterConfigsResponse:
    return AlterConfigsResponse(
        responses=[AlterConfigsResourceResponse(**result._asdict()) for result in results]
    )
