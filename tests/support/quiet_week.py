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
