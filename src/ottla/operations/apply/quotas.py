"""Plans and exports quotas for users, client ids and IP addresses."""

from collections.abc import AsyncIterator, Mapping, Sequence
from functools import partial
from typing import Any, Final

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.quotas import Entity, alter_quotas, describe_quotas
from ottla.operations.apply.change import ApplyRefused, PlannedChange, difference, resource_error_context
from ottla.operations.apply.declarations import QuotaDeclaration
from ottla.overview.brokers import validate
from ottla.protocol.client_quotas import CLIENT_ID, CLIENT_QUOTAS, IP, IP_QUOTAS, USER

_DEFAULT: Final = "<default>"


async def export_quotas(cluster: Cluster) -> list[QuotaDeclaration]:
    quotas = []
    for entity, rates in (await cluster.call(describe_quotas([], strict=False))).items():
        fields: dict[str, Any] = {kind.replace("-", "_"): name or _DEFAULT for kind, name in entity}
        fields |= _without_fractions(rates)
        quotas.append(QuotaDeclaration(**fields))
    return sorted(quotas, key=lambda quota: _title(_entity(quota)))


async def plan_quotas(cluster: Cluster, quotas: Sequence[QuotaDeclaration]) -> AsyncIterator[PlannedChange]:
    existing = {_entity(quota): _rates(quota) for quota in await export_quotas(cluster)}
    wanted = {_entity(quota): _rates(quota) for quota in quotas}
    if len(wanted) < len(quotas) or () in wanted:
        raise ApplyRefused("quotas: Each entry needs its own user, client_id or ip.")

    for entity in wanted | existing:
        old = existing.get(entity, {})
        new = wanted.get(entity, {})
        if old != new:
            call = alter_quotas(entity, {**dict.fromkeys(old), **new})
            with resource_error_context(_title(entity)):
                await validate(cluster, call)
            yield PlannedChange(
                "delete" if entity not in wanted else "change" if old else "create",
                _title(entity),
                partial(cluster.call, call),
                details=difference(old, new),
            )


def _entity(quota: QuotaDeclaration) -> Entity:
    names = {USER: quota.user, CLIENT_ID: quota.client_id, IP: quota.ip}
    return tuple((kind, None if name == _DEFAULT else name) for kind, name in names.items() if name)


def _rates(quota: QuotaDeclaration) -> dict[str, float]:
    return _without_fractions(
        {key: rate for key in (*CLIENT_QUOTAS, *IP_QUOTAS) if (rate := getattr(quota, key))}
    )


def _without_fractions(rates: Mapping[str, float]) -> dict[str, float]:
    """Convert whole-number rates to integers, so that 1000.0 is written as 1000."""
    return {key: int(rate) if rate % 1 == 0 else rate for key, rate in rates.items()}


def _title(entity: Entity) -> str:
    return "quota of " + ", ".join(f"{kind} {name or _DEFAULT}" for kind, name in entity)
