"""AlterClientQuotas (49): set and remove client quotas (`ClientQuotaControlManager`)."""

import math
from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

from ottla.config.host_port import is_host
from ottla.java.hash_order import hash_order
from ottla.protocol.client_quotas import CLIENT_ID, CLIENT_QUOTAS, IP, IP_QUOTAS, USER
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.messages import alter_client_quotas_response as response
from ottla.protocol.wire.messages import client_quota_record as record
from ottla.protocol.wire.messages.alter_client_quotas_request import AlterClientQuotasRequest, OpData
from ottla.server.core.controller.context import ControllerContext, check_record_limit
from ottla.server.core.metadata.client_quotas import NO_QUOTAS, QuotaEntity
from ottla.server.core.metadata.record import MetadataRecord

_FRACTION_MAX: Final = 1e-6


class AlterClientQuotas(NamedTuple):
    """Change quotas. An error for one quota entity does not affect the other entities."""

    request: AlterClientQuotasRequest

    def decide(self, context: ControllerContext) -> response.AlterClientQuotasResponse:
        records: list[MetadataRecord] = []
        results: dict[QuotaEntity, tuple[ErrorCode, str | None]] = {}
        for entry in self.request.entries:
            entity = tuple(sorted({part.entity_type: part.entity_name for part in entry.entity}.items()))
            try:
                if entity in results or len({op.key for op in entry.ops}) < len(entry.ops):
                    raise _invalid(f"Ignoring duplicate entity {_format_entity(entity)}")
                records += _quota_records(entity, entry.ops, context)
                results[entity] = ErrorCode.NONE, None
            except ApiError as error:
                results[entity] = error.code, error.message

        if not self.request.validate_only:
            context.write(*check_record_limit(records))
        return response.AlterClientQuotasResponse(
            entries=[_result(entity, *outcome) for entity, outcome in results.items()]
        )

    def refused(self, error: ApiError) -> response.AlterClientQuotasResponse:
        entities = [
            tuple((part.entity_type, part.entity_name) for part in entry.entity)
            for entry in self.request.entries
        ]
        return response.AlterClientQuotasResponse(
            entries=[_result(entity, error.code, error.code.text) for entity in entities]
        )


def _quota_records(
    entity: QuotaEntity, ops: Sequence[OpData], context: ControllerContext
) -> list[MetadataRecord]:
    """Return the records for changed quotas. Raises ApiError if a change is not valid."""
    definitions = _quota_definitions(entity)
    quotas = context.image.client_quotas.get(entity, NO_QUOTAS)

    changes = []
    for op in ops:
        if not op.remove:
            _check_value(op.key, op.value, definitions)
        if quotas.get(op.key) != (None if op.remove else op.value):
            parts = [record.EntityData(entity_type=type_, entity_name=name) for type_, name in entity]
            value = 0.0 if op.remove else op.value
            change = record.ClientQuotaRecord(entity=parts, key=op.key, value=value, remove=op.remove)
            changes.append(MetadataRecord(change, 0))
    return changes


def _quota_definitions(entity: QuotaEntity) -> Mapping[str, tuple[str, int] | None]:
    """Return the quotas that apply to this kind of entity. Raises ApiError if the entity is invalid."""
    names = dict(entity)
    if not names:
        raise _invalid("Invalid empty client quota entity")
    for type_, name in entity:
        if type_ not in (USER, CLIENT_ID, IP):
            raise _invalid(f"Unhandled client quota entity type: {type_}")
        if name == "":
            raise _invalid(f"Empty {type_} not supported")

    if IP not in names:
        return CLIENT_QUOTAS
    if len(names) > 1:
        raise _invalid(
            "Invalid quota entity combination, IP entity shouldnot be combined with User or ClientId"
        )
    if (host := names[IP]) and not _is_address_or_host_name(host):
        raise _invalid(f"{names[IP]} is not a valid IP or resolvable host.")
    return IP_QUOTAS


def _is_address_or_host_name(text: str) -> bool:
    """Return whether `text` is a well-formed IP address or host name, without a DNS lookup.

    A host name can't end in a numeric label (RFC 1123).
    """
    from ipaddress import ip_address

    try:
        ip_address(text)
    except ValueError:
        labels = text.removesuffix(".").split(".")
        return is_host(text) and ":" not in text and all(labels) and not labels[-1].isdecimal()
    return True


def _check_value(key: str, value: float, definitions: Mapping[str, tuple[str, int] | None]) -> None:
    if key not in definitions:
        raise _invalid(f"Invalid configuration key {key}")
    if not math.isfinite(value):
        raise _invalid(f"Quota {key} must be a finite number")
    if value <= 0:
        raise _invalid(f"Quota {key} must be greater than 0")

    definition = definitions[key]
    if definition is not None:
        type_, highest = definition
        if value > highest:
            article = "an" if type_ == "INT" else "a"
            raise _invalid(f"Proposed value for {key} is too large for {article} {type_}.")
        if value % 1 > _FRACTION_MAX:
            raise _invalid(f"{key} cannot be a fractional value.")


def _format_entity(entity: QuotaEntity) -> str:
    """Describe an entity like Kafka's `ClientQuotaEntity`."""
    names = dict(entity)
    parts = ", ".join(f"{type_}={names[type_] or 'null'}" for type_ in hash_order(names, capacity=len(names)))
    return f"ClientQuotaEntity(entries={{{parts}}})"


def _invalid(reason: str) -> ApiError:
    return ApiError(ErrorCode.INVALID_REQUEST, reason)


def _result(entity: QuotaEntity, code: ErrorCode, message: str | None) -> response.EntryData:
    return response.EntryData(
        error_code=code,
        error_message=message,
        entity=[response.EntityData(entity_type=type_, entity_name=name) for type_, name in entity],
    )
