"""A week without records, shortened for the simulator."""

from typing import Final

SHORT_EXPIRY: Final = {
    "offsets.retention.minutes": "1",
    "offsets.retention.check.interval.ms": "2000",
    "transactional.id.expiration.ms": "60000",
    "transaction.remove.expired.transaction.cleanup.interval.ms": "2000",
    "producer.id.expiration.ms": "20000",
    "producer.id.expiration.check.interval.ms": "2000",
    "connections.max.idle.ms": "50000",
}
"""Broker settings with which all state of an idle client expires within `WEEK_S`."""
WEEK_S: Final = 70
DEPLOY_S: Final = 5
"""For this time a group has no member. The brokers look for expired offsets meanwhile."""
EAGER_CLEANING: Final = {
    "log.initial.task.delay.ms": "0",
    "log.retention.check.interval.ms": "1000",
    "log.cleaner.backoff.ms": "1000",
    "log.cleaner.dedupe.buffer.size": "1048577",
    "log.cleaner.min.cleanable.ratio": "0.01",
    "log.roll.ms": "3600000",
    "log.retention.ms": "-1",
    "offsets.retention.minutes": "1000000",
}
"""Broker settings that expire and compact changelogs soon after `SimWorld.skipped_s` has grown.

Offsets and input records are kept.
"""
