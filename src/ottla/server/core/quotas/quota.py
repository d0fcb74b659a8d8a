"""Determines which quota applies to a client (KIP-55, KIP-257)."""

from typing import Final, NamedTuple

from ottla.java.inet_address import format_java_address
from ottla.server.core.metadata.client_quotas import ClientQuotasImage, QuotaEntity, entity_order

PRODUCED_BYTES: Final = "producer_byte_rate"
FETCHED_BYTES: Final = "consumer_byte_rate"
REQUEST_TIME: Final = "request_percentage"
CONTROLLER_MUTATIONS: Final = "controller_mutation_rate"
CONNECTIONS: Final = "connection_creation_rate"


class Quota(NamedTuple):
    """A quota, and the clients that share it."""

    user: str
    """The user name, or an empty string if all users share the quota."""
    client_id: str
    """The client id, or an empty string if all of the user's client ids share the quota."""
    rate: float
    """The amount allowed per second. For REQUEST_TIME, this is a percentage of one CPU core."""


def find_quota(quotas: ClientQuotasImage, key: str, user: str, client_id: str) -> Quota | None:
    """Return the most specific quota that applies to a client, or None if there isn't one."""
    levels: tuple[tuple[QuotaEntity, str, str], ...] = (
        ((("client-id", client_id), ("user", user)), user, client_id),
        ((("client-id", None), ("user", user)), user, client_id),
        ((("user", user),), user, ""),
        ((("client-id", client_id), ("user", None)), user, client_id),
        ((("client-id", None), ("user", None)), user, client_id),
        ((("user", None),), user, ""),
        ((("client-id", client_id),), "", client_id),
        ((("client-id", None),), "", client_id),
    )

    for entity, sharing_user, sharing_client in levels:
        quota = quotas.get(entity)
        if quota is not None and key in quota:
            return Quota(sharing_user, sharing_client, quota[key])
    return None


def address_quotas(quotas: ClientQuotasImage) -> dict[str | None, float]:
    """Return each IP address's connection rate limit, per second. The default is under the key None."""
    return {
        name and _as_client_host(name): values[CONNECTIONS]
        for entity, values in quotas.sorted_items(order=lambda item: entity_order(item[0]))
        for type_, name in entity
        if type_ == "ip" and CONNECTIONS in values
    }


def _as_client_host(name: str) -> str:
    try:
        return format_java_address(name.strip("[]"))
    except ValueError:
        return name  # won't match any address
