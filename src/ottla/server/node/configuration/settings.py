"""Builds the settings for each of a node's components from the node's configuration."""

from collections.abc import Callable
from dataclasses import fields

from ottla.server.config.broker_values import BrokerValues
from ottla.server.core.controller.settings import ConfigRules, ControllerConfig, Quorum
from ottla.server.core.groups.config import (
    GroupsConfig,
    GroupSetting,
    ModernGroupsConfig,
    StreamsGroupsConfig,
)
from ottla.server.core.log.config import LogConfig
from ottla.server.core.metadata.delegation_tokens import TokenSecret
from ottla.server.core.quotas.quota_manager import QuotaManager
from ottla.server.core.quotas.rate import Windows
from ottla.server.core.raft.batches import BATCH_BYTES_MAX
from ottla.server.core.raft.config import QuorumConfig
from ottla.server.core.raft.snapshot_policy import SnapshotRetention, SnapshotSchedule
from ottla.server.core.replication.config import ReplicationConfig
from ottla.server.core.replication.throttle import Throttles
from ottla.server.core.shares.config import Limits, SharesConfig
from ottla.server.core.shares.coordinator.config import ShareCoordinatorConfig
from ottla.server.core.transactions.config import TransactionsConfig
from ottla.server.requests.settings import BrokerSettings
from ottla.server.runtime.partitions.upkeep import UpkeepSchedule


def broker_settings(values: BrokerValues) -> BrokerSettings:
    return BrokerSettings(
        fetch_max_bytes=values.number("fetch.max.bytes"),
        auto_create_topics_enable=values.flag("auto.create.topics.enable"),
        num_partitions=values.number("num.partitions"),
        default_replication_factor=_replication_factor(values),
        offsets_topic_num_partitions=values.number("offsets.topic.num.partitions"),
        offsets_topic_replication_factor=values.number("offsets.topic.replication.factor"),
        partitions_per_response_max=values.number("max.request.partition.size.limit"),
        request_timeout_s=values.number("request.timeout.ms") / 1000,
        controller_socket_timeout_s=values.number("controller.socket.timeout.ms") / 1000,
        offsets_topic_segment_bytes=values.number("offsets.topic.segment.bytes"),
        transaction_partition_verification_enable=values.flag("transaction.partition.verification.enable"),
        transaction_state_log_num_partitions=values.number("transaction.state.log.num.partitions"),
        transaction_state_log_replication_factor=values.number("transaction.state.log.replication.factor"),
        transaction_state_log_min_isr=values.number("transaction.state.log.min.isr"),
        transaction_state_log_segment_bytes=values.number("transaction.state.log.segment.bytes"),
        share_state_topic_num_partitions=values.number("share.coordinator.state.topic.num.partitions"),
        share_state_topic_replication_factor=values.number(
            "share.coordinator.state.topic.replication.factor"
        ),
        share_state_topic_min_isr=values.number("share.coordinator.state.topic.min.isr"),
        share_state_topic_segment_bytes=values.number("share.coordinator.state.topic.segment.bytes"),
        token_secret=token_secret(values),
    )


def token_secret(values: BrokerValues) -> TokenSecret | None:
    """Return the secret key for delegation tokens, or None if tokens are disabled."""
    key = values.optional_text("delegation.token.secret.key")
    return TokenSecret(key) if key else None


