"""Describes metadata changes for the audit log, omitting any secrets."""

from collections.abc import Callable, Iterator, Mapping
from typing import TYPE_CHECKING, NamedTuple, TypeVar

from ottla.protocol.acls import (
    OPERATION_NAMES,
    PATTERN_TYPE_NAMES,
    PERMISSION_TYPE_NAMES,
    Acl,
)
from ottla.protocol.authorization import ResourceType
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.uuid import format_uuid
from ottla.server.config.definitions import DYNAMIC_BROKER
from ottla.server.config.synonyms import without_listener
from ottla.server.core.metadata.client_quotas import NO_QUOTAS
from ottla.server.core.metadata.configs import NO_OVERRIDES

if TYPE_CHECKING:
    from ottla.server.core.metadata.delegation_tokens import DelegationToken
    from ottla.server.core.metadata.delta import MetadataDelta
    from ottla.server.core.metadata.scram import ScramCredential
    from ottla.server.core.metadata.topics import Topic
    from ottla.server.core.state_machine.maps import PersistentMap

Value = TypeVar("Value")
Described = Mapping[str, object]


class AuditedChange(NamedTuple):
    """A value before and after a change. None means that the value did not exist at that time."""

    kind: str
    name: str
    before: Described | None
    after: Described | None


def changes(delta: "MetadataDelta") -> Iterator[AuditedChange]:
    """Yield every change in `delta` that a client could have requested."""
    yield from _topics(delta)
    for config in delta.configs():
        name = f"{config.key.type.name}:{config.key.name or 'all'}"
        before, after = _differences(config.before or NO_OVERRIDES, config.after or NO_OVERRIDES)
        yield AuditedChange("configuration", name, _redact(config.key, before), _redact(config.key, after))

    for quota in delta.client_quotas():
        entity = ", ".join(f"{type_}:{name or 'default'}" for type_, name in quota.key)
        values = _differences(quota.before or NO_QUOTAS, quota.after or NO_QUOTAS)
        yield AuditedChange("quota", entity, *values)

    for acl in delta.acls():
        yield _change("acl", format_uuid(acl.key), _acl, acl.before, acl.after)
    for credential in delta.scram():
        name = f"{credential.key.user}:{credential.key.mechanism.title}"
        yield _change("credential", name, _credential, credential.before, credential.after)
    for token in delta.delegation_tokens():
        yield _change("delegation token", token.key, _token, token.before, token.after)


def _change(
    kind: str, name: str, describe: Callable[[Value], Described], before: Value | None, after: Value | None
) -> AuditedChange:
    return AuditedChange(
        kind,
        name,
        None if before is None else describe(before),
        None if after is None else describe(after),
    )


def _topics(delta: "MetadataDelta") -> Iterator[AuditedChange]:
    for topic in delta.deleted_topics():
        yield _change("topic", topic.name, _topic, topic, None)
    for topic in delta.created_topics():
        yield _change("topic", topic.name, _topic, None, topic)

    extended = set[bytes]()
    for topic, index, before, after in delta.partitions():
        old = delta.before.topics.by_id(topic.id)
        new = delta.after.topics.by_id(topic.id)
        if old is None or new is None:
            continue

        if before is None and topic.id not in extended:
            extended.add(topic.id)
            yield _change("topic", topic.name, _topic, old, new)
        elif before is not None and after is not None and before.replicas != after.replicas:
            replicas = {"replicas": before.replicas}, {"replicas": after.replicas}
            yield AuditedChange("partition", f"{topic.name}-{index}", *replicas)


def _differences(
    before: "PersistentMap[str, Value]", after: "PersistentMap[str, Value]"
) -> tuple[dict[str, Value | None], dict[str, Value | None]]:
    """Return the old and new values of the settings that changed, with None for an unset value."""
    keys = {key for values in (before, after) for key, _ in values.sorted_items()}
    changed = sorted(key for key in keys if before.get(key) != after.get(key))
    return {key: before.get(key) for key in changed}, {key: after.get(key) for key in changed}


def _redact(resource: ConfigResource, values: Mapping[str, str | None]) -> Described:
    """Return `values` as they should be logged, hiding broker settings that might be secret."""
    if resource.type is not ConfigResourceType.BROKER:
        return values
    return {
        name: value if value is None or _is_public(name) else "[hidden]" for name, value in values.items()
    }


def _is_public(name: str) -> bool:
    key = DYNAMIC_BROKER.get(without_listener(name))
    return key is not None and not key.is_sensitive


def _topic(topic: "Topic") -> Described:
    return {"id": format_uuid(topic.id), "partitions": len(topic.partitions)}


def _acl(acl: Acl) -> Described:
    return {
        "permission": PERMISSION_TYPE_NAMES[acl.permission_type],
        "principal": acl.principal,
        "host": acl.host,
        "operation": OPERATION_NAMES[acl.operation],
        "resource": f"{ResourceType(acl.resource_type).title}:{acl.resource_name}",
        "pattern": PATTERN_TYPE_NAMES[acl.pattern_type],
    }


def _credential(credential: "ScramCredential") -> Described:
    return {"iterations": credential.iterations}


def _token(token: "DelegationToken") -> Described:
    return {"owner": token.owner, "renewers": token.renewers, "expiry_ms": token.expiry_ms}
