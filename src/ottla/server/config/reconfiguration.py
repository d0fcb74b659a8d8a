"""Validates configuration changes on a running broker (Kafka's `validateReconfiguration`)."""

from ottla.config.config_exception import ConfigException, invalid
from ottla.server.config.broker_checks import log_dirs, log_retention_ms
from ottla.server.config.broker_values import BrokerValues
from ottla.server.config.listeners import read_listeners

_POOLS = (
    "num.io.threads",
    "num.replica.fetchers",
    "num.recovery.threads.per.data.dir",
    "background.threads",
    "remote.log.reader.threads",
    "remote.log.manager.copier.thread.pool.size",
    "remote.log.manager.expiration.thread.pool.size",
    "remote.log.manager.follower.thread.pool.size",
)
_CHANGEABLE = (
    "ssl.keystore.",
    "ssl.truststore.",
    "ssl.key.password",
    "max.connections",
    "max.connection.creation.rate",
    "num.network.threads",
)
"""Listener settings that can be changed while the listener is open."""


def check_change(old: BrokerValues, new: BrokerValues) -> None:
    """Raise ConfigException unless a running broker can switch from `old` to `new`.

    As in Kafka, the message quotes an inner ConfigException that explains the reason.
    """
    try:
        _check_connections(old, new)
        _check_pools(old, new)
        _check_cleaner_threads(old, new)
        _check_local_retention(new)
        _check_cordoned(new)
        _check_listeners(old, new)
    except ConfigException as reason:
        raise invalid(
            "Invalid dynamic configuration", f"org.apache.kafka.common.config.ConfigException: {reason}"
        ) from None


def _check_listeners(old: BrokerValues, new: BrokerValues) -> None:
    """Check that only the listener settings in `_CHANGEABLE`, such as certificates, are changing.

    Any other change to a listener requires a restart.
    """
    for listener in read_listeners(new).names:
        prefix = f"listener.name.{listener.lower()}."
        before, after = (_fixed_keys(values, prefix) for values in (old, new))
        if before != after:
            raise ConfigException(
                f"Configs cannot be updated dynamically for existing listener ListenerName({listener}), "
                "restart broker or create a new listener for update"
            )


def _fixed_keys(values: BrokerValues, prefix: str) -> dict[str, str]:
    own = {
        name.removeprefix(prefix): value for name, value in values.given.items() if name.startswith(prefix)
    }
    return {name: value for name, value in own.items() if not name.startswith(_CHANGEABLE)}


def _check_connections(old: BrokerValues, new: BrokerValues) -> None:
    _check_pool("num.network.threads", old, new)
    for name in ("max.connections", "max.connection.creation.rate"):
        if new.number(name) <= 0:
            raise ConfigException(f"Invalid {name} {new.number(name)}")


def _check_pools(old: BrokerValues, new: BrokerValues) -> None:
    for name in _POOLS:
        _check_pool(name, old, new)


def _check_pool(name: str, old: BrokerValues, new: BrokerValues) -> None:
    before = old.number(name)
    after = new.number(name)
    text = f"Dynamic thread count update validation failed for {name}={after}, value should "
    if after == before:
        return

    if after <= 0:
        raise ConfigException(text + "be at least 1")
    if after < before // 2:
        raise ConfigException(text + f"be at least half the current value {before}")
    if after > before * 2:
        raise ConfigException(text + f"not be greater than double the current value {before}")


def _check_cleaner_threads(old: BrokerValues, new: BrokerValues) -> None:
    before = old.number("log.cleaner.threads")
    after = new.number("log.cleaner.threads")

    if after < before // 2:
        raise ConfigException(
            f"Log cleaner threads cannot be reduced to less than half the current value {before}"
        )
    if after > before * 2:
        raise ConfigException(
            f"Log cleaner threads cannot be increased to more than double the current value {before}"
        )


def _check_local_retention(values: BrokerValues) -> None:
    """Check that local retention doesn't exceed total retention."""
    _check_local("log.local.retention.ms", values, "log.retention.ms", log_retention_ms(values))
    total_bytes = values.number("log.retention.bytes")
    _check_local("log.local.retention.bytes", values, "log.retention.bytes", total_bytes)


def _check_local(name: str, values: BrokerValues, total_name: str, total: int) -> None:
    local = values.number(name)
    if total < 0 or local == -2:
        return

    if local == -1:
        raise invalid(name, local, f"Value must not be -1 as {total_name} value is set as {total}.")
    if local > total:
        raise invalid(name, local, f"Value must not be more than {total_name} property value: {total}")


def _check_cordoned(values: BrokerValues) -> None:
    name = "cordoned.log.dirs"
    cordoned = values.words("cordoned.log.dirs")
    for directory in cordoned:
        if directory != "*" and directory not in log_dirs(values):
            raise invalid(
                name,
                cordoned,
                f"Invalid entry in {name}: {directory}. All cordoned log dirs must be entries of log.dirs or "
                "log.dir.",
            )