def groups_config(values: BrokerValues) -> GroupsConfig:
    return GroupsConfig(
        group_min_session_timeout_ms=values.number("group.min.session.timeout.ms"),
        group_max_session_timeout_ms=values.number("group.max.session.timeout.ms"),
        group_initial_rebalance_delay_ms=values.number("group.initial.rebalance.delay.ms"),
        group_max_size=values.number("group.max.size"),
        group_coordinator_rebalance_protocols=tuple(values.words("group.coordinator.rebalance.protocols")),
        group_consumer=_modern_groups_config(values, "consumer"),
        group_consumer_migration_policy=values.text("group.consumer.migration.policy").lower(),
        group_consumer_regex_refresh_interval_ms=values.number("group.consumer.regex.refresh.interval.ms"),
        group_streams=_streams_groups_config(values),
        group_share=_modern_groups_config(values, "share"),
        group_share_initialize_retry_interval_ms=values.number("group.share.initialize.retry.interval.ms"),
        offset_metadata_max_bytes=values.number("offset.metadata.max.bytes"),
        offsets_retention_minutes=values.number("offsets.retention.minutes"),
        offsets_retention_check_interval_ms=values.number("offsets.retention.check.interval.ms"),
        offsets_commit_timeout_ms=values.number("offsets.commit.timeout.ms"),
        offsets_topic_compression_codec=values.number("offsets.topic.compression.codec"),
        offsets_load_buffer_size=values.number("offsets.load.buffer.size"),
    )


def _modern_groups_config(values: BrokerValues, kind: str) -> ModernGroupsConfig:
    """Return the settings for one group type: `consumer`, `share` or `streams`."""

    def setting(name: str) -> GroupSetting:
        lowest, highest = [values.number(f"group.{kind}.{limit}.{name}") for limit in ("min", "max")]
        return GroupSetting(f"{kind}.{name}", values.number(f"group.{kind}.{name}"), lowest, highest)

    return ModernGroupsConfig(
        session_timeout_ms=setting("session.timeout.ms"),
        heartbeat_interval_ms=setting("heartbeat.interval.ms"),
        assignment_interval_ms=setting("assignment.interval.ms"),
        max_size=values.number(f"group.{kind}.max.size"),
        assignors=tuple(values.words(f"group.{kind}.assignors")),
    )


def _streams_groups_config(values: BrokerValues) -> StreamsGroupsConfig:
    def setting(name: str, lowest: int = 0, highest: int = 2**63 - 1) -> GroupSetting:
        return GroupSetting(f"streams.{name}", values.number(f"group.streams.{name}"), lowest, highest)

    common = _modern_groups_config(values, "streams")
    shortest_ms = values.number("group.streams.min.task.offset.interval.ms")
    return StreamsGroupsConfig(
        **{field.name: getattr(common, field.name) for field in fields(common)},
        initial_rebalance_delay_ms=setting("initial.rebalance.delay.ms"),
        standby_replicas=setting(
            "num.standby.replicas", highest=values.number("group.streams.max.standby.replicas")
        ),
        warmup_replicas=setting(
            "num.warmup.replicas", highest=values.number("group.streams.max.warmup.replicas")
        ),
        task_offset_interval_ms=setting("task.offset.interval.ms", lowest=shortest_ms),
        acceptable_recovery_lag=setting("acceptable.recovery.lag"),
        stores_topology_descriptions=bool(
            values.optional_text("group.streams.topology.description.plugin.class")
        ),
    )


def transactions_config(values: BrokerValues) -> TransactionsConfig:
    return TransactionsConfig(
        transactional_id_expiration_ms=values.number("transactional.id.expiration.ms"),
        transaction_max_timeout_ms=values.number("transaction.max.timeout.ms"),
        add_partitions_to_txn_retry_backoff_max_ms=values.number(
            "add.partitions.to.txn.retry.backoff.max.ms"
        ),
        add_partitions_to_txn_retry_backoff_ms=values.number("add.partitions.to.txn.retry.backoff.ms"),
        transaction_state_log_load_buffer_size=values.number("transaction.state.log.load.buffer.size"),
        request_timeout_ms=values.number("request.timeout.ms"),
    )


