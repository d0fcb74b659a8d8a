"""Tests for detecting ACL changes that could lock out the administrator or the brokers."""

import pytest

from ottla.client.core.settings import ClientSettings
from ottla.operations.apply.acls import acls_of
from ottla.operations.apply.declarations import AclRule
from ottla.overview.lockout import acl_lockout_reason

EXISTING = [
    *acls_of("User:eva", AclRule(allow="alter", cluster=True)),
    *acls_of("User:node", AclRule(allow="cluster_action", cluster=True)),
]
ANA = ClientSettings(
    security_protocol="SASL_PLAINTEXT", sasl_mechanism="PLAIN", sasl_username="ana", sasl_password="secret"
)


@pytest.mark.parametrize(
    ("name", "operation", "victim"),
    [
        ("ana", "alter", "lock you out"),
        ("*", "alter", "lock you out"),
        ("*", "describe", "lock you out"),
        ("*", "cluster_action", "replication"),
        ("node", "all", "replication"),
    ],
)
def test_denying_a_vital_permission_is_a_lockout(name: str, operation: str, victim: str) -> None:
    acls = acls_of(f"User:{name}", AclRule(deny=operation, cluster=True))
    assert victim in str(acl_lockout_reason(acls, EXISTING, ANA))


@pytest.mark.parametrize(
    ("name", "rule"),
    [
        ("bob", AclRule(deny="all", cluster=True)),
        ("eva", AclRule(allow="alter", cluster=True)),
        ("*", AclRule(allow="all", topic="orders")),
    ],
)
def test_other_permissions_can_be_revoked(name: str, rule: AclRule) -> None:
    acls = acls_of(f"User:{name}", rule)
    assert acl_lockout_reason(acls, EXISTING, ANA) is None


def test_every_administrator_is_protected_if_the_current_principal_is_unknown() -> None:
    assert "lock you out" in str(acl_lockout_reason(EXISTING[:1], EXISTING, ClientSettings()))
