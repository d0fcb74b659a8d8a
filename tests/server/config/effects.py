"""The tests of the effect of each configuration key."""

from collections.abc import Mapping
from typing import Final

Effects = Mapping[str, tuple[str, ...]]

_DECOMPRESSED_LIMIT = (
    "server/requests/test_checked_records.py::test_the_size_of_a_decompressed_record_is_limited"
)

BROKER_EFFECTS: Final[Effects] = {
    "config/test_providers.py::test_a_node_uses_a_provided_password_and_shows_it_nowhere": (
        "config.providers",
    ),
    "server/node/security/test_certificate_changes.py::test_a_new_certificate_must_be_for_the_same_node": (
        "ssl.allow.dn.changes",
        "ssl.allow.san.changes",
    ),
    "server/core/quotas/test_rate.py::test_a_client_may_use_its_share_of_ten_seconds_at_once": (
        "quota.window.num",
        "quota.window.size.seconds",
    ),
    "server/core/quotas/test_rate.py::test_an_allowance_can_be_overdrawn_once": (
        "controller.quota.window.num",
        "controller.quota.window.size.seconds",
    ),
    "server/network/test_connection_rates.py::test_too_many_new_connections_have_to_wait": (
        "max.connection.creation.rate",
    ),
    "server/core/controller/test_delegation_tokens.py::test_a_new_token_can_be_renewed_for_a_week": (
        "delegation.token.expiry.time.ms",
        "delegation.token.max.lifetime.ms",
    ),
    "server/core/controller/test_delegation_tokens.py::test_the_controller_removes_expired_tokens": (
        "delegation.token.expiry.check.interval.ms",
    ),
    "server/core/controller/test_delegation_tokens.py::test_a_cluster_without_a_secret_has_no_tokens": (
        "delegation.token.secret.key",
    ),
    "server/core/security/test_access_tokens.py::test_other_tokens_are_refused": (
        "sasl.oauthbearer.expected.audience",
        "sasl.oauthbearer.expected.issuer",
    ),
    "server/core/security/test_access_tokens.py::test_clocks_may_differ_a_little": (
        "sasl.oauthbearer.clock.skew.seconds",
    ),
    "server/core/security/test_access_tokens.py::test_another_claim_can_name_the_user": (
        "sasl.oauthbearer.sub.claim.name",
    ),
    "server/node/security/test_token_rules.py::test_any_issuer_and_audience_must_be_allowed_explicitly": (
        "sasl.oauthbearer.allow.unverified.audience",
        "sasl.oauthbearer.allow.unverified.issuer",
    ),
    "server/node/security/test_token_rules.py::test_without_keys_the_node_does_not_start": (
        "sasl.oauthbearer.jwks.endpoint.url",
    ),
    "server/runtime/test_signing_keys.py::test_keys_are_fetched_again_after_an_interval": (
        "sasl.oauthbearer.jwks.endpoint.refresh.ms",
    ),
    "net/test_access_token_source.py::test_a_client_asks_with_its_id_secret_and_scope": (
        "sasl.oauthbearer.client.credentials.client.id",
        "sasl.oauthbearer.client.credentials.client.secret",
        "sasl.oauthbearer.scope",
        "sasl.oauthbearer.token.endpoint.url",
    ),
    "server/node/security/test_authorization.py::test_with_an_authorizer_clients_need_permissions": (
        "authorizer.class.name",
    ),
    "server/node/security/test_authorization.py::"
    "test_other_controller_listeners_wait_until_the_acls_are_loaded": ("early.start.listeners",),
    "net/tls/test_contexts.py::test_pem_files_are_read": (
        "ssl.keystore.location",
        "ssl.truststore.location",
    ),
    "net/tls/test_contexts.py::test_pem_texts_are_read": (
        "ssl.keystore.certificate.chain",
        "ssl.keystore.key",
        "ssl.truststore.certificates",
    ),
    "net/tls/test_contexts.py::test_stores_of_keytool_are_read": (
        "ssl.key.password",
        "ssl.keystore.password",
        "ssl.keystore.type",
        "ssl.truststore.password",
        "ssl.truststore.type",
    ),
    "net/tls/test_contexts.py::test_a_certificate_for_another_host_is_refused": (
        "ssl.endpoint.identification.algorithm",
    ),
    "net/tls/test_contexts.py::test_ssl_client_auth_required_refuses_clients_without_a_certificate": (
        "ssl.client.auth",
    ),
    "net/tls/test_contexts.py::test_ssl_enabled_protocols_limits_the_versions": ("ssl.enabled.protocols",),
    "net/tls/test_contexts.py::test_cipher_suites_have_the_names_of_java": ("ssl.cipher.suites",),
    "server/core/security/test_principal_mapping.py::"
    "test_the_first_rule_that_matches_the_subject_gives_the_user": ("ssl.principal.mapping.rules",),
    "server/core/security/sasl/test_authenticator.py::test_connections_max_reauth_ms_limits_a_session": (
        "connections.max.reauth.ms",
    ),
    "system/e2e/security/test_secured_node.py::test_a_failed_login_is_answered_after_a_pause": (
        "connection.failed.authentication.delay.ms",
    ),
    "system/e2e/security/test_secured_node.py::"
    "test_a_client_that_is_not_logged_in_can_not_send_large_requests": ("sasl.server.max.receive.size",),
    "system/e2e/security/test_secured_node.py::test_a_node_needs_no_open_listener": (
        "sasl.enabled.mechanisms",
        "sasl.jaas.config",
        "sasl.mechanism.controller.protocol",
        "sasl.mechanism.inter.broker.protocol",
    ),
    "system/clients/test_kerberos.py::test_tools_log_in": ("sasl.kerberos.service.name",),
    "server/core/security/test_kerberos_names.py::test_the_first_rule_that_applies_counts": (
        "sasl.kerberos.principal.to.local.rules",
    ),
    "server/core/replication/test_fetch_session_handler.py::"
    "test_a_fetch_request_has_the_follower_and_the_configured_limits": (
        "replica.fetch.max.bytes",
        "replica.fetch.min.bytes",
        "replica.fetch.response.max.bytes",
        "replica.fetch.wait.max.ms",
    ),
    "server/core/replication/test_follower.py::"
    "test_a_partition_with_an_error_is_fetched_again_after_a_backoff": ("replica.fetch.backoff.ms",),
    "server/core/replication/test_leader.py::"
    "test_a_lagging_follower_counts_until_it_is_removed_from_the_isr": ("replica.lag.time.max.ms",),
    "server/core/replication/test_throttle.py::test_a_rate_is_exceeded_until_its_windows_have_passed": (
        "replication.quota.window.num",
        "replication.quota.window.size.seconds",
    ),
    "server/core/replication/test_throttle.py::test_moves_between_directories_have_windows_of_their_own": (
        "alter.log.dirs.replication.quota.window.num",
        "alter.log.dirs.replication.quota.window.size.seconds",
    ),
    "system/e2e/failures/test_not_leader_errors.py::"
    "test_replica_socket_timeout_ms_limits_how_long_followers_wait_for_the_leader": (
        "replica.socket.timeout.ms",
    ),
    "system/e2e/requests/test_nearest_replica.py::test_a_consumer_reads_from_the_replica_in_its_rack": (
        "replica.selector.class",
    ),
    "system/e2e/start/test_start_configs.py::"
    "test_auto_create_topics_enable_false_prevents_automatic_creation": ("auto.create.topics.enable",),
    "sim/test_replica_fetchers.py::test_a_broker_opens_one_connection_per_fetcher_to_each_leader": (
        "num.replica.fetchers",
    ),
    "system/e2e/start/test_start_configs.py::test_num_partitions_sets_the_partition_count_of_new_topics": (
        "num.partitions",
    ),
    "system/e2e/start/test_start_configs.py::test_default_replication_factor_applies_to_new_topics": (
        "default.replication.factor",
    ),
    "system/e2e/start/test_start_configs.py::"
    "test_delete_topic_enable_false_prevents_the_deletion_of_topics": ("delete.topic.enable",),
    "system/e2e/start/test_start_configs.py::test_message_max_bytes_limits_the_size_of_a_batch": (
        "message.max.bytes",
    ),
    _DECOMPRESSED_LIMIT: ("max.decompressed.message.bytes",),
    "system/e2e/start/test_start_configs.py::test_fetch_max_bytes_limits_the_size_of_a_response": (
        "fetch.max.bytes",
    ),
    "system/e2e/start/test_start_configs.py::test_compression_type_sets_the_codec_of_stored_batches": (
        "compression.gzip.level",
        "compression.type",
    ),
    "protocol/records/test_compression.py::test_every_compression_level_of_kafka_works": (
        "compression.lz4.level",
        "compression.zstd.level",
    ),
    "system/e2e/start/test_start_configs.py::"
    "test_log_message_timestamp_after_max_ms_rejects_later_timestamps": (
        "log.message.timestamp.after.max.ms",
    ),
    "system/e2e/start/test_start_configs.py::test_retention_checks_delete_old_segments": (
        "log.retention.check.interval.ms",
        "log.retention.ms",
        "log.roll.ms",
    ),
    "system/e2e/start/test_start_configs.py::test_log_segment_delete_delay_ms_delays_the_deletion_of_files": (
        "log.segment.delete.delay.ms",
    ),
    "system/e2e/start/test_start_configs.py::test_checkpoints_are_written_at_the_configured_intervals": (
        "log.flush.offset.checkpoint.interval.ms",
        "log.flush.start.offset.checkpoint.interval.ms",
        "replica.high.watermark.checkpoint.interval.ms",
    ),
    "system/e2e/start/test_start_configs.py::test_log_flush_interval_ms_flushes_logs_periodically": (
        "log.flush.interval.ms",
        "log.flush.scheduler.interval.ms",
    ),
    "system/e2e/start/test_start_configs.py::"
    "test_log_dirs_contain_partitions_and_metadata_log_dir_the_metadata_log": (
        "log.dirs",
        "metadata.log.dir",
    ),
    "server/runtime/test_failed_directories.py::"
    "test_a_broker_stops_if_it_can_t_report_a_failed_directory_in_time": ("log.dir.failure.timeout.ms",),
    "system/e2e/requests/test_share_groups.py::"
    "test_the_topic_of_the_share_coordinator_has_its_configured_properties": (
        "share.coordinator.state.topic.min.isr",
        "share.coordinator.state.topic.num.partitions",
        "share.coordinator.state.topic.replication.factor",
        "share.coordinator.state.topic.segment.bytes",
    ),
    "server/core/shares/test_share_coordinator.py::test_many_updates_are_followed_by_a_snapshot": (
        "share.coordinator.snapshot.update.records.per.snapshot",
    ),
    "server/core/shares/test_share_coordinator.py::test_records_before_the_oldest_snapshot_are_deleted": (
        "share.coordinator.state.topic.prune.interval.ms",
    ),
    "server/core/shares/test_share_coordinator.py::test_old_snapshots_are_repeated_to_shorten_the_log": (
        "share.coordinator.cold.partition.snapshot.interval.ms",
    ),
    "system/e2e/transactions/test_transactions.py::"
    "test_the_transaction_topic_has_its_configured_properties": (
        "transaction.state.log.min.isr",
        "transaction.state.log.num.partitions",
        "transaction.state.log.replication.factor",
        "transaction.state.log.segment.bytes",
    ),
    "system/e2e/transactions/test_transactions.py::"
    "test_transaction_max_timeout_ms_limits_the_timeout_of_transactions": ("transaction.max.timeout.ms",),
    "server/core/transactions/test_transactions.py::test_an_unused_transactional_id_expires": (
        "transactional.id.expiration.ms",
    ),
    "server/runtime/test_transaction_verifier.py::"
    "test_a_verification_is_retried_while_the_previous_transaction_completes": (
        "add.partitions.to.txn.retry.backoff.max.ms",
        "add.partitions.to.txn.retry.backoff.ms",
    ),
    "system/e2e/transactions/test_transactions.py::"
    "test_without_verification_any_transactional_batch_is_appended": (
        "transaction.partition.verification.enable",
    ),
    "system/e2e/start/test_start_configs.py::test_the_offsets_topic_has_its_configured_properties": (
        "offsets.topic.num.partitions",
        "offsets.topic.segment.bytes",
    ),
    "system/e2e/start/test_start_configs.py::test_the_offsets_topic_needs_as_many_brokers_as_replicas": (
        "offsets.topic.replication.factor",
    ),
    "system/e2e/start/test_start_configs.py::"
    "test_session_timeouts_of_classic_groups_have_a_minimum_and_a_maximum": (
        "group.max.session.timeout.ms",
        "group.min.session.timeout.ms",
    ),
    "system/e2e/start/test_start_configs.py::test_the_log_cleaner_checks_for_work_after_its_backoff": (
        "log.cleaner.backoff.ms",
    ),
    "sim/test_throttled_compaction.py::test_compaction_is_no_faster_than_its_limit": (
        "log.cleaner.io.max.bytes.per.second",
    ),
    "system/e2e/start/test_start_configs.py::test_log_cleaner_enable_false_prevents_compaction": (
        "log.cleaner.enable",
    ),
    "system/e2e/start/test_start_configs.py::"
    "test_producer_id_expiration_ms_expires_the_state_of_idle_producers": (
        "producer.id.expiration.check.interval.ms",
        "producer.id.expiration.ms",
    ),
    "system/e2e/start/test_start_node_configs.py::test_clients_receive_the_advertised_listeners": (
        "advertised.listeners",
    ),
    "system/e2e/start/test_start_node_configs.py::test_clients_receive_the_rack_of_a_broker": (
        "broker.rack",
    ),
    "system/e2e/start/test_start_node_configs.py::"
    "test_a_broker_is_fenced_if_it_sends_no_heartbeat_within_its_session_timeout": (
        "broker.heartbeat.interval.ms",
        "broker.session.timeout.ms",
    ),
    "system/e2e/start/test_start_node_configs.py::test_connections_max_idle_ms_closes_idle_connections": (
        "connections.max.idle.ms",
    ),
    "system/e2e/start/test_start_node_configs.py::test_max_connections_delays_additional_connections": (
        "max.connections",
    ),
    "system/e2e/start/test_start_node_configs.py::"
    "test_max_connections_per_ip_closes_additional_connections": ("max.connections.per.ip",),
    "server/network/test_connection_limits.py::test_an_address_may_have_a_maximum_of_its_own": (
        "max.connections.per.ip.overrides",
    ),
    "system/e2e/start/test_start_node_configs.py::"
    "test_socket_listen_backlog_size_limits_the_connections_not_yet_accepted": (
        "socket.listen.backlog.size",
    ),
    "system/e2e/start/test_start_node_configs.py::"
    "test_socket_request_max_bytes_limits_the_size_of_a_request": ("socket.request.max.bytes",),
    "system/e2e/start/test_start_node_configs.py::"
    "test_max_request_partition_size_limit_limits_the_partitions_of_a_response": (
        "max.request.partition.size.limit",
    ),
    "system/e2e/start/test_start_node_configs.py::test_a_fetch_session_needs_a_slot_in_the_cache": (
        "max.incremental.fetch.session.cache.slots",
    ),
    "system/e2e/start/test_start_node_configs.py::"
    "test_controlled_shutdown_enable_false_skips_the_controlled_shutdown": ("controlled.shutdown.enable",),
    "system/e2e/start/test_start_node_configs.py::test_server_max_startup_time_ms_limits_the_startup_time": (
        "server.max.startup.time.ms",
    ),
    "system/e2e/start/test_start_node_configs.py::"
    "test_a_metadata_snapshot_is_written_after_the_configured_number_of_bytes": (
        "metadata.log.max.record.bytes.between.snapshots",
    ),
    "system/e2e/start/test_start_node_configs.py::"
    "test_a_metadata_snapshot_is_written_after_the_configured_interval": (
        "metadata.log.max.snapshot.interval.ms",
    ),
    "server/core/raft/test_snapshots.py::"
    "test_the_log_starts_at_the_next_snapshot_if_it_is_too_large_or_too_old": (
        "metadata.max.retention.bytes",
        "metadata.max.retention.ms",
    ),
    "server/runtime/test_controller_channel.py::test_without_a_response_the_controller_is_unreachable": (
        "controller.socket.timeout.ms",
        "request.timeout.ms",
    ),
    "server/runtime/test_controller_channel.py::test_a_broker_stops_if_no_controller_registers_it_in_time": (
        "initial.broker.registration.timeout.ms",
    ),
    "server/node/configuration/test_config.py::test_a_combined_node_has_both_roles": (
        "controller.listener.names",
        "node.id",
        "process.roles",
    ),
    "server/node/configuration/test_config.py::test_broker_id_is_an_older_name_of_node_id": ("broker.id",),
    "server/node/configuration/test_config.py::test_the_metadata_log_is_in_the_first_directory_by_default": (
        "log.dir",
    ),
    "server/node/configuration/test_config.py::test_listeners_use_the_configured_addresses": ("listeners",),
    "server/node/configuration/test_config.py::"
    "test_a_controller_on_all_interfaces_is_advertised_with_its_address_in_the_voters": (
        "controller.quorum.voters",
    ),
    "system/e2e/containers/test_container_start.py::"
    "test_a_founder_that_has_lost_its_disk_founds_no_second_quorum": ("controller.quorum.auto.join.enable",),
    "server/node/configuration/test_config_against_kafka.py::test_kafka_agrees_about_listeners_and_voters": (
        "controller.quorum.bootstrap.servers",
        "inter.broker.listener.name",
        "listener.security.protocol.map",
        "security.inter.broker.protocol",
    ),
    "server/core/raft/test_quorum_of_one.py::test_appends_are_collected_for_the_linger_time": (
        "controller.quorum.append.linger.ms",
    ),
    "server/core/raft/test_vote.py::test_a_candidate_without_responses_starts_another_pre_vote": (
        "controller.quorum.election.backoff.max.ms",
        "controller.quorum.election.timeout.ms",
    ),
    "server/core/raft/test_replication.py::test_a_voter_starts_a_pre_vote_after_the_fetch_timeout": (
        "controller.quorum.fetch.timeout.ms",
    ),
    "server/core/raft/test_simulation.py::test_histories_of_three_voters_keep_the_invariants": (
        "controller.quorum.fetch.max.bytes",
        "controller.quorum.fetch.snapshot.max.bytes",
    ),
    "server/core/raft/test_connections.py::test_a_late_response_is_ignored_after_the_next_request": (
        "controller.quorum.request.timeout.ms",
    ),
    "server/core/raft/test_connections.py::test_after_a_failure_a_peer_gets_no_request_during_the_backoff": (
        "controller.quorum.retry.backoff.ms",
    ),
    "server/core/controller/test_activation.py::"
    "test_leadership_moves_back_to_preferred_replicas_every_five_minutes": (
        "auto.leader.rebalance.enable",
        "leader.imbalance.check.interval.seconds",
    ),
    "server/core/controller/test_activation.py::"
    "test_partitions_without_a_leader_get_an_unclean_one_if_their_topic_allows_it": (
        "unclean.leader.election.enable",
        "unclean.leader.election.interval.ms",
    ),
    "server/core/controller/test_activation.py::test_an_idle_log_gets_two_records_per_second": (
        "metadata.max.idle.interval.ms",
    ),
    "server/core/controller/test_activation.py::"
    "test_with_eligible_leader_replicas_min_insync_replicas_is_copied_into_the_log": ("min.insync.replicas",),
    "server/core/groups/test_first_rebalance.py::"
    "test_the_initial_delay_is_extended_up_to_the_rebalance_timeout_while_members_join": (
        "group.initial.rebalance.delay.ms",
    ),
    "server/core/groups/test_consumer_settings.py::test_a_group_overrides_the_settings_of_the_broker": (
        "group.consumer.heartbeat.interval.ms",
        "group.consumer.session.timeout.ms",
    ),
    "system/e2e/requests/test_share_groups.py::test_rejected_records_go_to_a_dead_letter_queue": (
        "errors.deadletterqueue.auto.create.topics.enable",
    ),
    "server/core/shares/test_dead_letter_queue.py::test_a_topic_must_be_allowed_to_be_a_dead_letter_queue": (
        "errors.deadletterqueue.topic.name.prefix",
    ),
    "server/core/shares/test_share_settings.py::test_a_group_has_the_settings_of_the_broker": (
        "group.share.delivery.count.limit",
        "group.share.partition.max.record.locks",
        "group.share.record.lock.duration.ms",
    ),
    "server/core/shares/test_share_settings.py::test_settings_stay_within_the_limits_of_the_broker": (
        "group.share.max.delivery.count.limit",
        "group.share.max.partition.max.record.locks",
        "group.share.max.record.lock.duration.ms",
        "group.share.min.delivery.count.limit",
        "group.share.min.partition.max.record.locks",
        "group.share.min.record.lock.duration.ms",
    ),
    "server/core/shares/test_share_settings.py::test_the_number_of_sessions_is_limited": (
        "group.share.max.share.sessions",
    ),
    "server/core/groups/test_share_groups.py::test_a_share_group_has_settings_of_its_own": (
        "group.share.heartbeat.interval.ms",
        "group.share.max.size",
        "group.share.session.timeout.ms",
    ),
    "server/core/groups/test_share_groups.py::test_a_failed_initialization_is_repeated": (
        "group.share.initialize.retry.interval.ms",
    ),
    "server/core/groups/test_share_groups.py::test_members_share_partitions_if_there_are_too_few": (
        "group.share.assignment.interval.ms",
    ),
    "server/core/groups/test_streams_groups.py::test_a_group_overrides_the_settings_of_the_broker": (
        "group.streams.acceptable.recovery.lag",
        "group.streams.heartbeat.interval.ms",
        "group.streams.task.offset.interval.ms",
    ),
    "server/core/groups/test_streams_groups.py::test_a_member_without_heartbeats_is_removed": (
        "group.streams.session.timeout.ms",
    ),
    "server/core/groups/test_streams_groups.py::test_tasks_are_assigned_once_per_interval": (
        "group.streams.assignment.interval.ms",
    ),
    "server/core/groups/test_streams_groups.py::test_copies_of_the_state_are_on_other_processes": (
        "group.streams.num.standby.replicas",
    ),
    "server/core/groups/test_warmup.py::test_only_some_tasks_warm_up_at_a_time": (
        "group.streams.num.warmup.replicas",
    ),
    "server/core/groups/test_streams_groups.py::test_without_an_initial_delay_tasks_are_assigned_at_once": (
        "group.streams.initial.rebalance.delay.ms",
    ),
    "server/core/groups/test_streams_groups.py::test_a_full_group_accepts_only_its_members": (
        "group.streams.max.size",
    ),
    "server/core/groups/test_topology_descriptions.py::test_a_coordinator_asks_less_and_less_often": (
        "group.streams.topology.description.plugin.class",
    ),
    "server/core/groups/test_consumer_settings.py::test_overrides_stay_within_the_limits_of_the_broker": (
        "group.streams.max.assignment.interval.ms",
        "group.streams.max.heartbeat.interval.ms",
        "group.streams.max.session.timeout.ms",
        "group.streams.max.standby.replicas",
        "group.streams.max.warmup.replicas",
        "group.streams.min.assignment.interval.ms",
        "group.streams.min.heartbeat.interval.ms",
        "group.streams.min.session.timeout.ms",
        "group.streams.min.task.offset.interval.ms",
        "group.consumer.max.assignment.interval.ms",
        "group.consumer.max.heartbeat.interval.ms",
        "group.consumer.max.session.timeout.ms",
        "group.consumer.min.assignment.interval.ms",
        "group.consumer.min.heartbeat.interval.ms",
        "group.consumer.min.session.timeout.ms",
        "group.share.max.assignment.interval.ms",
        "group.share.max.heartbeat.interval.ms",
        "group.share.max.session.timeout.ms",
        "group.share.min.assignment.interval.ms",
        "group.share.min.heartbeat.interval.ms",
        "group.share.min.session.timeout.ms",
    ),
    "server/core/groups/test_consumer_settings.py::test_assignments_are_computed_once_per_interval": (
        "group.consumer.assignment.interval.ms",
    ),
    "server/core/groups/test_consumer_settings.py::test_a_full_group_accepts_only_its_members": (
        "group.consumer.max.size",
    ),
    "server/core/groups/test_expressions.py::"
    "test_expressions_are_looked_up_again_after_the_refresh_interval": (
        "group.consumer.regex.refresh.interval.ms",
    ),
    "server/core/groups/test_migration.py::test_the_migration_policy_can_forbid_upgrades": (
        "group.consumer.migration.policy",
    ),
    "server/core/groups/test_consumer_settings.py::test_the_first_assignor_is_the_default": (
        "group.consumer.assignors",
    ),
    "server/requests/groups/test_consumer_protocol.py::test_the_broker_can_refuse_the_new_protocol": (
        "group.coordinator.rebalance.protocols",
    ),
    "server/core/groups/test_group_size.py::test_a_full_group_refuses_new_members": ("group.max.size",),
    "server/core/groups/test_committing.py::test_the_length_of_metadata_is_measured_as_in_java": (
        "offset.metadata.max.bytes",
    ),
    "server/core/groups/test_group_coordinators.py::test_a_commit_is_refused_if_the_followers_are_too_slow": (
        "offsets.commit.timeout.ms",
        "share.coordinator.write.timeout.ms",
    ),
    "server/core/groups/test_group_coordinators.py::test_loading_does_not_block_the_event_loop": (
        "offsets.load.buffer.size",
        "share.coordinator.load.buffer.size",
        "transaction.state.log.load.buffer.size",
    ),
    "server/core/groups/test_group_coordinators.py::test_records_may_be_compressed": (
        "offsets.topic.compression.codec",
        "share.coordinator.state.topic.compression.codec",
    ),
    "server/core/groups/test_expiry.py::test_offsets_of_a_simple_group_expire_after_the_retention": (
        "offsets.retention.check.interval.ms",
        "offsets.retention.minutes",
    ),
    "server/core/log/test_cleaner.py::test_if_the_offset_map_is_full_the_next_round_continues": (
        "log.cleaner.dedupe.buffer.size",
    ),
    "server/core/log/test_cleaner.py::test_a_tombstone_is_removed_after_its_retention": (
        "log.cleaner.delete.retention.ms",
    ),
    "server/core/log/test_cleanable.py::test_a_log_is_cleaned_when_records_are_dirty_for_too_long": (
        "log.cleaner.max.compaction.lag.ms",
        "log.cleaner.min.cleanable.ratio",
    ),
    "server/core/log/test_cleanable.py::test_young_records_are_not_cleanable": (
        "log.cleaner.min.compaction.lag.ms",
    ),
    "server/core/log/test_retention.py::test_a_compacted_topic_keeps_old_segments": ("log.cleanup.policy",),
    "server/core/log/test_flushing.py::test_flush_messages_requires_a_sync_after_this_number_of_records": (
        "log.flush.interval.messages",
    ),
    "server/core/log/test_read.py::test_a_lagging_reader_reads_one_header_for_each_plan": (
        "log.index.interval.bytes",
    ),
    "server/core/log/test_retention.py::test_a_segment_is_rolled_when_its_index_is_full": (
        "log.index.size.max.bytes",
    ),
    "server/core/log/test_append.py::"
    "test_a_timestamp_too_far_in_the_past_is_refused_after_a_valid_first_record": (
        "log.message.timestamp.before.max.ms",
    ),
    "server/core/log/test_append.py::test_with_log_append_time_the_log_sets_the_timestamps": (
        "log.message.timestamp.type",
    ),
    "server/core/log/test_loading.py::test_the_unused_part_of_a_preallocated_file_is_ignored": (
        "log.preallocate",
    ),
    "server/core/log/test_retention.py::test_the_oldest_segments_of_a_too_large_log_are_deleted": (
        "log.retention.bytes",
    ),
    "server/config/test_topic_defaults.py::test_hours_and_minutes_become_milliseconds": (
        "log.retention.hours",
        "log.retention.minutes",
        "log.roll.hours",
        "log.roll.jitter.hours",
    ),
    "server/core/log/test_retention.py::test_jitter_rolls_a_segment_earlier": ("log.roll.jitter.ms",),
    "server/core/log/test_retention.py::test_a_full_segment_is_rolled": (
        "internal.metadata.log.segment.bytes",
        "log.segment.bytes",
        "metadata.log.segment.bytes",
    ),
    "server/core/log/test_retention.py::test_a_segment_is_rolled_when_its_records_span_too_much_time": (
        "metadata.log.segment.ms",
    ),
    "server/core/log/test_retention.py::test_deleted_segments_can_be_read_until_their_delay_has_passed": (
        "internal.metadata.delete.delay.millis",
    ),
}

