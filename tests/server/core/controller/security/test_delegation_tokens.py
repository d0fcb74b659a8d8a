"""Tests for delegation token lifetimes and for permissions to renew or expire a token."""

from typing import Any

import pytest

from ottla.protocol.authorization import Principal
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.create_delegation_token_request import (
    CreatableRenewers,
    CreateDelegationTokenRequest,
)
from ottla.protocol.wire.messages.expire_delegation_token_request import ExpireDelegationTokenRequest
from ottla.protocol.wire.messages.renew_delegation_token_request import RenewDelegationTokenRequest
from ottla.server.core.controller.security.delegation_tokens import (
    CreateDelegationToken,
    ExpireDelegationToken,
    RenewDelegationToken,
)
from ottla.server.core.metadata.delegation_tokens import TokenSecret
from tests.server.core.controller.cluster import Cluster

ALICE, BOB, CAROL = (Principal("User", name) for name in ("alice", "bob", "carol"))
DAY_MS = 86_400_000


@pytest.fixture
def cluster() -> Cluster:
    return Cluster(token_secret=TokenSecret("key"))


def create(cluster: Cluster, lifetime_ms: int = -1) -> Any:
    """Create a token of Alice that Bob may renew."""
    renewers = [CreatableRenewers(principal_type="User", principal_name="bob")]
    request = CreateDelegationTokenRequest(renewers=renewers, max_lifetime_ms=lifetime_ms)
    return cluster.run(CreateDelegationToken(request, ALICE, ALICE, 3))


def renew(cluster: Cluster, hmac: bytes, period_ms: int = -1, by: Principal = ALICE) -> Any:
    request = RenewDelegationTokenRequest(hmac=hmac, renew_period_ms=period_ms)
    return cluster.run(RenewDelegationToken(request, by))


def expire(cluster: Cluster, hmac: bytes, period_ms: int = -1, by: Principal = ALICE) -> Any:
    request = ExpireDelegationTokenRequest(hmac=hmac, expiry_time_period_ms=period_ms)
    return cluster.run(ExpireDelegationToken(request, by))


def test_a_new_token_can_be_renewed_for_a_week(cluster: Cluster) -> None:
    token = create(cluster)
    assert token.expiry_timestamp_ms - token.issue_timestamp_ms == DAY_MS
    assert token.max_timestamp_ms - token.issue_timestamp_ms == 7 * DAY_MS
    assert cluster.image.delegation_tokens[token.token_id].owner == "User:alice"


def test_the_token_hmac_matches_apache_kafka(cluster: Cluster) -> None:
    token = create(cluster)
    assert token.hmac == TokenSecret("key").hmac_of(token.token_id)
    assert TokenSecret("key").hmac_of("id").hex().startswith("69203b2245b207c62f779403ea4167aa")


def test_a_short_max_lifetime_also_caps_the_expiry_time(cluster: Cluster) -> None:
    token = create(cluster, lifetime_ms=5)
    assert token.expiry_timestamp_ms == token.max_timestamp_ms == token.issue_timestamp_ms + 5


def test_a_token_cannot_be_renewed_beyond_its_lifetime(cluster: Cluster) -> None:
    token = create(cluster, lifetime_ms=1_000)
    cluster.pass_ms(900)
    assert renew(cluster, token.hmac, by=BOB).expiry_timestamp_ms == token.max_timestamp_ms


def test_only_the_owner_and_renewers_may_change_a_token(cluster: Cluster) -> None:
    token = create(cluster)
    refused = {
        renew(cluster, token.hmac, by=CAROL).error_code,
        expire(cluster, token.hmac, by=CAROL).error_code,
    }
    assert refused == {ErrorCode.DELEGATION_TOKEN_OWNER_MISMATCH}


def test_a_token_can_be_removed_immediately(cluster: Cluster) -> None:
    token = create(cluster)
    assert expire(cluster, token.hmac, by=BOB).error_code == ErrorCode.NONE
    assert expire(cluster, token.hmac).error_code == ErrorCode.DELEGATION_TOKEN_NOT_FOUND


def test_an_expired_token_cannot_be_renewed(cluster: Cluster) -> None:
    token = create(cluster)
    expire(cluster, token.hmac, period_ms=10)
    cluster.pass_ms(11)
    assert renew(cluster, token.hmac).error_code == ErrorCode.DELEGATION_TOKEN_EXPIRED


def test_the_controller_removes_expired_tokens(cluster: Cluster) -> None:
    token, other = create(cluster, lifetime_ms=1_000), create(cluster)
    cluster.pass_ms(3_600_000)
    assert token.token_id not in cluster.image.delegation_tokens
    assert other.token_id in cluster.image.delegation_tokens


def test_delegation_tokens_are_disabled_without_a_secret_key() -> None:
    codes = {
        create(Cluster()).error_code,
        renew(Cluster(), b"").error_code,
        expire(Cluster(), b"").error_code,
    }
    assert codes == {ErrorCode.DELEGATION_TOKEN_AUTH_DISABLED}


@pytest.mark.parametrize("names", [["bob"] * 21, ["b" * 2_000]], ids=["many", "long"])
def test_a_token_request_with_an_oversized_renewer_list_is_rejected(
    names: list[str], cluster: Cluster
) -> None:
    renewers = [CreatableRenewers(principal_type="User", principal_name=name) for name in names]
    command = CreateDelegationToken(CreateDelegationTokenRequest(renewers=renewers), ALICE, ALICE, 3)
    assert cluster.run(command).error_code == ErrorCode.POLICY_VIOLATION


def test_the_token_limit_applies_per_user(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("ottla.server.core.controller.security.delegation_tokens.TOKENS_PER_REQUESTER_MAX", 2)
    assert [create(cluster).error_code for _ in range(3)] == [0, 0, ErrorCode.POLICY_VIOLATION]
    assert not cluster.run(CreateDelegationToken(CreateDelegationTokenRequest(), BOB, BOB, 3)).error_code
