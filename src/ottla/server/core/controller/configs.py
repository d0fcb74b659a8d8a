"""AlterConfigs (33) and IncrementalAlterConfigs (44): change configuration overrides."""

from collections import Counter
from collections.abc import Callable, Sequence
from typing import NamedTuple, TypeVar

from ottla.protocol.authorization import Operation, PermissionCheck, allow_all
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.messages import alter_configs_request as legacy_request
from ottla.protocol.wire.messages import alter_configs_response as legacy_response
from ottla.protocol.wire.messages import incremental_alter_configs_request as incremental_request
from ottla.protocol.wire.messages import incremental_alter_configs_response as incremental_response
from ottla.server.core.controller.alter_configs import (
    Alteration,
    alter_config_records,
    replace_config_records,
)
from ottla.server.core.controller.context import ControllerContext, check_record_limit, message_of
from ottla.server.core.metadata.configs import AlterConfigOp, permission_error
from ottla.server.core.metadata.record import MetadataRecord

Wanted = TypeVar("Wanted", legacy_request.AlterConfigsResource, incremental_request.AlterConfigsResource)


class AlterConfigs(NamedTuple):
    """Replace each resource's overrides, removing any that the request doesn't mention."""

    request: legacy_request.AlterConfigsRequest
    forwarded: bool = True
    """Whether the request was forwarded by a broker, which has already run the broker-side checks."""
    authorize: PermissionCheck = allow_all

    def decide(self, context: ControllerContext) -> legacy_response.AlterConfigsResponse:
        def alter(
            resource: ConfigResource, requested: legacy_request.AlterConfigsResource
        ) -> list[MetadataRecord]:
            configs = {config.name: config.value for config in requested.configs}
            return replace_config_records(context, resource, configs, forwarded=self.forwarded)

        records, results = _alter_resources(self.request.resources, alter, self.authorize)
        if not self.request.validate_only:
            context.write(*records)
        return _legacy_response(results)

    def refused(self, error: ApiError) -> legacy_response.AlterConfigsResponse:
        return _legacy_response([_result(requested, error) for requested in self.request.resources])


class IncrementalAlterConfigs(NamedTuple):
    """Set, delete, append to or subtract from individual overrides (KIP-339)."""

    request: incremental_request.IncrementalAlterConfigsRequest
    forwarded: bool = True
    """Whether the request was forwarded by a broker, which has already run the broker-side checks."""
    authorize: PermissionCheck = allow_all

    def decide(self, context: ControllerContext) -> incremental_response.IncrementalAlterConfigsResponse:
        def alter(
            resource: ConfigResource, requested: incremental_request.AlterConfigsResource
        ) -> list[MetadataRecord]:
            alterations = [_parse_alteration(config) for config in requested.configs]
            return alter_config_records(context, resource, alterations, exists=True, forwarded=self.forwarded)

        records, results = _alter_resources(self.request.resources, alter, self.authorize)
        if not self.request.validate_only:
            context.write(*records)
        return _response(results)

    def refused(self, error: ApiError) -> incremental_response.IncrementalAlterConfigsResponse:
        return _response([_result(requested, error) for requested in self.request.resources])


class _Result(NamedTuple):
    error_code: ErrorCode
    error_message: str | None
    resource_type: int
    resource_name: str


def _legacy_response(results: Sequence[_Result]) -> legacy_response.AlterConfigsResponse:
    return legacy_response.AlterConfigsResponse(
        responses=[legacy_response.AlterConfigsResourceResponse(**result._asdict()) for result in results]
    )


def _response(results: Sequence[_Result]) -> incremental_response.IncrementalAlterConfigsResponse:
    return incremental_response.IncrementalAlterConfigsResponse(
        responses=[
            incremental_response.AlterConfigsResourceResponse(**result._asdict()) for result in results
        ]
    )


def _alter_resources(
    resources: Sequence[Wanted],
    alter: Callable[[ConfigResource, Wanted], list[MetadataRecord]],
    authorize: PermissionCheck,
) -> tuple[list[MetadataRecord], list[_Result]]:
    """Alter each resource, and return the records and one result per resource.

    The records cover only the changes that are allowed.
    """
    records: list[MetadataRecord] = []
    results: dict[tuple[int, str], _Result] = {}
    occurrences = Counter((requested.resource_type, requested.resource_name) for requested in resources)

    for requested in resources:
        key = (requested.resource_type, requested.resource_name)
        try:
            resource = _parse_resource(requested)
            if occurrences[key] > 1:
                raise ApiError(ErrorCode.INVALID_REQUEST, "Duplicate resource.")
            error = permission_error(resource, Operation.ALTER_CONFIGS, authorize)
            if error is ErrorCode.NONE:
                records += alter(resource, requested)
        except ApiError as refusal:
            results[key] = _result(requested, refusal)
        else:
            results[key] = _Result(error, error.text if error else None, *key)

    return check_record_limit(records), list(results.values())


def _parse_resource(requested: Wanted) -> ConfigResource:
    try:
        type_ = ConfigResourceType(requested.resource_type)
    except ValueError:
        type_ = ConfigResourceType.UNKNOWN
    if type_ is ConfigResourceType.UNKNOWN:
        raise ApiError(ErrorCode.UNSUPPORTED_VERSION, f"Unknown resource type {requested.resource_type}.")
    if type_ is ConfigResourceType.BROKER_LOGGER:
        raise ApiError(ErrorCode.INVALID_REQUEST, f"Unexpected resource type {type_.name}.")
    return ConfigResource(type_, requested.resource_name)


def _parse_alteration(config: incremental_request.AlterableConfig) -> Alteration:
    try:
        return Alteration(config.name, AlterConfigOp(config.config_operation), config.value)
    except ValueError:
        raise ApiError(
            ErrorCode.INVALID_REQUEST, f"Unknown config operation {config.config_operation}."
        ) from None


def _result(requested: Wanted, error: ApiError) -> _Result:
    return _Result(
        error_code=error.code,
        error_message=message_of(error),
        resource_type=requested.resource_type,
        resource_name=requested.resource_name,
    )
