"""Rejects settings that Ottla doesn't support yet, and warns about the ones it ignores."""

import logging

from ottla.config.config_exception import ConfigException
from ottla.ottla_command import ottla_command
from ottla.server.config.authorizer_keys import STANDARD_AUTHORIZER, super_users
from ottla.server.config.support_checks import check_supported, ignored_keys
from ottla.server.core.replication.config import RACK_AWARE
from ottla.server.node.configuration.node_config import NodeConfig

_log = logging.getLogger("kafka.server.KafkaConfig")


def check_node_supported(config: NodeConfig) -> None:
    """Raise ConfigException if Ottla does not support the configuration."""
    check_supported(config.values.given)

    selector = config.values.optional_text("replica.selector.class")
    if selector not in (None, RACK_AWARE):
        raise ConfigException(
            f"replica.selector.class can't be {selector}: Java classes can't be loaded. "
            f"{RACK_AWARE} is available."
        )

    authorizer = config.values.text("authorizer.class.name")
    if authorizer not in ("", STANDARD_AUTHORIZER):
        raise ConfigException(
            f"authorizer.class.name can't be {authorizer}: Java classes can't be loaded. "
            f"{STANDARD_AUTHORIZER} is available."
        )
    if authorizer:
        super_users(config.values.given)

    for listener in config.advertised:
        if listener.port == 0:
            raise ConfigException(
                f"Listener {listener.name} has port 0, so clients can't find it. Set one in listeners, or "
                "run " + ottla_command("start", "--port", "0")
            )


def warn_about_ignored(config: NodeConfig) -> None:
    """Log the settings that have no effect."""
    for names, reason in ignored_keys(config.values.given):
        _log.warning("Ignored %s: %s.", ", ".join(names), reason)
