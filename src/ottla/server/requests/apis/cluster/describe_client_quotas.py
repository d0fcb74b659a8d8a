"""DescribeClientQuotas (key 48): list the quotas for users, client ids and IP addresses (KIP-546).

Versions: 0 and 1. Version 1 uses the flexible encoding.

Errors: INVALID_REQUEST; UNSUPPORTED_VERSION for an unknown entity type.

Permission: DESCRIBE_CONFIGS on the cluster.
"""

from collections.abc import Sequence

from ottla.protocol.authorization import CLUSTER, Operation
from ottla.protocol.client_quotas import CLIENT_ID, IP, USER
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.messages.describe_client_quotas_request import (
    ComponentData,
    DescribeClientQuotasRequest,
)
from ottla.protocol.wire.messages.describe_client_quotas_response import (
    DescribeClientQuotasResponse,
    EntityData,
    EntryData,
    ValueData,
)
from ottla.server.core.metadata.client_quotas import QuotaEntity, Quotas, entity_order
from ottla.server.requests.context import RequestContext

_EXACT = 0
_SPECIFIED = 2
_MATCH_TYPES = ("EXACT", "DEFAULT", "SPECIFIED")


def describe_client_quotas(
    request: DescribeClientQuotasRequest, context: RequestContext
) -> DescribeClientQuotasResponse:
    if not context.authorize(Operation.DESCRIBE_CONFIGS, CLUSTER):
        return _refusal(ErrorCode.CLUSTER_AUTHORIZATION_FAILED, None)
    try:
        _check(request.components)
    except ApiError as error:
        return _refusal(error.code, error.message)

    quotas = context.image.client_quotas.sorted_items(order=lambda item: entity_order(item[0]))
    return DescribeClientQuotasResponse(
        entries=[_entry(entity, values) for entity, values in quotas if _is_requested(entity, request)]
    )


def _check(components: Sequence[ComponentData]) -> None:
    """Raise ApiError if the filter is not valid."""
    types = set[str]()
    for component in components:
        type_ = component.entity_type
        if not type_:
            raise _invalid("Invalid empty entity type.")
        if type_ in types:
            raise _invalid(f"Entity type {type_} cannot appear more than once in the filter.")
        if type_ not in (USER, CLIENT_ID, IP):
            raise ApiError(ErrorCode.UNSUPPORTED_VERSION, f"Unsupported entity type {type_}")
        _check_match(component)
        types.add(type_)

    if IP in types and len(types) > 1:
        raise _invalid(
            "Invalid entity filter component combination. IP filter component should not be used with user "
            "or clientId filter component."
        )


def _check_match(component: ComponentData) -> None:
    if component.match_type not in range(len(_MATCH_TYPES)):
        raise _invalid(f"Unknown match type {component.match_type}")

    match_type = f"MATCH_TYPE_{_MATCH_TYPES[component.match_type]}"
    if component.match_type == _EXACT and component.match is None:
        raise _invalid(f"Request specified {match_type}, but set match string to null.")
    if component.match_type != _EXACT and component.match is not None:
        raise _invalid(f"Request specified {match_type}, but also specified a match string.")


def _is_requested(entity: QuotaEntity, request: DescribeClientQuotasRequest) -> bool:
    names = dict(entity)
    if request.strict and len(names) != len(request.components):
        return False
    return all(
        component.entity_type in names
        and (component.match_type == _SPECIFIED or names[component.entity_type] == component.match)
        for component in request.components
    )


def _entry(entity: QuotaEntity, quotas: Quotas) -> EntryData:
    return EntryData(
        entity=[EntityData(entity_type=type_, entity_name=name) for type_, name in entity],
        values=[ValueData(key=key, value=value) for key, value in quotas.sorted_items()],
    )


def _invalid(reason: str) -> ApiError:
    return ApiError(ErrorCode.INVALID_REQUEST, reason)


def _refusal(code: ErrorCode, reason: str | None) -> DescribeClientQuotasResponse:
    return DescribeClientQuotasResponse(error_code=code, error_message=reason, entries=None)
