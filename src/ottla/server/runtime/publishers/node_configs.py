"""Applies a node's dynamic configuration, whether it is a broker or a controller."""

import logging
from collections.abc import Mapping

from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.server.config.broker_configs import BrokerConfigs
from ottla.server.config.definitions import BROKER, Definitions
from ottla.server.core.metadata.configs import ALL_BROKERS
from ottla.server.core.metadata.delta import MetadataDelta

_log = logging.getLogger("kafka.server.metadata.DynamicConfigPublisher")


def update_node_configs(node_id: int, configs: BrokerConfigs, delta: MetadataDelta) -> None:
    """Apply changes to the cluster-wide defaults and to the node's own configuration."""
    own = ConfigResource(ConfigResourceType.BROKER, str(node_id))
    for resource, _, overrides in delta.configs():
        if resource not in (ALL_BROKERS, own):
            continue
        altered = {} if overrides is None else dict(overrides.sorted_items())
        log_altered(f"node {node_id}" if resource == own else "cluster", BROKER, altered)
        update = configs.update_broker if resource == own else configs.update_default
        for reason in update(altered):
            _log.error("%s", reason)


def log_altered(target: str, definitions: Definitions, altered: Mapping[str, str]) -> None:
    """Log a configuration change, hiding any values that are or might be secret."""
    shown = [
        f"{name} -> {value if _is_public(name, definitions) else '[hidden]'}"
        for name, value in altered.items()
    ]
    _log.info("Updating %s with new configuration : %s", target, ",".join(shown))


def _is_public(name: str, definitions: Definitions) -> bool:
    key = definitions.get(name)
    return key is not None and not key.is_sensitive
