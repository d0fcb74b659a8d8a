"""Builds a connector's Kafka client settings from defaults, worker settings and overrides.

Overrides arrive through the REST API, so they are restricted. They may only refer to files in
`allowed.paths`, and a connector that changes a client's address or security settings doesn't inherit the
worker's credentials for that client.
"""

from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path
from typing import Any, Final, TypeVar
from urllib.parse import unquote, urlsplit

from ottla.client.configuring.properties import client_properties
from ottla.client.consumer import Consumer
from ottla.client.producer import Producer
from ottla.config.config_exception import ConfigException
from ottla.config.providers import PROVIDERS, resolve_variables
from ottla.config.settings import with_prefix
from ottla.connect.config.connector_config import Configured
from ottla.connect.config.worker_config import WorkerConfig
from ottla.connect.core.task_spec import TaskId
from ottla.net.sasl.jaas import parse_jaas

Client = TypeVar("Client")
CLIENTS: Final = ("producer", "consumer", "admin")
_FOREVER_MS: Final = str(2**31 - 1)
_PRINCIPAL_KEYS: Final = ("security.protocol", "sasl.jaas.config", "sasl.mechanism")
_CONNECTION: Final = ("bootstrap.servers", "security.protocol", "sasl.", "ssl.")
"""Prefixes of the settings that decide where credentials are sent."""
_CREDENTIALS: Final = ("sasl.", "ssl.key")
_NO_CREDENTIALS: Final = ("sasl.mechanism", "sasl.kerberos.service.name")
_FILES: Final = (".location", ".file", ".keytab", ".cache")
"""Suffixes of the settings whose value is a file path."""
_OWN_LOGINS: Final = ("sasl.jaas.config", "sasl.username", "sasl.oauth.token")


def admin_settings(configured: Configured, worker: WorkerConfig) -> dict[str, Any]:
    """Return the arguments for a connector's `Admin` client. Raises ConfigException."""
    defaults = {
        **client_properties(worker.properties),
        "client.id": f"connector-adminclient-{configured.config.name}",
    }
    return {"properties": _properties("admin", defaults, configured.properties, worker)}


def producer_settings(
    configured: Configured, worker: WorkerConfig, client_id: str, defaults: Mapping[str, str] | None = None
) -> dict[str, Any]:
    """Return the arguments for a `Producer` that waits for brokers indefinitely. Raises ConfigException."""
    no_timeouts = dict.fromkeys(
        ("max.block.ms", "delivery.timeout.ms", "default.api.timeout.ms"), _FOREVER_MS
    )
    base = {**no_timeouts, "client.id": client_id, **(defaults or {})}
    properties = _properties("producer", base, configured.properties, worker)
    # Only the worker may choose the transactional id, because the worker needs that id to fence the task.
    properties.pop("transactional.id", None)
    return {"properties": properties}


def consumer_settings(configured: Configured, worker: WorkerConfig, client_id: str = "") -> dict[str, Any]:
    """Return the arguments for a sink's `Consumer`. Raises ConfigException."""
    defaults = {"group.id": f"connect-{configured.config.name}", "client.id": client_id}
    properties = _properties("consumer", defaults, configured.properties, worker)
    # Auto-commit could commit records that the sink has not flushed.
    return {"properties": properties | {"enable.auto.commit": "false"}}


def consumer_group(configured: Configured, worker: WorkerConfig) -> str:
    """Return the consumer group that holds a sink's offsets. Raises ConfigException."""
    group: str = consumer_settings(configured, worker)["properties"]["group.id"].strip()
    return group


def transactional_id(group: str, task: TaskId) -> str:
    """Return an exactly-once task's transactional id, which the leader uses to fence it."""
    return f"{group}-{task}"


def check_settings(client: str, create: Callable[..., Client], settings: Mapping[str, Any]) -> Client:
    """Validate settings by creating a client, and return the client without starting it.

    Raises ConfigException.
    """
    try:
        return create(**settings)
    except (TypeError, ValueError, OSError) as error:
        raise ConfigException(
            f"The {client}.* or {client}.override.* settings are invalid: {error}"
        ) from None


def check_worker_settings(worker: WorkerConfig) -> None:
    """Raise ConfigException if a client setting such as `producer.acks` is invalid.

    Connection settings are not checked, because a connector may supply the missing parts, such as
    credentials.
    """
    clients: dict[str, Callable[..., object]] = {"producer": Producer, "consumer": partial(Consumer, ())}
    for client, create in clients.items():
        defaults = {"group.id": "connect"} if client == "consumer" else {}
        given = _properties(client, defaults, {}, worker)
        properties = {key: text for key, text in given.items() if not is_connection_key(key)}
        properties.pop("transactional.id", None)
        try:
            create(bootstrap_servers=worker.bootstrap_servers, properties=properties)
        except (ConfigException, TypeError, ValueError, OSError) as error:
            raise ConfigException(f"The settings {client}.* are invalid: {error}") from None


