"""Enables and disables features of a running node.

A new directory of `ottla start` has `share.version` and `streams.version`, so that versions of Kafka before
4.2 can't open it.
"""

from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.update_features_request import FeatureUpdateKey, UpdateFeaturesRequest
from ottla.server.core.metadata.features import SHARE_VERSION, STREAMS_VERSION
from tests.support.waiting import wait_until
from tests.system.differential.recorder import Connection

_UPGRADE, _DOWNGRADE = 1, 2


def enable_share_groups(port: int, level: int = 1) -> None:
    """Finalize `share.version` on the node at this port, as soon as all controllers have registered.

    Level 2 adds dead-letter queues.
    """
    _update(port, FeatureUpdateKey(feature=SHARE_VERSION, max_version_level=level, upgrade_type=_UPGRADE))


def enable_streams_groups(port: int) -> None:
    """Finalize `streams.version` 1 on the node at this port."""
    _update(port, FeatureUpdateKey(feature=STREAMS_VERSION, max_version_level=1, upgrade_type=_UPGRADE))


def disable_new_groups(port: int) -> None:
    """Let brokers of Kafka 4.0 and 4.1 join the cluster of the node at this port."""
    for feature in (SHARE_VERSION, STREAMS_VERSION):
        _update(port, FeatureUpdateKey(feature=feature, max_version_level=0, upgrade_type=_DOWNGRADE))


def _update(port: int, update: FeatureUpdateKey) -> None:
    request = UpdateFeaturesRequest(timeout_ms=10_000, feature_updates=[update])
    connection = Connection(port)

    def is_done() -> bool:
        connection.send("update_features", 1, request)
        return bool(connection.receive("update_features", 1).error_code == ErrorCode.NONE)

    wait_until(is_done)
    connection.close()
