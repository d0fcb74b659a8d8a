"""Single sign-on: a proxy such as oauth2-proxy forwards an access token, and the brokers verify it."""

from collections.abc import Mapping

from ottla.config.config_exception import ConfigException
from ottla.console.config import ConsoleConfig
from ottla.overview.text import Text
from ottla.web.cluster_authenticator import has_http_credentials
from ottla.web.tokens import has_expired
from ottla.web.users import Credentials, read_credentials


def check_brokers_verify_tokens(config: ConsoleConfig) -> None:
    """Raise ConfigException unless the console will pass its users' tokens on to the brokers."""
    if config.rest_password_file is not None:
        raise ConfigException(
            "sso.token.header can't be combined with rest.password.file, because the brokers must verify "
            "each user. Remove one of the two settings."
        )
    if not has_http_credentials(config.client_settings()):
        raise ConfigException(
            "sso.token.header requires brokers that verify tokens. Connect the console to a SASL listener "
            "that has OAUTHBEARER enabled: set kafka.security.protocol=SASL_SSL, and set "
            "kafka.sasl.mechanism and kafka.sasl.jaas.config to a SCRAM, PLAIN or OAUTHBEARER login."
        )


def forwarded_credentials(header: str, headers: Mapping[str, str]) -> Credentials | None:
    """Return the token from the named header, without verifying it, or None if there isn't one."""
    value = headers.get(header, "")
    credentials = read_credentials(value if " " in value else f"Bearer {value}", subject="")
    return credentials if credentials.token else None


def explain_rejection(header: str, headers: Mapping[str, str]) -> Text:
    """Explain why a request couldn't be authenticated, and what to do about it."""
    credentials = forwarded_credentials(header, headers)
    if credentials is None:
        return Text(
            "This console uses single sign-on, but the request did not include an access token. Open the "
            "console through its proxy, which must send the token in the {header} header.",
            header=header,
        )
    if has_expired(credentials):
        return Text(
            "Your access token has expired. Log in again. If this keeps happening, ask your administrator "
            "to make the proxy refresh tokens before they expire."
        )
    return Text(
        "The brokers rejected your access token. Ask your administrator to check that the brokers have "
        "OAUTHBEARER enabled, and that they accept the token's issuer, audience and signing key."
    )