def share_coordinator_config(values: BrokerValues) -> ShareCoordinatorConfig:
    return ShareCoordinatorConfig(
        snapshot_update_records_per_snapshot=values.number(
            "share.coordinator.snapshot.update.records.per.snapshot"
        ),
        write_timeout_ms=values.number("share.coordinator.write.timeout.ms"),
        load_buffer_size=values.number("share.coordinator.load.buffer.size"),
        state_topic_compression_codec=values.number("share.coordinator.state.topic.compression.codec"),
        state_topic_prune_interval_ms=values.number("share.coordinator.state.topic.prune.interval.ms"),
        cold_partition_snapshot_interval_ms=values.number(
            "share.coordinator.cold.partition.snapshot.interval.ms"
        ),
    )


def shares_config(values: BrokerValues) -> SharesConfig:
    def limits(name: str) -> Limits:
        prefix = "group.share"
        return Limits(
            values.number(f"{prefix}.{name}"),
            values.number(f"{prefix}.min.{name}"),
            values.number(f"{prefix}.max.{name}"),
        )

    return SharesConfig(
        record_lock_duration_ms=limits("record.lock.duration.ms"),
        delivery_count_limit=limits("delivery.count.limit"),
        partition_max_record_locks=limits("partition.max.record.locks"),
        max_share_sessions=values.number("group.share.max.share.sessions"),
    )


def quorum_config(values: BrokerValues, *, is_alone: bool) -> QuorumConfig:
    """Return the quorum settings.

    If this node is the only voter (`is_alone`), it doesn't wait to batch appends, unless the linger time is
    set explicitly.
    """
    linger = "controller.quorum.append.linger.ms"
    return QuorumConfig(
        election_timeout_ms=values.number("controller.quorum.election.timeout.ms"),
        fetch_timeout_ms=values.number("controller.quorum.fetch.timeout.ms"),
        election_backoff_max_ms=values.number("controller.quorum.election.backoff.max.ms"),
        append_linger_ms=0 if is_alone and not values.is_given(linger) else values.number(linger),
        request_timeout_ms=values.number("controller.quorum.request.timeout.ms"),
        retry_backoff_ms=values.number("controller.quorum.retry.backoff.ms"),
        fetch_max_bytes=values.number("controller.quorum.fetch.max.bytes"),
        fetch_snapshot_max_bytes=values.number("controller.quorum.fetch.snapshot.max.bytes"),
        detects_dead_leader=values.flag("ottla.dead.process.detection.enable"),
        auto_join=values.flag("controller.quorum.auto.join.enable"),
    )


def replication_config(values: BrokerValues) -> ReplicationConfig:
    return ReplicationConfig(
        replica_lag_time_max_ms=values.number("replica.lag.time.max.ms"),
        replica_fetch_wait_max_ms=values.number("replica.fetch.wait.max.ms"),
        replica_fetch_min_bytes=values.number("replica.fetch.min.bytes"),
        replica_fetch_max_bytes=values.number("replica.fetch.max.bytes"),
        replica_fetch_response_max_bytes=values.number("replica.fetch.response.max.bytes"),
        replica_fetch_backoff_ms=values.number("replica.fetch.backoff.ms"),
        replica_socket_timeout_ms=values.number("replica.socket.timeout.ms"),
        num_replica_fetchers=values.number("num.replica.fetchers"),
        replica_selector_class=values.optional_text("replica.selector.class"),
        replication_quota_window_num=values.number("replication.quota.window.num"),
        replication_quota_window_size_seconds=values.number("replication.quota.window.size.seconds"),
        alter_log_dirs_replication_quota_window_num=values.number(
            "alter.log.dirs.replication.quota.window.num"
        ),
        alter_log_dirs_replication_quota_window_size_seconds=values.number(
            "alter.log.dirs.replication.quota.window.size.seconds"
        ),
    )


def client_quotas(values: BrokerValues) -> QuotaManager:
    return QuotaManager(quota_windows(values), quota_windows(values, "controller."))


def quota_windows(values: BrokerValues, prefix: str = "") -> Windows:
    """Return the time windows over which quotas are measured."""
    seconds = values.number(f"{prefix}quota.window.size.seconds")
    return Windows(values.number(f"{prefix}quota.window.num"), 1000 * seconds)


