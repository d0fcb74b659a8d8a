"""Evaluates ACLs like Apache Kafka's `StandardAuthorizer` (KIP-801).

An ACL applies to a resource if it names the resource, a prefix of the resource's name, or the wildcard (`*`)
for the resource's type. An ACL that denies an operation takes precedence over any ACL that allows it.
"""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Final, Literal, NamedTuple

from ottla.protocol.acls import ALL_OPERATIONS, WILDCARD, Acl, PatternType, PermissionType
from ottla.protocol.authorization import Operation, Resource, ResourceType, Session
from ottla.protocol.topics import NAME_LENGTH_MAX
from ottla.protocol.uuid import Uuid
from ottla.protocol.wire.primitives import ProtocolError
from ottla.server.core.metadata.delta import ValueChange
from ottla.server.core.metadata.ip_ranges import is_in_ip_range

_LITERAL = PatternType.LITERAL
_PREFIXED = PatternType.PREFIXED
_ALLOW = PermissionType.ALLOW
_ANY_PRINCIPAL = "User:*"
_INCLUDED_IN: Final[Mapping[Operation, Sequence[Operation]]] = {
    Operation.DESCRIBE: (Operation.READ, Operation.WRITE, Operation.DELETE, Operation.ALTER),
    Operation.DESCRIBE_CONFIGS: (Operation.ALTER_CONFIGS,),
}
"""For each operation, the operations that imply it. This applies to ALLOW rules, not to DENY rules."""
_NO_ACLS: Final[Mapping[Uuid, Acl]] = {}
_DECISIONS_MAX = 10_000
ANY_RESOURCE = "hardcode"
"""The placeholder name that Kafka checks first when asked about any resource of a type."""

_Pattern = tuple[int, int, str]
"""A resource pattern: the resource type, the pattern type, and the name or prefix."""
_ByPrincipal = dict[str, dict[Uuid, Acl]]
"""ACLs by principal and id."""


class AclsNotLoaded(ProtocolError):
    """Raised when the node has just started and can't make authorization decisions yet.

    The node disconnects the client, which then retries.
    """


class Decision(NamedTuple):
    """Whether an operation is allowed, and why."""

    is_allowed: bool
    rule: Acl | Literal["SuperUser", "DefaultAllow", "DefaultDeny"]


_SUPER_USER = Decision(True, "SuperUser")
_DEFAULT_DENY = Decision(False, "DefaultDeny")
_DEFAULT_ALLOW = Decision(True, "DefaultAllow")


