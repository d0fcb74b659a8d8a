"""Builds the records that update a broker's registration."""

from collections.abc import Sequence

from ottla.protocol.wire.messages.broker_registration_change_record import BrokerRegistrationChangeRecord
from ottla.server.core.metadata.brokers import BrokerRegistration
from ottla.server.core.metadata.metadata_version import registration_change_version
from ottla.server.core.metadata.record import MetadataRecord


def registration_change(
    broker: BrokerRegistration,
    *,
    fenced: bool | None = None,
    in_controlled_shutdown: bool = False,
    log_dirs: Sequence[bytes] = (),
    cordoned_log_dirs: Sequence[bytes] | None = None,
) -> MetadataRecord:
    """Return a record that changes a registration.

    Passing None leaves a field unchanged. A controlled shutdown can't be cleared this way; that takes a new
    registration.
    """
    fencing_change = 0
    if fenced is not None:
        fencing_change = 1 if fenced else -1

    change = BrokerRegistrationChangeRecord(
        broker_id=broker.id,
        broker_epoch=broker.epoch,
        fenced=fencing_change,
        in_controlled_shutdown=int(in_controlled_shutdown),
        log_dirs=list(log_dirs),
        cordoned_log_dirs=None if cordoned_log_dirs is None else list(cordoned_log_dirs),
    )
    return MetadataRecord(change, registration_change_version(change))
