"""Tests that ACLs are evaluated according to Kafka's rules."""

import pytest

from ottla.protocol.acls import ALL_OPERATIONS, Acl
from ottla.protocol.authorization import Operation, Principal, Resource, ResourceType, Session
from ottla.protocol.uuid import Uuid
from ottla.server.core.metadata.delta import ValueChange
from ottla.server.core.security import authorizer as subject
from ottla.server.core.security.authorizer import AclsNotLoaded, StandardAuthorizer
from tests.server.core.security.acl_model import ALLOW, DENY, LITERAL, PREFIXED, compare
from tests.support.seeded import EFFORT, PlantedBug

ALICE = Session(Principal("User", "alice"), "10.0.0.1")
ORDERS = Resource(ResourceType.TOPIC, "orders")
READ, WRITE, DESCRIBE = Operation.READ, Operation.WRITE, Operation.DESCRIBE


def acl(
    operation: int,
    permission: int = ALLOW,
    *,
    name: str = "orders",
    pattern: int = LITERAL,
    principal: str = "User:alice",
    host: str = "*",
) -> Acl:
    return Acl(ResourceType.TOPIC, name, pattern, principal, host, operation, permission)


def authorizer(*acls: Acl, allows_without_acls: bool = False) -> StandardAuthorizer:
    found = StandardAuthorizer(["User:root"], allows_without_acls=allows_without_acls)
    found.update(ValueChange(Uuid(number.to_bytes(16)), None, each) for number, each in enumerate(acls))
    return found


def test_nothing_is_allowed_without_an_acl() -> None:
    assert not authorizer().authorize(ALICE, READ, ORDERS)


def test_everything_is_allowed_without_acls_if_so_configured() -> None:
    assert authorizer(allows_without_acls=True).authorize(ALICE, READ, ORDERS)


def test_access_is_denied_if_the_resource_has_an_acl_only_for_another_user() -> None:
    found = authorizer(acl(READ, principal="User:bob"), allows_without_acls=True)
    assert not found.authorize(ALICE, READ, ORDERS)


def test_a_super_user_is_allowed_every_operation() -> None:
    found = authorizer(acl(ALL_OPERATIONS, DENY, principal="User:*"))
    assert found.authorize(Session(Principal("User", "root"), "10.0.0.1"), READ, ORDERS)


def test_deny_takes_precedence_over_allow() -> None:
    found = authorizer(acl(READ), acl(READ, DENY, name="ord", pattern=PREFIXED, principal="User:*"))
    assert not found.authorize(ALICE, READ, ORDERS)


@pytest.mark.parametrize("operation", [READ, WRITE, Operation.DELETE, Operation.ALTER])
def test_permission_to_use_a_topic_implies_describe(operation: Operation) -> None:
    assert authorizer(acl(operation)).authorize(ALICE, DESCRIBE, ORDERS)


def test_denying_one_operation_does_not_deny_others() -> None:
    assert authorizer(acl(DESCRIBE), acl(READ, DENY)).authorize(ALICE, DESCRIBE, ORDERS)


@pytest.mark.parametrize(
    ("host", "client", "matches"),
    [
        ("10.0.0.1", "10.0.0.1", True),
        ("10.0.0.0/8", "10.200.0.1", True),
        ("10.0.0.1/8", "11.0.0.1", False),
        ("010.0.0.0/8", "10.0.0.1", True),
        ("10.0.0.0/255.0.0.0", "10.0.0.1", False),
        ("fd00::/8", "fd00:0:0:0:0:0:0:1", True),
        ("fd00::/8", "10.0.0.1", False),
        ("10.0.0.0/8", "fd00:0:0:0:0:0:0:1", False),
    ],
)
def test_an_acl_host_can_be_an_address_or_a_range(host: str, client: str, matches: bool) -> None:
    session = ALICE._replace(client_host=client)
    assert authorizer(acl(READ, host=host)).authorize(session, READ, ORDERS) is matches


def test_only_super_users_are_served_until_the_acls_are_loaded() -> None:
    found = StandardAuthorizer(["User:root"], allows_without_acls=True, is_loaded=lambda: False)
    assert found.authorize(Session(Principal("User", "root"), "10.0.0.1"), READ, ORDERS)
    with pytest.raises(AclsNotLoaded):
        found.authorize(ALICE, READ, ORDERS)


def test_each_acl_change_bumps_the_version() -> None:
    found, granted = authorizer(), acl(READ)
    versions = [found.version]
    for before, after in ((None, granted), (granted, None)):
        found.update([ValueChange(Uuid(bytes(16)), before, after)])
        versions.append(found.version)
    assert versions == sorted(set(versions))
    assert not found.authorize(ALICE, READ, ORDERS)


@pytest.mark.integration
def test_decisions_match_the_reference_model_in_10_000_cases() -> None:
    for seed in range(1_000):
        compare(seed)


@pytest.mark.slow
def test_decisions_match_the_reference_model_in_many_cases() -> None:
    for seed in range(1_000, 1_000 + 10_000 * EFFORT):
        compare(seed)


def denials_imply_others(patch: pytest.MonkeyPatch) -> None:
    def covers(acl: Acl, operation: Operation) -> bool:
        return acl.operation in (operation, ALL_OPERATIONS, *subject._INCLUDED_IN.get(operation, ()))

    patch.setattr(subject, "_covers", covers)


def any_topic_ignores_denied_prefixes(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(subject, "_prefixes", lambda pattern: ())


@pytest.mark.parametrize(
    "bug",
    [
        PlantedBug(denials_imply_others, "the rules decide", 0),
        PlantedBug(any_topic_ignores_denied_prefixes, "any resource is one of all", 170),
    ],
    ids=str,
)
def test_planted_bugs_are_caught(bug: PlantedBug) -> None:
    assert bug.is_found(compare)
