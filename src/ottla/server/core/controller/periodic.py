"""Tasks that the active controller runs periodically."""

from typing import Final, NamedTuple

from ottla.protocol.wire.messages.no_op_record import NoOpRecord
from ottla.protocol.wire.messages.remove_delegation_token_record import RemoveDelegationTokenRecord
from ottla.server.core.controller.context import ControllerContext
from ottla.server.core.controller.leadership.leadership import partition_change_builder
from ottla.server.core.controller.leadership.partition_change import Election
from ottla.server.core.controller.leadership.partition_search import (
    has_no_leader,
    lacks_preferred_leader,
    partitions_where,
)
from ottla.server.core.controller.topic_configs import unclean_election_enabled
from ottla.server.core.metadata.record import MetadataRecord
from ottla.server.core.state_machine.decision import Event

RECORDS_PER_PASS_MAX: Final = 1_000
_NEXT_PASS_MS: Final = 10


class WriteNoOp(NamedTuple):
    """Append a record to an idle log, so that brokers and other controllers notice a lost connection."""

    def decide(self, context: ControllerContext) -> None:
        context.write(MetadataRecord(NoOpRecord(), 0))
        _repeat(context, self, context.config.max_idle_interval_ms)


class BalanceLeaders(NamedTuple):
    """Move leadership back to the preferred replicas (auto.leader.rebalance.enable)."""

    def decide(self, context: ControllerContext) -> None:
        records: list[MetadataRecord] = []
        for key in partitions_where(context.image, lacks_preferred_leader):
            if len(records) == RECORDS_PER_PASS_MAX:
                break

            topic = context.image.topics.topics[key.topic_id]
            change = partition_change_builder(context, topic, key.partition_id)
            change.election = Election.PREFERRED
            record = change.build()
            if record is not None:
                records.append(record)

        context.write(*records)
        _repeat_after_pass(context, self, context.config.leader_imbalance_check_interval_ms)


class ElectUncleanLeaders(NamedTuple):
    """Elect leaders for leaderless partitions whose topics allow unclean leader election."""

    def decide(self, context: ControllerContext) -> None:
        records: list[MetadataRecord] = []
        for key in partitions_where(context.image, has_no_leader):
            topic = context.image.topics.topics[key.topic_id]
            if len(records) == RECORDS_PER_PASS_MAX:
                break

            awaits_first_leader = topic.partitions[key.partition_id].awaits_first_leader
            if unclean_election_enabled(context, topic.name) and not awaits_first_leader:
                change = partition_change_builder(context, topic, key.partition_id)
                change.election = Election.UNCLEAN
                record = change.build()
                if record is not None:
                    records.append(record)

        context.write(*records)
        _repeat_after_pass(context, self, context.config.unclean_leader_election_interval_ms)


class RemoveExpiredTokens(NamedTuple):
    """Remove delegation tokens that were not renewed in time."""

    def decide(self, context: ControllerContext) -> None:
        for token_id, token in context.image.delegation_tokens.sorted_items():
            if len(context.records) == RECORDS_PER_PASS_MAX:
                break
            if min(token.expiry_ms, token.max_ms) < context.now.wall_ms:
                context.log(f"Delegation token expired for token: {token_id} for owner: {token.owner}")
                context.write(MetadataRecord(RemoveDelegationTokenRecord(token_id=token_id), 0))

        _repeat_after_pass(context, self, context.config.delegation_token_expiry_check_interval_ms)


def start_periodic_timers(context: ControllerContext) -> None:
    """Schedule the first run of each periodic task when this controller becomes active."""
    config = context.config
    _repeat(context, ElectUncleanLeaders(), config.unclean_leader_election_interval_ms)
    if config.max_idle_interval_ms > 0:
        _repeat(context, WriteNoOp(), config.max_idle_interval_ms)
    if config.auto_leader_rebalance_enable:
        _repeat(context, BalanceLeaders(), config.leader_imbalance_check_interval_ms)
    if config.token_secret is not None:
        _repeat(context, RemoveExpiredTokens(), config.delegation_token_expiry_check_interval_ms)


def _repeat_after_pass(context: ControllerContext, event: Event[ControllerContext], interval_ms: int) -> None:
    """Schedule `event` after the interval, or almost immediately if this pass reached its size limit."""
    _repeat(context, event, _NEXT_PASS_MS if len(context.records) == RECORDS_PER_PASS_MAX else interval_ms)


def _repeat(context: ControllerContext, event: Event[ControllerContext], delay_ms: int) -> None:
    context.set_timer(type(event).__name__, delay_ms, event)
