"""Disable features on a running node."""

from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.update_features_request import FeatureUpdateKey, UpdateFeaturesRequest
from ottla.server.core.metadata.features import SHARE_VERSION, STREAMS_VERSION
from tests.support.waiting import wait_until
from tests.system.differential.recorder import Connection

_DOWNGRADE = 2


def disable_new_groups(port: int) -> None:
    """Disable share groups and streams groups in the cluster of the node at this port."""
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
