"""Tests for AlterClientQuotas."""

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.alter_client_quotas_request import (
    AlterClientQuotasRequest,
    EntityData,
    EntryData,
    OpData,
)
from ottla.server.core.controller.security.client_quotas import AlterClientQuotas
from ottla.server.core.metadata.client_quotas import QuotaEntity
from tests.server.core.controller.cluster import Cluster

ALICE: QuotaEntity = (("user", "alice"),)
RATE = "producer_byte_rate"
OK = (ErrorCode.NONE, None)


def change(entity: QuotaEntity, **quotas: float | None) -> EntryData:
    return EntryData(
        entity=[EntityData(entity_type=type_, entity_name=name) for type_, name in entity],
        ops=[OpData(key=key, value=value or 0.0, remove=value is None) for key, value in quotas.items()],
    )


def alter(cluster: Cluster, *changes: EntryData, validate_only: bool = False) -> list[tuple[int, str | None]]:
    request = AlterClientQuotasRequest(entries=list(changes), validate_only=validate_only)
    response = cluster.run(AlterClientQuotas(request))
    return [(each.error_code, each.error_message) for each in response.entries]


def quotas(cluster: Cluster, entity: QuotaEntity = ALICE) -> dict[str, float]:
    found = cluster.image.client_quotas.get(entity)
    return {} if found is None else dict(found.sorted_items())


def test_quotas_are_set_and_removed_one_by_one() -> None:
    cluster = Cluster()
    assert alter(cluster, change(ALICE, producer_byte_rate=1.0, request_percentage=2.5)) == [OK]
    assert alter(cluster, change(ALICE, producer_byte_rate=None, consumer_byte_rate=None)) == [OK]
    assert quotas(cluster) == {"request_percentage": 2.5}


def test_an_unchanged_quota_is_not_written_again() -> None:
    cluster = Cluster()
    alter(cluster, change(ALICE, producer_byte_rate=1.0))
    end = len(cluster.log)
    assert alter(cluster, change(ALICE, producer_byte_rate=1.0)) == [OK]
    assert len(cluster.log) == end


def test_a_validate_only_request_changes_nothing() -> None:
    cluster = Cluster()
    assert alter(cluster, change(ALICE, producer_byte_rate=1.0), validate_only=True) == [OK]
    assert quotas(cluster) == {}


@pytest.mark.parametrize(
    ("entity", "key", "value", "reason"),
    [
        ((), RATE, 1, "Invalid empty client quota entity"),
        ((("group", "g"),), RATE, 1, "Unhandled client quota entity type: group"),
        ((("user", ""),), RATE, 1, "Empty user not supported"),
        (
            (("ip", "127.0.0.1"), ("user", "a")),
            RATE,
            1,
            "Invalid quota entity combination, IP entity shouldnot be combined with User or ClientId",
        ),
        *(
            ((("ip", name),), "connection_creation_rate", 1, f"{name} is not a valid IP or resolvable host.")
            for name in ("no host", "999.1.1.1", "1.2.3.4.5", "10.0.0.1:9092", "1::2::3", "a..b")
        ),
        ((("ip", None),), RATE, 1, f"Invalid configuration key {RATE}"),
        (ALICE, RATE, float("inf"), f"Quota {RATE} must be a finite number"),
        (ALICE, RATE, 0, f"Quota {RATE} must be greater than 0"),
        (ALICE, RATE, 1e20, f"Proposed value for {RATE} is too large for a LONG."),
        (ALICE, RATE, 1.5, f"{RATE} cannot be a fractional value."),
    ],
)
def test_an_invalid_quota_does_not_affect_other_entities(
    entity: QuotaEntity, key: str, value: float, reason: str
) -> None:
    cluster, bob = Cluster(), (("user", "bob"),)
    results = alter(cluster, change(entity, **{key: value}), change(bob, producer_byte_rate=1.0))
    assert results == [(ErrorCode.INVALID_REQUEST, reason), OK]
    assert quotas(cluster, bob) == {RATE: 1.0}


def test_an_entity_can_appear_only_once() -> None:
    twice = change((("user", None), ("client-id", "c")), producer_byte_rate=1.0)
    reason = "Ignoring duplicate entity ClientQuotaEntity(entries={client-id=c, user=null})"
    assert alter(Cluster(), twice, twice) == [(ErrorCode.INVALID_REQUEST, reason)]
