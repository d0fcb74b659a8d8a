"""The first command that a newly elected controller runs (`ActivationRecordsGenerator`)."""

from collections.abc import Sequence
from typing import NamedTuple

from ottla.protocol.wire.messages.abort_transaction_record import AbortTransactionRecord
from ottla.protocol.wire.messages.begin_transaction_record import BeginTransactionRecord
from ottla.protocol.wire.messages.end_transaction_record import EndTransactionRecord
from ottla.protocol.wire.messages.feature_level_record import FeatureLevelRecord
from ottla.server.core.controller.brokers.failover import resume_failover
from ottla.server.core.controller.brokers.heartbeats import start_session_timer
from ottla.server.core.controller.context import ControllerContext
from ottla.server.core.controller.eligible_replicas import uniform_min_isr_records
from ottla.server.core.controller.periodic import start_periodic_timers
from ottla.server.core.controller.sessions import BrokerSession, SoftState
from ottla.server.core.metadata import metadata_version
from ottla.server.core.metadata.features import ELR_VERSION
from ottla.server.core.metadata.record import MetadataRecord


class Activate(NamedTuple):
    """Take over as the active controller, after winning the election and replaying earlier epochs."""

    bootstrap: Sequence[MetadataRecord]
    """The records from bootstrap.checkpoint that initialize an empty log, starting with metadata.version."""

    def decide(self, context: ControllerContext) -> None:
        """Bootstrap the log if it is empty, and start a new session for every unfenced broker.

        Sessions aren't stored in the log, so they have to be recreated. The broker that runs in this process
        doesn't get a session, so that a session for its previous incarnation can't delay its new
        registration.
        """
        transaction = context.state.transaction
        # An unfinished transaction is about to be aborted, so ignore its changes.
        image = context.image if transaction is None else transaction.before.image
        if image.features.metadata_version is None:
            records = self._bootstrap_records(context)
        else:
            records = _abort_open_transaction(context)
        context.write(*records)

        context.soft = SoftState()
        start_periodic_timers(context)
        resume_failover(context)

        for broker in image.brokers.alive():
            if broker.id == context.config.node_id:
                continue
            session = BrokerSession(broker.epoch, context.now.mono_ms)
            context.soft = context.soft.with_session(broker.id, session)
            start_session_timer(context, broker)

    def _bootstrap_records(self, context: ControllerContext) -> list[MetadataRecord]:
        levels = {
            record.name: record.feature_level
            for record, _ in self.bootstrap
            if isinstance(record, FeatureLevelRecord)
        }
        assert metadata_version.FEATURE in levels, "bootstrap records have a metadata.version"

        records = list(self.bootstrap)
        if levels.get(ELR_VERSION, 0) > 0:
            records += uniform_min_isr_records(context)

        if levels[metadata_version.FEATURE] < metadata_version.TRANSACTIONS:
            assert context.state.transaction is None, "this metadata.version has no transactions"
            return records
        begin = MetadataRecord(BeginTransactionRecord(name="Bootstrap records"), 0)
        return [*_abort_open_transaction(context), begin, *records, MetadataRecord(EndTransactionRecord(), 0)]


def _abort_open_transaction(context: ControllerContext) -> list[MetadataRecord]:
    """Abort a transaction that the previous active controller did not finish."""
    if context.state.transaction is None:
        return []
    return [MetadataRecord(AbortTransactionRecord(reason="Controller failover"), 0)]
