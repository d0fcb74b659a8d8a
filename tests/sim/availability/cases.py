"""The table of availability cases."""

from functools import partial

from tests.sim.availability import damaged_replicas, full_disks, hanging_disks, lost_nodes, silent_brokers
from tests.sim.availability.case import Case

_SmallDisks = partial(Case, volume_bytes=full_disks.VOLUME_BYTES)
_Damage = partial(Case, settings=damaged_replicas.SETTINGS, acks1_losses_max=1)
_REBALANCING = {"leader.imbalance.check.interval.seconds": "10"}
_WITHOUT_FSYNC = {"log.flush.interval.messages": str(2**63 - 1)}
_ONE_LISTENER = {"inter.broker.listener.name": "CLIENTS"}
_TWO_DISKS = {"log.dirs": "/data,/second"}
_TIERED = {"ottla.remote.log.storage.url": "/store", "remote.log.manager.task.interval.ms": "5000"}
_BUSY_CLEANER = {"log.cleaner.backoff.ms": "1000", "log.cleaner.io.max.bytes.per.second": "100000"}
_ALL = 1_000

CASES = [
    Case(1, hanging_disks.a_leaders_disk_hangs, is_slow=False),
    Case(1, hanging_disks.a_leaders_disk_hangs, is_combined=True),
    Case(1, hanging_disks.no_leadership_returns_before_the_disk, settings=_REBALANCING),
    Case(1, hanging_disks.the_replicas_move_away_from_a_hanging_disk, is_slow=False),
    Case(2, hanging_disks.a_leaders_disk_hangs_while_a_follower_restarts),
    Case(3, lost_nodes.a_broker_is_cut_from_the_controllers, acks1_losses_max=2, is_slow=False),
    Case(
        3,
        lost_nodes.a_broker_is_cut_from_the_controllers,
        acks1_losses_max=2,
        settings=_ONE_LISTENER,
    ),
    Case(
        3, lost_nodes.a_broker_that_is_cut_from_the_controllers_is_stopped, acks1_losses_max=2, is_slow=False
    ),
    Case(4, hanging_disks.all_disks_hang, no_harm=True),
    Case(4, hanging_disks.the_disks_of_all_brokers_hang, no_harm=True, is_slow=False),
    Case(4, hanging_disks.all_brokers_need_2_to_14_s_for_each_fsync),
    Case(4, hanging_disks.the_disks_of_both_followers_hang, no_harm=True),
    Case(5, lost_nodes.both_followers_lose_power, no_harm=True),
    Case(5, lost_nodes.both_followers_and_the_active_controller_lose_power, no_harm=True),
    Case(6, lost_nodes.the_quorum_is_lost, no_harm=True),
    Case(6, lost_nodes.the_quorum_is_lost, no_harm=True, is_combined=True, is_slow=False),
    Case(6, lost_nodes.all_brokers_are_cut_from_the_controllers, no_harm=True),
    Case(6, lost_nodes.a_broker_is_stopped_while_the_quorum_is_lost, no_harm=True, acks1_losses_max=1),
    Case(6, lost_nodes.all_nodes_restart_in_turn, no_harm=True, acks1_losses_max=1),
    Case(6, lost_nodes.a_leader_freezes_for_6_s, no_harm=True),
    Case(7, lost_nodes.no_other_broker_reaches_a_leader, no_harm=True),
    Case(
        7, lost_nodes.no_other_broker_reaches_a_leader, no_harm=True, is_combined=True, acks1_losses_max=_ALL
    ),
    Case(8, hanging_disks.a_leaders_disk_is_slow, no_harm=True),
    Case(8, hanging_disks.a_disk_hangs_that_only_follows, no_harm=True),
    Case(8, hanging_disks.a_disk_hangs_without_fsync, no_harm=True, settings=_WITHOUT_FSYNC),
    Case(8, hanging_disks.the_network_between_the_brokers_is_overloaded, no_harm=True),
    Case(8, hanging_disks.a_disk_hangs_beside_a_working_one, no_harm=True, settings=_TWO_DISKS),
    Case(8, hanging_disks.a_move_is_throttled, no_harm=True),
    _SmallDisks(9, full_disks.equal_disks_fill, is_slow=False),
    _SmallDisks(9, full_disks.all_nodes_restart_with_full_disks, is_combined=True),
    _SmallDisks(10, full_disks.the_disks_of_the_followers_fill_first),
    _SmallDisks(10, full_disks.three_disks_fill_one_after_the_other),
    _SmallDisks(10, full_disks.two_disks_fill_one_after_the_other),
    _SmallDisks(10, full_disks.a_second_disk_fills_while_a_node_is_stopped, is_combined=True),
    _SmallDisks(11, full_disks.only_one_disk_fills, no_harm=True),
    _SmallDisks(11, full_disks.only_one_disk_fills_after_an_empty_broker_has_left, no_harm=True),
    _SmallDisks(12, full_disks.other_files_fill_96_percent_of_80_gib, no_harm=True, is_slow=False),
    Case(12, full_disks.all_file_systems_report_a_size_of_0, no_harm=True, is_slow=False),
    _SmallDisks(13, full_disks.transactions_end_and_groups_commit_with_full_disks),
    _SmallDisks(13, full_disks.a_refusal_ends_between_the_first_batches_of_a_producer, is_slow=False),
    _SmallDisks(13, full_disks.handlers_wait_for_full_disks_beyond_their_timeouts),
    _SmallDisks(13, full_disks.a_topic_is_deleted_from_full_disks),
    _SmallDisks(13, full_disks.records_are_deleted_from_full_disks),
    _SmallDisks(13, full_disks.compaction_would_need_more_room_than_full_disks_have),
    _SmallDisks(13, full_disks.compaction_makes_room_on_full_disks),
    Case(13, full_disks.compaction_copies_a_full_segment_within_the_reserve, volume_bytes=40_000_000),
    Case(13, full_disks.a_producer_needs_the_room_that_compaction_could_use, settings=_BUSY_CLEANER),
    _SmallDisks(13, full_disks.tiering_makes_room_on_full_disks, settings=_TIERED),
    _SmallDisks(14, full_disks.other_files_fill_a_disk_at_once, no_harm=True),
    # Damaged replicas
    _Damage(17, damaged_replicas.a_bit_flips_in_the_last_leader),
    _Damage(17, damaged_replicas.all_nodes_crash_again_before_the_election, is_slow=False),
    _Damage(17, damaged_replicas.all_nodes_crash_again_before_the_election, release="3.9"),
    _Damage(17, damaged_replicas.all_brokers_restart_in_turn_before_the_election),
    _Damage(17, damaged_replicas.the_directory_of_the_last_leader_is_removed),
    _Damage(18, damaged_replicas.a_bit_flips_in_a_follower, no_harm=True),
    _Damage(18, damaged_replicas.a_bit_flips_in_a_leader_that_crashes_alone, no_harm=True),
    _Damage(18, damaged_replicas.a_bit_flips_in_the_only_replica, no_harm=True, loses="single-0"),
    _Damage(18, damaged_replicas.a_bit_flips_in_all_replicas, loses="triple-0"),
    _Damage(18, damaged_replicas.the_intact_replicas_are_gone_for_good, loses="triple-0"),
    _Damage(18, damaged_replicas.an_empty_replica_is_the_last_to_be_withheld, loses="double-0"),
    _Damage(18, damaged_replicas.an_operator_removes_a_damaged_replica, no_harm=True),
    _Damage(19, damaged_replicas.a_write_is_torn_above_the_recovery_point, no_harm=True),
    _Damage(19, damaged_replicas.the_checkpoint_is_missing, no_harm=True),
    _Damage(19, damaged_replicas.the_checkpoint_is_too_high),
    _Damage(
        19, damaged_replicas.a_bit_flips_before_the_metadata_has_directories, release="3.6", loses="triple-0"
    ),
    _Damage(19, damaged_replicas.a_topic_is_created_again_just_before_the_crash, loses="double-0"),
    # Silent brokers
    Case(20, lost_nodes.a_leader_loses_power, acks1_losses_max=1, is_slow=False),
    Case(20, lost_nodes.a_leader_loses_power, acks1_losses_max=1, is_combined=True),
    Case(20, silent_brokers.the_coordinator_of_an_open_transaction_loses_power, acks1_losses_max=1),
    Case(20, silent_brokers.a_leader_loses_power_before_it_gets_a_marker, acks1_losses_max=1),
    Case(20, silent_brokers.the_bootstrap_server_of_an_idle_client_loses_power, acks1_losses_max=1),
    Case(20, silent_brokers.clients_start_while_their_first_broker_has_no_power, acks1_losses_max=1),
    Case(20, silent_brokers.a_broker_loses_power_while_groups_are_listed, acks1_losses_max=1),
    Case(20, silent_brokers.the_leader_of_a_producer_with_acks_0_loses_power, acks1_losses_max=1),
    Case(21, silent_brokers.a_fetch_takes_long, is_slow=False),
    Case(21, silent_brokers.a_join_takes_long, settings={"group.initial.rebalance.delay.ms": "10000"}),
    Case(21, silent_brokers.a_quota_delays_a_producer),
    Case(21, silent_brokers.a_quota_delays_acks_0_beyond_the_request_timeout),
    Case(21, silent_brokers.a_broker_is_slow),
    Case(21, silent_brokers.a_broker_is_slow_while_another_stops),
    Case(21, silent_brokers.the_only_broker_is_slow),
]
