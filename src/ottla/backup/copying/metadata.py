"""Reads the cluster state that lives outside the logs: features, configs, ACLs, quotas and users."""

from collections.abc import Collection, Iterator, Sequence, Set
from contextlib import contextmanager, suppress
from hashlib import sha256
from typing import Final

from ottla.backup.copying.credentials import Credentials
from ottla.backup.errors import BackupError, UnstableCluster
from ottla.backup.repository.manifest import TIERED
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.acls import describe_acls
from ottla.client.core.admin.configs import ConfigEntry, ConfigSource, describe_configs, list_config_resources
from ottla.client.core.admin.features import describe_features
from ottla.client.core.admin.permissions import hidden_topics, permissions_by_topic
from ottla.client.core.admin.quotas import describe_quotas
from ottla.client.core.admin.scram import describe_credentials
from ottla.client.diagnostics.diagnosis import permission_advice
from ottla.overview.brokers import call_or_none
from ottla.protocol.acls import Acl, AclFilter, PatternType
from ottla.protocol.authorization import Operation, ResourceType
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import ApiError, ErrorCode, KafkaError
from ottla.protocol.topics import TRANSACTION_STATE_TOPIC
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.access_control_entry_record import AccessControlEntryRecord
from ottla.protocol.wire.messages.client_quota_record import ClientQuotaRecord, EntityData
from ottla.protocol.wire.messages.config_record import ConfigRecord
from ottla.protocol.wire.primitives import UnsupportedVersion
from ottla.server.core.log.config import LogConfig
from ottla.server.core.metadata import metadata_version
from ottla.server.core.metadata.configs import ALL_BROKERS
from ottla.server.node.storage.bootstrap_checkpoint import feature_records

_OWN_SOURCES: Final = {
    ConfigResourceType.TOPIC: ConfigSource.DYNAMIC_TOPIC_CONFIG,
    ConfigResourceType.BROKER: ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG,
    ConfigResourceType.GROUP: ConfigSource.DYNAMIC_GROUP_CONFIG,
    ConfigResourceType.CLIENT_METRICS: ConfigSource.DYNAMIC_CLIENT_METRICS_CONFIG,
}
_RETENTION_DEFAULTS: Final = {"retention.ms": str(LogConfig().retention_ms), "cleanup.policy": "delete"}
_RETENTION_TIMES: Final = ("log.retention.ms", "log.retention.minutes", "log.retention.hours")
_TOPICS_PER_REQUEST: Final = 200
_ABSENT_TOPIC: Final = "0-absent-topic-that-the-backup-asks-for"


