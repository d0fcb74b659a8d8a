"""IncrementalAlterConfigs (key 44): set, delete, append to or subtract from settings (KIP-339).

A broker validates changes to its own configuration and to the cluster-wide defaults. Each node sets its own
log levels (KIP-412), and the active controller stores everything else.

Versions: 0 and 1. Version 1 uses the flexible encoding.

Errors, per resource: INVALID_REQUEST, INVALID_CONFIG, UNKNOWN_TOPIC_OR_PARTITION, INVALID_TOPIC_EXCEPTION,
BROKER_ID_NOT_REGISTERED, POLICY_VIOLATION, NOT_CONTROLLER, REQUEST_TIMED_OUT.

Permission: ALTER_CONFIGS on the topic or group, or on the cluster for other resources. Changing a
controller's log levels requires CLUSTER_ACTION on the cluster.
"""

from ottla.protocol.authorization import CLUSTER, Operation
from ottla.protocol.config_resource import ConfigResourceType
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.messages.incremental_alter_configs_request import (
    AlterConfigsResource,
    IncrementalAlterConfigsRequest,
)
from ottla.protocol.wire.messages.incremental_alter_configs_response import (
    AlterConfigsResourceResponse,
    IncrementalAlterConfigsResponse,
)
from ottla.server.core.controller.configs import IncrementalAlterConfigs
from ottla.server.core.metadata.configs import AlterConfigOp
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.configs.alterations import (
    Results,
    apply_operation,
    check_broker_change,
    check_broker_name,
    check_resource_type,
    handle_on_broker,
    merge_results,
    stored_configs,
)
from ottla.server.requests.configs.loggers import LevelChange, change_levels
from ottla.server.requests.context import RequestContext
from ottla.server.requests.forwarding import forward_request

FORWARDED_BY = "handler"


def incremental_alter_configs(
    request: IncrementalAlterConfigsRequest, context: RequestContext
) -> IncrementalAlterConfigsResponse | Deferred[IncrementalAlterConfigsResponse]:
    resources = request.resources
    on_broker = context.listener.kind == "broker"

    def settle(resource: AlterConfigsResource) -> bool:
        if resource.resource_type == ConfigResourceType.BROKER_LOGGER:
            operation = Operation.ALTER_CONFIGS if on_broker else Operation.CLUSTER_ACTION
            if not context.authorize(operation, CLUSTER):
                code = ErrorCode.CLUSTER_AUTHORIZATION_FAILED
                raise ApiError(code, None if on_broker else code.text)
            changes = [
                LevelChange(config.name, config.config_operation, config.value) for config in resource.configs
            ]
            change_levels(
                changes, resource.resource_name, context.node_id, validate_only=request.validate_only
            )
            return True

        if on_broker:
            check_resource_type(resource)
            if resource.resource_type == ConfigResourceType.BROKER:
                _check_broker(resource, context)
        return False

    outcomes = handle_on_broker(
        resources, settle, deletes=lambda config: config.config_operation == AlterConfigOp.DELETE
    )
    rest = [resource for position, resource in enumerate(resources) if position not in outcomes]
    if not rest:
        return _response(merge_results(resources, outcomes, ()))

    request = IncrementalAlterConfigsRequest(resources=rest, validate_only=request.validate_only)
    if on_broker:
        deferred = forward_request(request, context)
    else:
        deferred = context.submit(IncrementalAlterConfigs(request, context.is_forwarded, context.authorize))
    return deferred.then(
        lambda response: _response(merge_results(resources, outcomes, response.responses if response else ()))
    )


def _check_broker(resource: AlterConfigsResource, context: RequestContext) -> None:
    if not context.authorize(Operation.ALTER_CONFIGS, CLUSTER):
        raise ApiError(ErrorCode.CLUSTER_AUTHORIZATION_FAILED)

    name = resource.resource_name
    check_broker_name(name, context)

    properties = stored_configs(name, context)
    for config in resource.configs:
        apply_operation(properties, config.name, config.config_operation, config.value)
    check_broker_change(name, properties, context)


def _response(results: Results) -> IncrementalAlterConfigsResponse:
    return IncrementalAlterConfigsResponse(
        responses=[AlterConfigsResourceResponse(**result._asdict()) for result in results]
    )
