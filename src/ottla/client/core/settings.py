"""Settings shared by all clients."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, fields
from inspect import iscoroutinefunction
from typing import Any, Literal, Protocol, get_args, runtime_checkable

from ottla.config.host_port import PORT_MAX, parse_host_port

Address = tuple[str, int]
SecurityProtocol = Literal["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"]
SaslMechanism = Literal["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER", "GSSAPI"]
_REQUIRED_SETTINGS = {"OAUTHBEARER": ["sasl_oauth_token"], "GSSAPI": list[str]()}
_PASSWORD_SETTINGS = ["sasl_username", "sasl_password"]
_NEEDS_PROTOCOL = {
    "SASL": ["sasl_mechanism", *_PASSWORD_SETTINGS, "sasl_oauth_token"],
    "SSL": [
        "ssl_truststore_location",
        "ssl_truststore_certificates",
        "ssl_keystore_location",
        "ssl_keystore_key",
    ],
}
"""Settings that only take effect if `security_protocol` contains SSL or SASL, keyed by that substring."""


@runtime_checkable
class PathLike(Protocol):
    """A path, such as `pathlib.Path`."""

    def __fspath__(self) -> str: ...


Properties = str | PathLike | Mapping[str, object]


# Skip `__repr__`, which would reveal passwords, and `__eq__`. Each generated method adds a millisecond to the
# import time.
@dataclass(frozen=True, kw_only=True, eq=False, repr=False)
class ClientSettings:
    """The settings that every client accepts.

    The names match those of Kafka's clients, with underscores in place of dots. Names that end in `_ms` are
    durations in milliseconds.
    """

    bootstrap_servers: str | Sequence[str] = "localhost:9092"
    """The addresses of one or more brokers, as `host:port`. The client uses them to discover the rest of the
    cluster."""
    properties: Properties | None = None
    """Settings under their Kafka names, such as `linger.ms`, given as a mapping or as the path to a
    properties file.

    Keyword arguments take precedence. To read properties from environment variables, pass
    `environment_properties()`.
    """
    client_id: str = ""
    """The name that identifies this client in broker logs, metrics and quotas."""
    request_timeout_ms: int = 30_000
    """How long the client waits for a response to a single request before it reconnects and retries."""
    default_api_timeout_ms: int = 60_000
    """The total time allowed for a call, such as a commit or an `Admin` method."""
    retry_backoff_ms: int = 100
    """Delay before the first retry of a request. It doubles with each retry, and varies by up to 20%."""
    retry_backoff_max_ms: int = 1_000
    """Maximum delay between retries."""
    reconnect_backoff_ms: int = 50
    """Delay after the first failed connection. It doubles with each failure, and varies by up to 20%."""
    reconnect_backoff_max_ms: int = 1_000
    """Maximum delay between connection attempts."""
    socket_connection_setup_timeout_ms: int = 10_000
    """How long to allow for establishing a connection, including authentication. `start` raises an error
    after this time."""
    metadata_max_age_ms: int = 300_000
    """How often to check for new topics, partitions and leaders, even if no request fails."""

    enable_metrics_push: bool = True
    """Whether to send this client's metrics to the brokers, if they ask for them (KIP-714)."""

    security_protocol: SecurityProtocol = "PLAINTEXT"
    """The listener's protocol. `SSL` encrypts, `SASL_PLAINTEXT` authenticates, `SASL_SSL` does both."""
    ssl_truststore_location: str | None = None
    """A PEM, PKCS12 or JKS file containing the certificate authorities to trust. Defaults to the operating
    system's."""
    ssl_truststore_password: str | None = None
    """Password for a PKCS12 or JKS truststore."""
    ssl_truststore_certificates: str | None = None
    """The certificate authorities as PEM text, instead of a file."""
    ssl_keystore_location: str | None = None
    """A PEM, PKCS12 or JKS file containing the client's key and certificate, if the brokers require one."""
    ssl_keystore_password: str | None = None
    """Password for a PKCS12 or JKS keystore."""
    ssl_keystore_key: str | None = None
    """The client's private key as PEM text, instead of a file."""
    ssl_keystore_certificate_chain: str | None = None
    """The client's certificate chain as PEM text, for `ssl_keystore_key`."""
    ssl_key_password: str | None = None
    """Password for the private key, if it is encrypted."""
    ssl_endpoint_identification_algorithm: Literal["https", ""] = "https"
    """Whether a broker's certificate must match its host name. Pass an empty string to disable the check."""
    sasl_mechanism: SaslMechanism | None = None
    """How to authenticate. Required for `SASL_PLAINTEXT` and `SASL_SSL`."""
    sasl_username: str | None = None
    """User name for `PLAIN` and `SCRAM`."""
    sasl_password: str | None = None
    """Password for `PLAIN` and `SCRAM`."""
    sasl_tokenauth: bool = False
    """Whether the user name and password are a delegation token's id and secret. Requires `SCRAM`."""
    sasl_oauth_token: str | Callable[[], str] | None = None
    """The access token for `OAUTHBEARER`, or a function that is called for each connection to return one.
    If the function raises an error, the client retries the connection."""
    sasl_kerberos_service_name: str = "kafka"
    """The service name (the first component) of the brokers' Kerberos principals, for `GSSAPI`."""
    sasl_kerberos_principal: str | None = None
    """The client's Kerberos principal. Defaults to the principal in the ticket or keytab."""
    sasl_kerberos_keytab: str | None = None
    """The keytab file containing the client's Kerberos key. If it isn't set, the client uses the ticket from
    `kinit`."""
    sasl_kerberos_ticket_cache: str | None = None
    """The ticket cache file written by `kinit`, if it is not the system default."""

    def __post_init__(self) -> None:
        for field in fields(self):
            value = getattr(self, field.name)
            is_duration = field.name.endswith("_ms") and field.name != "max_task_idle_ms"  # Kafka allows -1
            if is_duration and isinstance(value, int | float) and value < 0:
                raise ValueError(f"{field.name} must not be negative, but is {value}.")

        check_choice("security_protocol", self.security_protocol, get_args(SecurityProtocol))
        for part, names in _NEEDS_PROTOCOL.items():
            for name in names:
                if getattr(self, name) and part not in self.security_protocol:
                    suitable = " or ".join(
                        repr(protocol) for protocol in get_args(SecurityProtocol) if part in protocol
                    )
                    raise ValueError(
                        f"{name} has no effect with security_protocol={self.security_protocol!r}. "
                        f"Set security_protocol to {suitable}."
                    )

        if iscoroutinefunction(self.sasl_oauth_token):
            raise TypeError("sasl_oauth_token must be a plain function, without `async`. It may block.")
        if not self.security_protocol.startswith("SASL"):
            return
        check_choice("sasl_mechanism", self.sasl_mechanism, get_args(SaslMechanism))
        for name in _REQUIRED_SETTINGS.get(self.sasl_mechanism or "", _PASSWORD_SETTINGS):
            if getattr(self, name) is None:
                raise ValueError(f"{name} is missing. {self.sasl_mechanism} requires it.")

    @property
    def addresses(self) -> list[Address]:
        """The host and port of each bootstrap server. Raises ValueError if any is invalid."""
        servers = self.bootstrap_servers
        texts = servers.split(",") if isinstance(servers, str) else servers
        addresses = [read_address("bootstrap_servers", text.strip(), "localhost:9092") for text in texts]
        if not addresses:
            raise ValueError("bootstrap_servers is empty. Pass a node's address, such as 'localhost:9092'.")
        return addresses


def check_choice(name: str, value: Any, choices: Sequence[Any]) -> None:
    """Raise ValueError unless a setting's value is one of `choices`."""
    if value not in choices:
        listed = ", ".join(repr(choice) for choice in choices)
        raise ValueError(f"{name} must be one of: {listed}")


def read_address(name: str, text: str, example: str) -> Address:
    """Parse a setting's `host:port` value. Raises ValueError if it is invalid."""
    address = parse_host_port(str(text))
    if address is None or "/" in str(text) or address.port > PORT_MAX:
        # Don't quote the value: it may be a URL that contains a password.
        raise ValueError(f"{name} contains a value that is not an address like {example!r}.")
    return address.host, address.port
