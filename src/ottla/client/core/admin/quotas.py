"""Describes and alters client quotas (KIP-546)."""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from ottla.client.core.call import ANYONE, CONTROLLER, Call, raise_error
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages import alter_client_quotas_request, describe_client_quotas_request
from ottla.protocol.wire.messages.alter_client_quotas_response import AlterClientQuotasResponse
from ottla.protocol.wire.messages.describe_client_quotas_response import DescribeClientQuotasResponse

Entity = tuple[tuple[str, str | None], ...]
"""A quota entity, as pairs of a type (`user`, `client-id` or `ip`) and a name.

A name of None selects the default entity of that type.
"""
_EXACT = 0
_DEFAULT = 1
_ANY = 2


class ClientQuotaFilterComponent(NamedTuple):
    """A filter for one entity type. A `name` of "" matches the default entity, and None matches all names.

    Java: `ClientQuotaFilterComponent`.
    """

    kind: str
    name: str | None


def describe_quotas(
    components: Sequence[ClientQuotaFilterComponent], *, strict: bool = True
) -> Call[dict[Entity, dict[str, float]]]:
    """Describe the quotas of the entities that match a filter.

    With `strict`, an entity is omitted if it includes a type that isn't in the filter.

    Java: `Admin.describeClientQuotas`.
    """
    request = describe_client_quotas_request.DescribeClientQuotasRequest(
        components=[
            describe_client_quotas_request.ComponentData(
                entity_type=component.kind,
                match_type=_ANY if component.name is None else _EXACT if component.name else _DEFAULT,
                match=component.name or None,
            )
            for component in components
        ],
        strict=strict,
    )
    return Call("describeClientQuotas", ANYONE, request, _read_quotas)


def _read_quotas(response: DescribeClientQuotasResponse) -> dict[Entity, dict[str, float]]:
    raise_error(response.error_code, response.error_message)
    return {
        tuple((part.entity_type, part.entity_name) for part in entry.entity): {
            value.key: value.value for value in entry.values
        }
        for entry in response.entries or []
    }


def alter_quotas(entity: Entity, changes: Mapping[str, float | None]) -> Call[None]:
    """Set an entity's quotas. A value of None in `changes` deletes that quota.

    Java: `Admin.alterClientQuotas`.
    """
    request = alter_client_quotas_request.AlterClientQuotasRequest(
        entries=[
            alter_client_quotas_request.EntryData(
                entity=[
                    alter_client_quotas_request.EntityData(entity_type=kind, entity_name=name)
                    for kind, name in entity
                ],
                ops=[
                    alter_client_quotas_request.OpData(
                        key=key, value=0.0 if value is None else value, remove=value is None
                    )
                    for key, value in changes.items()
                ],
            )
        ]
    )
    return Call("alterClientQuotas", CONTROLLER, request, _check_altered)


def _check_altered(response: AlterClientQuotasResponse) -> None:
    for entry in response.entries:
        raise_error(entry.error_code, entry.error_message, retriable=(ErrorCode.NOT_CONTROLLER,))
