"""Authenticates a node to its peers over SASL, using the credentials in its configuration."""

from collections.abc import Callable

from ottla.config.config_exception import ConfigException
from ottla.host.ports import Entropy
from ottla.net.sasl.mechanism import SaslClient
from ottla.net.sasl.oauth_bearer import OauthBearer
from ottla.net.sasl.with_password import password_sasl_client
from ottla.server.config.broker_values import BrokerValues
from ottla.server.config.listener_values import login_module


def sasl_client_factory(
    name: str, listener: str, values: BrokerValues, entropy: Entropy
) -> Callable[[str], SaslClient]:
    """Return a factory that creates SASL clients for the mechanism `name`. Raises ConfigException."""
    options = login_module(name, listener, values).options
    if name == "OAUTHBEARER":
        from ottla.net.access_token_source import configured_token_source

        source = configured_token_source(values.optional_text, options)
        return lambda host: OauthBearer(source())

    if name == "GSSAPI":
        from ottla.net.kerberos import GssapiClient, KerberosKeys, service_name

        service = service_name(options, values.optional_text)
        return lambda host: GssapiClient(service, host, KerberosKeys.read(options))

    username = options.get("username", "")
    password = options.get("password", "")

    def start(host: str) -> SaslClient:
        mechanism = password_sasl_client(name, username, password, entropy)
        if mechanism is None:
            raise ConfigException(f"This node can't use {name} to authenticate to other nodes.")
        return mechanism

    start("")  # fail at startup if the mechanism is unsupported, not on the first connection
    return start