class StandardAuthorizer:
    """Authorizes operations based on the super user list and the ACLs in the metadata."""

    def __init__(
        self,
        super_users: Iterable[str],
        *,
        allows_without_acls: bool,
        is_loaded: Callable[[], bool] = lambda: True,
    ) -> None:
        """Create an authorizer. `allows_without_acls` decides access to resources that have no ACLs.

        Until `is_loaded` returns True, only super users are served.
        """
        self.version = 0
        self._super_users = frozenset(super_users)
        self._is_loaded = is_loaded
        self._without_acls = _DEFAULT_ALLOW if allows_without_acls else _DEFAULT_DENY
        self._by_principal: _ByPrincipal = {}
        self._by_pattern: dict[_Pattern, _ByPrincipal] = {}
        self._prefix_lengths = defaultdict[int, set[int]](set)
        """The lengths of all prefixes that ACLs have ever used, by resource type."""
        self._decisions: dict[tuple[Session, Operation, Resource], Decision] = {}
        """Cached authorization decisions, cleared whenever the ACLs change."""

    def update(self, changes: Iterable[ValueChange[Uuid, Acl]]) -> None:
        """Apply ACL changes from the metadata."""
        for acl_id, before, after in changes:
            if before is not None:
                self._remove(acl_id, before)
            if after is not None:
                self._add(acl_id, after)
            self.version += 1
            self._decisions.clear()

    def authorize(self, session: Session, operation: Operation, resource: Resource) -> bool:
        """Return whether the session's principal may perform `operation` on `resource`."""
        return self.decide(session, operation, resource).is_allowed

    def decide(self, session: Session, operation: Operation, resource: Resource) -> Decision:
        """Return the decision, along with the rule that determined it. Raises AclsNotLoaded."""
        key = session, operation, resource
        decision = self._decisions.get(key)
        if decision is None:
            decision = self._decide(session, operation, resource)
            if len(self._decisions) == _DECISIONS_MAX:
                self._decisions.clear()
            if len(resource.name) <= NAME_LENGTH_MAX:
                self._decisions[key] = decision
        return decision

    def _decide(self, session: Session, operation: Operation, resource: Resource) -> Decision:
        principal = str(session.principal)
        if principal in self._super_users:
            return _SUPER_USER
        if not self._is_loaded():
            raise AclsNotLoaded("the ACLs are not loaded yet")

        decision = self._without_acls
        for pattern in self._patterns(resource):
            acls = self._by_pattern.get(pattern)
            if acls is None:
                continue
            if decision is _DEFAULT_ALLOW:
                decision = _DEFAULT_DENY

            of_client = _of_client(acls, principal, session.client_host)
            for acl in sorted([acl for acl in of_client if _covers(acl, operation)], key=_log_order):
                decision = Decision(acl.permission_type == _ALLOW, acl)
                if not decision.is_allowed:
                    return decision
        return decision

    def authorize_any(self, session: Session, operation: Operation, type_: ResourceType) -> bool:
        """Return whether the principal may perform `operation` on at least one resource of this type.

        As in Apache Kafka, an ACL that grants `operation` only by implication counts only if it is on the
        wildcard resource.
        """
        if self.authorize(session, operation, Resource(type_, ANY_RESOURCE)):
            return True

        denied = set[_Pattern]()
        allowed = set[_Pattern]()
        for acl in _of_client(self._by_principal, str(session.principal), session.client_host):
            if acl.resource_type == type_ and acl.operation in (operation, ALL_OPERATIONS):
                patterns = allowed if acl.permission_type == _ALLOW else denied
                patterns.add(_pattern(acl))

        everything = type_, _LITERAL, WILDCARD
        if everything in denied:
            return False
        return everything in allowed or any(
            pattern not in denied and denied.isdisjoint(_prefixes(pattern)) for pattern in allowed
        )

    def allows_anything(self, session: Session) -> bool:
        """Return whether the principal might be allowed to perform any operation at all."""
        if self._without_acls.is_allowed or str(session.principal) in self._super_users:
            return True
        acls = _of_client(self._by_principal, str(session.principal), session.client_host)
        return any(acl.permission_type == _ALLOW for acl in acls)

    def _patterns(self, resource: Resource) -> Iterator[_Pattern]:
        """Yield the patterns that match a resource and might have ACLs, in the order of `_log_order`."""
        type_, name = resource
        yield type_, _LITERAL, name
        for length in sorted(self._prefix_lengths[type_], reverse=True):
            if length <= len(name):
                yield type_, _PREFIXED, name[:length]
        yield type_, _LITERAL, WILDCARD

    def _add(self, acl_id: Uuid, acl: Acl) -> None:
        for acls in (self._by_principal, self._by_pattern.setdefault(_pattern(acl), {})):
            acls.setdefault(acl.principal, {})[acl_id] = acl
        if acl.pattern_type == _PREFIXED:
            self._prefix_lengths[acl.resource_type].add(len(acl.resource_name))

    def _remove(self, acl_id: Uuid, acl: Acl) -> None:
        pattern = _pattern(acl)
        for acls in (self._by_principal, self._by_pattern[pattern]):
            del acls[acl.principal][acl_id]
            if not acls[acl.principal]:
                del acls[acl.principal]
        if not self._by_pattern[pattern]:
            del self._by_pattern[pattern]


def _pattern(acl: Acl) -> _Pattern:
    return acl.resource_type, acl.pattern_type, acl.resource_name


def _prefixes(pattern: _Pattern) -> Iterator[_Pattern]:
    """Yield a prefixed pattern for each prefix of the pattern's name."""
    type_, _, name = pattern
    return ((type_, _PREFIXED, name[:length]) for length in range(1, len(name) + 1))


def _of_client(acls: _ByPrincipal, principal: str, host: str) -> Iterator[Acl]:
    """Yield the ACLs that apply to a principal connecting from `host`."""
    for name in (principal, _ANY_PRINCIPAL):
        for acl in acls.get(name, _NO_ACLS).values():
            if acl.host in (WILDCARD, host) or is_in_ip_range(host, acl.host):
                yield acl


def _covers(acl: Acl, operation: Operation) -> bool:
    """Return whether the ACL allows or denies `operation`."""
    return acl.operation in (operation, ALL_OPERATIONS) or (
        acl.permission_type == _ALLOW and acl.operation in _INCLUDED_IN.get(operation, ())
    )


def _log_order(acl: Acl) -> tuple[int, str, str]:
    """Return Kafka's sort key for a resource's ACLs, which determines the ACL that gets logged."""
    return acl.operation, acl.principal, acl.host
