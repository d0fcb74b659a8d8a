"""The most specific quota applies to a client, in Kafka's order."""

import pytest

from ottla.server.core.metadata.client_quotas import ClientQuotasImage, QuotaEntity
from ottla.server.core.quotas.quota import PRODUCED_BYTES, Quota, address_quotas, find_quota
from ottla.server.core.state_machine.maps import PersistentMap

LEVELS: list[tuple[QuotaEntity, str, str]] = [
    ((("client-id", "app"), ("user", "ana")), "ana", "app"),
    ((("client-id", None), ("user", "ana")), "ana", "app"),
    ((("user", "ana"),), "ana", ""),
    ((("client-id", "app"), ("user", None)), "ana", "app"),
    ((("client-id", None), ("user", None)), "ana", "app"),
    ((("user", None),), "ana", ""),
    ((("client-id", "app"),), "", "app"),
    ((("client-id", None),), "", "app"),
]
"""From the most to the least specific, each with the user and the client id that share the quota."""


def quotas(*entities: QuotaEntity) -> ClientQuotasImage:
    """Return quotas whose values are the positions of the entities in `LEVELS`."""
    order = [entity for entity, _, _ in LEVELS]
    return PersistentMap(
        [(entity, PersistentMap([(PRODUCED_BYTES, float(order.index(entity)))])) for entity in entities]
    )


@pytest.mark.parametrize("first", range(len(LEVELS)))
def test_the_most_specific_quota_wins(first: int) -> None:
    entities = [entity for entity, _, _ in LEVELS[first:]]
    _, user, client_id = LEVELS[first]
    assert find_quota(quotas(*entities), PRODUCED_BYTES, "ana", "app") == Quota(user, client_id, first)


def test_a_quota_of_another_type_does_not_hide_a_more_general_quota() -> None:
    general, special = LEVELS[5][0], LEVELS[2][0]
    image = quotas(general).set(special, PersistentMap([("consumer_byte_rate", 1.0)]))
    found = find_quota(image, PRODUCED_BYTES, "ana", "app")
    assert found is not None
    assert found.rate == 5


def test_a_client_without_a_quota_has_no_limit() -> None:
    assert find_quota(quotas(LEVELS[0][0]), PRODUCED_BYTES, "ben", "app") is None


def test_an_address_uses_its_own_limit_or_the_default() -> None:
    image: ClientQuotasImage = PersistentMap(
        [
            ((("ip", "10.0.0.1"),), PersistentMap([("connection_creation_rate", 5.0)])),
            ((("ip", None),), PersistentMap([("connection_creation_rate", 9.0)])),
        ]
    )
    assert address_quotas(image) == {"10.0.0.1": 5, None: 9}