def override_errors(properties: Mapping[str, str], worker: WorkerConfig) -> dict[str, str]:
    """Return an error for each override, such as `producer.override.acks`, that the worker forbids."""
    errors = {}
    for client in CLIENTS:
        for key, text in with_prefix(properties, f"{client}.override.").items():
            if reason := _refusal(_with_dots(key), text, worker):
                errors[f"{client}.override.{key}"] = reason
    return errors


def is_connection_key(key: str) -> bool:
    """Return whether a client setting decides where credentials are sent."""
    return _with_dots(key).startswith(_CONNECTION)


def _properties(
    client: str, defaults: Mapping[str, str], connector: Mapping[str, str], worker: WorkerConfig
) -> dict[str, str]:
    for key, reason in override_errors(connector, worker).items():
        raise ConfigException(f"{key}: {reason}")

    given = {"bootstrap.servers": ",".join(worker.bootstrap_servers), **defaults}
    given |= with_prefix(worker.properties, f"{client}.")
    # Drop the config providers, so that the client can't resolve variables in the overrides.
    inherited = {
        _with_dots(key): text
        for key, text in resolve_variables(given).items()
        if not key.startswith(PROVIDERS)
    }
    inherited = client_properties(inherited)  # the worker warned about the other settings at startup

    own = {_with_dots(key): text for key, text in with_prefix(connector, f"{client}.override.").items()}
    if not any(key.startswith(_CONNECTION) and text != inherited.get(key) for key, text in own.items()):
        return inherited | own

    # The connector has changed the connection, so withhold the worker's credentials.
    harmless = {
        key: text
        for key, text in inherited.items()
        if key in _NO_CREDENTIALS or not key.startswith(_CREDENTIALS)
    }
    _check_own_login(client, harmless | own)
    return harmless | own


def _check_own_login(client: str, properties: Mapping[str, str]) -> None:
    """Reject settings that would make a client use the worker's JAAS file or Kerberos ticket."""
    if "SASL" not in properties.get("security.protocol", "").upper():
        return

    has_login = any(properties.get(key, "").strip() for key in _OWN_LOGINS)
    if has_login and properties.get("sasl.mechanism", "GSSAPI").strip().upper() == "GSSAPI":
        options = _jaas_options(properties.get("sasl.jaas.config", ""))
        ignores_jaas = "sasl.username" in properties or "sasl.oauth.token" in properties
        has_login = bool(options.get("keyTab")) and not ignores_jaas

    if not has_login:
        raise ConfigException(
            f"The connector overrides its {client}'s address or security settings, so it can't use the "
            f"worker's credentials. Set {client}.override.sasl.jaas.config (with a keyTab for Kerberos)."
        )


def _refusal(key: str, text: str, worker: WorkerConfig) -> str | None:
    policy = worker.override_policy
    allowed = {"None": (), "Principal": _PRINCIPAL_KEYS, "Allowlist": worker.override_allowlist}
    if policy in allowed and key not in allowed[policy]:
        return (
            f"The '{policy}' policy does not allow '{key}' to be overridden in the connector configuration."
        )

    if key.startswith(PROVIDERS):
        return f"A connector can't define {PROVIDERS}. Define them in the worker."

    try:
        paths = _paths(key, text.strip())
        # Require absolute paths, since Kerberos would treat a relative-looking `FILE:/etc/key` as absolute.
        if not all(Path(path).is_absolute() and worker.allows(Path(path)) for path in paths if path):
            return "The worker does not allow this file. Specify an absolute path within allowed.paths."
    except (ConfigException, ValueError):  # the error message might quote a password
        return "The value is invalid."
    return None


def _paths(key: str, text: str) -> list[str]:
    """Return the files that a client would read because of this setting."""
    if key == "sasl.jaas.config":
        options = _jaas_options(text)
        return [value for name, value in options.items() if name.endswith(("keyTab", "ticketCache", *_FILES))]
    if key.endswith(".url") and (url := urlsplit(text)).scheme not in ("http", "https"):
        return [url.path or "/", unquote(url.path)]
    return [text] if key.endswith(_FILES) else []


def _jaas_options(text: str) -> Mapping[str, str]:
    return parse_jaas(text).options if text.strip() else {}


def _with_dots(key: str) -> str:
    return key.replace("_", ".")  # the client accepts both spellings
