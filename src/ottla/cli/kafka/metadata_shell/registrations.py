"""Formats brokers, partitions, ACLs and other parts of the image the way Kafka's shell does."""

from collections.abc import Iterable, Sequence
from typing import Final

from ottla.protocol.acls import Acl
from ottla.protocol.security_protocol import SecurityProtocol
from ottla.protocol.uuid import format_uuid
from ottla.server.core.metadata.brokers import BrokerRegistration, Endpoint
from ottla.server.core.metadata.controllers import ControllerRegistration
from ottla.server.core.metadata.delegation_tokens import DelegationToken
from ottla.server.core.metadata.features import VersionRange
from ottla.server.core.metadata.partitions import PartitionRegistration
from ottla.server.core.metadata.scram import ScramCredential
from ottla.server.core.state_machine.maps import PersistentMap

_RESOURCES: Final = (
    "UNKNOWN",
    "ANY",
    "TOPIC",
    "GROUP",
    "CLUSTER",
    "TRANSACTIONAL_ID",
    "DELEGATION_TOKEN",
    "USER",
)
_PATTERNS: Final = ("UNKNOWN", "ANY", "MATCH", "LITERAL", "PREFIXED")
_OPERATIONS: Final = (
    "UNKNOWN",
    "ANY",
    "ALL",
    "READ",
    "WRITE",
    "CREATE",
    "DELETE",
    "ALTER",
    "DESCRIBE",
    "CLUSTER_ACTION",
    "DESCRIBE_CONFIGS",
    "ALTER_CONFIGS",
    "IDEMPOTENT_WRITE",
    "CREATE_TOKENS",
    "DESCRIBE_TOKENS",
    "TWO_PHASE_COMMIT",
)
_PERMISSIONS: Final = ("UNKNOWN", "ANY", "DENY", "ALLOW")


def broker(it: BrokerRegistration) -> str:
    cordoned = None if it.cordoned_directories is None else map(format_uuid, it.cordoned_directories)
    return (
        f"BrokerRegistration(id={it.id}, epoch={it.epoch}, incarnationId={format_uuid(it.incarnation_id)}, "
        f"{_listeners(it.endpoints, it.features)}, rack={_optional(it.rack)}, fenced={_bool(it.fenced)}, "
        f"inControlledShutdown={_bool(it.in_controlled_shutdown)}, "
        f"isMigratingZkBroker={_bool(it.is_migrating_zk_broker)}, "
        f"directories={_list(map(format_uuid, it.directories))}, "
        f"cordonedDirectories={'null' if cordoned is None else _list(cordoned)})"
    )


def controller(it: ControllerRegistration) -> str:
    return (
        f"ControllerRegistration(id={it.id}, incarnationId={format_uuid(it.incarnation_id)}, "
        f"zkMigrationReady={_bool(it.zk_migration_ready)}, {_listeners(it.endpoints, it.features)})"
    )


def partition(it: PartitionRegistration) -> str:
    return (
        f"PartitionRegistration(replicas={_list(it.replicas)}, "
        f"directories={_list(map(format_uuid, it.directories))}, isr={_list(it.isr)}, "
        f"removingReplicas={_list(it.removing_replicas)}, addingReplicas={_list(it.adding_replicas)}, "
        f"elr={_list(it.elr)}, lastKnownElr={_list(it.last_known_elr)}, leader={it.leader}, "
        f"leaderRecoveryState={it.leader_recovery_state.name}, leaderEpoch={it.leader_epoch}, "
        f"partitionEpoch={it.partition_epoch})"
    )


def acl(it: Acl) -> str:
    return (
        f"StandardAcl[resourceType={_RESOURCES[it.resource_type]}, resourceName={it.resource_name}, "
        f"patternType={_PATTERNS[it.pattern_type]}, principal={it.principal}, host={it.host}, "
        f"operation={_OPERATIONS[it.operation]}, permissionType={_PERMISSIONS[it.permission_type]}]"
    )


def scram(it: ScramCredential) -> str:
    return (
        f"ScramCredentialData(salt={it.salt.hex()}, storedKey={it.stored_key.hex()}, "
        f"serverKey={it.server_key.hex()}, iterations={it.iterations})"
    )


def token(it: DelegationToken) -> str:
    """Format a token. The unbalanced brackets are deliberate, because they match Kafka's output."""
    return (
        f"DelegationTokenDatatokenId={it.token_id}(owner={it.owner}(tokenRequester={it.requester}"
        f"(renewers={' '.join(it.renewers)}, issueTimestamp={it.issue_ms}, maxTimestamp={it.max_ms}), "
        f"expiryTimestamp={it.expiry_ms}"
    )


def _listeners(endpoints: Sequence[Endpoint], features: PersistentMap[str, VersionRange]) -> str:
    listeners = [
        f"Endpoint(listenerName='{endpoint.listener}', "
        f"securityProtocol={SecurityProtocol(endpoint.security_protocol).name}, "
        f"host='{endpoint.host}', port={endpoint.port})"
        for endpoint in sorted(endpoints)
    ]
    levels = ", ".join(f"{name}: {levels}" for name, levels in features.sorted_items())
    return f"listeners={_list(listeners)}, supportedFeatures={{{levels}}}"


def _list(items: Iterable[object]) -> str:
    return f"[{', '.join(str(item) for item in items)}]"


def _optional(text: str | None) -> str:
    return "Optional.empty" if text is None else f"Optional[{text}]"


def _bool(value: bool) -> str:
    return "true" if value else "false"