_LEADERS_THROTTLE = (
    "server/runtime/test_fetching.py::test_a_throttled_leader_delays_only_followers_out_of_sync"
)
_FOLLOWERS_THROTTLE = (
    "server/core/replication/test_fetch_session_handler.py::"
    "test_a_throttled_partition_is_not_fetched_while_its_rate_is_exceeded"
)
DYNAMIC_EFFECTS: Final[Effects] = {
    "system/e2e/operations/test_directory_moves.py::test_a_throttled_move_continues_after_a_restart": (
        "replica.alter.log.dirs.io.max.bytes.per.second",
    ),
    _LEADERS_THROTTLE: ("leader.replication.throttled.rate",),
    _FOLLOWERS_THROTTLE: ("follower.replication.throttled.rate",),
}
TOPIC_EFFECTS: Final[Effects] = {
    "system/e2e/requests/test_share_groups.py::test_rejected_records_go_to_a_dead_letter_queue": (
        "errors.deadletterqueue.group.enable",
    ),
    _LEADERS_THROTTLE: ("leader.replication.throttled.replicas",),
    _FOLLOWERS_THROTTLE: ("follower.replication.throttled.replicas",),
    "system/e2e/start/test_start_configs.py::test_altered_topic_configurations_apply_immediately": (
        "max.message.bytes",
    ),
    _DECOMPRESSED_LIMIT: ("max.decompressed.message.bytes",),
    "server/core/log/test_append.py::test_the_compression_type_of_the_topic_replaces_that_of_the_producer": (
        "compression.type",
    ),
    "protocol/records/test_compression.py::test_every_compression_level_of_kafka_works": (
        "compression.gzip.level",
        "compression.lz4.level",
        "compression.zstd.level",
    ),
    "server/core/log/test_append.py::test_timestamps_too_far_in_the_future_have_an_error_for_each_record": (
        "message.timestamp.after.max.ms",
    ),
    "server/core/log/test_append.py::"
    "test_a_timestamp_too_far_in_the_past_is_refused_after_a_valid_first_record": (
        "message.timestamp.before.max.ms",
    ),
    "server/core/log/test_append.py::test_with_log_append_time_the_log_sets_the_timestamps": (
        "message.timestamp.type",
    ),
    "server/core/log/test_cleanable.py::test_a_log_is_cleaned_when_records_are_dirty_for_too_long": (
        "max.compaction.lag.ms",
    ),
    "server/core/log/test_cleanable.py::test_the_log_with_the_largest_dirty_ratio_is_cleaned_first": (
        "min.cleanable.dirty.ratio",
    ),
    "server/core/log/test_cleanable.py::test_young_records_are_not_cleanable": ("min.compaction.lag.ms",),
    "server/core/log/test_cleaner.py::test_a_tombstone_is_removed_after_its_retention": (
        "delete.retention.ms",
    ),
    "server/core/log/test_config.py::test_the_internal_segment_size_has_priority": (
        "internal.segment.bytes",
    ),
    "server/core/log/test_flushing.py::test_flush_messages_requires_a_sync_after_this_number_of_records": (
        "flush.messages",
    ),
    "server/core/log/test_flushing.py::test_flush_ms_requires_a_sync_after_this_time": ("flush.ms",),
    "server/core/log/test_loading.py::test_the_unused_part_of_a_preallocated_file_is_ignored": (
        "preallocate",
    ),
    "server/core/log/test_read.py::test_a_lagging_reader_reads_one_header_for_each_plan": (
        "index.interval.bytes",
    ),
    "server/core/log/test_retention.py::test_a_compacted_topic_keeps_old_segments": ("cleanup.policy",),
    "server/core/log/test_retention.py::test_a_segment_is_rolled_when_its_index_is_full": (
        "segment.index.bytes",
    ),
    "server/core/log/test_retention.py::test_a_full_segment_is_rolled": ("segment.bytes",),
    "server/core/log/test_retention.py::test_the_oldest_segments_of_a_too_large_log_are_deleted": (
        "retention.bytes",
    ),
    "server/core/log/test_retention.py::test_a_segment_is_rolled_when_its_records_span_too_much_time": (
        "segment.ms",
    ),
    "server/core/log/test_retention.py::test_deleted_segments_can_be_read_until_their_delay_has_passed": (
        "file.delete.delay.ms",
    ),
    "server/core/log/test_retention.py::test_jitter_rolls_a_segment_earlier": ("segment.jitter.ms",),
    "server/core/log/test_retention.py::test_old_segments_are_deleted": ("retention.ms",),
    "server/core/controller/test_configs.py::"
    "test_a_changed_min_insync_replicas_clears_the_eligible_replicas": ("min.insync.replicas",),
    "server/core/controller/test_activation.py::"
    "test_partitions_without_a_leader_get_an_unclean_one_if_their_topic_allows_it": (
        "unclean.leader.election.enable",
    ),
}
GROUP_EFFECTS: Final[Effects] = {
    "system/e2e/requests/test_share_groups.py::test_rejected_records_go_to_a_dead_letter_queue": (
        "errors.deadletterqueue.copy.record.enable",
        "errors.deadletterqueue.topic.name",
    ),
    "server/core/shares/test_share_settings.py::test_a_group_can_have_other_settings": (
        "share.auto.offset.reset",
        "share.delivery.count.limit",
        "share.isolation.level",
        "share.partition.max.record.locks",
        "share.record.lock.duration.ms",
        "share.renew.acknowledge.enable",
    ),
    "server/core/groups/test_consumer_settings.py::test_a_group_overrides_the_settings_of_the_broker": (
        "consumer.assignment.interval.ms",
        "consumer.heartbeat.interval.ms",
        "consumer.session.timeout.ms",
        "share.assignment.interval.ms",
        "share.heartbeat.interval.ms",
        "share.session.timeout.ms",
    ),
    "server/core/groups/test_streams_groups.py::test_a_group_overrides_the_settings_of_the_broker": (
        "streams.acceptable.recovery.lag",
        "streams.heartbeat.interval.ms",
        "streams.task.offset.interval.ms",
    ),
    "server/core/groups/test_streams_groups.py::test_a_member_without_heartbeats_is_removed": (
        "streams.session.timeout.ms",
    ),
    "server/core/groups/test_streams_groups.py::test_tasks_are_assigned_once_per_interval": (
        "streams.assignment.interval.ms",
    ),
    "server/core/groups/test_streams_groups.py::test_copies_of_the_state_are_on_other_processes": (
        "streams.num.standby.replicas",
    ),
    "server/core/groups/test_warmup.py::test_only_some_tasks_warm_up_at_a_time": (
        "streams.num.warmup.replicas",
    ),
    "server/core/groups/test_streams_groups.py::test_without_an_initial_delay_tasks_are_assigned_at_once": (
        "streams.initial.rebalance.delay.ms",
    ),
}

AUTHORIZER_EFFECTS: Final[Effects] = {
    "server/node/security/test_authorization.py::test_a_super_user_may_do_everything": ("super.users",),
    "server/node/security/test_authorization.py::test_a_resource_without_acls_can_be_open_to_all": (
        "allow.everyone.if.no.acl.found",
    ),
}

OWN_EFFECTS: Final[Effects] = {
    "server/node/security/test_audit_log.py::test_each_change_is_written_with_before_and_after": (
        "ottla.audit.log.file",
    ),
    "system/e2e/failures/test_failover.py::"
    "test_without_detection_a_dead_broker_leads_until_its_session_times_out": (
        "ottla.dead.process.detection.enable",
    ),
    "server/node/monitoring/test_endpoint.py::test_a_running_node_is_healthy_and_ready": (
        "ottla.metrics.listener",
    ),
}
