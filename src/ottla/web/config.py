"""The settings shared by the schema registry, the console and Connect workers."""

from collections.abc import Mapping
from dataclasses import field
from ipaddress import ip_network
from pathlib import Path
from typing import Any, ClassVar, Final, Self

from ottla.client import Admin
from ottla.client.configuring.properties import CLIENT_RULES, client_properties
from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.settings import ClientSettings
from ottla.config.config_exception import ConfigException
from ottla.config.key_rules import KeyRules, applied, check_keys, prefixed
from ottla.config.providers import PROVIDERS, Source, resolve_variables, sources_of
from ottla.config.settings import Configurable, definitions, setting, with_prefix
from ottla.net.tls.settings import CLIENT_KEYS

_MORE_TLS_KEYS: Final = (
    "client.auth",
    "enabled.protocols",
    "cipher.suites",
    "keystore.type",
    "truststore.type",
)
TLS_RULES: Final = applied(CLIENT_KEYS) | prefixed(applied(_MORE_TLS_KEYS), "ssl.")


class ServiceConfig(Configurable):
    """The settings for an HTTP service that connects to a Kafka cluster."""

    title: ClassVar[str]
    """The service's name as it appears in messages, such as "The console"."""
    client_prefix: ClassVar[str] = ""
    """The prefix for the settings that configure the service's own Kafka clients."""
    other_keys: ClassVar[KeyRules]
    """The rules for settings that are not attributes of this class."""

    properties: dict[str, str] = field(init=False, default_factory=dict)
    """Every setting that was provided, with config provider variables resolved."""
    variable_sources: set[Source] = field(init=False, default_factory=set)
    """The files and environment variables that the config providers read."""
    bootstrap_servers: list[str] = setting(default=["localhost:9092"])
    """The brokers to use for the initial connection to the cluster."""
    listeners: list[str]
    rest_password_file: Path | None = None
    """A password file with one `NAME: PASSWORD` line per user.

    If set, the REST interface authenticates users against this file instead of Kafka.
    """
    rest_behind_proxy: bool = False
    """Whether a proxy protects the REST interface, which allows it to run without TLS or authentication."""
    proxy_addresses: list[str] = setting(default=[], check=lambda addresses: list(map(ip_network, addresses)))
    """Addresses or networks of proxies that are trusted to add the client's address to `X-Forwarded-For`."""
    access_control_allow_origin: list[str] = setting(default=[])
    """The origins whose pages may call the REST interface (CORS), such as `https://portal.example`."""
    user_claim: str = setting(default="sub", key="sasl.oauthbearer.sub.claim.name")
    """The token claim that identifies the user in logs. ACLs use the claim configured on the brokers, which
    may differ."""

    @classmethod
    def of(cls, properties: Mapping[str, str]) -> Self:
        """Validate the settings' names and parse their values. Raises ConfigException."""
        check_keys(cls.title, properties, cls.key_rules())
        return cls.from_properties(properties)

    @classmethod
    def from_properties(cls, properties: Mapping[str, str]) -> Self:
        resolved = resolve_variables(properties)
        config = super().from_properties(resolved)
        config.properties = resolved
        config.variable_sources = sources_of(properties)
        return config

    @classmethod
    def key_rules(cls) -> KeyRules:
        own = applied([*(definition.key for definition in definitions(cls)), PROVIDERS, f"{PROVIDERS}.*"])
        return own | TLS_RULES | prefixed(CLIENT_RULES, cls.client_prefix) | cls.other_keys

    @property
    def client(self) -> dict[str, Any]:
        """The keyword arguments for the service's own Kafka clients."""
        return {
            "bootstrap_servers": [server.rpartition("://")[2] for server in self.bootstrap_servers if server],
            "properties": client_properties(with_prefix(self.properties, self.client_prefix)),
        }

    def client_settings(self) -> ClientSettings:
        """Return the parsed form of `client`. Raises ConfigException."""
        try:
            return cluster_of(Admin(**self.client)).settings
        except (ValueError, TypeError) as error:
            raise ConfigException(str(error)) from None