class ClusterMetadata:
    """A snapshot of the cluster's metadata, which `read` fills in."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self.records: list[Message] = []
        """Metadata log records that would recreate the same state."""
        self.omissions: list[str] = []
        self.delete_retention_ms: dict[str, int] = {}
        """How long tombstones are retained, for each topic that the backup is allowed to read."""
        self.tiered: set[str] = set()
        self.compacted: set[str] = set()
        self._on_default_week: set[str] = set()
        """The topics that inherit a week from a broker's config file, or from the built-in default."""

    async def read(self, visible: Collection[str], excluded: Set[str], credentials: Credentials) -> None:
        """Read everything that the ACLs allow, and report the rest as omissions. Raises KafkaError."""
        topics = sorted(set(visible) - excluded)
        features = (await self._cluster.call(describe_features())).finalized
        if metadata_version.FEATURE not in features:
            raise BackupError("The cluster has no metadata.version. Backups require a KRaft cluster.")
        self.records += feature_records(features[metadata_version.FEATURE], features)

        if await self._cluster.call(hidden_topics([_ABSENT_TOPIC])):
            self._omit("the topics that it can't see", Operation.DESCRIBE, "--topic", "*")
        for start in range(0, len(topics), _TOPICS_PER_REQUEST):
            await self._read_topics(topics[start : start + _TOPICS_PER_REQUEST])

        with self._if_allowed("the cluster's configuration and quotas", Operation.DESCRIBE_CONFIGS):
            await self._read_configs([ALL_BROKERS])
            await self._record_chosen_week()
            await self._read_quotas()
        with self._if_allowed("the group configurations", Operation.DESCRIBE_CONFIGS, "--group", "*"):
            for kind in (ConfigResourceType.CLIENT_METRICS, ConfigResourceType.GROUP):
                with suppress(UnsupportedVersion):  # before KIP-1142
                    names = await self._cluster.call(list_config_resources(kind))
                    await self._read_configs([ConfigResource(kind, name) for name in names])

        with self._if_allowed("the ACLs", Operation.DESCRIBE):
            acls = await self._cluster.call(describe_acls(AclFilter()))
            await self._report_hidden_topics(acls, excluded)
            for acl in acls:
                acl_id = sha256(repr(acl).encode()).digest()[:16]
                self.records.append(AccessControlEntryRecord(id=acl_id, **acl._asdict()))

        with self._if_allowed("the users", Operation.DESCRIBE):
            if await self._cluster.call(describe_credentials()):
                await self._read_users(credentials)

    async def _report_hidden_topics(self, acls: Sequence[Acl], excluded: Set[str]) -> None:
        """Report the topics that an ACL hides from the backup, by probing each topic name in the ACLs."""
        topic_acls = [acl for acl in acls if acl.resource_type == ResourceType.TOPIC]
        prefixes = {acl.resource_name for acl in topic_acls if acl.pattern_type == PatternType.PREFIXED}
        names = sorted({acl.resource_name for acl in topic_acls} - excluded - {"*"})

        for start in range(0, len(names), _TOPICS_PER_REQUEST):
            for name in await self._cluster.call(hidden_topics(names[start : start + _TOPICS_PER_REQUEST])):
                subject = f"the topics that begin with {name}" if name in prefixes else f"the topic {name}"
                # Don't suggest a command, because an allow ACL wouldn't override a deny ACL.
                self.omissions.append(
                    f"The backup lacks {subject}, which an ACL hides from it. "
                    "Grant it Read and DescribeConfigs there."
                )

    async def _read_topics(self, topics: Sequence[str]) -> None:
        configured = []
        for topic, allowed in (await self._cluster.call(permissions_by_topic(topics))).items():
            if not allowed:
                raise UnstableCluster(f"The topic {topic} is being created or deleted.")
            if Operation.READ not in allowed:
                consequence = (
                    ", so transactions may be only partly restored"
                    if topic == TRANSACTION_STATE_TOPIC
                    else ""
                )
                self._omit(f"the topic {topic}{consequence}", Operation.READ, "--topic", topic)
                continue

            self.delete_retention_ms[topic] = LogConfig().delete_retention_ms
            if Operation.DESCRIBE_CONFIGS in allowed:
                configured.append(ConfigResource(ConfigResourceType.TOPIC, topic))
            else:
                self._omit(
                    f"the configuration of the topic {topic}", Operation.DESCRIBE_CONFIGS, "--topic", topic
                )

        await self._read_configs(configured)

    async def _read_configs(self, resources: Sequence[ConfigResource]) -> None:
        described = await self._cluster.call(describe_configs(resources)) if resources else {}
        for (kind, name), entries in described.items():
            for entry in entries:
                if entry.name == "delete.retention.ms" and entry.value:
                    self.delete_retention_ms[name] = int(entry.value)
                if (entry.name, entry.value) == (TIERED, "true"):
                    self.tiered.add(name)
                if entry.name == "cleanup.policy" and "compact" in (entry.value or ""):
                    self.compacted.add(name)

                if not _is_restored(kind, entry):
                    is_cluster_wide = entry.source is ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG
                    if entry.name == "retention.ms" and not is_cluster_wide:
                        self._on_default_week.add(name)
                    continue
                if entry.value is None:
                    self.omissions.append(
                        f"The backup does not include the setting {entry.name}, which brokers keep secret."
                    )
                else:
                    self.records.append(
                        ConfigRecord(
                            resource_type=kind, resource_name=name, name=entry.name, value=entry.value
                        )
                    )

    async def _record_chosen_week(self) -> None:
        """If the brokers' files choose a week, set it on the topics, so that they still expire on time.

        Only a broker's own settings reveal this. For a topic, `log.retention.hours=168` shows as the default.
        """
        topics = sorted(self._on_default_week - self.compacted)
        if topics and await self._brokers_set_retention():
            self.records += [
                ConfigRecord(
                    resource_type=ConfigResourceType.TOPIC,
                    resource_name=topic,
                    name="retention.ms",
                    value=_RETENTION_DEFAULTS["retention.ms"],
                )
                for topic in topics
            ]

    async def _brokers_set_retention(self) -> bool:
        """Return whether the first broker that responds has a retention time of its own."""
        for node in sorted(self._cluster.view.nodes):
            broker = ConfigResource(ConfigResourceType.BROKER, str(node))
            if described := await call_or_none(
                self._cluster, describe_configs([broker], names=_RETENTION_TIMES)
            ):
                return any(not entry.is_default for entry in described[broker])

        self.omissions.append(
            "The backup lacks the brokers' default retention, because no broker reported it."
        )
        return False

    async def _read_quotas(self) -> None:
        for parts, quotas in (await self._cluster.call(describe_quotas([], strict=False))).items():
            entity = [EntityData(entity_type=kind, entity_name=name) for kind, name in parts]
            self.records += [
                ClientQuotaRecord(entity=entity, key=key, value=value) for key, value in quotas.items()
            ]

    async def _read_users(self, credentials: Credentials) -> None:
        try:
            await credentials.refresh()
        except (KafkaError, UnsupportedVersion) as error:
            self.omissions.append(
                f"The backup lacks {'the latest changes to ' if credentials.records else ''}the users' "
                f"passwords, which only controllers serve: {str(error).rstrip('.')}. It needs ClusterAction "
                "on the cluster, and --controller-config if controllers authenticate differently from "
                "brokers."
            )
        self.records += credentials.records.values()

    @contextmanager
    def _if_allowed(self, subject: str, operation: Operation, *resources: str) -> Iterator[None]:
        """Record `subject` as an omission if the block fails because `operation` is denied."""
        try:
            yield
        except ApiError as error:
            if error.code in (ErrorCode.CLUSTER_AUTHORIZATION_FAILED, ErrorCode.GROUP_AUTHORIZATION_FAILED):
                self._omit(subject, operation, "--cluster", *resources)
            elif error.code is not ErrorCode.SECURITY_DISABLED:
                raise

    def _omit(self, subject: str, operation: Operation, *resources: str) -> None:
        advice = permission_advice(self._cluster, [operation], *resources)
        self.omissions.append(f"The backup lacks {subject}. A permission is missing. {advice}")


def _is_restored(kind: ConfigResourceType, entry: ConfigEntry) -> bool:
    if entry.source is _OWN_SOURCES[kind]:
        return "replication.throttled" not in entry.name  # throttles only apply to an ongoing reassignment

    # Preserve retention settings inherited from a broker's config file. Otherwise the new brokers could
    # delete the topic's records.
    is_unusual = entry.value != _RETENTION_DEFAULTS.get(entry.name, entry.value)
    return is_unusual and entry.source is not ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG
