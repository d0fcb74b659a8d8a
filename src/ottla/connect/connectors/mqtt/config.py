"""Settings shared by the MQTT source and sink. The names match Confluent's connectors."""

from pathlib import Path
from typing import Final, Literal, NamedTuple
from urllib.parse import urlsplit

from ottla.config.key_rules import refused
from ottla.connect import ConfigException, Secret, setting
from ottla.connect.connectors.mqtt.topics import TEXT_BYTES_MAX, check_text
from ottla.connect.connectors.tls_config import TlsClientConfig

REFUSED_KEYS: Final = refused(
    "For TLS, use ssl:// in mqtt.server.uri, mqtt.ssl.trust.store.path and mqtt.ssl.key.store.path.",
    "*ssl*",
    "*tls*",
)
_USES_TLS: Final = {"tcp": False, "mqtt": False, "ssl": True, "mqtts": True}
_URI_KEY: Final = "mqtt.server.uri"


class Server(NamedTuple):
    """The address of an MQTT server."""

    host: str
    port: int
    uses_tls: bool

    def __str__(self) -> str:
        return f"{self.host}:{self.port}"


def parse_server(uri: str) -> Server:
    """Parse a server URI. A ConfigException never quotes the URI, since it may contain a password."""
    try:
        parts = urlsplit(uri)
        uses_tls = _USES_TLS[parts.scheme]
        if parts.hostname and "@" not in uri and not parts.path.strip("/") + parts.query + parts.fragment:
            parts.hostname.encode("idna")
            return Server(parts.hostname, parts.port or (8883 if uses_tls else 1883), uses_tls)
    except (KeyError, ValueError):
        pass
    raise ConfigException(
        f"{_URI_KEY} must have the form tcp://HOST:PORT or ssl://HOST:PORT. Put credentials in "
        "mqtt.username and mqtt.password.",
        key=_URI_KEY,
    )


def _check_user(name: str) -> None:
    if name:
        check_text(name)


class MqttConfig(TlsClientConfig):
    """The settings for connecting to an MQTT server."""

    mqtt_server_uri: list[str] = setting(syntax="URL", importance="HIGH")
    """The server, as `tcp://HOST:PORT`, or `ssl://HOST:PORT` for TLS. If you list several servers from one
    cluster, they are tried in turn."""
    mqtt_username: str = setting(default="", check=_check_user)
    """The user name for authentication."""
    mqtt_password: Secret | None = None
    """The password for authentication."""
    mqtt_version: Literal["3.1.1", "5"] | None = None
    """The MQTT protocol version. Defaults to 5, or to 3.1.1 if the server refuses that version."""
    mqtt_client_id: str | None = setting(default=None, check=check_text)
    """The client id of the first task.

    The other tasks append `-1`, `-2` and so on. These ids must not be used by any other client of the server.
    The defaults are `ottla-NAME`, `ottla1-NAME` and so on, where NAME is the connector's name.
    """
    mqtt_connect_timeout_seconds: int = setting(default=30, type="INT", at_least=1)
    """How long the server may take to accept a connection."""
    mqtt_keepalive_interval_seconds: int = setting(default=60, type="INT", at_least=1, at_most=65_535)
    """How long the server may stay silent before the connection is considered lost."""
    ssl_truststore_location: Path | None = setting(default=None, key="mqtt.ssl.trust.store.path")
    ssl_truststore_password: Secret | None = setting(default=None, key="mqtt.ssl.trust.store.password")
    ssl_keystore_location: Path | None = setting(default=None, key="mqtt.ssl.key.store.path")
    ssl_keystore_password: Secret | None = setting(default=None, key="mqtt.ssl.key.store.password")
    ssl_key_password: Secret | None = setting(default=None, key="mqtt.ssl.key.password")

    def __post_init__(self) -> None:
        self.servers = [parse_server(uri) for uri in self.mqtt_server_uri or [""]]
        has_stores = self.ssl_truststore_location or self.ssl_keystore_location
        if has_stores and not all(server.uses_tls for server in self.servers):
            raise ConfigException(f"The mqtt.ssl.* settings require ssl:// in {_URI_KEY}.", key=_URI_KEY)

        password = self.mqtt_password.value if self.mqtt_password else ""
        if len(password.encode()) > TEXT_BYTES_MAX:
            raise ConfigException(
                f"mqtt.password must not be longer than {TEXT_BYTES_MAX} bytes.", key="mqtt.password"
            )
        if password and not self.mqtt_username:
            raise ConfigException("mqtt.password needs mqtt.username.", key="mqtt.username")

    def client_id(self, connector: str, task: int) -> str:
        """Return a task's MQTT client id, which stays the same across restarts and workers."""
        if self.mqtt_client_id:
            return f"{self.mqtt_client_id}-{task}" if task else self.mqtt_client_id
        # The task number goes first, because a suffix could clash with another connector's name.
        return f"ottla{task or ''}-{connector}"