def throttle_replication(throttles: Throttles, values: BrokerValues) -> None:
    """Apply the replication throttle rates, which can be changed at runtime."""
    throttles.leader.bytes_per_s = values.number("leader.replication.throttled.rate")
    throttles.follower.bytes_per_s = values.number("follower.replication.throttled.rate")
    throttles.directories.bytes_per_s = values.number("replica.alter.log.dirs.io.max.bytes.per.second")


def upkeep_schedule(values: BrokerValues) -> UpkeepSchedule:
    return UpkeepSchedule(
        retention_check_ms=values.number("log.retention.check.interval.ms"),
        high_watermark_checkpoint_ms=values.number("replica.high.watermark.checkpoint.interval.ms"),
        offset_checkpoint_ms=min(
            values.number("log.flush.offset.checkpoint.interval.ms"),
            values.number("log.flush.start.offset.checkpoint.interval.ms"),
        ),
        flush_check_ms=values.number("log.flush.scheduler.interval.ms"),
        producer_expiration_check_ms=values.number("producer.id.expiration.check.interval.ms"),
    )


def metadata_log_config(values: BrokerValues) -> LogConfig:
    """Return the metadata log's configuration. Retention for this log deletes whole snapshots."""
    internal = values.optional_number("internal.metadata.log.segment.bytes")
    return LogConfig(
        segment_bytes=values.number("metadata.log.segment.bytes") if internal is None else internal,
        segment_ms=values.number("metadata.log.segment.ms"),
        max_message_bytes=BATCH_BYTES_MAX,
        file_delete_delay_ms=values.number("internal.metadata.delete.delay.millis"),
    )


def snapshot_schedule(values: BrokerValues, now_mono_ms: int) -> SnapshotSchedule:
    return SnapshotSchedule(
        values.number("metadata.log.max.record.bytes.between.snapshots"),
        values.number("metadata.log.max.snapshot.interval.ms"),
        now_mono_ms,
    )


def snapshot_retention(values: BrokerValues) -> SnapshotRetention:
    return SnapshotRetention(
        values.number("metadata.max.retention.bytes"), values.number("metadata.max.retention.ms")
    )


def controller_config(
    values: BrokerValues,
    *,
    cluster_id: str,
    rules: ConfigRules,
    quorum: Callable[[], Quorum],
) -> ControllerConfig:
    return ControllerConfig(
        node_id=values.number("node.id"),
        cluster_id=cluster_id,
        rules=rules,
        quorum=quorum,
        delete_topic_enable=values.flag("delete.topic.enable"),
        default_replication_factor=_replication_factor(values),
        num_partitions=values.number("num.partitions"),
        min_insync_replicas=values.number("min.insync.replicas"),
        unclean_leader_election_enable=values.flag("unclean.leader.election.enable"),
        broker_session_timeout_ms=values.number("broker.session.timeout.ms"),
        max_idle_interval_ms=values.number("metadata.max.idle.interval.ms"),
        auto_leader_rebalance_enable=values.flag("auto.leader.rebalance.enable"),
        leader_imbalance_check_interval_ms=1000 * values.number("leader.imbalance.check.interval.seconds"),
        unclean_leader_election_interval_ms=values.number("unclean.leader.election.interval.ms"),
        token_secret=token_secret(values),
        delegation_token_max_lifetime_ms=values.number("delegation.token.max.lifetime.ms"),
        delegation_token_expiry_time_ms=values.number("delegation.token.expiry.time.ms"),
        delegation_token_expiry_check_interval_ms=values.number("delegation.token.expiry.check.interval.ms"),
    )


def _replication_factor(values: BrokerValues) -> int:
    """Return `default.replication.factor`, or -1 if it isn't set."""
    name = "default.replication.factor"
    return values.number(name) if values.is_given(name) else -1
