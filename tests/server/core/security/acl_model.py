"""A simple reference model of Kafka's ACL rules, which scans every ACL for each decision."""

from collections.abc import Collection
from random import Random
from typing import NamedTuple

from ottla.protocol.acls import ALL_OPERATIONS, Acl, PatternType, PermissionType
from ottla.protocol.authorization import Operation, Principal, Resource, ResourceType, Session
from ottla.protocol.uuid import Uuid
from ottla.server.core.metadata.delta import ValueChange
from ottla.server.core.security.authorizer import StandardAuthorizer
from tests.support.seeded import must

LITERAL, PREFIXED = PatternType
DENY, ALLOW = PermissionType
_ASKED = (Operation.READ, Operation.WRITE, Operation.DESCRIBE, Operation.DESCRIBE_CONFIGS)
_IN_ACLS = (ALL_OPERATIONS, *_ASKED, Operation.ALTER, Operation.ALTER_CONFIGS)
_NAMES = ("a", "b", "ab", "abc", "abd", "ba")
SESSIONS = [
    Session(Principal(type_, name), host)
    for type_, name in (("User", "alice"), ("User", "bob"), ("Role", "alice"))
    for host in ("10.0.0.1", "10.0.1.1")
]
SUPER_USER = Session(Principal("User", "root"), "10.0.0.1")


def is_allowed(
    acls: Collection[Acl], session: Session, operation: Operation, resource: Resource, *, default: bool
) -> bool:
    """Return whether the rules allow the operation."""
    if session.principal == SUPER_USER.principal:
        return True
    of_resource = [acl for acl in acls if _is_for(acl, resource)]
    matching = [acl for acl in of_resource if _is_about(acl, session)]
    if any(acl.permission_type == DENY and acl.operation in (ALL_OPERATIONS, operation) for acl in matching):
        return False
    implying = {
        Operation.DESCRIBE: {Operation.READ, Operation.WRITE, Operation.DELETE, Operation.ALTER},
        Operation.DESCRIBE_CONFIGS: {Operation.ALTER_CONFIGS},
    }.get(operation, set())
    if any(
        acl.permission_type == ALLOW and acl.operation in {ALL_OPERATIONS, operation, *implying}
        for acl in matching
    ):
        return True
    return default and not of_resource


def _is_for(acl: Acl, resource: Resource) -> bool:
    if acl.resource_type != resource.type:
        return False
    if acl.pattern_type == PREFIXED:
        return resource.name.startswith(acl.resource_name)
    return acl.resource_name in ("*", resource.name)


def _is_about(acl: Acl, session: Session) -> bool:
    hosts = {"*": ("10.0.0.1", "10.0.1.1"), "10.0.0.0/24": ("10.0.0.1",)}.get(acl.host, (acl.host,))
    return acl.principal in ("User:*", str(session.principal)) and session.client_host in hosts


class Scenario(NamedTuple):
    """Random ACLs, in the order in which they are created and deleted, and questions about them."""

    allows_without_acls: bool
    changes: list[ValueChange[Uuid, Acl]]
    questions: list[tuple[Session, Operation, Resource]]

    @property
    def acls(self) -> list[Acl]:
        """The ACLs that remain."""
        found = {change.key: change.after for change in self.changes}
        return [acl for acl in found.values() if acl is not None]

    def authorizer(self) -> StandardAuthorizer:
        found = StandardAuthorizer([str(SUPER_USER.principal)], allows_without_acls=self.allows_without_acls)
        for change in self.changes:
            found.update([change])
        return found


def random_scenario(seed: int) -> Scenario:
    random, changes, left = Random(seed), list[ValueChange[Uuid, Acl]](), dict[Uuid, Acl]()
    for number in range(random.randint(0, 12)):
        if left and random.random() < 0.2:
            removed = random.choice(sorted(left))
            changes.append(ValueChange(removed, left.pop(removed), None))
        acl, acl_id = _random_acl(random), Uuid(number.to_bytes(16))
        if acl not in left.values():
            left[acl_id] = acl
            changes.append(ValueChange(acl_id, None, acl))
    sessions = [*SESSIONS, SUPER_USER]
    questions = [
        (random.choice(sessions), random.choice(_ASKED), _random_resource(random)) for _ in range(10)
    ]
    return Scenario(seed % 2 == 0, changes, questions)


def compare(seed: int) -> None:
    """Compare the decisions of a scenario with the model."""
    scenario = random_scenario(seed)
    authorizer, acls, default = scenario.authorizer(), scenario.acls, scenario.allows_without_acls
    for session, operation, resource in scenario.questions:
        expected = is_allowed(acls, session, operation, resource, default=default)
        answer = authorizer.authorize(session, operation, resource)
        must(answer == expected, "the rules decide", session, operation, resource, acls)
    write, names = Operation.WRITE, ("hardcode", "z", *_NAMES, *(name + "z" for name in _NAMES))
    topics = [Resource(ResourceType.TOPIC, name) for name in names]
    for session in SESSIONS:
        expected = any(is_allowed(acls, session, write, topic, default=default) for topic in topics)
        answer = authorizer.authorize_any(session, write, ResourceType.TOPIC)
        must(answer == expected, "any resource is one of all", session, acls)


def _random_acl(random: Random) -> Acl:
    type_, name = _random_resource(random)
    pattern = random.choice((LITERAL, PREFIXED))
    return Acl(
        type_,
        "*" if pattern == LITERAL and random.random() < 0.3 else name,
        pattern,
        random.choice(("User:*", "User:alice", "User:bob", "Role:alice")),
        random.choice(("*", "*", "10.0.0.1", "10.0.0.0/24")),
        random.choice(_IN_ACLS),
        random.choice((ALLOW, ALLOW, DENY)),
    )


def _random_resource(random: Random) -> Resource:
    return Resource(
        random.choice((ResourceType.TOPIC, ResourceType.TOPIC, ResourceType.GROUP)), random.choice(_NAMES)
    )
