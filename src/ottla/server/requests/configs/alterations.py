"""Validates (Incremental)AlterConfigs requests before a broker forwards them (`ConfigAdminManager`)."""

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple, Protocol, TypeVar

from ottla.config.config_exception import ConfigException
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.server.config.broker_configs import filter_valid_settings
from ottla.server.config.definitions import BROKER
from ottla.server.core.metadata.configs import AlterConfigOp
from ottla.server.requests.configs.node_id import check_node_id
from ottla.server.requests.context import RequestContext

_STORED = (
    ConfigResourceType.TOPIC,
    ConfigResourceType.BROKER,
    ConfigResourceType.CLIENT_METRICS,
    ConfigResourceType.GROUP,
)


class AlteredResource(Protocol):
    """One resource in a request, along with the requested configuration changes."""

    resource_type: int
    resource_name: str

    @property
    def configs(self) -> Sequence[Any]: ...


class Result(NamedTuple):
    """The result for one resource in a response."""

    error_code: ErrorCode
    error_message: str | None
    resource_type: int
    resource_name: str


Results = Sequence[Result]
Outcomes = Mapping[int, ApiError | None]
"""Maps a resource's position in the request to its error, or to None if it succeeded."""
RequestedResource = TypeVar("RequestedResource", bound=AlteredResource)


def handle_on_broker(
    resources: Sequence[RequestedResource],
    handle: Callable[[RequestedResource], bool],
    deletes: Callable[[Any], bool] = lambda config: False,
) -> Outcomes:
    """Return the outcomes for the resources that shouldn't be forwarded to the controller.

    `handle` validates a resource, and returns True if it has been fully handled and doesn't need forwarding.
    It rejects a resource by raising ApiError. `deletes` returns whether a change is a deletion, which doesn't
    need a value.
    """
    occurrences = Counter((resource.resource_type, resource.resource_name) for resource in resources)
    outcomes: dict[int, ApiError | None] = {}
    for position, resource in enumerate(resources):
        try:
            if occurrences[resource.resource_type, resource.resource_name] > 1:
                raise ApiError(ErrorCode.INVALID_REQUEST, "Each resource must appear at most once.")
            _check_keys(resource, deletes)
            if handle(resource):
                outcomes[position] = None
        except ApiError as refusal:
            outcomes[position] = refusal
    return outcomes


def merge_results(
    resources: Sequence[AlteredResource], outcomes: Outcomes, forwarded: Sequence[Any]
) -> Results:
    """Combine the broker's outcomes with the controller's results into one result per resource."""
    responses = {(result.resource_type, result.resource_name): result for result in forwarded}

    results = []
    for position, resource in enumerate(resources):
        key = (resource.resource_type, resource.resource_name)
        if position in outcomes:
            refusal = outcomes[position]
            code, text = (ErrorCode.NONE, None) if refusal is None else (refusal.code, refusal.message)
        elif key in responses:
            code = ErrorCode(responses[key].error_code)
            text = responses[key].error_message
        else:
            code = ErrorCode.REQUEST_TIMED_OUT
            text = None
        results.append(Result(code, text, *key))

    return results


def check_resource_type(resource: AlteredResource) -> None:
    """Raise ApiError unless this resource type's configuration is stored in the cluster metadata."""
    if resource.resource_type not in _STORED:
        raise ApiError(ErrorCode.INVALID_REQUEST, f"Unknown resource type {resource.resource_type}")


def check_broker_change(name: str, properties: Mapping[str, str], context: RequestContext) -> None:
    """Raise ApiError unless `properties` are valid for this broker, or for all brokers if `name` is empty."""
    try:
        context.configs.check(properties, per_broker=bool(name))
    except ConfigException as error:
        raise ApiError(ErrorCode.INVALID_REQUEST, str(error)) from None


def check_broker_name(name: str, context: RequestContext) -> None:
    """Raise ApiError unless `name` is this broker's id, or is empty to mean all brokers."""
    if name:
        check_node_id(name, context.node_id, "Node id", "Unexpected broker id, expected {}, but received {}")


def stored_configs(name: str, context: RequestContext) -> dict[str, str]:
    """Return the stored settings for one broker or all brokers, omitting any that are now invalid."""
    stored = context.image.configs.get(ConfigResource(ConfigResourceType.BROKER, name))
    properties, _ = filter_valid_settings(dict(stored.sorted_items()), per_broker=bool(name))
    return properties


def apply_operation(properties: dict[str, str], name: str, operation: int, value: str | None) -> None:
    """Apply one IncrementalAlterConfigs operation to a broker's settings. Raises ApiError."""
    if operation == AlterConfigOp.SET:
        properties[name] = value or ""
    elif operation == AlterConfigOp.DELETE:
        properties.pop(name, None)
    elif operation in (AlterConfigOp.APPEND, AlterConfigOp.SUBTRACT):
        words = _words(properties, name, "append" if operation == AlterConfigOp.APPEND else "subtract")
        changed = (value or "").split(",")
        if operation == AlterConfigOp.APPEND:
            words = [word for word in words if word] + [word for word in changed if word not in words]
        else:
            for word in changed:
                if word in words:
                    words.remove(word)
        properties[name] = ",".join(words)
    else:
        raise ApiError(ErrorCode.INVALID_REQUEST, f"Unknown operations type {operation}")


def _words(properties: Mapping[str, str], name: str, operation: str) -> list[str]:
    key = BROKER.get(name)
    if key is None:
        raise ApiError(ErrorCode.INVALID_CONFIG, f"Unknown config name: {name}")
    if key.type != "LIST":
        raise ApiError(
            ErrorCode.INVALID_CONFIG, f"Config value {operation} is not allowed for config key: {name}"
        )

    return properties.get(name, key.default or "").split(",")


def _check_keys(resource: AlteredResource, deletes: Callable[[Any], bool]) -> None:
    occurrences = Counter(config.name for config in resource.configs)
    if any(count > 1 for count in occurrences.values()):
        raise ApiError(ErrorCode.INVALID_REQUEST, "Error due to duplicate config keys")

    nulls = [config.name for config in resource.configs if config.value is None and not deletes(config)]
    if nulls:
        raise ApiError(ErrorCode.INVALID_REQUEST, f"Null value not supported for : {', '.join(nulls)}")
